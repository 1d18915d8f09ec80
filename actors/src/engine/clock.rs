//! Reports a jump of the cluster's time.

use std::sync::Arc;

use opentelemetry::metrics::Meter;
use serde::Serialize;

use super::EngineCore;
use crate::explain::text::duration;
use crate::routing::Router;
use crate::storage::clock;
use crate::telemetry::metrics::to_seconds;

/// A reason to doubt the cluster's time.
#[derive(Clone, Debug, Serialize)]
pub struct TimeWarning {
    /// `ahead` if shard time is ahead of this node's clock, or `jumped` if both are far past the cluster's last run.
    pub kind: &'static str,
    /// The difference between those times.
    pub difference_ms: u64,
    /// The consequence, and the next step.
    pub message: String,
}

impl EngineCore {
    /// The reason to doubt the cluster's time, if there is one.
    #[must_use]
    pub fn time_warning(&self) -> Option<TimeWarning> {
        let router = self.router().ok()?;
        warning(&router)
    }
}

fn warning(router: &Router) -> Option<TimeWarning> {
    let meta = router.definitions.meta();
    let now_ms = router.local_shards().iter().map(|shard| shard.context.group.now_ms()).fold(meta.now_ms(), u64::max);
    let difference_ms = now_ms.saturating_sub(meta.wall_ms());
    if difference_ms > clock::AHEAD_MAX_MS {
        let message = format!(
            "shard time is {} ahead of this node's clock; if the clock is right, timers and schedules are late until \
             you stop the cluster and run `orbit cluster recover --reset-time`",
            duration(difference_ms)
        );
        return Some(TimeWarning { kind: "ahead", difference_ms, message });
    }
    let (_, difference_ms) = clock::recent_jump(meta, now_ms).ok()??;
    let message = format!(
        "time has jumped by {} since the cluster last ran, so retention waits for up to three days; check the clock",
        duration(difference_ms)
    );
    Some(TimeWarning { kind: "jumped", difference_ms, message })
}

pub(super) fn observe(meter: &Meter, router: &Arc<Router>) {
    let (router, gauge) = (Arc::downgrade(router), meter.f64_observable_gauge("orbit.clock.jump").with_unit("s"));
    let gauge = gauge.with_description("Size of a recent or unrepaired jump of the cluster's time; 0 without one.");
    let gauge = gauge.with_callback(move |gauge| {
        let found = router.upgrade().and_then(|router| warning(&router));
        gauge.observe(to_seconds(found.map_or(0, |found| found.difference_ms)), &[]);
    });
    gauge.build();
}
