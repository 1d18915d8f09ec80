//! Sampled spans for the work of an execution actor, and its log lines.

use opentelemetry::TraceId;
use orbit_raft::telemetry::SPAN_TARGET;
use tracing::field::{DisplayValue, display};
use tracing::{Span, debug_span};

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use crate::telemetry::trace::ids::RunIds;

/// The span of the current request, if it is sampled.
pub(crate) fn request_span() -> Option<Span> {
    Some(Span::current()).filter(|span| span.metadata().is_some_and(|metadata| metadata.target() == SPAN_TARGET))
}

impl ExecutionActorState {
    /// Creates the span of one decision. The parent span of a commit batch's first sampled decision also becomes the
    /// parent of the batch's later spans.
    pub(super) fn decide_span(&self, request: Option<Span>, commit: &mut CommitBatch) -> Span {
        let (id, shard) = (&*self.id, i64::from(self.context.shard));
        let sampled = || self.context.telemetry.instruments.sample();
        let root = || debug_span!(target: SPAN_TARGET, parent: None, "command");
        let Some(parent) = request.or_else(|| sampled().then(root)) else { return Span::none() };
        let span =
            debug_span!(target: SPAN_TARGET, parent: &parent, "decide", orbit.execution.id = id, orbit.shard = shard);
        commit.span.get_or_insert(parent);
        span
    }

    /// The `trace_id` field of log lines about this execution.
    pub(super) fn trace_id(&self) -> Option<DisplayValue<TraceId>> {
        self.context.telemetry.tracing.as_ref()?;
        Some(display(RunIds::of(&self.id, &self.loaded.as_ref()?.run.state().head).trace))
    }

    pub(super) fn log_commit(&self) {
        let Some(head) = self.loaded.as_ref().map(|loaded| &loaded.run.state().head) else { return };
        tracing::debug!(
            target: "orbit::execution",
            execution = %self.id,
            trace_id = self.trace_id(),
            run = head.run,
            seq = head.seq,
            status = head.status.as_str(),
            "committed"
        );
    }
}

impl CommitBatch {
    pub(super) fn commit_span(&self) -> Option<Span> {
        self.span.as_ref().map(|parent| debug_span!(target: SPAN_TARGET, parent: parent, "commit"))
    }

    pub(super) fn dispatch_span(&self) -> Option<Span> {
        let parent = self.span.as_ref().filter(|_| !self.effects.tasks.is_empty());
        parent.map(|parent| debug_span!(target: SPAN_TARGET, parent: parent, "dispatch"))
    }
}
