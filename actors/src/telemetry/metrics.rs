//! Counters and histograms of executions. Measurements are taken while deciding, and recorded after the commit.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, PoisonError};

use opentelemetry::KeyValue;
use opentelemetry::metrics::{Counter, Histogram, Meter};
use orbit_raft::telemetry::{LATENCY_BUCKETS, seconds};
use orbit_wire::engine::ActivityRow;
use workflow::event::{RedriveAction, is_own_code};
use workflow::internal::working::{Event, Recorded, Run, RunState};
use workflow::key::COMPENSATE;
use workflow::state::Work;

use super::limits::LimitMetrics;
use super::schedules::ScheduleMetrics;
use super::signals::SignalMetrics;
use super::step_name;
use crate::id::ShardId;
use crate::storage::activity::rounded_ms;
use crate::storage::read::state::failure_code;

/// Histogram buckets for steps and runs, in seconds: 5 ms to a week.
pub(super) const DURATION_BUCKETS: &[f64] =
    &[0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 15.0, 60.0, 300.0, 900.0, 3_600.0, 21_600.0, 86_400.0, 604_800.0];
/// Maximum distinct error codes used as labels. Workers choose codes freely, so further codes share the label `OTHER`.
const CODES_MAX: usize = 100;
/// The same for the step and task names of workflows with durable functions, whose code chooses them.
const NAMES_MAX: usize = 1_000;

#[derive(Debug)]
pub(crate) struct Metrics {
    started: Counter<u64>,
    expected_failures: Counter<u64>,
    run_duration: Histogram<f64>,
    step_duration: Histogram<f64>,
    results: Counter<u64>,
    retries: Counter<u64>,
    schedule_to_start: Histogram<f64>,
    timer_lateness: Histogram<f64>,
    leader_changes: Counter<u64>,
    pub(crate) schedules: ScheduleMetrics,
    pub(crate) limits: LimitMetrics,
    pub(crate) signals: SignalMetrics,
    codes: Mutex<HashSet<String>>,
    names: Mutex<HashSet<String>>,
}

/// Measurements of one run in one commit.
#[derive(Debug)]
pub(crate) struct Measurements {
    workflow: Arc<str>,
    has_functions: bool,
    values: Vec<Measurement>,
}

