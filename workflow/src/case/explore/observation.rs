//! A run of the search as the outside world sees it, for a judge that knows nothing of the simulator.

use std::fmt::Debug;
use std::sync::Arc;

use serde_json::Value as Json;

use super::base::Base;
use super::deviation::{self, Change, Deviation};
use super::yaml;
use crate::case::report::TimelineEvent;
use crate::case::simulated_run::RunIndex;
use crate::case::trace::Detail;
use crate::case::worker::AFTER;
use crate::case::world::World;
use crate::command::run::Run;
use crate::event::working::Recorded;
use crate::forecast::Forecast;
use crate::ledger::Ledger;
use crate::value::{Payload, Value};

/// A run with more deviations gets no twin with split decisions, which would double the cost of a search.
const SPLIT_DEPTH_MAX: usize = 3;

/// Replaces the built-in checks of a search, and steers it.
pub trait Observer: Debug + Send + Sync {
    /// Judges one run. Its `twin` lacks the pause that is its last deviation, or has its decisions split over commits.
    fn observe(&self, observation: &Observation<'_>, twin: Option<&Observation<'_>>);

    /// The indexes of the deviations to try after `path`. Each is given as its description.
    fn select(&self, path: &[String], next: &[String]) -> Vec<usize>;

    /// True if executions of the first workflow start as occurrences of a schedule, so that a restart is a backfill.
    fn starts_occurrences(&self) -> bool {
        false
    }
}

/// One simulated case, at its end.
#[derive(Debug)]
pub struct Observation<'w> {
    /// The dispatches, in order.
    pub calls: Vec<ObservedCall<'w>>,
    /// The runs of all executions.
    pub runs: Vec<ObservedRun<'w>>,
    /// The redrives and reruns that were carried out.
    pub actions: Vec<ObservedAction>,
    /// The events of all runs, in order. A position is an index of it.
    pub timeline: &'w [TimelineEvent],
    case: &'w Json,
}

/// A dispatch.
#[derive(Debug)]
pub struct ObservedCall<'w> {
    /// The index of its run.
    pub run: usize,
    /// The unit.
    pub unit: &'w str,
    /// The task.
    pub task: &'w str,
    /// The idempotency key.
    pub idempotency_key: String,
    /// The input.
    pub input: Value,
    /// The number of events of all runs before it.
    pub position: usize,
    /// The time of the dispatch, ms.
    pub sent_at_ms: u64,
    /// The time at which the worker reports a success, if it does.
    pub succeeds_at_ms: Option<u64>,
    /// True if the worker reports that the task had no effect.
    pub is_refused: bool,
}

/// A run.
#[derive(Debug)]
pub struct ObservedRun<'w> {
    /// The run.
    pub run: &'w Run,
    /// Its events.
    pub history: &'w [Recorded],
    /// Its ledger.
    pub ledger: Ledger,
    /// True if a cluster would have marked it as a candidate for open items.
    pub is_marked: bool,
    /// The index of the last run of its last rerun, or its own.
    pub last_rerun: usize,
}

/// A redrive or a rerun.
#[derive(Debug)]
pub struct ObservedAction {
    /// The number of events of all runs before it.
    pub position: usize,
    /// True if the run had ended before it.
    pub had_ended: bool,
    /// The corrected input.
    pub input: Option<Payload>,
    /// The forecasts that the operator saw, each with the index of its run.
    pub forecasts: Vec<(usize, Forecast)>,
}

/// Shows the run of `case` to the observer, with its twin.
pub(super) fn observe(base: &Base<'_>, observer: &dyn Observer, path: &[Arc<Deviation>], case: &Json, run: &World<'_>) {
    let is_pause = |last: &Deviation| matches!(&last.change, Change::Requests(it) if it.list[0].0 == "pause");
    let without_pause = path.split_last().filter(|(last, _)| is_pause(last));
    let without_pause = without_pause.and_then(|(_, rest)| base.parse(&deviation::apply(&base.json, rest)).ok());
    let twin = match &without_pause {
        Some(case) => Some(base.simulate(case, Detail::Dispatches)),
        None => (path.len() <= SPLIT_DEPTH_MAX).then(|| base.simulate_split(run.case)),
    };
    observer.observe(&Observation::new(run, case), twin.as_ref().map(|twin| Observation::new(twin, case)).as_ref());
}

impl<'w> Observation<'w> {
    fn new(world: &'w World<'_>, case: &'w Json) -> Self {
        let calls = world.trace.dispatches.iter().map(|dispatch| {
            let sent_at_ms = world.timeline[dispatch.event].at_ms;
            let (chosen, outcome) = (&dispatch.chosen, &dispatch.chosen.outcome);
            let succeeds = chosen.answers() && outcome.error.is_none();
            ObservedCall {
                run: dispatch.at.0,
                unit: &dispatch.key,
                task: &dispatch.task,
                idempotency_key: dispatch.idempotency_key.clone(),
                input: dispatch.input.clone(),
                position: dispatch.event,
                sent_at_ms,
                succeeds_at_ms: succeeds.then(|| sent_at_ms + outcome.after.unwrap_or(AFTER).0),
                is_refused: !chosen.may_take_effect(),
            }
        });
        let runs = world.runs.iter().enumerate().map(|(index, simulated)| ObservedRun {
            run: &simulated.run,
            history: &simulated.history,
            ledger: world.ledger(RunIndex(index)),
            is_marked: simulated.is_marked || simulated.run.notes().next().is_some(),
            last_rerun: world.last_rerun(RunIndex(index)).0,
        });
        let actions = world.recoveries.iter().map(|recovered| ObservedAction {
            position: recovered.position,
            had_ended: recovered.had_ended,
            input: recovered.input.clone(),
            forecasts: recovered.forecasts.iter().map(|(at, forecast)| (at.0, forecast.clone())).collect(),
        });
        Self {
            calls: calls.collect(),
            runs: runs.collect(),
            actions: actions.collect(),
            timeline: &world.timeline,
            case,
        }
    }

    /// The case that reproduces this run, as YAML.
    #[must_use]
    pub fn case(&self) -> String {
        yaml::case(self.case)
    }
}
