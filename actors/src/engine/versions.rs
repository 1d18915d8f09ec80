//! Withdraws, reinstates and compares the versions of a workflow.

use std::sync::Arc;

use bytes::Bytes;
use orbit_wire::api as pb;
use workflow::definition::Definition;
use workflow::internal::working::LoadedDefinition;
use workflow::internal::{DefinitionChange, diff_definitions};

use super::EngineCore;
use super::definitions::check_writable;
use crate::api::ListExecutions;
use crate::api::query::ExecutionQuery;
use crate::definitions::withdrawal::{LATEST, withdrawn_version};
use crate::error::{Code, Error, Result};
use crate::storage::read::ANSWER_BYTES_MAX;

impl EngineCore {
    /// Like [`Self::workflows`], with paging, a filter on names and the time at which each version was withdrawn.
    pub async fn workflow_page(
        &self,
        request: &pb::ListWorkflowsRequest,
        is_visible: impl Fn(&str) -> bool,
    ) -> Result<pb::ListWorkflowsResponse> {
        self.router()?.definitions.list(request, is_visible).await
    }

    pub async fn workflow_names(&self) -> Result<Vec<String>> {
        self.router()?.definitions.names().await
    }

    /// The pins between visible workflows.
    pub async fn pins(
        &self,
        request: &pb::ListPinsRequest,
        is_visible: impl Fn(&str) -> bool,
    ) -> Result<pb::ListPinsResponse> {
        Ok(pb::ListPinsResponse { pins: self.router()?.definitions.pins(request, is_visible).await? })
    }

    pub async fn withdraw(&self, name: &str, version: &str) -> Result<pb::WithdrawWorkflowResponse> {
        let router = self.router()?;
        check_writable(&router)?;
        let withdrawn_at_ms = router.definitions.withdraw(name, version).await?;
        let latest = router.definitions.local_latest(name)?;
        Ok(pb::WithdrawWorkflowResponse { name: name.to_owned(), version: version.to_owned(), withdrawn_at_ms, latest })
    }

    pub async fn reinstate(&self, name: &str, version: &str) -> Result<pb::ReinstateWorkflowResponse> {
        let router = self.router()?;
        check_writable(&router)?;
        router.definitions.reinstate(name, version).await?;
        // There is no latest version only if a concurrent request has withdrawn this one again.
        let latest = router.definitions.local_latest(name)?.unwrap_or_else(|| version.to_owned());
        Ok(pb::ReinstateWorkflowResponse { name: name.to_owned(), version: version.to_owned(), latest })
    }

    /// Compares two versions, which may be withdrawn.
    pub async fn diff(&self, request: &pb::DiffWorkflowRequest) -> Result<pb::DiffWorkflowResponse> {
        let (router, name) = (self.router()?, &request.name);
        let [from, to] = [Some(request.from.as_str()), request.to.as_deref()]
            .map(|version| version.filter(|version| *version != LATEST));
        let (old, new) = (router.definitions.resolve(name, from).await?, router.definitions.resolve(name, to).await?);
        let (from, to) = (Some(self.count_open(&old).await?), Some(self.count_open(&new).await?));
        let diff = router.budgets.reads.for_scan(move || {
            let diff = diff_definitions(&old, &new, ANSWER_BYTES_MAX);
            (diff.changes.into_iter().map(change_message).collect(), diff.truncated.then_some(true))
        });
        let (changes, truncated) =
            diff.await.ok_or_else(|| Error::new(Code::Internal, "the versions could not be compared"))?;
        Ok(pb::DiffWorkflowResponse { name: name.clone(), from, to, changes, truncated })
    }

    async fn count_open(&self, definition: &Definition) -> Result<pb::ComparedVersion> {
        let (workflow, version) = (Some(definition.name.clone()), definition.version.to_string());
        let filter = ListExecutions { workflow, version: Some(version.clone()), ..ListExecutions::default() };
        let (open, at_least) = self.count_matching(&ExecutionQuery::from(filter).open_by_default()).await?;
        Ok(pb::ComparedVersion { version, open, at_least })
    }

    /// The definition for a request that starts the execution `id` unless it exists. A withdrawn version is refused
    /// only for a new execution, so that a retried start and a signal-with-start still reach an existing one.
    pub(super) async fn definition_to_start(
        &self,
        workflow: &str,
        version: Option<&str>,
        id: Option<&str>,
    ) -> Result<Arc<LoadedDefinition>> {
        let router = self.router()?;
        let refusal = match router.definitions.resolve_for_start(workflow, version).await {
            Ok(definition) => return Ok(definition),
            Err(refusal) => refusal,
        };
        let Some((id, version)) = id.zip(withdrawn_version(&refusal)) else { return Err(refusal) };
        // Boxed, so that this rare path does not enlarge the future of every start.
        match Box::pin(self.workflow_of(id)).await {
            Ok(_) => router.definitions.resolve(workflow, Some(version)).await,
            Err(error) if error.code == Code::NotFound => Err(refusal),
            Err(error) => Err(error),
        }
    }
}

fn change_message(change: DefinitionChange) -> pb::DefinitionChange {
    let json = |value: serde_json::Value| Bytes::from(value.to_string());
    pb::DefinitionChange {
        kind: change.kind().to_owned(),
        step: change.step,
        field: change.field,
        before: change.before.map(json),
        after: change.after.map(json),
    }
}
