//! Matches signals to waits. The oldest signal goes first, to the earliest opened wait that accepts it (L7).
//!
//! Matching from scratch at every event would test every open wait against every signal. Instead, each wait is tested
//! against each signal once, because the inputs of a `where` do not change while its wait is open. (If a condition does
//! read values that change elsewhere, the index is reset after each event.) Invariants between two events:
//!
//! - A *pending* wait accepts the signal stored with it, and no older wait does. The wait is in the work queue, so that
//!   it will consume the signal.
//! - A pending wait has rejected all older signals, and has not been tested against newer ones.
//! - A wait that is not pending has rejected every unconsumed signal.
//!
//! The index is not stored. It is rebuilt from the state when missing. Keyed waits are not in it, because each of their
//! signals is delivered to one named unit.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::scope::StepScope;
use super::{Corrections, Role};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::definition::extras::StepRef;
use crate::definition::{Await, Kind};
use crate::event::Seq;
use crate::event::working::{Event, Recorded};
use crate::failpoint::{self, Failpoint};
use crate::key::Key;
use crate::state::{Signal, Status};

/// An index of open waits and unconsumed signals.
#[derive(Debug, Default)]
pub(crate) struct SignalMatcher {
    /// True if the index was reset while decisions may still be pending. Any wait may then accept any signal, so all
    /// must be tested.
    unknown: bool,
    waits: Option<Waits>,
    /// Unconsumed signals, by name.
    untaken: Option<BTreeMap<String, BTreeSet<Seq>>>,
    /// The number of times that a wait was tested against a signal.
    asked: u64,
    corrections: Corrections,
}

#[derive(Debug, Default)]
struct Waits {
    /// Open waits by signal name, oldest first.
    by_signal: BTreeMap<String, BTreeMap<Seq, Key>>,
    /// The sequence number at which each wait was opened.
    since: HashMap<Key, Seq>,
    /// Waits that accept a signal, in opening order.
    pending: BTreeMap<Seq, Pending>,
    /// Waits that have scanned the unconsumed signals since this index was built.
    looked: HashSet<Key>,
}

#[derive(Debug)]
struct Pending {
    wait: Key,
    signal: Seq,
    /// True once the wait has consumed the signal. Its next visit decides whether it waits for more signals.
    taken: bool,
}

impl<'a> Facts<'a> {
    fn wait_at(&self, key: &str) -> Option<&'a Await> {
        let found = self.lookup(key)?;
        match &found.step.kind {
            Kind::Await(wait) if self.role(key) == Role::Await && found.awaits_buffered_signals() => Some(wait),
            _ => None,
        }
    }

    fn wants(&self, key: &str, wait: &Await, signal: &Signal, corrections: Corrections) -> bool {
        let Some(accept) = &wait.accept else { return true };
        let scope = StepScope::of_unit(*self, key, corrections).with("signal", signal.signal.as_str());
        let scope = scope.with("payload", signal.payload.value()).with_payload("payload", Some(&signal.payload));
        self.matches(accept, &scope)
    }
}

impl SignalMatcher {
    pub(super) fn new(corrections: Corrections) -> Self {
        Self { corrections, ..Self::default() }
    }

    /// Resets the index.
    pub(super) fn forget(&mut self) {
        *self = Self { unknown: true, asked: self.asked, ..Self::new(self.corrections) };
    }

    pub(super) fn asked(&self) -> u64 {
        self.asked
    }