#[derive(Debug)]
enum Measurement {
    Started,
    RunEnded { status: &'static str, ms: u64 },
    RunFailed { code: String, is_expected: bool },
    StepEnded { step: String, status: &'static str, ms: u64 },
    Result { step: String, error_code: Option<String> },
    Retry { step: String },
    Dispatched { task: String, ms: u64 },
}

impl Measurements {
    /// Measures events that `run` has already applied.
    pub(crate) fn of(run: &Run, events: &[Recorded]) -> Self {
        let has_functions = !run.definition().extras.functions.is_empty();
        let mut measurements =
            Self { workflow: run.definition().name.as_str().into(), has_functions, values: Vec::new() };
        // Skip the step events before the start event. They are results that a rerun has kept, and were already counted
        // for the original execution.
        let start = events.iter().find(|recorded| matches!(recorded.event, Event::WorkflowStarted(_))).map(|at| at.seq);
        let is_new = |recorded: &&Recorded| Some(recorded.seq) > start || recorded.event.step().is_none();
        // The error of a suspended unit is already counted when an operator fails the unit.
        let failed_by_operator = events.iter().flat_map(|recorded| match &recorded.event {
            Event::WorkflowRedriven(event) if event.action == RedriveAction::Fail => &event.steps[..],
            _ => &[],
        });
        let counted: HashSet<&str> = failed_by_operator.map(|key| &**key).collect();
        events.iter().filter(is_new).for_each(|recorded| measurements.add(run.state(), recorded, &counted));
        let expected = &run.definition().extras.expected_failures;
        let codes = events.iter().filter_map(|recorded| failure_code(&recorded.event));
        let failures =
            codes.map(|code| Measurement::RunFailed { code: code.to_owned(), is_expected: expected.contains(code) });
        measurements.values.extend(failures);
        measurements
    }

    /// The workflow and the addition to its charts. Most commits have none.
    pub(crate) fn activity(&self) -> Option<(Arc<str>, ActivityRow)> {
        let mut row = ActivityRow::default();
        for value in &self.values {
            match value {
                Measurement::Started => row.started += 1,
                Measurement::RunEnded { status: "completed", ms } => {
                    *row.durations.entry(rounded_ms(*ms)).or_default() += 1
                }
                Measurement::RunFailed { code, is_expected } => {
                    row.failed += 1;
                    row.expected_failures += u64::from(*is_expected);
                    *row.failures_by_code.entry(code.clone()).or_default() += 1;
                }
                Measurement::RunEnded { status: "cancelled", .. } => row.cancelled += 1,
                Measurement::Result { error_code: Some(_), .. } => row.failed_attempts += 1,
                _ => {}
            }
        }
        (row != ActivityRow::default()).then(|| (Arc::clone(&self.workflow), row))
    }

    fn add(&mut self, state: &RunState, recorded: &Recorded, counted: &HashSet<&str>) {
        let since = |start_ms| recorded.timestamp_ms.saturating_sub(start_ms);
        let ended = |key: &str, status| {
            Some(Measurement::StepEnded { step: step_name(key), status, ms: since(state.unit(key)?.started_at_ms) })
        };
        let result = |key: &str, error_code| Measurement::Result { step: step_name(key), error_code };
        // Also count a result for a step that fails or is suspended without an attempt, as with a bad expression.
        let error = |key: &str, code: &String| {
            let had_attempts = state.unit(key).is_some_and(|unit| unit.work.is_some());
            (!had_attempts && !counted.contains(key)).then(|| result(key, Some(code.clone())))
        };
        let failed = |key: &str, code: &String| ended(key, "failed").into_iter().chain(error(key, code));
        let values = &mut self.values;
        match &recorded.event {
            Event::WorkflowCreated(event) if event.run == 1 => values.push(Measurement::Started),
            Event::StepDispatched(event) => {
                if let Some(unit) = state.unit(&event.step).filter(|unit| !unit.redelivery)
                    && let Some(Work::Task(queue)) = &unit.work
                {
                    values.push(Measurement::Dispatched { task: queue.task.clone(), ms: since(unit.queued_at_ms) });
                }
            }
            Event::StepSucceeded(event) => {
                values.extend(ended(&event.step, "succeeded"));
                values.push(result(&event.step, None));
            }
            Event::StepAttemptFailed(event) if state.unit(&event.step).is_some_and(|unit| unit.work.is_some()) => {
                values.push(result(&event.step, Some(event.error.code.clone())));
            }
            Event::StepFailed(event) => values.extend(failed(&event.step, &event.error.code)),
            Event::StepSuspended(event) => values.extend(error(&event.step, &event.error.code)),
            Event::CompensationFailed(event) => {
                values.extend(failed(&format!("{COMPENSATE}{}", event.step), &event.error.code));
            }
            Event::StepCancelled(event) => values.extend(ended(&event.step, "cancelled")),
            Event::RetryScheduled(event) => values.push(Measurement::Retry { step: step_name(&event.step) }),
            event => {
                let ms = since(state.head.started_at_ms.unwrap_or(state.head.created_at_ms));
                values.extend(run_outcome(event).map(|status| Measurement::RunEnded { status, ms }));
            }
        }
    }
}

/// The status that a terminal event gives its run.
pub(super) fn run_outcome(event: &Event) -> Option<&'static str> {
    match event {
        Event::WorkflowCompleted(_) => Some("completed"),
        Event::WorkflowFailed(_) => Some("failed"),
        Event::WorkflowCancelled(_) => Some("cancelled"),
        Event::WorkflowTimedOut(_) => Some("timed_out"),
        Event::WorkflowContinuedAsNew(_) => Some("continued"),
        _ => None,
    }
}

pub(crate) fn to_seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}

