//! Trace ids of executions, and the engine's gauges.

use std::sync::{Arc, Weak};

use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;
use tokio::sync::watch;

use super::EngineCore;
use crate::cluster::availability::Availability;
use crate::cluster::placement_report::ShardCounts;
use crate::cluster::{Cluster, members};
use crate::error::Result;
use crate::failure::shutting_down;
use crate::routing::Router;
use crate::storage::schedule;
use crate::telemetry::backlog::Backlog;
use crate::telemetry::metrics::to_seconds;

impl EngineCore {
    /// The id of the trace that contains a run, if traces are exported and the run is sampled. This reads the local
    /// replica, so call it after [`Self::show`], which brings the replica up to date. On a node without a replica of
    /// the shard, it returns `None`.
    #[must_use]
    pub fn trace_id(&self, id: &str, run: u32) -> Option<String> {
        Some(self.shard(id).ok()?.sampled_trace(id, run)?.to_string())
    }
}

/// Registers the gauges that are read from the router.
pub(super) fn observe(meter: &Meter, router: &Arc<Router>, availability: watch::Receiver<Availability>) {
    observe_availability(meter, router.shard_count(), availability);
    super::clock::observe(meter, router);
    observe_members(meter, Arc::downgrade(router));
    observe_overdue_schedules(meter, Arc::downgrade(router));
    let (weak, pause) = (Arc::downgrade(router), router.pause.clone());
    crate::telemetry::backlog::register(meter, move || backlog(&weak));
    let gauge = meter.u64_observable_gauge("orbit.cluster.paused");
    let gauge = gauge.with_description("Whether the cluster was restored and has not been resumed.");
    gauge.with_callback(move |gauge| gauge.observe(pause.is_paused().into(), &[])).build();
}

/// Registers the gauges of replica placement.
pub(super) fn observe_placement(meter: &Meter, cluster: &Arc<Cluster>) {
    let register = |name: &'static str, description: &'static str, value: fn(ShardCounts) -> u64| {
        let (cluster, gauge) = (Arc::downgrade(cluster), meter.u64_observable_gauge(name));
        let gauge = gauge.with_description(description).with_callback(move |gauge| {
            if let Some(Ok(counts)) = cluster.upgrade().map(|cluster| cluster.shard_counts()) {
                gauge.observe(value(counts), &[]);
            }
        });
        gauge.build();
    };
    register("orbit.node.replicas", "Shard replicas on this node.", |counts| counts.local);
    register("orbit.cluster.moving_shards", "Shards with a replica to add or to remove.", |counts| counts.moving);
    let description = "Shards with fewer reachable voters than their target.";
    register("orbit.cluster.under_replicated_shards", description, |counts| counts.under_replicated);
    let description = "Shards that would lose their quorum together with one zone.";
    register("orbit.cluster.zone_dependent_shards", description, |counts| counts.zone_dependent);
}

fn backlog(router: &Weak<Router>) -> Result<Backlog> {
    let router = router.upgrade().ok_or_else(shutting_down)?;
    let mut backlog = Backlog::default();
    let catalog = router.definitions.limits()?;
    backlog.add_workers(&router.dispatcher);
    for shard in router.local_shards().iter().filter(|shard| shard.is_leader()) {
        backlog.add_shard(shard.context.shard, &shard.context.group)?;
        backlog.stalled += shard.context.stalls.all().len();
        for limit in &catalog.limits {
            backlog.add_limit(&shard.context.group, limit)?;
            shard.context.telemetry.metrics.limits.declare(&limit.name);
        }
    }
    Ok(backlog)
}

fn observe_members(meter: &Meter, router: Weak<Router>) {
    let gauge = meter.u64_observable_gauge("orbit.cluster.nodes");
    let gauge = gauge.with_description("Nodes that have joined the cluster and not left, as known here.");
    let gauge = gauge.with_callback(move |gauge| {
        if let Some(Ok(nodes)) = router.upgrade().map(|router| members::nodes(router.definitions.meta())) {
            gauge.observe(members::present(&nodes).len() as u64, &[]);
        }
    });
    gauge.build();
}

/// Every replica reports this, so that it also grows while a shard has no leader.
fn observe_overdue_schedules(meter: &Meter, router: Weak<Router>) {
    let gauge = meter.f64_observable_gauge("orbit.schedule.overdue").with_unit("s");
    let gauge = gauge.with_description("Age of the oldest due occurrence that the shard has not handled.");
    let gauge = gauge.with_callback(move |gauge| {
        let Some(router) = router.upgrade() else { return };
        for context in router.local_shards().iter().map(|shard| &shard.context) {
            let Ok(earliest) = context.group.read(|reader| schedule::due_from(reader, (0, ""), 1)) else { continue };
            let earliest = earliest.first().filter(|_| !router.pause.is_paused());
            let age_ms = earliest.map_or(0, |(due_ms, _)| context.group.now_ms().saturating_sub(*due_ms));
            gauge.observe(to_seconds(age_ms), &[KeyValue::new("shard", context.shard.to_string())]);
        }
    });
    gauge.build();
}

fn observe_availability(meter: &Meter, shards: u16, availability: watch::Receiver<Availability>) {
    let gauge = meter.u64_observable_gauge("orbit.shard.available");
    let gauge = gauge.with_description("Whether this node reaches a quorum of the shard or the metadata group.");
    let gauge = gauge.with_callback(move |gauge| {
        let outage = availability.borrow().outage.clone().unwrap_or_default();
        gauge.observe((!outage.metadata).into(), &[KeyValue::new("shard", "metadata")]);
        for shard in 0..shards {
            gauge.observe((!outage.shards.contains(&shard)).into(), &[KeyValue::new("shard", shard.to_string())]);
        }
    });
    gauge.build();
}
