//! The course of the blocks, steps and handlers around effects and signals.

use std::collections::{HashMap, HashSet};

use crate::event::working::{Event, WorkflowRedriven};
use crate::event::{CloseReason, RedriveAction, Seq};
use crate::function::{function_of, is_added};
use crate::key::{self, Key, ROOT};

/// The end of a scope that did not succeed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stop {
    pub(super) seq: Seq,
    pub(super) at_ms: u64,
    /// True if the run has gone on without the scope.
    pub(super) is_final: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Scopes {
    /// The containers, waits and handlers that have not ended.
    open: HashSet<Key>,
    /// The current attempt of each block that is past its first.
    attempts: HashMap<Key, u32>,
    /// The scopes whose closing has not ended.
    closing: HashSet<Key>,
    stopped: HashMap<Key, Stop>,
    /// The scopes that have succeeded while the run had a stopped one, which may be inside them.
    succeeded: HashSet<Key>,
    /// The sequence number of each function's newest step.
    last_added: HashMap<Key, Seq>,
}

impl Scopes {
    pub(super) fn apply(&mut self, event: &Event, seq: Seq, at_ms: u64) {
        let stop = |is_final| Stop { seq, at_ms, is_final };
        match event {
            Event::StepOpened(e) => {
                self.open.insert(e.step.clone());
                self.attempts.extend((e.attempt > 1).then(|| (e.step.clone(), e.attempt)));
            }
            Event::StepFanOut(e) => drop(self.open.insert(e.step.clone())),
            Event::HandlerStarted(e) => drop(self.open.insert(e.step.clone())),
            Event::StepClosing(e) => {
                self.closing.insert(e.step.clone());
                if e.reason.is_bad() {
                    self.stopped.insert(e.step.clone(), stop(false));
                }
                if e.reason == CloseReason::Failed {
                    self.pass_on_failures(&e.step);
                }
            }
            Event::StepAdded(e) => self.last_added.extend(function_of(&e.step).map(|function| (function.into(), seq))),
            Event::RetryScheduled(e) => self.replace_attempt(&e.step),
            Event::StepSuspended(e) => self.end_closing(&e.step),
            Event::StepSucceeded(e) => self.succeed(&e.step),
            Event::StepFailed(e) => self.stop(&e.step, stop(e.handled)),
            Event::StepCancelled(e) => self.stop(&e.step, stop(false)),
            Event::HandlerFinished(e) => {
                let goes_on = !self.stopped.contains_key(ROOT);
                match self.stop_of(&e.step) {
                    Some(closing) => self.stop(&e.step, Stop { is_final: goes_on, ..closing }),
                    None => self.succeed(&e.step),
                }
            }
            Event::WorkflowRedriven(e) => self.redrive(e),
            _ => {}
        }
    }

    /// Takes back the end of a run. Its event handlers do not continue.
    pub(super) fn reopen_run(&mut self) {
        self.closing.remove(ROOT);
        self.stopped.remove(ROOT);
        for (_, stop) in self.stopped.iter_mut().filter(|(scope, _)| key::is_handler_path(scope)) {
            stop.is_final = true;
        }
    }

    /// The code of a function can catch any failure. But if it fails too without a further step, it has not gone on.
    fn pass_on_failures(&mut self, function: &str) {
        let Some(&last_added) = self.last_added.get(function) else { return };
        let own = self.stopped.iter_mut().filter(|(scope, _)| is_added(scope) && function_of(scope) == Some(function));
        own.filter(|(_, stop)| stop.seq > last_added).for_each(|(_, stop)| stop.is_final = false);
    }

    fn redrive(&mut self, event: &WorkflowRedriven) {
        for step in event.steps.iter().filter(|_| event.action == RedriveAction::Retry) {
            self.replace_attempt(step);
            self.stopped.remove(step);
            self.open.insert(step.clone());
        }
    }

    fn instance(&self, step: &str) -> String {
        format!("{step}~{}", self.attempts.get(step).unwrap_or(&1))
    }

    fn replace_attempt(&mut self, step: &Key) {
        self.end_closing(step);
        let instance = self.instance(step);
        if let Some(stop) = self.stopped.get_mut(&*instance) {
            stop.is_final = true;
        }
    }

    fn end_closing(&mut self, step: &Key) {
        if !self.closing.is_empty() {
            let instance = self.instance(step);
            self.closing.remove(&*instance);
            self.closing.remove(step);
        }
    }

    fn end(&mut self, step: &Key) {
        self.end_closing(step);
        self.open.remove(step);
    }

    fn succeed(&mut self, step: &Key) {
        self.end(step);
        self.stopped.remove(step);
        if !self.stopped.is_empty() {
            self.succeeded.insert(step.clone());
        }
    }

    fn stop(&mut self, step: &Key, stop: Stop) {
        self.end(step);
        self.stopped.insert(step.clone(), stop);
    }

    pub(super) fn is_open(&self, scope: &str) -> bool {
        self.open.contains(key::unit_of(scope))
    }

    pub(super) fn is_closing(&self, scope: &str) -> bool {
        self.closing.contains(scope)
    }

    /// True if `scope`, in which something was stopped, has succeeded all the same.
    pub(super) fn has_contained_stop(&self, scope: &str) -> bool {
        self.succeeded.contains(scope)
    }

    pub(super) fn stop_of(&self, scope: &str) -> Option<Stop> {
        self.stopped.get(scope).copied()
    }
}
