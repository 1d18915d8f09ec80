//! The signals that a function has left in the buffer although it has taken a later one.
//!
//! A wait takes only signals of its own name, so a `close` can overtake the `item` signals that were sent before it.
//! A timer can do the same, if the listener is still busy with an earlier signal.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::fold::Signal;
use crate::event::Seq;
use crate::event::working::Event;
use crate::function::is_added;
use crate::function::spec::StepSpec;
use crate::key::Key;

/// The period in which a run has waited for each signal name.
#[derive(Clone, Debug, Default)]
pub(super) struct AwaitedNames {
    /// The event that added a function's first wait.
    first: HashMap<String, Seq>,
    /// The last event that added a wait, or in which one took a signal.
    last: HashMap<String, Seq>,
    /// The event that added a function's newest wait.
    newest: HashMap<String, Seq>,
    /// The names of the signals that have gone back since a function added its last step.
    returned: HashSet<String>,
    /// The running timers of functions, and those that have fired.
    running: HashMap<Key, Timer>,
    fired: Vec<Timer>,
}

#[derive(Clone, Copy, Debug)]
struct Timer {
    started: Seq,
    due_ms: u64,
}

impl AwaitedNames {
    pub(super) fn apply(&mut self, event: &Event, seq: Seq, signals: &BTreeMap<Seq, Signal>) {
        match event {
            Event::StepAdded(_) => self.returned.clear(),
            Event::SignalReturned(it) => self.returned.extend(signals.get(&it.signal_seq).map(|it| it.name.clone())),
            Event::TimerStarted(it) if is_added(&it.step) => {
                self.running.insert(it.step.clone(), Timer { started: seq, due_ms: it.fire_at_ms });
            }
            Event::TimerFired(it) => self.fired.extend(self.running.remove(&it.step)),
            _ => {}
        }
        let name = match event {
            Event::StepAdded(added) if added.spec.as_str().contains("returns_signal") => {
                let spec = serde_json::from_str::<StepSpec>(added.spec.as_str()).ok();
                let Some(wait) = spec.filter(|spec| spec.returns_signal) else { return };
                self.first.entry(wait.target.clone()).or_insert(seq);
                self.newest.insert(wait.target.clone(), seq);
                Some(wait.target)
            }
            Event::SignalConsumed(consumed) => signals.get(&consumed.signal_seq).map(|signal| signal.name.clone()),
            _ => None,
        };
        self.last.extend(name.map(|name| (name, seq)));
    }

    /// The signals that were in the buffer when a listener came back for more, and that it never got.
    pub(super) fn backlog(&self, signals: &BTreeMap<Seq, Signal>) -> HashSet<Seq> {
        let mut taken = HashSet::new();
        let mut backlog = HashSet::new();
        for (&seq, signal) in signals.iter().filter(|(_, signal)| self.returned.contains(&signal.name)) {
            if signal.receiver.is_some() {
                taken.insert(&signal.name);
            } else if taken.contains(&signal.name) && self.newest.get(&signal.name).is_some_and(|&wait| seq < wait) {
                backlog.insert(seq);
            }
        }
        backlog
    }

    /// The signals that came in time for a timer which ran while the code took others of their name.
    pub(super) fn timed_out(&self, signals: &BTreeMap<Seq, Signal>) -> impl Iterator<Item = Seq> {
        let due_ms = |last: Seq| self.fired.iter().filter(|it| it.started < last).map(|it| it.due_ms).max();
        let limits: HashMap<_, _> = self.last.iter().map(|(name, last)| (name, due_ms(*last))).collect();
        let left = signals.iter().filter(|(_, signal)| signal.receiver.is_none());
        left.filter(move |(_, it)| limits.get(&it.name).is_some_and(|limit| Some(it.received_at_ms) <= *limit))
            .map(|(seq, _)| *seq)
    }

    /// The overtaken signals, each with the name of a later one that a function has taken. A signal is only a surplus
    /// one if the run was done with its name before it began to wait for the other.
    pub(super) fn overtaken<'a>(&self, signals: &'a BTreeMap<Seq, Signal>) -> HashMap<Seq, &'a str> {
        let mut overtaken = HashMap::new();
        // Among the later signals that were taken, the name that was awaited first.
        let mut earliest: Option<(Seq, &str)> = None;
        for (&seq, signal) in signals.iter().rev() {
            if let Some(receiver) = &signal.receiver {
                let awaited = self.first.get(&signal.name).filter(|_| is_added(receiver));
                earliest = earliest.into_iter().chain(awaited.map(|&first| (first, signal.name.as_str()))).min();
            } else if let Some((first, name)) = earliest
                && self.last.get(&signal.name).is_none_or(|&last| last > first)
            {
                overtaken.insert(seq, name);
            }
        }
        overtaken
    }
}
