//! Lists and searches over many versions. They read summaries, and compile nothing.

use std::sync::Arc;

use orbit_raft::internal::block_in_place;
use orbit_wire::api as pb;
use prost::Message;
use semver::Version;
use tokio::task::coop::consume_budget;
use workflow::internal::DefinitionSummary;

use super::index::{IndexEntry, Summary};
use super::{Definitions, not_registered};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::storage::read::ANSWER_BYTES_MAX;

/// Memory of the cached summaries. Further ones are read each time: a list visits all of them, so evicting one for
/// another would gain nothing.
const SUMMARY_BYTES_MAX: usize = 32 << 20;
/// Maximum deployments in a chart.
const DEPLOYMENTS_MAX: usize = 100;

impl Definitions {
    /// The names of all workflows, in order.
    pub(crate) async fn names(&self) -> Result<Vec<String>> {
        self.catch_up().await?;
        Ok(self.index()?.workflows.keys().cloned().collect())
    }

    /// All versions of a workflow, newest first. Fails if there is none.
    pub(crate) async fn versions(&self, workflow: &str) -> Result<Vec<Arc<IndexEntry>>> {
        self.catch_up().await?;
        let versions: Vec<_> = self.local_versions(workflow)?.values().rev().cloned().collect();
        if versions.is_empty() { Err(not_registered(workflow, None)) } else { Ok(versions) }
    }

    pub(crate) async fn summary(&self, entry: &IndexEntry) -> Result<Arc<Summary>> {
        consume_budget().await;
        if let Some(known) = entry.summary.get() {
            return Ok(Arc::clone(known));
        }
        // Read one record at a time, because all workers register at once after a restart.
        let mut cached_bytes = self.summary_bytes.lock().await;
        if let Some(known) = entry.summary.get() {
            return Ok(Arc::clone(known));
        }
        block_in_place(|| {
            let record = self.record_of(entry)?;
            let content = DefinitionSummary::from_normal_form(&record.normal_form).map_err(of_storage)?;
            let bytes = *cached_bytes + record.hash.len() + content.bytes();
            let summary = Arc::new(Summary { hash: record.hash, registered_at_ms: record.registered_at_ms, content });
            if bytes <= SUMMARY_BYTES_MAX && entry.summary.set(Arc::clone(&summary)).is_ok() {
                *cached_bytes = bytes;
            }
            Ok(summary)
        })
    }

    /// The last deployments of a workflow since a time, oldest first.
    pub(crate) async fn deployments(&self, workflow: &str, since_ms: u64) -> Result<Vec<pb::Deployment>> {
        let mut found = Vec::new();
        for entry in self.versions(workflow).await?.into_iter().rev() {
            let deployed_at_ms = self.summary(&entry).await?.registered_at_ms;
            if deployed_at_ms >= since_ms {
                found.push(pb::Deployment { version: entry.version.clone(), deployed_at_ms });
            }
        }
        found.sort_by_key(|deployment| deployment.deployed_at_ms);
        Ok(found.split_off(found.len().saturating_sub(DEPLOYMENTS_MAX)))
    }

    /// True if any version on this node's replica matches. Tries the newest version of every workflow first.
    pub(crate) async fn any_version(&self, mut matches: impl FnMut(&DefinitionSummary) -> bool) -> Result<bool> {
        let workflows: Vec<_> = self.index()?.workflows.values().cloned().collect();
        for (skipped, taken) in [(0, 1), (1, usize::MAX)] {
            for versions in &workflows {
                for entry in versions.values().rev().skip(skipped).take(taken) {
                    if matches(&self.summary(entry).await?.content) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }

    /// The versions of the visible workflows: by name, newest version first. Without a limit, returns all of them.
    pub(crate) async fn list(
        &self,
        request: &pb::ListWorkflowsRequest,
        is_visible: impl Fn(&str) -> bool,
    ) -> Result<pb::ListWorkflowsResponse> {
        let after = request.cursor.as_deref().map(parse_cursor).transpose()?;
        self.catch_up().await?;
        let mut workflows = self.index()?.workflows.clone();
        workflows.retain(|name, _| is_visible(name) && after.as_ref().is_none_or(|(last, _)| name.as_str() >= *last));
        let (mut page, mut bytes) = (pb::ListWorkflowsResponse::default(), 0);
        for (name, versions) in &workflows {
            let older = match &after {
                Some((last, version)) if name == last => versions.range(..version),
                _ => versions.range(..),
            };
            for (_, entry) in older.rev() {
                let listed = self.listed(entry).await?;
                bytes += listed.encoded_len();
                let is_full = |limit: u32| page.workflows.len() >= limit as usize || bytes > ANSWER_BYTES_MAX;
                if let Some(last) = page.workflows.last().filter(|_| request.limit.is_some_and(is_full)) {
                    page.next_cursor = Some(format!("{}@{}", last.name, last.version));
                    return Ok(page);
                }
                page.workflows.push(listed);
            }
        }
        Ok(page)
    }

    async fn listed(&self, entry: &IndexEntry) -> Result<pb::WorkflowSummary> {
        let Summary { hash, content, .. } = &*self.summary(entry).await?;
        Ok(pb::WorkflowSummary {
            name: entry.name.clone(),
            version: entry.version.clone(),
            description: content.description.clone(),
            definition_hash: hash.clone(),
            steps: content.steps().map(str::to_owned).collect(),
            tasks: content.tasks().map(|(name, _)| name.to_owned()).collect(),
            withdrawn_at_ms: self.withdrawal_of(entry)?,
        })
    }
}

/// The name and version with which the previous page ended.
fn parse_cursor(cursor: &str) -> Result<(&str, Version)> {
    let parsed = cursor.split_once('@').and_then(|(name, version)| Some((name, version.parse().ok()?)));
    parsed
        .ok_or_else(|| Error::new(Code::InvalidRequest, "`cursor` is not valid; send the value that the node returned"))
}
