//! The signals that a function's waits have taken, and that go back to the buffer if they have no effect (L17).

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use crate::event::Seq;
use crate::event::working::{Event, SignalConsumed, SignalReturned};
use crate::function::is_added;
use crate::key::{self, Key};
use crate::state::envelope::HasPayloads;
use crate::state::function::awaited_signal;
use crate::state::run_state::{NewerTables, RunState};
use crate::state::{Execution, Signal, Status, Unit};

/// The parts of a signal that its wait's unit lacks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakenSignal {
    pub(crate) seq: Seq,
    dedup_id: Option<String>,
}

impl HasPayloads for TakenSignal {}

impl Execution {
    /// True if a wait inside this block has returned its signal, although it keeps its result.
    pub(crate) fn has_returned_signal(&self, block: &str) -> bool {
        self.units.under(block).any(|(_, unit)| unit.opened && unit.redelivery && unit.status == Status::Succeeded)
    }
}

impl RunState {
    /// Applies an event before the other tables, which forget a consumed signal.
    pub(super) fn evolve_taken_signals(&mut self, event: &Event) {
        match event {
            Event::SignalConsumed(event) => self.take_signal(event),
            Event::SignalReturned(event) => self.return_signal(&event.step),
            _ => {}
        }
    }

    fn take_signal(&mut self, SignalConsumed { step, signal_seq }: &SignalConsumed) {
        if self.tables.compiled_step(step).is_some_and(|it| it.spec.returns_signal || self.tables.orders_results())
            && let Some(dedup_id) = self.signals.get(signal_seq).map(|signal| signal.dedup_id.clone())
        {
            self.tables.taken_signals.insert(step.clone(), TakenSignal { seq: *signal_seq, dedup_id });
            self.base.with_unit(step, |unit| unit.redelivery = false);
        }
    }

    fn return_signal(&mut self, wait: &Key) {
        let Some(TakenSignal { seq, dedup_id }) = self.tables.taken_signals.remove(wait) else { return };
        let Some(unit) = self.base.units.get_mut(wait) else { return };
        let Some(taken) = unit.taken.pop() else { return };
        unit.redelivery = true;
        self.base
            .signals
            .insert(seq, Signal { signal: taken.signal, payload: taken.payload, dedup_id, taken_by: None });
        self.base.head.unconsumed_signals += 1;
    }
}

impl NewerTables {
    /// True for a result that a `cancel` takes back: its step has taken a signal, and has done nothing but wait.
    #[must_use]
    pub fn is_revocable(&self, state: &Execution, step: &str, unit: &Unit) -> bool {
        unit.status == Status::Succeeded
            && unit.opened
            && key::last_segment(step).iteration.is_none()
            && self.returnable_signals(state, step).next().is_some()
            && self.last_action(state, step).is_none()
    }

    /// The taken signals at or below `top` whose waits allow a return, or whose results the code cannot have seen.
    fn returnable_signals<'a>(
        &'a self,
        state: &'a Execution,
        top: &'a str,
    ) -> impl Iterator<Item = (&'a Key, &'a TakenSignal)> {
        self.taken_signals.under(top).filter(move |(wait, _)| {
            self.compiled_step(wait).is_some_and(|it| it.spec.returns_signal)
                || state.unit(wait).is_some_and(|unit| self.is_held(wait, unit))
        })
    }

    /// The start of the newest step at or below `top` that does more than wait or record a value.
    fn last_action(&self, state: &Execution, top: &str) -> Option<Seq> {
        let acts = |key: &str| is_added(key) && self.compiled_step(key).is_some_and(|it| !it.spec.is_passive());
        state.units.under(top).filter(|(key, _)| acts(key)).map(|(_, unit)| unit.since).max()
    }

    /// Like [`Self::unused_signals`], without those that a further wait for the same signal has followed. The code of
    /// such a loop may have kept them in an outer variable, so they become open items instead of arriving twice.
    pub(crate) fn unused_signals_of_stopped(&self, state: &Execution, top: &str) -> Vec<SignalReturned> {
        let mut unused = self.unused_signals(state, top);
        let mut newest_waits = HashMap::new();
        for (_, unit) in (!unused.is_empty()).then(|| state.units.under(top)).into_iter().flatten() {
            let Some(signal) = awaited_signal(unit) else { continue };
            newest_waits.entry(signal).and_modify(|seq: &mut Seq| *seq = unit.since.max(*seq)).or_insert(unit.since);
        }
        let is_followed = |wait: &str, unit: &Unit| {
            let newest = awaited_signal(unit).and_then(|signal| newest_waits.get(signal));
            self.result_seq(wait, unit).zip(newest).is_some_and(|(done, newest)| done < *newest)
        };
        unused.retain(|signal| !state.unit(&signal.step).is_some_and(|unit| is_followed(&signal.step, unit)));
        unused
    }

    /// The returns of the unkeyed signals at or below `top` that no action there has followed.
    pub(crate) fn unused_signals(&self, state: &Execution, top: &str) -> Vec<SignalReturned> {
        let is_unkeyed = |wait: &str| self.compiled_step(wait).is_some_and(|it| it.spec.key.is_none());
        let taken = Vec::from_iter(self.returnable_signals(state, top).filter(|(wait, _)| is_unkeyed(wait)));
        let last_action = if taken.is_empty() { None } else { self.last_action(state, top) };
        let is_unused = |wait: &str| {
            state.unit(wait).is_some_and(|unit| self.result_seq(wait, unit).is_none_or(|it| Some(it) > last_action))
        };
        let unused = taken.into_iter().filter(|(wait, _)| is_unused(wait));
        unused.map(|(wait, taken)| SignalReturned { step: wait.clone(), signal_seq: taken.seq }).collect()
    }
}
