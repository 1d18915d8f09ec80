//! Registers and reads workflow definitions.

use std::sync::Arc;

use orbit_wire::api as pb;
use tokio::time::Instant;
use workflow::document::Format;

use super::{EngineCore, warnings};
use crate::api::{RegisteredWorkflow, StoredWorkflow, WorkflowSummary};
use crate::definitions::not_compiled;
use crate::error::Result;
use crate::failure::read_only;
use crate::routing::Router;

impl EngineCore {
    /// Registers all documents in `source` atomically: if one fails, none is registered.
    ///
    /// # Errors
    /// `INVALID_IR` with every fault, `DEFINITION_CONFLICT`, `OVERLOADED` when the disks are nearly used up,
    /// `CLUSTER_FORMAT` when an expression needs a newer cluster format.
    pub async fn deploy(&self, source: &str, format: Format) -> Result<Vec<RegisteredWorkflow>> {
        let router = self.router()?;
        check_writable(&router)?;
        let warn = |definition: &workflow::definition::Definition| {
            warnings::registry_warnings(definition, &router.dispatcher, &router.definitions)
        };
        // The compiled documents stay in memory until they are committed.
        let _permit = router.budgets.compilations.acquire(source.len()).await;
        router.definitions.deploy(source.to_owned(), format, warn).await
    }

    /// Runs a job that compiles or validates a text of this size, once the node's budget has room for it.
    pub async fn compile_within_budget<T: Send + 'static>(
        &self,
        bytes: usize,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let budgets = Arc::clone(&self.router()?.budgets);
        budgets.compilations.run(bytes, job).await.ok_or_else(not_compiled)
    }

    /// All registered workflows, by name, newest version first.
    ///
    /// # Errors
    /// `NO_LEADER`, `STORAGE_ERROR`, like all reads.
    pub async fn workflows(&self) -> Result<Vec<WorkflowSummary>> {
        let summary = |pb::WorkflowSummary { name, version, description, definition_hash, steps, tasks, .. }| {
            WorkflowSummary { name, version, description, definition_hash, steps, tasks }
        };
        let all = self.workflow_page(&pb::ListWorkflowsRequest::default(), |_| true).await?;
        Ok(all.workflows.into_iter().map(summary).collect())
    }

    /// Returns one version of a workflow, or the latest version if `version` is `None`.
    ///
    /// # Errors
    /// `WORKFLOW_NOT_FOUND`.
    pub async fn workflow(&self, name: &str, version: Option<&str>) -> Result<StoredWorkflow> {
        self.router()?.definitions.stored(name, version).await
    }
}

/// Refuses to write a definition while the disks of the metadata group are nearly full.
pub(super) fn check_writable(router: &Router) -> Result<()> {
    let voters = router.definitions.meta().status().voters;
    if router.peers.health.is_read_only(&voters, Instant::now()) { Err(read_only()) } else { Ok(()) }
}
