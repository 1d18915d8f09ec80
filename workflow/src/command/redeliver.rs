//! Delivers a dropped signal again. Its handler gets the same idempotency keys, so finished work is not repeated.

use super::idempotency::{REDELIVERED, signal_identity};
use super::run::Run;
use super::{Refusal, SendSignal};
use crate::definition::correlation::is_keyed_signal;
use crate::event::working::{Event, Recorded};
use crate::key;
use crate::ledger::{EffectRow, Item, Ledger};

/// A dropped signal that may be sent to the newest run of its execution. The caller closes the item in the same commit.
#[derive(Debug)]
pub struct Redeliver(pub SendSignal);

impl Redeliver {
    /// Prepares the signal of `item`. `received` is its event in `run`, whose ledger is `ledger`.
    ///
    /// # Errors
    /// The same keys could not repeat the handler's work, or other keys would repeat too much.
    pub fn new(run: &Run, ledger: &Ledger, item: &Item, received: &Recorded) -> Result<Self, Refusal> {
        let Event::SignalReceived(signal) = &received.event else {
            return Err(Refusal::NotRedrivable("the item is not a dropped signal; settle it"));
        };
        if is_keyed_signal(run.definition(), &signal.signal) {
            return Err(Refusal::NotRedrivable("the signal is awaited by key; send it again, and settle the item"));
        }
        let mut work = Self::work(ledger, item);
        if work.clone().any(|row| row.compensated_as.is_some()) {
            return Err(Refusal::NotRedrivable(Self::COMPENSATED));
        }
        if run.rules() < 2 && work.any(|row| row.may_be_in_force) {
            return Err(Refusal::NotRedrivable(
                "the run began before cluster format 5, so its handler would repeat its work under new keys",
            ));
        }
        let handler = format!("on:event:{}@{}", signal.signal, received.seq);
        let run_number = run.state().head.run;
        let identity =
            signal_identity(&handler, run_number, &signal.signal, &signal.payload, signal.dedup_id.as_deref());
        let dedup_id = Some(format!("{REDELIVERED}{identity}"));
        Ok(Self(SendSignal { name: signal.signal.clone(), payload: signal.payload.clone(), dedup_id }))
    }

    /// The reason for a refusal if any of the [work](Self::work) was compensated, also inside a child.
    pub const COMPENSATED: &str = "the signal's handler has compensated work, which its keys cannot repeat; send a new \
                                   signal, and settle the item";

    /// The requests that a new delivery sends again with the same keys.
    pub fn work<'l>(ledger: &'l Ledger, item: &'l Item) -> impl Iterator<Item = &'l EffectRow> + Clone {
        ledger.effects.iter().filter(|row| key::is_handler_path(&item.unit) && key::is_under(&row.unit, &item.unit))
    }
}
