//! Delivers a signal that was sent by key (L7). The run never buffers such a signal.

use super::{Command, CommandContext, Refusal};
use crate::decide::correlation::keyed_wait;
use crate::event::working::{SignalConsumed, SignalReceived};
use crate::key::Key;
use crate::value::Payload;

/// Gives a signal to one keyed wait. The caller has matched the keys.
///
/// The refusal is [`Refusal::NotInFlight`] if the unit does not wait for the signal now, or else
/// [`Refusal::InvalidSignal`].
#[derive(Debug)]
pub struct DeliverByKey<'a> {
    /// The waiting unit.
    pub unit: &'a str,
    /// The signal's name.
    pub name: String,
    /// The signal's payload.
    pub payload: Payload,
    /// The sender's deduplication id.
    pub dedup_id: Option<String>,
}

impl Command for DeliverByKey<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let facts = context.run.facts(context.now_ms);
        let is_awaited = keyed_wait(&facts, self.unit).is_some_and(|wait| wait.signals.contains(&self.name));
        let contract = facts.definition.signals.get(&self.name).filter(|_| is_awaited).ok_or(Refusal::NotInFlight)?;
        let payload = contract.with_rules(facts.rules).accept(self.payload).map_err(Refusal::InvalidSignal)?;
        let arrived_at_ms = context.run.repeat_arrival_ms(&self.name);
        context.emit(SignalReceived { signal: self.name, payload, dedup_id: self.dedup_id, arrived_at_ms });
        let signal_seq = context.state().head.seq;
        context.emit(SignalConsumed { step: Key::from(self.unit), signal_seq });
        Ok(())
    }
}
