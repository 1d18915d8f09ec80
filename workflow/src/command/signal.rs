//! Receives a signal (L7). The signal's deduplication row must outlive the run, so the shard stores it instead of the
//! run.

use super::{Command, CommandContext, Refusal};
use crate::contract::ValueFault;
use crate::decide::facts::Facts;
use crate::definition::correlation::is_keyed_signal;
use crate::definition::extras::LoadedDefinition;
use crate::event::working::SignalReceived;
use crate::event::{CloseReason, Seq};
use crate::key::ROOT;
use crate::size_limit::SizeLimit;
use crate::value::Payload;

/// Maximum number of unconsumed signals.
pub(crate) const SIGNALS_MAX: u64 = 10_000;

const AWAITED_BY_KEY: &str = "the signal is awaited by key, not by execution id";

/// Sends a signal to the run.
#[derive(Debug)]
pub struct SendSignal {
    /// The signal's name.
    pub name: String,
    /// The signal's payload.
    pub payload: Payload,
    /// The sender's deduplication id.
    pub dedup_id: Option<String>,
}

/// The position of an accepted signal in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// The run number.
    pub run: u32,
    /// The sequence number of its `SignalReceived` event.
    pub seq: Seq,
}

/// Checks that a signal may be sent by execution id.
///
/// # Errors
/// [`Refusal::InvalidSignal`] for a keyed signal.
pub fn require_unkeyed(definition: &LoadedDefinition, name: &str) -> Result<(), Refusal> {
    if !is_keyed_signal(definition, name) {
        return Ok(());
    }
    let workflow = &definition.name;
    let message = format!(
        "{AWAITED_BY_KEY}; send it with `orbit signal {workflow} {name} --key KEY` or \
         POST /v1/signals/{workflow}/{name}?key=KEY"
    );
    Err(Refusal::InvalidSignal(vec![ValueFault { path: String::new(), message }]))
}

/// The message of [`Refusal::InvalidSignal`]. `Refusal` cannot grow, so that variant also covers a wrong address.
pub(super) fn invalid_signal(faults: &[ValueFault]) -> String {
    match faults {
        [fault] if fault.message.starts_with(AWAITED_BY_KEY) => fault.message.clone(),
        _ => format!("the payload does not match the signal's contract: {}", super::listed(faults)),
    }
}

impl Facts<'_> {
    /// True if the run is ending, so that nothing can take this signal any more.
    pub(crate) fn is_closed_to(&self, signal: &str) -> bool {
        self.state.closing(ROOT).is_some_and(|closing| closing.reason != CloseReason::Continued)
            && !self.end_handler_awaits(signal)
    }
}

impl Command for SendSignal {
    type Answer = Accepted;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<Accepted, Refusal> {
        let Some(contract) = context.definition().signals.get(&self.name) else {
            return Err(Refusal::unknown_signal(context.definition(), &self.name));
        };
        require_unkeyed(context.definition(), &self.name)?;
        let state = context.state();
        if state.is_over() || context.run.facts(context.now_ms).is_closed_to(&self.name) {
            return Err(Refusal::Finished);
        }
        let payload = contract.with_rules(context.run.rules()).accept(self.payload).map_err(Refusal::InvalidSignal)?;
        if SizeLimit::Signals.is_exceeded(state.head.unconsumed_signals + 1, SIGNALS_MAX) {
            return Err(Refusal::SignalBufferFull);
        }
        let accepted = Accepted { run: state.head.run, seq: state.head.seq + 1 };
        let arrived_at_ms = context.run.repeat_arrival_ms(&self.name);
        context.emit(SignalReceived { signal: self.name, payload, dedup_id: self.dedup_id, arrived_at_ms });
        Ok(accepted)
    }
}
