//! The state of each signal, and the items of those that were dropped.

use super::fold::{LedgerFold, Moment};
use super::scopes::Stop;
use super::{Item, ItemKind, Ledger, SignalRow, SignalState};
use crate::event::Seq;
use crate::function::function_of;
use crate::key::{self, Key, ROOT};
use crate::state::RunStatus;

/// Begins the `dedup_id` of a signal that is delivered again. The identity of its first delivery follows.
pub(crate) const REDELIVERED: &str = "orbit:redelivered:";

pub(super) fn is_redelivery(dedup_id: Option<&str>) -> bool {
    dedup_id.is_some_and(|id| id.starts_with(REDELIVERED))
}

fn taken_item(seq: Seq, name: &str, receiver: &Key, since: Moment) -> Item {
    let message = match function_of(receiver) {
        Some(_) => format!("The signal {name} reached {receiver}, but the code may have ended without handling it"),
        None => format!("The signal {name} was dropped after {receiver} took it"),
    };
    Item { signal: Some(seq), ..Item::new(ItemKind::DroppedSignal, receiver, since, message) }
}

/// A step's key follows its place in the run, and that can depend on the time of a signal, which a restore has lost.
pub(super) fn repeated_item(since: Moment) -> Item {
    let message = "Signals may repeat those that a restore or recovery has lost. Their steps may have new \
                   idempotency keys, or those of other work";
    Item::new(ItemKind::RepeatedSignal, &Key::root(), since, message.to_owned())
}

impl LedgerFold {
    pub(super) fn add_signals(&self, ledger: &mut Ledger) {
        let lists_buffer = self.has_listening_function && self.status == RunStatus::Completed;
        for (&seq, signal) in &self.signals {
            let stop = signal.receiver.as_deref().and_then(|receiver| self.stop_around(receiver));
            let is_stopped = |scope: &str| self.scopes.stop_of(scope).is_some();
            let is_collected = stop.is_some()
                && signal.receiver.as_ref().is_some_and(|wait| self.collected.contains(wait, is_stopped));
            let stop = stop.filter(|_| !is_collected);
            let report = signal.receiver.as_ref().and_then(|wait| self.unhandled.get_key_value(wait));
            ledger.items.extend(report.map(|(wait, since)| taken_item(seq, &signal.name, wait, *since)));
            let state = match &signal.receiver {
                _ if report.is_some() => SignalState::Dropped,
                _ if is_collected => SignalState::Handled,
                None if self.status == RunStatus::Continued => continue,
                None => SignalState::Buffered,
                Some(_) if stop.is_some() => SignalState::Dropped,
                Some(receiver) if !key::chain(receiver).any(|scope| self.scopes.is_open(scope)) => SignalState::Handled,
                Some(_) if self.is_over() => SignalState::Dropped,
                Some(_) => SignalState::Taken,
            };
            match stop.zip(signal.receiver.as_ref()) {
                _ if report.is_some() => {}
                Some((Stop { seq: stop_seq, at_ms, is_final: true }, receiver)) => {
                    let since = Moment { seq: stop_seq, is_note: false, at_ms };
                    let stopped = key::chain(receiver).filter(|at| *at != ROOT && self.scopes.stop_of(at).is_some());
                    let scope = stopped.last().map_or_else(|| receiver.clone(), Key::from);
                    ledger.items.push(Item { scope, ..taken_item(seq, &signal.name, receiver, since) });
                }
                // Unlike an operator's cancel, nobody has decided on this one.
                _ if self.is_cancelled_by_limit
                    && self.status == RunStatus::Cancelled
                    && state != SignalState::Handled =>
                {
                    let message = format!("The signal {} was dropped, because a limit cancelled the run", signal.name);
                    let unit = signal.receiver.clone().unwrap_or_else(Key::root);
                    let item = Item::new(ItemKind::DroppedSignal, &unit, self.last, message);
                    ledger.items.push(Item { signal: Some(seq), ..item });
                }
                // If the failure ends the run, that is reported instead.
                Some(_) => ledger.is_pending |= !self.is_over(),
                // Its delivery has closed an item, so it must not disappear in the buffer.
                None if signal.is_redelivery && state == SignalState::Buffered => {
                    let message = format!("The signal {} was delivered again, but nothing has taken it", signal.name);
                    let since = Moment { seq, is_note: false, at_ms: signal.received_at_ms };
                    let item = Item::new(ItemKind::DroppedSignal, &Key::root(), since, message);
                    ledger.items.push(Item { signal: Some(seq), ..item });
                }
                // Its sender was told that it was accepted, and no rule can tell whether the code still wanted it.
                None if (lists_buffer || signal.is_for_end_handler && self.is_over())
                    && state == SignalState::Buffered =>
                {
                    let message = format!("The signal {} was accepted, but the function ended without it", signal.name);
                    let item = Item::new(ItemKind::DroppedSignal, &Key::root(), self.last, message);
                    ledger.items.push(Item { signal: Some(seq), ..item });
                }
                None => ledger.is_pending |= signal.is_for_end_handler && !self.is_over(),
            }
            ledger.signals.push(SignalRow {
                seq,
                name: signal.name.clone(),
                state,
                receiver: signal.receiver.clone(),
                received_at_ms: signal.received_at_ms,
            });
        }
    }

    /// The innermost stop of `receiver` or a scope around it. It is final once any scope outside has gone on.
    fn stop_around(&self, receiver: &str) -> Option<Stop> {
        let mut found: Option<Stop> = None;
        for scope in key::chain(receiver) {
            let stop = self.scopes.stop_of(scope).filter(|_| scope != ROOT);
            let has_gone_on = match stop {
                Some(stop) => stop.is_final,
                None if scope == ROOT => matches!(self.status, RunStatus::Completed | RunStatus::Continued),
                None => self.scopes.has_contained_stop(scope),
            };
            found = found.or(stop).map(|stop| Stop { is_final: stop.is_final || has_gone_on, ..stop });
        }
        found
    }
}
