//! Trace ids of executions, and the engine's gauges.

use std::sync::Weak;

use orbit_raft::Environment;

use super::Engine;
use crate::error::Result;
use crate::failure::shutting_down;
use crate::routing::Router;
use crate::telemetry::backlog::Backlog;

impl<E: Environment> Engine<E> {
    /// The id of the trace that contains a run, if traces are exported and it is sampled. This reads the local
    /// replica, so call it after [`Engine::show`].
    #[must_use]
    pub fn trace_id(&self, id: &str, run: u32) -> Option<String> {
        Some(self.shard(id).ok()?.sampled_trace(id, run)?.to_string())
    }
}

pub(super) fn backlog<E: Environment>(router: &Weak<Router<E>>) -> Result<Backlog> {
    let router = router.upgrade().ok_or_else(shutting_down)?;
    let mut backlog = Backlog::default();
    backlog.add_workers(&router.dispatcher);
    for shard in router.local_shards().iter().filter(|shard| shard.is_leader()) {
        backlog.add_shard(shard.context.shard, &shard.context.group)?;
    }
    Ok(backlog)
}
