//! Dispatch delay: the time that a ready task waits for a worker.
//!
//! The delay runs from the `StepScheduled` timestamp in the history until the worker reads the task. Both times come
//! from the wall clock. History timestamps are whole milliseconds, so a result may be up to 1 ms too high. For a remote
//! node, clock skew adds to the error. The delay includes deciding, committing and sending. If the worker has a free
//! slot, the task is scheduled and dispatched in the same commit.
//!
//! Every twentieth execution of the measurement period is sampled, starting with the first. A suffix marks its id, and
//! its history is read after the measurement.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use orbit_wire::worker::Task;
use serde_json::Value;

use super::connection::Caller;
use super::report::{Percentiles, histogram};
use super::{Error, number};

/// Sampling interval, in executions.
const EVERY: u64 = 20;
/// Maximum number of recorded task arrivals.
const RECEIPTS_MAX: usize = 20_000;
/// Maximum number of histories to read.
const HISTORIES_MAX: usize = 500;
/// Id suffix of sampled executions.
const MARK: &str = "-m";

/// The arrival of a task: its step id, its attempt number, and the time in µs since 1970.
type Receipt = (String, u32, u64);

/// Arrival times of tasks, by execution.
pub(super) struct Receipts {
    /// Distinguishes the ids of this benchmark run from others.
    prefix: String,
    /// Number of executions started during the measurement.
    measured: AtomicU64,
    arrived: Mutex<HashMap<String, Vec<Receipt>>>,
}

impl Receipts {
    pub(super) fn new(prefix: String) -> Self {
        Self { prefix, measured: AtomicU64::new(0), arrived: Mutex::default() }
    }

    /// Builds the id of an execution. If the execution is to be sampled, the id ends with `MARK`.
    pub(super) fn id(&self, number: u64, measuring: bool) -> String {
        let marked = measuring && self.measured.fetch_add(1, Ordering::Relaxed).is_multiple_of(EVERY);
        let mark = if marked { MARK } else { "" };
        format!("{}-{number}{mark}", self.prefix)
    }

    /// Records the arrival of a task, if its execution is sampled.
    pub(super) fn note(&self, task: &Task) {
        if !task.execution_id.ends_with(MARK) {
            return;
        }
        let mut arrived = self.arrived.lock().unwrap_or_else(PoisonError::into_inner);
        let known = arrived.contains_key(&task.execution_id);
        if (known || arrived.len() < HISTORIES_MAX) && arrived.values().map(Vec::len).sum::<usize>() < RECEIPTS_MAX {
            let receipt = (task.step_id.clone(), task.attempt, wall_us());
            arrived.entry(task.execution_id.clone()).or_default().push(receipt);
        }
    }

    /// Computes the delays from the histories and the arrival times.
    pub(super) async fn compare(&self, caller: &mut Caller) -> Result<Percentiles, Error> {
        let arrived = std::mem::take(&mut *self.arrived.lock().unwrap_or_else(PoisonError::into_inner));
        let mut times = histogram();
        for (id, receipts) in arrived {
            let scheduled = match caller.history(&id).await {
                // A short retention has removed it.
                Err(Error::Call { status, .. }) if status.code() == tonic::Code::NotFound => continue,
                history => scheduled(&history?),
            };
            for (step, attempt, arrived_us) in receipts {
                if let Some(at_ms) = scheduled.get(&(step, attempt)) {
                    times.saturating_record(arrived_us.saturating_sub(at_ms * 1_000));
                }
            }
        }
        Ok(Percentiles::of(&times))
    }
}

/// The time at which each attempt was last scheduled.
fn scheduled(events: &[Value]) -> HashMap<(String, u32), u64> {
    let text = |event: &Value, name: &str| event.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let of_kind = events.iter().filter(|event| text(event, "type") == "StepScheduled");
    let each = of_kind.map(|event| {
        let attempt = u32::try_from(number(event, "attempt")).unwrap_or_default();
        ((text(event, "step"), attempt), number(event, "timestamp_ms"))
    });
    each.collect()
}

/// The wall clock, µs since 1970.
pub(super) fn wall_us() -> u64 {
    u64::try_from(orbit_server::internal::unix_time().as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::{MARK, Receipts};

    #[test]
    fn sampling_starts_with_the_first_measured_execution() {
        let receipts = Receipts::new("b".to_owned());
        let ids: Vec<_> = (0..50).map(|number| receipts.id(number, number >= 7)).collect();
        let marked: Vec<_> = (0..50).filter(|&number| ids[number].ends_with(MARK)).collect();
        assert_eq!(marked, [7, 27, 47]);
    }
}
