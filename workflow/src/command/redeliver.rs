//! Delivers a dropped signal again. Its handler gets the same idempotency keys, so finished work is not repeated.

use super::idempotency::signal_identity;
use super::run::Run;
use super::{Refusal, SendSignal};
use crate::definition::ancestors::with_ancestors;
use crate::definition::correlation::is_keyed_signal;
use crate::definition::{Definition, Kind};
use crate::event::working::{Event, Recorded};
use crate::function::function_of;
use crate::key::{self, Segment};
use crate::ledger::{EffectRow, EffectState, Item, Ledger, REDELIVERED};
use crate::state::{RunStatus, Work};

const NEW_KEYS: &str = "work that followed the signal would run again with new idempotency keys; check its effects, \
                        and settle the item";
const TAKEN_BY_CODE: &str = "the function's code may have used the signal, or may still hold it; check its effects and \
                             its state, send the signal anew if it is missing, and settle the item";

/// A dropped signal that may be sent to the newest run of its execution. The caller closes the item in the same commit.
#[derive(Debug)]
pub struct Redeliver(pub SendSignal);

impl Redeliver {
    /// Prepares the signal of `item`. `received` is its event in `run`, whose ledger is `ledger`. `current` is the
    /// definition of the newest run.
    ///
    /// # Errors
    /// The same keys could not repeat the handler's work, or other keys would repeat too much.
    pub fn new(
        run: &Run,
        ledger: &Ledger,
        item: &Item,
        received: &Recorded,
        current: &Definition,
    ) -> Result<Self, Refusal> {
        let Event::SignalReceived(signal) = &received.event else {
            return Err(Refusal::NotRedrivable("the item is not a dropped signal; settle it"));
        };
        if is_keyed_signal(run.definition(), &signal.signal) {
            return Err(Refusal::NotRedrivable("the signal is awaited by key; send it again, and settle the item"));
        }
        if run.state().head.status == RunStatus::Cancelled {
            return Err(Refusal::NotRedrivable(
                "the execution was cancelled; send the signal anew, and settle the item",
            ));
        }
        if item.unit.is_empty() {
            return Err(Refusal::NotRedrivable("the signal was already delivered again, and is buffered"));
        }
        // The history shows neither the code's variables, nor which steps and inputs derive from the signal.
        if function_of(&item.unit).is_some() {
            return Err(Refusal::NotRedrivable(TAKEN_BY_CODE));
        }
        let is_handled = current.handlers.event.contains_key(&signal.signal);
        if key::is_handler_path(&item.unit) && !is_handled {
            return Err(Refusal::NotRedrivable("the execution's version has no handler for the signal; migrate it"));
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
        let follows =
            |row: &&EffectRow| key::is_under(&row.unit, &item.scope) && row.updated_at_ms >= received.timestamp_ms;
        let may_stand =
            |row: &&EffectRow| row.may_be_in_force || !row.children().is_empty() && row.state != EffectState::Undone;
        let mut standing = ledger.effects.iter().filter(follows).filter(may_stand);
        if !standing.all(|row| key::is_handler_path(&item.unit) && keeps_key(run, row, current)) {
            return Err(Refusal::NotRedrivable(NEW_KEYS));
        }
        let handler = format!("on:event:{}@{}", signal.signal, received.seq);
        let run_number = run.state().head.run;
        let identity =
            signal_identity(&handler, run_number, &signal.signal, &signal.payload, signal.dedup_id.as_deref());
        let dedup_id = Some(format!("{REDELIVERED}{identity}"));
        Ok(Self(SendSignal { name: signal.signal.clone(), payload: signal.payload.clone(), dedup_id }))
    }

    /// The reason for a refusal if any of the [work](Self::work) was compensated, also inside a child.
    pub const COMPENSATED: &str = "the signal's handler has compensated work, which its keys cannot repeat; check its \
                                   effects, and settle the item";

    /// The requests that a new delivery sends again with the same keys.
    pub fn work<'l>(ledger: &'l Ledger, item: &'l Item) -> impl Iterator<Item = &'l EffectRow> + Clone {
        ledger.effects.iter().filter(|row| key::is_handler_path(&item.unit) && key::is_under(&row.unit, &item.unit))
    }
}

/// True if a handler of `current` sends this request of a handler with the same key. A key derives from the unit's
/// path, and the keys inside a child from the paths of its version.
fn keeps_key(run: &Run, row: &EffectRow, current: &Definition) -> bool {
    let path = function_of(&row.unit).unwrap_or(&row.unit);
    let segments = Vec::from_iter(key::segments(path).skip(1).map(Segment::parse));
    let Some(step) = segments.last().and_then(|last| current.step_named(last.id)) else { return false };
    let steps = Vec::from_iter(with_ancestors(current, step));
    let has_same_path = steps.len() == segments.len()
        && steps.iter().zip(segments.iter().rev()).all(|(step, segment)| {
            let is_retried_block = step.retry.is_some() && step.block().is_some();
            step.id == segment.id
                && step.for_each.is_some() == segment.element.is_some()
                && step.repeat.is_some() == segment.iteration.is_some()
                && is_retried_block == segment.attempt.is_some()
        });
    let has_same_child = match (run.state().unit(&row.unit).and_then(|unit| unit.work.as_ref()), &step.kind) {
        (Some(Work::Child(child)), Kind::Workflow { version, .. }) => {
            let pinned = version.as_ref().or_else(|| current.workflows.get(&child.workflow));
            pinned.is_none_or(|version| version.to_string() == child.version)
        }
        _ => true,
    };
    has_same_path && has_same_child
}
