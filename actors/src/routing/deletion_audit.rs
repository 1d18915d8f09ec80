//! Reports the executions that a batch or a deletion with children removes, because their requests do not name them.

use super::Router;
use crate::error::Code;

tokio::task_local! {
    static CAUSE: DeletionCause;
}

/// The request that deletes several executions.
#[derive(Clone, Debug)]
pub enum DeletionCause {
    /// The batch with this id.
    Batch(String),
    /// The deletion of this execution with its descendants.
    Ancestor(String),
}

impl DeletionCause {
    /// Runs `work`, and reports each deletion that it requests. Tasks that it spawns are not covered.
    pub(crate) fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CAUSE.scope(self, work)
    }
}

/// The receiver of the reports.
pub trait DeletionAudit: std::fmt::Debug + Send + Sync {
    /// Records a deletion. The only possible `error` is an unknown outcome.
    fn record(&self, id: &str, cause: &DeletionCause, error: Option<Code>);
}

impl Router {
    pub(super) fn audit_deletion(&self, id: &str, error: Option<Code>) {
        if matches!(error, None | Some(Code::OutcomeUnknown))
            && let Some(audit) = self.deletion_audit.get()
            && let Ok(cause) = CAUSE.try_with(Clone::clone)
        {
            audit.record(id, &cause, error);
        }
    }
}
