//! Gauges of pending work on the shards that this node leads. They are read from storage when metrics are collected.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::metrics::{AsyncInstrument, Meter};
use orbit_raft::NodeId;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::GroupHandle;
use orbit_wire::api::LimitUsage;
use tokio::time::Instant;

use super::metrics::to_seconds;
use crate::dispatch::Dispatcher;
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::limit::Limit;
use crate::storage::read::TaskCount;
use crate::storage::read::limits::add_usage;
use crate::storage::{expiry, search_index, table};

/// A reading of the gauges is reused for at least this long, so that all gauges of one collection share it.
const REUSE_MIN: Duration = Duration::from_millis(100);
/// A reading is also reused for this multiple of the time that it took to read, which bounds the cost of frequent
/// scrapes.
const REUSE_FACTOR: u32 = 20;
/// Rows counted per shard in the outbox and the index of suspended executions.
const ROWS_MAX: u64 = 100_000;

/// One reading of all gauges.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    tasks: BTreeMap<String, TaskBacklog>,
    /// By task, contract version and state.
    contracts: BTreeMap<(String, String, &'static str), TaskCount>,
    limits: BTreeMap<String, LimitUsage>,
    suspended: u64,
    pub(crate) stalled: usize,
    messages: u64,
    oldest_message_ms: u64,
    retention_lag_ms: u64,
    follower_lag: Vec<(ShardId, NodeId, u64)>,
}

#[derive(Debug, Default)]
struct TaskBacklog {
    queued: u64,
    oldest_ms: u64,
    workers: u64,
    free_slots: u64,
}

impl Backlog {
    pub(crate) fn add_workers(&mut self, dispatcher: &Dispatcher) {
        for (task, (workers, free_slots)) in dispatcher.capacity(Instant::now()) {
            let task = self.tasks.entry(task).or_default();
            (task.workers, task.free_slots) = (workers, free_slots);
        }
    }

    pub(crate) fn add_shard(&mut self, shard: ShardId, group: &GroupHandle) -> Result<()> {
        let status = group.status();
        let last = status.last_index.unwrap_or(0);
        for node in status.voters.union(&status.learners).filter(|node| Some(**node) != status.leader) {
            self.follower_lag.push((shard, *node, last.saturating_sub(status.matched.get(node).copied().unwrap_or(0))));
        }
        self.suspended += count(group, &KeyRange::prefix(&search_index::attention()), |_| {})?;
        let now_ms = group.now_ms();
        let expired = group.read(|reader| reader.range(&expiry::due(now_ms), 1)).map_err(of_storage)?;
        let oldest_ms = expired.first().and_then(|(key, _)| expiry::due_ms(key)).unwrap_or(now_ms);
        self.retention_lag_ms = self.retention_lag_ms.max(now_ms.saturating_sub(oldest_ms));
        self.add_queues(group)?;
        self.add_outbox(group, last)
    }

    pub(crate) fn add_limit(&mut self, group: &GroupHandle, limit: &Limit) -> Result<()> {
        group.read(|reader| add_usage(reader, limit.record.id, self.limits.entry(limit.name.clone()).or_default()))
    }

    fn add_queues(&mut self, group: &GroupHandle) -> Result<()> {
        for backlog in crate::storage::read::backlogs(group)? {
            let (waiting, name, version) =
                (backlog.waiting(), backlog.queue.task, backlog.queue.version.unwrap_or_default());
            for (state, count) in [("waiting", waiting), ("running", backlog.running), ("limited", backlog.limited)] {
                self.contracts.entry((name.clone(), version.clone(), state)).or_default().add(count);
            }
            let task = self.tasks.entry(name).or_default();
            task.queued += waiting.tasks;
            task.oldest_ms = task.oldest_ms.max(waiting.oldest_ms);
        }
        Ok(())
    }

    /// Adds the number of outbox messages and the age of the oldest. The age comes from the log entry that wrote the
    /// message, whose index starts the message's number. If that entry is purged, the oldest remaining entry gives a
    /// lower bound.
    fn add_outbox(&mut self, group: &GroupHandle, last_index: u64) -> Result<()> {
        let mut oldest = u64::MAX;
        self.messages += count(group, &table::outbox(), |key| {
            let index = table::outbox_parts(key).and_then(|(_, number)| number.first_chunk().copied());
            oldest = oldest.min(index.map_or(u64::MAX, u64::from_be_bytes));
        })?;
        if oldest <= last_index {
            let entries = group.read_log(oldest..last_index + 1, 4_096).map_err(of_storage)?;
            let age_ms = entries.iter().find_map(|entry| Some(group.now_ms().saturating_sub(entry.time_ms?)));
            self.oldest_message_ms = self.oldest_message_ms.max(age_ms.unwrap_or(0));
        }
        Ok(())
    }

    fn by_limit(&self, gauge: &dyn AsyncInstrument<f64>, value: fn(&LimitUsage) -> u64) {
        for (name, usage) in &self.limits {
            gauge.observe(value(usage) as f64, &super::limits::labels(name));
        }
    }

