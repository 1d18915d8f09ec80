//! Node health and storage size as metrics.

use std::path::{Path, PathBuf};

use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;
use orbit_actors::api::ShardHealth;
use orbit_actors::disk::DiskLevel;

use crate::health::{Health, is_remote};

/// Name, description and value.
type Metric<Of, Value> = (&'static str, &'static str, fn(&Of) -> Value);

const GAUGES: [Metric<Health, Option<f64>>; 10] = [
    ("orbit.ready", "Whether this node accepts requests.", |health| Some(health.is_ok().into())),
    ("orbit.active_executions", "Unfinished executions on shards led here.", |health| {
        Some(health.active_executions as f64)
    }),
    ("orbit.awake_executions", "Executions in memory, on shards led here.", |health| {
        Some(health.awake_executions as f64)
    }),
    ("orbit.worker_sessions", "Worker sessions known here.", |health| Some(health.worker_sessions as f64)),
    ("orbit.broken_executions", "Executions on shards led here that were stopped by an internal error.", |health| {
        Some(health.broken_executions as f64)
    }),
    ("orbit.disk.used_ratio", "Used fraction of the disk of data_dir, 0 to 1.", |health| {
        Some(health.condition.disk_used_ratio)
    }),
    ("orbit.disk.available_bytes", "Free space on the disk of data_dir.", |health| {
        Some(health.disk_available_bytes as f64)
    }),
    ("orbit.disk.level", "0 ok, 1 warning, 2 full (no starts or leadership), 3 critical.", |health| {
        DiskLevel::ALL.iter().position(|level| level.as_str() == health.condition.disk).map(|level| level as f64)
    }),
    ("orbit.clock.off", "Whether the clock is over 500 ms off the cluster median.", |health| {
        Some(health.condition.clock_off.into())
    }),
    ("orbit.clock.ahead_seconds", "Clock offset from the cluster median; positive is ahead.", |health| {
        health.condition.clock_ahead_ms.map(|ms| ms as f64 / 1_000.0)
    }),
];

const COUNTERS: [Metric<Health, u64>; 2] = [
    ("orbit.removed_runs", "Runs deleted on shards led here after their retention.", |health| health.removed_runs),
    ("orbit.long_histories", "Histories that reached a fifth of their limit.", |health| health.long_histories),
];

/// Nodes without a replica also report `leader`, so that alerts still see a shard whose replicas are all down.
const SHARD_GAUGES: [Metric<ShardHealth, Option<u64>>; 4] = [
    ("orbit.shard.leader", "Whether this node leads the shard.", |shard| Some((shard.role == "leader").into())),
    ("orbit.shard.applied_index", "The last entry applied here.", |shard| (!is_remote(shard)).then_some(shard.applied)),
    ("orbit.shard.read_only", "Whether the shard accepts only deletions.", |shard| Some(shard.read_only.into())),
    ("orbit.shard.lag_entries", "Entries committed and not yet applied here.", |shard| {
        (!is_remote(shard)).then_some(shard.lag)
    }),
];

pub(crate) fn observe_health(meter: &Meter, health: impl Fn() -> Option<Health> + Clone + Send + Sync + 'static) {
    for (name, description, value) in GAUGES {
        let (health, gauge) = (health.clone(), meter.f64_observable_gauge(name).with_description(description));
        let read = move || value(&health()?);
        gauge.with_callback(move |gauge| read().into_iter().for_each(|value| gauge.observe(value, &[]))).build();
    }
    for (name, description, value) in COUNTERS {
        let (health, counter) = (health.clone(), meter.u64_observable_counter(name).with_description(description));
        counter.with_callback(move |sum| health().iter().for_each(|health| sum.observe(value(health), &[]))).build();
    }
    for (name, description, value) in SHARD_GAUGES {
        let (health, gauge) = (health.clone(), meter.u64_observable_gauge(name).with_description(description));
        let gauge = gauge.with_callback(move |gauge| {
            for shard in health().iter().flat_map(|health| &health.shards) {
                let Some(value) = value(shard) else { continue };
                gauge.observe(value, &[KeyValue::new("shard", i64::from(shard.id))]);
            }
        });
        gauge.build();
    }
}

pub(crate) fn observe_storage(meter: &Meter, data_dir: PathBuf) {
    let gauge = meter.u64_observable_gauge("orbit.storage.size").with_unit("By");
    let gauge = gauge.with_description("Size of the log and state databases.").with_callback(move |gauge| {
        for store in ["log", "state"] {
            gauge.observe(file_bytes(&data_dir.join(store)), &[KeyValue::new("store", store)]);
        }
    });
    gauge.build();
}

/// Total size of the files in a directory. Errors are ignored, because compaction may delete files meanwhile.
pub(crate) fn file_bytes(dir: &Path) -> u64 {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    files.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum()
}