impl Metrics {
    pub(super) fn new(meter: &Meter) -> Self {
        let counter = |name: &'static str, help: &'static str| meter.u64_counter(name).with_description(help).build();
        let duration = |name, help| seconds(meter, name, help, DURATION_BUCKETS);
        Self {
            started: counter("orbit.executions.started", "Executions started."),
            expected_failures: counter("orbit.workflow.expected_failures", "Runs that failed with an expected code."),
            run_duration: duration("orbit.workflow.duration", "Duration of finished runs."),
            step_duration: duration("orbit.step.duration", "Duration of finished steps, including all attempts."),
            results: counter("orbit.step.results", "Results of steps and their attempts, by error code or OK."),
            retries: counter("orbit.step.retries", "Retries scheduled."),
            schedule_to_start: duration("orbit.task.schedule_to_start", "Time that attempts waited for a worker."),
            timer_lateness: seconds(meter, "orbit.timer.lateness", "Delay of timers.", LATENCY_BUCKETS),
            leader_changes: counter("orbit.leader.changes", "Times this node became the leader of a shard."),
            schedules: ScheduleMetrics::new(meter),
            limits: LimitMetrics::new(meter),
            signals: SignalMetrics::new(meter),
            codes: Mutex::default(),
            names: Mutex::default(),
        }
    }

    pub(crate) fn record(&self, measurements: Measurements) {
        let workflow = || KeyValue::new("workflow", Arc::clone(&measurements.workflow));
        let named = |label, name| KeyValue::new(label, if measurements.has_functions { self.name(name) } else { name });
        for value in measurements.values {
            match value {
                Measurement::Started => self.started.add(1, &[workflow()]),
                Measurement::RunEnded { status, ms } => {
                    self.run_duration.record(to_seconds(ms), &[KeyValue::new("status", status), workflow()]);
                }
                Measurement::RunFailed { is_expected: true, .. } => self.expected_failures.add(1, &[workflow()]),
                Measurement::RunFailed { .. } => {}
                Measurement::StepEnded { step, status, ms } => {
                    let labels = [KeyValue::new("status", status), named("step", step), workflow()];
                    self.step_duration.record(to_seconds(ms), &labels);
                }
                Measurement::Result { step, error_code } => {
                    self.results.add(1, &[self.code(error_code), named("step", step), workflow()]);
                }
                Measurement::Retry { step } => self.retries.add(1, &[named("step", step), workflow()]),
                Measurement::Dispatched { task, ms } => {
                    self.schedule_to_start.record(to_seconds(ms), &[named("task", task)]);
                }
            }
        }
    }

    fn name(&self, name: String) -> String {
        let mut known = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        if known.contains(&name) || known.len() < NAMES_MAX && known.insert(name.clone()) {
            name
        } else {
            "OTHER".into()
        }
    }

    fn code(&self, error_code: Option<String>) -> KeyValue {
        let Some(code) = error_code else { return KeyValue::new("code", "OK") };
        let mut known = self.codes.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() < CODES_MAX && code != "OK" {
            known.insert(code.clone());
        }
        KeyValue::new("code", if is_own_code(&code) || known.contains(&code) { code } else { "OTHER".to_owned() })
    }

    pub(crate) fn timer_fired(&self, late_ms: u64) {
        self.timer_lateness.record(to_seconds(late_ms), &[]);
    }

    pub(crate) fn count_leader_changes(&self, shard: ShardId, count: u64) {
        self.leader_changes.add(count, &[KeyValue::new("shard", i64::from(shard))]);
    }
}

#[cfg(test)]
mod tests {
    use orbit_raft::telemetry::Instruments;

    use super::*;

    #[test]
    fn number_of_error_code_labels_is_bounded() {
        let metrics = Metrics::new(Instruments::default().meter());
        let label = |code: &str| metrics.code(Some(code.to_owned())).value.to_string();
        assert_eq!(label("OK"), "OTHER", "a failure never counts as a success");
        let labels: HashSet<_> = (0..1_000).map(|number| label(&format!("E{number}"))).collect();
        assert_eq!(labels.len(), CODES_MAX + 1);
        assert_eq!([label("E0"), label("E999"), label("TIMEOUT")], ["E0", "OTHER", "TIMEOUT"]);
    }
}
