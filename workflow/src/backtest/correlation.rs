//! Delivers the recorded signals that the candidate awaits by key. A history contains no keys, so each signal goes to
//! the unit that consumed it.

use super::inputs::Input;
use super::simulation::Simulation;
use crate::decide::correlation::keyed_wait;
use crate::definition::correlation::is_keyed_signal;
use crate::event::Seq;
use crate::event::working::{Event, Recorded, SignalConsumed, SignalReceived};
use crate::key::Key;

impl<'a> Simulation<'a> {
    /// The unit that the signal at `seq` reaches by key. A signal that was buffered was sent by execution id.
    pub(super) fn keyed_receiver(&self, seq: Seq, name: &str) -> Option<&'a Key> {
        let Event::SignalConsumed(consumed) = &self.recording.after(seq)?.event else { return None };
        (consumed.signal_seq == seq && is_keyed_signal(self.candidate, name)).then_some(&consumed.step)
    }

    /// Delivers the signal, or keeps it until the unit waits.
    pub(super) fn deliver_by_key(&mut self, recorded: &'a Recorded, unit: &Key, signal: SignalReceived) {
        if keyed_wait(&self.facts_and_queue().0, unit).is_some_and(|wait| wait.signals.contains(&signal.signal)) {
            self.append(recorded.seq, signal.into());
            self.emit(SignalConsumed { step: unit.clone(), signal_seq: recorded.seq }.into());
        } else {
            self.kept_signals.entry(unit.clone()).or_default().push(recorded);
        }
    }

    /// Queues the signals that were kept for a unit that opens.
    pub(super) fn offer_kept_signals(&mut self, unit: &Key) {
        for recorded in self.kept_signals.remove(unit).unwrap_or_default() {
            self.enqueue(self.now_ms, recorded.seq, Input::Command(recorded));
        }
    }
}
