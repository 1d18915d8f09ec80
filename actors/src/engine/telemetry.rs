//! Trace ids of executions, and the engine's gauges.

use std::sync::{Arc, Weak};

use opentelemetry::TraceId;
use orbit_proto::engine::message::Body;
use orbit_raft::{Environment, Group};
use workflow::state::Execution;

use super::{Engine, Inner, Running};
use crate::error::Result;
use crate::failure::going_away;
use crate::post::Batch;
use crate::rows::RunRows;
use crate::telemetry::backlog::Backlog;
use crate::telemetry::trace::ids::RunIds;

impl<E: Environment> Engine<E> {
    /// The id of the trace that contains a run, if traces are exported and it is sampled. This reads the local
    /// replica, so call it after [`Engine::show`].
    #[must_use]
    pub fn trace_id(&self, id: &str, run: u32) -> Option<String> {
        let shard = self.running().ok()?.shard(id);
        let tracing = shard.context.telemetry.tracing.as_ref()?;
        let (trace, _) = stored_trace(&shard.context.group, id, run)?;
        tracing.samples(trace).then(|| trace.to_string())
    }

    /// The trace of the parent, if the batch starts a child. A failed lookup only detaches the child's trace.
    pub(super) async fn parent_trace(&self, running: &Running<E>, batch: &Batch) -> Option<TraceId> {
        let parent = batch.messages.iter().find_map(|(_, message)| match &message.body {
            Some(Body::Start(start)) => start.parent.as_ref(),
            _ => None,
        })?;
        let shard = running.shard(&parent.execution_id);
        shard.context.telemetry.tracing.as_ref()?;
        let local = || {
            let (trace, created_at_ms) = stored_trace(&shard.context.group, &parent.execution_id, parent.run)?;
            (created_at_ms == parent.created_at_ms).then_some(trace)
        };
        match local() {
            Some(trace) => Some(trace),
            None => self.read(&parent.execution_id).await.ok().and_then(|_| local()),
        }
    }
}

/// The trace of a run, and the creation time of its execution.
fn stored_trace<E: Environment>(group: &Group<E>, id: &str, run: u32) -> Option<(TraceId, u64)> {
    let head = Execution::asleep(&RunRows::shared(group.clone(), Arc::from(id), run)).ok()??.head;
    Some((RunIds::of(id, &head).trace, head.first_created_at_ms))
}

pub(super) fn backlog<E: Environment>(engine: &Weak<Inner<E>>) -> Result<Backlog> {
    let running = Engine(engine.upgrade().ok_or_else(going_away)?).running()?;
    let mut backlog = Backlog::default();
    backlog.add_workers(&running.desk);
    for shard in running.shards.iter().filter(|shard| *shard.leads.borrow()) {
        backlog.add_shard(shard.context.shard, &shard.context.group)?;
    }
    Ok(backlog)
}
