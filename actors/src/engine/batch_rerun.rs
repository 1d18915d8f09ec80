//! Reruns one execution for a batch. The origin's link to its successor ensures that there is only one rerun.

use std::sync::Weak;

use futures::future::BoxFuture;
use orbit_wire::api as pb;
use orbit_wire::engine::BatchRerun;

use super::{EngineCore, Inner};
use crate::error::{Code, Error, Result};
use crate::failure::shutting_down;
use crate::routing::{BatchFindings, BatchTerms, RerunStarter};
use crate::storage::batch::rerun_id;

/// On a shard whose clock is behind, a batch's own reruns can seem older than the batch. It skips those this new.
const NEW_RERUN_MS: u64 = 10_000;

#[derive(Debug)]
pub(super) struct BatchReruns(pub(super) Weak<Inner>);

impl RerunStarter for BatchReruns {
    fn start<'a>(
        &'a self,
        id: &'a str,
        rerun: &'a BatchRerun,
        terms: &'a BatchTerms,
    ) -> BoxFuture<'a, Result<BatchFindings>> {
        Box::pin(async move {
            let engine = EngineCore(self.0.upgrade().ok_or_else(shutting_down)?);
            engine.rerun_once(id, rerun, terms, false).await
        })
    }
}

impl EngineCore {
    /// The warnings name no units, because reading a batch needs only `list`.
    pub(super) async fn rerun_once(
        &self,
        id: &str,
        rerun: &BatchRerun,
        terms: &BatchTerms,
        dry_run: bool,
    ) -> Result<BatchFindings> {
        let skipped = |why: &str| {
            Err(Error::new(Code::InvalidRequest, format!("skipped: {why}; to run it anyway, rerun it by its id")))
        };
        let shard = self.shard(id)?;
        let record = shard.run_record(id, None).await?;
        let summary = self.show(id, None).await?.summary;
        let new_id = (!dry_run).then(|| rerun_id(id, summary.created_at_ms, record.released_reruns));
        match &record.successor {
            Some(next) if Some(&next.execution_id) != new_id.as_ref() => return skipped("the execution is superseded"),
            Some(next) if !next.is_pending => return Ok(BatchFindings::default()),
            _ => {}
        }
        if shard.recovery_state(id).await?.parent.is_some() {
            return skipped("the execution is a child, whose parent may repeat the same work");
        }
        if self.rerun_origin(id).await?.is_some() {
            if !matches!(summary.status, "FAILED" | "TIMED_OUT") {
                return skipped("the execution is itself a rerun, and has not failed");
            } else if self.router()?.definitions.meta().now_ms() < summary.created_at_ms + NEW_RERUN_MS {
                return skipped("the execution is a rerun that began only seconds ago");
            }
        }
        let request = pb::RerunExecutionRequest {
            execution_id: id.to_owned(),
            from_step: rerun.from_step.clone(),
            version: rerun.version.clone(),
            dry_run,
            new_execution_id: new_id,
            ..Default::default()
        };
        // A pending link had its consent when it was made, and its rerun may have started.
        let terms = BatchTerms { skips_repeats: terms.skips_repeats && record.successor.is_none(), ..terms.clone() };
        let (started, findings) = self.rerun_of(record, &request, &terms, &|_| false).await?;
        if findings.is_withheld {
            return Ok(findings);
        }
        // The origin stays a problem until its link is confirmed, which another try does.
        if !request.dry_run && shard.run_record(id, None).await?.successor.is_some_and(|next| next.is_pending) {
            let message = format!("the rerun {} has started, but {id} has not recorded that", started.execution_id);
            return Err(Error::new(Code::OutcomeUnknown, message));
        }
        Ok(BatchFindings { warnings: started.warnings, ..findings })
    }
}
