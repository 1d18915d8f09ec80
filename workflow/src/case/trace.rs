//! Details of a simulation that its histories omit: the mock of each dispatch, and the competing arrivals.

use std::rc::Rc;

use super::simulated_run::{Cause, RunIndex};
use super::worker::MockResult;
use super::world::{Action, World};
use crate::event::Seq;
use crate::key::Key;
use crate::value::Value;

/// The number of actions at each end of the queue that are considered as rivals.
const RIVALS_MAX: usize = 32;

/// The amount of detail to record. Each level includes the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Detail {
    Nothing,
    Dispatches,
    Actions,
}

pub(super) struct Trace {
    detail: Detail,
    pub(super) dispatches: Vec<Dispatch>,
    pub(super) actions: Vec<TracedAction>,
    /// For each event of the timeline, its run and its index in that history.
    pub(super) events: Vec<(RunIndex, usize)>,
}

pub(super) struct Dispatch {
    pub(super) at: RunIndex,
    pub(super) key: Key,
    pub(super) task: String,
    pub(super) attempt: u32,
    pub(super) idempotency_key: String,
    pub(super) input: Value,
    pub(super) seq: Seq,
    /// The index of its `StepDispatched` in the timeline.
    pub(super) event: usize,
    pub(super) chosen: Rc<MockResult>,
}

pub(super) struct TracedAction {
    /// The length of the timeline before the action.
    pub(super) first_event: usize,
    pub(super) arrival: Option<Arrival>,
    /// For an arrival, the other pending results, requests and timers, by their time in ms.
    pub(super) rivals: Vec<(u64, Rival)>,
}

/// An action whose time the outside world chooses.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Arrival {
    /// The result of a dispatch.
    Result(RunIndex, Seq),
    /// A request, by its index in the script.
    Request(usize),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rival {
    Timer,
    Request,
    Result,
}

impl Trace {
    pub(super) fn new(detail: Detail) -> Self {
        Self { detail, dispatches: Vec::new(), actions: Vec::new(), events: Vec::new() }
    }

    pub(super) fn add_dispatch(&mut self, dispatch: impl FnOnce() -> Dispatch) {
        self.dispatches.extend((self.detail >= Detail::Dispatches).then(dispatch));
    }

    pub(super) fn add_event(&mut self, at: RunIndex, index: usize) {
        self.events.extend((self.detail == Detail::Actions).then_some((at, index)));
    }
}

impl World<'_> {
    /// Records an action that is about to run.
    pub(super) fn trace_action(&mut self, action: &Action) {
        if self.trace.detail < Detail::Actions {
            return;
        }
        let arrival = match action {
            Action::Report { at, token, .. } => Some(Arrival::Result(*at, token.seq)),
            Action::Caller(index) => Some(Arrival::Request(*index)),
            _ => None,
        };
        let mut rivals = Vec::new();
        if arrival.is_some() {
            let ends = self.queue.iter().take(RIVALS_MAX).chain(self.queue.iter().rev().take(RIVALS_MAX));
            rivals.extend(ends.filter_map(|((at_ms, _), other)| Some((*at_ms, self.rival(*at_ms, other)?))));
            rivals.sort_unstable();
            rivals.dedup_by_key(|(at_ms, _)| *at_ms);
        }
        self.trace.actions.push(TracedAction { first_event: self.timeline.len(), arrival, rivals });
    }

    /// The kind of a queued action. `None` if it is obsolete, or is internal to the engine.
    fn rival(&self, at_ms: u64, action: &Action) -> Option<Rival> {
        match action {
            Action::Caller(_) => Some(Rival::Request),
            Action::Dispatch { .. }
            | Action::Activate { .. }
            | Action::RunCode { .. }
            | Action::Deliver { .. }
            | Action::NotifyParent { .. } => Some(Rival::Result),
            Action::Report { at, key, token, .. } => {
                self.runs[at.0].is_in_flight(key, token.seq).then_some(Rival::Result)
            }
            Action::Due { at, cause } => {
                let state = self.runs[at.0].run.state();
                let is_running = match cause {
                    Cause::Timer(key, _) => state.timers.get(&**key).is_some_and(|it| it.fire_at_ms == Some(at_ms)),
                    Cause::Timeout(_) => state.closing(crate::key::ROOT).is_none(),
                    _ => false,
                };
                (is_running && !state.is_over()).then_some(Rival::Timer)
            }
            _ => None,
        }
    }
}
