//! Replies to signals (L7). The success of a step with `reply_to` names the wait or handler that took the signal, so a
//! reply is found in the history and needs no state.

use serde::{Deserialize, Serialize};

use crate::decide::facts::Facts;
use crate::definition::ancestors::{is_in_handler, with_ancestors};
use crate::definition::extras::{LoadedDefinition, OWN_EVENT};
use crate::definition::{Kind, Step};
use crate::event::working::{Event, Recorded};
use crate::event::{Seq, TaskError};
use crate::key::{self, Key, ROOT};

impl Facts<'_> {
    /// The wait or event handler whose signals the success of this unit answers.
    pub(crate) fn reply_target(&self, unit: &str) -> Option<Key> {
        if !self.extras.has_replies && self.extras.functions.is_empty() {
            return None;
        }
        let target = self.lookup(unit)?.extras.reply_to.as_deref()?;
        if key::is_undo(unit) || key::last_segment(unit).iteration.is_some() {
            return None;
        }
        if let Some(handler) = key::segments(unit).next().filter(|top| target == OWN_EVENT && is_event_handler(top)) {
            return Some(handler.into());
        }
        key::chain(unit).skip(1).chain([ROOT]).map(|at| key::join(at, target)).find(|key| self.unit(key).is_some())
    }
}

impl LoadedDefinition {
    /// The top-level steps that are or contain a reply to this signal. `None` if a handler or a function may reply.
    #[must_use]
    pub fn replying_steps(&self, signal: &str) -> Option<Vec<&str>> {
        let is_used = self.extras.functions.values().any(|function| function.uses.signals.contains(signal));
        if is_used || self.handlers.event.contains_key(signal) {
            return None;
        }
        let takes = |wait: &Step| matches!(&wait.kind, Kind::Await(it) if it.signals.iter().any(|name| name == signal));
        let steps = self.extras.steps_of(self);
        let steps =
            steps.filter(|it| it.extras.reply_to.as_ref().and_then(|id| self.step_named(id)).is_some_and(takes));
        let top = |step| with_ancestors(self, step).last().filter(|top| !is_in_handler(self, top));
        steps.map(|it| top(it.step).map(|top| &*top.id)).collect()
    }
}

fn is_event_handler(path: &str) -> bool {
    path.starts_with("on:event:")
}

/// The reason why a signal has no reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unanswered {
    /// A sentence without payloads.
    pub reason: String,
    /// The code of the failure, if there was one.
    pub error_code: Option<String>,
    /// Its message, which may quote payloads.
    #[serde(default)]
    pub error_message: Option<String>,
}

/// An event that ends the search in a run.
#[derive(Debug, PartialEq, Eq)]
pub enum SearchEnd {
    /// The event's output is the reply.
    Replied,
    /// No reply can follow.
    Unanswered,
    /// The next run has received the signal, followed by this many others.
    Carried(u64),
}

/// Follows one signal through the events after it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReplySearch {
    /// The sequence number of the signal.
    pub seq: Seq,
    /// Set while only a redrive could still lead to a reply, or nothing can.
    pub unanswered: Option<Unanswered>,
    /// The wait or handler that has taken the signal.
    pub receiver: Option<Key>,
    /// Number of unconsumed signals after this one.
    later: u64,
}

impl Unanswered {
    /// The reason, and the failure behind it.
    #[must_use]
    pub fn new(reason: String, error: Option<&TaskError>) -> Self {
        let error_message = error.map(|error| error.message.clone()).filter(|message| !message.is_empty());
        Self { reason, error_code: error.map(|error| error.code.clone()), error_message }
    }
}

impl ReplySearch {
    /// A search for the reply to the signal at `seq`.
    #[must_use]
    pub fn new(seq: Seq) -> Self {
        Self { seq, ..Self::default() }
    }

    /// Takes the next event. It needs no payloads.
    pub fn advance(&mut self, recorded: &Recorded) -> Option<SearchEnd> {
        match &recorded.event {
            Event::SignalReceived(_) => self.later += 1,
            Event::SignalConsumed(event) => self.consumed(&event.step, event.signal_seq),
            Event::SignalReturned(event) if event.signal_seq == self.seq => {
                (self.receiver, self.unanswered) = (None, None)
            }
            Event::SignalReturned(event) => self.later += u64::from(event.signal_seq > self.seq),
            Event::HandlerStarted(event) => self.consumed(&event.step, event.step.split_once('@')?.1.parse().ok()?),
            Event::StepSucceeded(event) => {
                if event.reply_to.as_ref().is_some_and(|to| self.is_receiver(to)) {
                    return Some(SearchEnd::Replied);
                } else if self.encloses(&event.step) {
                    return self.give_up(&event.step, None);
                }
            }
            // Neither a retry nor a redrive returns to an attempt of a block.
            Event::StepClosing(event) if event.reason.is_bad() && self.encloses(&event.step) => {
                let attempt = key::last_segment(&event.step).attempt?;
                return self
                    .give_up(&format!("attempt {attempt} of {}", key::unit_of(&event.step)), event.error.as_ref());
            }
            Event::StepFailed(event) if self.encloses(&event.step) && self.unanswered.is_none() => {
                self.give_up(&event.step, Some(&event.error));
            }
            Event::HandlerFinished(event) if key::segments(self.receiver.as_ref()?).next() == Some(&*event.step) => {
                return self.give_up("the handler", event.error.as_ref());
            }
            Event::WorkflowRedriven(event) if self.is_reopened(&event.steps) => self.unanswered = None,
            Event::WorkflowContinuedAsNew(_) if self.receiver.is_none() => return Some(SearchEnd::Carried(self.later)),
            Event::WorkflowFailed(event) => drop(self.give_up("the run", Some(&event.error))),
            event if event.is_terminal() => drop(self.give_up("the run", None)),
            _ => {}
        }
        None
    }

    fn consumed(&mut self, receiver: &Key, seq: Seq) {
        self.later -= u64::from(seq > self.seq);
        if seq == self.seq {
            self.receiver = Some(receiver.clone());
        }
    }

    fn is_receiver(&self, unit: &str) -> bool {
        self.receiver.as_ref().is_some_and(|receiver| &**receiver == unit || key::step_of(receiver) == unit)
    }

    /// True for a block around the wait. No step outside it can reply.
    fn encloses(&self, unit: &str) -> bool {
        self.receiver.as_ref().is_some_and(|receiver| key::chain(key::parent(receiver)).any(|at| at == unit))
    }

    fn is_reopened(&self, units: &[Key]) -> bool {
        let block = self.receiver.as_ref().map_or(ROOT, |receiver| key::unit_of(key::parent(receiver)));
        block == ROOT || units.iter().any(|unit| &**unit == block)
    }

    /// Keeps the first reason, which is the most specific one.
    #[allow(clippy::unnecessary_wraps)] // the result of `advance`
    fn give_up(&mut self, subject: &str, error: Option<&TaskError>) -> Option<SearchEnd> {
        let ended = error.map_or_else(|| "ended".to_owned(), |error| format!("failed with {}", error.code));
        let missed = if self.receiver.is_some() { "it replied" } else { "it took the signal" };
        self.unanswered.get_or_insert(Unanswered::new(format!("{subject} {ended} before {missed}"), error));
        Some(SearchEnd::Unanswered)
    }
}