    /// The oldest unconsumed signal with one of these names.
    pub(super) fn oldest_of<'n>(&mut self, facts: &Facts<'_>, names: impl Iterator<Item = &'n String>) -> Option<Seq> {
        if facts.state.head.unconsumed_signals == 0 || facts.definition.handlers.event.is_empty() {
            return None;
        }
        let untaken = self.untaken(facts);
        names.filter_map(|name| untaken.get(name)?.first().copied()).min()
    }

    /// The signal that the wait at `key` consumes next.
    pub(super) fn signal_for(&mut self, facts: &Facts<'_>, key: &Key) -> Option<Seq> {
        if self.unknown && self.waits.is_none() {
            self.unknown = false;
            let waits: BTreeMap<Seq, Key> =
                self.waits(facts).since.iter().map(|(key, since)| (*since, key.clone())).collect_tree();
            waits.values().for_each(|wait| self.look(facts, wait, 0));
        }
        if !self.waits(facts).looked.contains(key) {
            self.look(facts, key, 0);
        }
        let waits = self.waits(facts);
        let since = *waits.since.get(key)?;
        if let Some(Pending { signal, taken: true, .. }) = waits.pending.get(&since) {
            let next = signal + 1;
            self.look(facts, key, next);
        }
        self.waits(facts).pending.get(&since).map(|pending| pending.signal)
    }

    /// Updates the index for an event. Returns the waits that can now consume a signal.
    pub(super) fn note(&mut self, facts: &Facts<'_>, recorded: &Recorded) -> Vec<Key> {
        if facts.definition.waits_watch_elsewhere {
            self.forget();
            return Vec::new();
        }
        let mut due = Vec::new();
        match &recorded.event {
            Event::SignalReceived(_) => due.extend(self.buffered(facts, recorded.seq)),
            Event::SignalReturned(e) => due.extend(self.buffered(facts, e.signal_seq)),
            Event::SignalConsumed(e) => self.took(&e.step, e.signal_seq),
            Event::HandlerStarted(e) => self.taken_by_handler(&e.step),
            Event::StepClosing(_) => self.stop(facts, &mut due),
            Event::StepOpened(e) if facts.wait_at(&e.step).is_some() => self.opened(facts, &e.step, &mut due),
            event => {
                let key = event.step().filter(|key| self.knows(key));
                if let Some(key) = key.filter(|key| facts.unit(key).is_none_or(|unit| unit.status != Status::Open)) {
                    self.release(facts, key, &mut due);
                }
            }
        }
        due
    }

    /// Adds a signal of the buffer. Returns the wait that can consume it now.
    fn buffered(&mut self, facts: &Facts<'_>, seq: Seq) -> Option<Key> {
        if let Some(untaken) = &mut self.untaken {
            untaken.entry(facts.state.signals.get(&seq)?.signal.clone()).or_default().insert(seq);
        }
        if self.unknown && self.waits.is_none() { None } else { self.offer(facts, seq, 0) }
    }

    fn knows(&self, key: &Key) -> bool {
        self.waits.as_ref().is_some_and(|waits| waits.since.contains_key(key))
    }

    fn opened(&mut self, facts: &Facts<'_>, key: &Key, due: &mut Vec<Key>) {
        if self.unknown && self.waits.is_none() {
            return;
        }
        self.waits(facts).add(facts, key);
        self.look(facts, key, 0);
        if self.is_pending(key) {
            due.push(key.clone());
        }
    }

    fn is_pending(&self, key: &Key) -> bool {
        let waits = self.waits.as_ref();
        waits.is_some_and(|waits| waits.since.get(key).is_some_and(|since| waits.pending.contains_key(since)))
    }

    fn took(&mut self, key: &Key, seq: Seq) {
        for left in self.untaken.iter_mut().flat_map(BTreeMap::values_mut) {
            left.remove(&seq);
        }
        if let Some(waits) = &mut self.waits
            && let Some(since) = waits.since.get(key)
        {
            waits.pending.insert(*since, Pending { wait: key.clone(), signal: seq, taken: true });
        }
    }

    fn taken_by_handler(&mut self, handler: &Key) {
        let Some((name, seq)) = handler.strip_prefix("on:event:").and_then(|rest| rest.rsplit_once('@')) else {
            return;
        };
        if let (Some(untaken), Ok(seq)) = (&mut self.untaken, seq.parse()) {
            forget_signal(untaken, name, seq);
        }
    }

    /// After a `StepClosing` event, removes the pending waits inside the closing block, so that their signals become
    /// available to other waits.
    fn stop(&mut self, facts: &Facts<'_>, due: &mut Vec<Key>) {
        let pending = self.waits.iter().flat_map(|waits| waits.pending.values());
        let stopped: Vec<Key> =
            pending.filter(|pending| facts.is_stopped(&pending.wait)).map(|pending| pending.wait.clone()).collect();
        stopped.iter().for_each(|wait| self.release(facts, wait, due));
    }

    /// Removes the wait at `key` from the index. The signals that it had not rejected are offered to the waits that
    /// were opened after it.
    fn release(&mut self, facts: &Facts<'_>, key: &Key, due: &mut Vec<Key>) {
        let Some(wait) = facts.wait_at(key) else { return };
        let waits = self.waits(facts);
        let Some(since) = waits.since.remove(key) else { return };
        waits.looked.remove(key);
        let mut wanted_by_others = Vec::new();
        for name in &wait.signals {
            let Some(same) = waits.by_signal.get_mut(name) else { continue };
            same.remove(&since);
            if same.range(since..).next().is_some() {
                wanted_by_others.push(name);
            } else if same.is_empty() {
                waits.by_signal.remove(name);
            }
        }
        let Some(pending) = waits.pending.remove(&since) else { return };
        for name in wanted_by_others {
            let left =
                self.untaken(facts).get(name).map(|left| left.range(pending.signal..).copied().collect::<Vec<_>>());
            for seq in left.into_iter().flatten() {
                due.extend(self.offer(facts, seq, since));
            }
        }
    }

    /// Offers a signal to the waits opened at `since` or later. Returns the wait that can consume it now.
    fn offer(&mut self, facts: &Facts<'_>, seq: Seq, since: Seq) -> Option<Key> {
        let signal = facts.state.signals.get(&seq)?;
        let mut cursor = since;
        loop {
            let same = self.waits(facts).by_signal.get(&signal.signal)?;
            let (since, key) = same.range(cursor..).next().map(|(since, key)| (*since, key.clone()))?;
            cursor = since + 1;
            if facts.is_stopped(&key) || !self.ask(facts, &key, signal) {
                continue;
            }
            if self.older_wait_accepts(facts, since, seq, signal) {
                return None;
            }
            let pending = self.waits(facts).pending.entry(since);
            let pending = pending.or_insert_with(|| Pending { wait: key.clone(), signal: seq, taken: false });
            if pending.taken || pending.signal < seq {
                // Do not assign this signal yet. The wait must first finish with its earlier signal, after which it is
                // tested against this one again.
                return None;
            }
            pending.signal = seq;
            return Some(key);
        }
    }

    /// Tests one wait against the unconsumed signals from `seq` on, and stores the first signal that it accepts.
    fn look(&mut self, facts: &Facts<'_>, key: &Key, seq: Seq) {
        let waits = self.waits(facts);
        waits.looked.insert(key.clone());
        let Some(since) = waits.since.get(key).copied() else { return };
        let seq = if failpoint::is_active(Failpoint::LostSignal) { seq.max(since) } else { seq };
        waits.pending.remove(&since);
        let Some(wait) = facts.wait_at(key).filter(|_| !facts.is_stopped(key)) else { return };
        if facts.state.head.unconsumed_signals == 0 {
            return;
        }
        let mut heads: BTreeMap<Seq, &String> = BTreeMap::new();
        for name in &wait.signals {
            heads.extend(self.next_untaken(facts, name, seq).map(|seq| (seq, name)));
        }
        while let Some((seq, name)) = heads.pop_first() {
            heads.extend(self.next_untaken(facts, name, seq + 1).map(|seq| (seq, name)));
            let Some(signal) = facts.state.signals.get(&seq) else { continue };
            let waits = self.waits(facts);
            let other = waits.pending.values().find(|other| other.signal == seq && !other.taken);
            let other = other.and_then(|other| Some((*waits.since.get(&other.wait)?, other.wait.clone())));
            if other.as_ref().is_some_and(|(other, _)| *other < since)
                || !self.ask(facts, key, signal)
                || self.older_wait_accepts(facts, since, seq, signal)
            {
                continue;
            }
            let waits = self.waits(facts);
            if let Some((younger, wait)) = other {
                waits.pending.remove(&younger);
                waits.looked.remove(&wait);
            }
            waits.pending.insert(since, Pending { wait: key.clone(), signal: seq, taken: false });
            return;
        }
    }

    fn ask(&mut self, facts: &Facts<'_>, key: &Key, signal: &Signal) -> bool {
        self.asked += 1;
        facts.wait_at(key).is_some_and(|wait| facts.wants(key, wait, signal, self.corrections))
    }

    /// True if an older wait accepts this signal. Only waits not yet tested against the signal are considered.
    fn older_wait_accepts(&mut self, facts: &Facts<'_>, since: Seq, seq: Seq, signal: &Signal) -> bool {
        let older = self.waits(facts).pending.range(..since).filter(|(_, older)| older.signal < seq);
        let older: Vec<Key> = older.map(|(_, older)| older.wait.clone()).collect();
        older.iter().any(|older| {
            let names = facts.wait_at(older).is_some_and(|wait| wait.signals.contains(&signal.signal));
            names && !facts.is_stopped(older) && self.ask(facts, older, signal)
        })
    }

    fn next_untaken(&mut self, facts: &Facts<'_>, name: &str, from: Seq) -> Option<Seq> {
        self.untaken(facts).get(name)?.range(from..).next().copied()
    }

    fn untaken(&mut self, facts: &Facts<'_>) -> &BTreeMap<String, BTreeSet<Seq>> {
        self.untaken.get_or_insert_with(|| {
            let mut untaken: BTreeMap<String, BTreeSet<Seq>> = BTreeMap::new();
            for (seq, signal) in facts.state.signals.iter() {
                untaken.entry(signal.signal.clone()).or_default().insert(*seq);
            }
            untaken
        })
    }

    fn waits(&mut self, facts: &Facts<'_>) -> &mut Waits {
        self.waits.get_or_insert_with(|| Waits::open(facts))
    }
}

impl Waits {
    /// Indexes all open waits.
    fn open(facts: &Facts<'_>) -> Self {
        let mut waits = Self::default();
        for key in facts.open_units_of(StepRef::awaits_buffered_signals) {
            if facts.role(&key) == Role::Await {
                waits.add(facts, &key);
            }
        }
        waits
    }

    fn add(&mut self, facts: &Facts<'_>, key: &Key) {
        let (Some(wait), Some(unit)) = (facts.wait_at(key), facts.unit(key)) else { return };
        self.since.insert(key.clone(), unit.since);
        for name in &wait.signals {
            self.by_signal.entry(name.clone()).or_default().insert(unit.since, key.clone());
        }
    }
}

fn forget_signal(untaken: &mut BTreeMap<String, BTreeSet<Seq>>, name: &str, seq: Seq) {
    if let Some(left) = untaken.get_mut(name) {
        left.remove(&seq);
    }
}