    fn by_contract(&self, gauge: &dyn AsyncInstrument<f64>, value: fn(&TaskCount) -> f64) {
        for ((task, version, state), count) in &self.contracts {
            let labels = [
                KeyValue::new("contract_version", version.clone()),
                KeyValue::new("state", *state),
                KeyValue::new("task", task.clone()),
            ];
            gauge.observe(value(count), &labels);
        }
    }

    fn by_task(&self, gauge: &dyn AsyncInstrument<f64>, value: fn(&TaskBacklog) -> f64) {
        for (name, task) in &self.tasks {
            gauge.observe(value(task), &[KeyValue::new("task", name.clone())]);
        }
    }
}

fn count(group: &GroupHandle, range: &KeyRange, mut visit: impl FnMut(&[u8])) -> Result<u64> {
    let mut rows = 0;
    let scanned = group.read(|reader| {
        reader.scan(range, |key, _| {
            visit(key);
            rows += 1;
            if rows < ROWS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
    });
    scanned.map(|()| rows).map_err(of_storage)
}

type Observe = fn(&Backlog, &dyn AsyncInstrument<f64>);

/// Name, unit, description and value of each gauge.
const GAUGES: [(&str, &str, &str, Observe); 15] = [
    ("orbit.tasks", "", "Tasks that wait for a worker, run, or wait for a limit.", |backlog, gauge| {
        backlog.by_contract(gauge, |count| count.tasks as f64);
    }),
    ("orbit.tasks.oldest_age", "s", "Longest time for which a task has been in its state.", |backlog, gauge| {
        backlog.by_contract(gauge, |count| to_seconds(count.oldest_ms));
    }),
    ("orbit.task.queue.length", "", "Tasks waiting for a worker.", |backlog, gauge| {
        backlog.by_task(gauge, |task| task.queued as f64);
    }),
    ("orbit.task.queue.oldest_age", "s", "Age of the oldest waiting task.", |backlog, gauge| {
        backlog.by_task(gauge, |task| to_seconds(task.oldest_ms));
    }),
    ("orbit.task.workers", "", "Worker sessions on this node that serve the task.", |backlog, gauge| {
        backlog.by_task(gauge, |task| task.workers as f64);
    }),
    ("orbit.task.free_slots", "", "Idle worker slots on this node that can take the task.", |backlog, gauge| {
        backlog.by_task(gauge, |task| task.free_slots as f64);
    }),
    ("orbit.limit.held", "", "Permits that are held.", |backlog, gauge| {
        backlog.by_limit(gauge, |usage| usage.held);
    }),
    ("orbit.limit.waiting", "", "Tasks or executions waiting for a permit.", |backlog, gauge| {
        backlog.by_limit(gauge, |usage| usage.waiting);
    }),
    ("orbit.limit.keys", "", "Keys of the limit that are in use.", |backlog, gauge| {
        backlog.by_limit(gauge, |usage| usage.keys);
    }),
    ("orbit.suspended_executions", "", "Executions with a step that waits for an operator.", |backlog, gauge| {
        gauge.observe(backlog.suspended as f64, &[]);
    }),
    ("orbit.stalled_executions", "", "Executions whose due work does not happen.", |backlog, gauge| {
        gauge.observe(backlog.stalled as f64, &[]);
    }),
    ("orbit.outbox.messages", "", "Undelivered messages between executions.", |backlog, gauge| {
        gauge.observe(backlog.messages as f64, &[]);
    }),
    ("orbit.outbox.oldest_age", "s", "Age of the oldest undelivered message.", |backlog, gauge| {
        gauge.observe(to_seconds(backlog.oldest_message_ms), &[]);
    }),
    ("orbit.retention.lag", "s", "Time since the oldest data that awaits removal has expired.", |backlog, gauge| {
        gauge.observe(to_seconds(backlog.retention_lag_ms), &[]);
    }),
    ("orbit.follower.lag_entries", "", "Log entries that a follower has not acknowledged.", |backlog, gauge| {
        for (shard, follower, lag) in &backlog.follower_lag {
            let labels = [KeyValue::new("follower", follower.0.to_string()), KeyValue::new("shard", i64::from(*shard))];
            gauge.observe(*lag as f64, &labels);
        }
    }),
];

/// Registers the gauges. `read` may block. While it returns errors, the gauges report no values.
pub(crate) fn register(meter: &Meter, read: impl Fn() -> Result<Backlog> + Send + Sync + 'static) {
    let shared = Arc::new((read, Mutex::new(None::<(Instant, Backlog)>)));
    for (name, unit, description, observe) in GAUGES {
        let shared = Arc::clone(&shared);
        let callback = move |gauge: &dyn AsyncInstrument<f64>| {
            let (read, cache) = &*shared;
            let mut cache = cache.lock().unwrap_or_else(PoisonError::into_inner);
            let start = Instant::now();
            if cache.as_ref().is_none_or(|(expires, _)| *expires <= start) {
                *cache = read().ok().map(|backlog| (start + REUSE_MIN.max(start.elapsed() * REUSE_FACTOR), backlog));
            }
            if let Some((_, backlog)) = &*cache {
                observe(backlog, gauge);
            }
        };
        meter.f64_observable_gauge(name).with_unit(unit).with_description(description).with_callback(callback).build();
    }
}
