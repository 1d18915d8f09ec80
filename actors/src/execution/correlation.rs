//! Keeps one subscription per open keyed wait of a run, and accepts or declines offered signals (decision 0318).

use std::collections::BTreeSet;

use orbit_raft::Write;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{KeyedSignalState, SignalOffer, SignalReceipt, Subscription};
use prost::Message as _;
use workflow::command::TimerDue;
use workflow::internal::working::{RowChange, RowKind, awaited_signal, function_of, is_keyed_step, keyed_waits};
use workflow::internal::{CollectTree, DeliverByKey};
use workflow::key::Key;
use workflow::state::RunStatus;

use super::ExecutionActorState;
use super::commit_batch::{BYTES_MAX, CommitBatch};
use super::inbox::payload;
use super::loaded::LoadedRun;
use crate::correlation::{self, to_owner, without_key};
use crate::error::Result;
use crate::storage::expiry::{self, Subject};
use crate::storage::table::{Timer, TimerKind};
use crate::storage::{correlation as stored, table};

const ERROR_CHARS_MAX: usize = 300;
/// Time for a subscription and its offer, even if the topic's shard must first elect a leader.
const OFFER_WAIT_MS: u64 = 3_000;

impl ExecutionActorState {
    fn is_waiting(&self, wait: &Subscription) -> bool {
        let facts = self.loaded.as_ref().map(|loaded| loaded.run.facts(loaded.run.state().head.updated_at_ms));
        facts.and_then(|facts| correlation::subscription(&facts, &wait.unit)).map(without_key).as_ref() == Some(wait)
    }

    /// Consumes a keyed signal if its wait is still open.
    pub(super) fn receive_offer(&mut self, offer: SignalOffer, commit: &mut CommitBatch) -> Result<()> {
        let SignalOffer { subscription, signal_id, name, payload: text, dedup_id, received_at_ms } = offer;
        let (mut state, mut error) = (KeyedSignalState::Queued, None);
        if let Some((wait, received_at_ms)) = subscription.as_ref().zip(received_at_ms)
            && self.is_waiting(wait)
        {
            self.fire_timers_before(&wait.unit, received_at_ms, commit);
        }
        if let Some(wait) = subscription.as_ref().filter(|wait| self.is_waiting(wait) && !self.must_proceed()) {
            let command = DeliverByKey { unit: &wait.unit, name, payload: payload(&text)?, dedup_id };
            let refusal = self.command(commit, command).err();
            error = refusal.map(|refusal| refusal.message.chars().take(ERROR_CHARS_MAX).collect::<String>());
            state = if error.is_none() { KeyedSignalState::Delivered } else { KeyedSignalState::Rejected };
        }
        let state = state.into();
        commit.receipts.push(SignalReceipt { subscription, signal_id, state, error, keeps_waiting: false });
        Ok(())
    }

    /// Fires the postponed timers that were due before a signal for this wait was accepted.
    fn fire_timers_before(&mut self, wait: &str, received_at_ms: u64, commit: &mut CommitBatch) {
        let timers = self.loaded.as_ref().map(|it| it.run.facts(0).timers_before_keyed_signal(wait, received_at_ms));
        for timer in &timers.unwrap_or_default() {
            if !self.must_proceed() {
                // Ignore a refusal: an earlier timer has ended the race, or the run is paused.
                let _ = self.command(commit, TimerDue { timer });
            }
        }
    }

    /// The time until which a timer that was overdue at its start waits for keyed signals that were sent in time.
    pub(super) fn awaits_offers_until_ms(&self, timer: &Timer) -> Option<u64> {
        let loaded = self.loaded.as_ref().filter(|_| timer.kind == TimerKind::Timer)?;
        Some(loaded.run.facts(0).overdue_beside_keyed_wait(&timer.unit.unit)?.saturating_add(OFFER_WAIT_MS))
    }

    /// Adds the rows and messages for the waits that have opened or ended, and then the receipts.
    pub(super) fn close_subscriptions(
        &mut self,
        commit: &mut CommitBatch,
        changes: &[RowChange],
        writes: &mut Vec<Write>,
    ) -> Result<()> {
        let (mut messages, mut added_bytes) = (Vec::new(), 0);
        if let Some(loaded) = self.loaded.as_mut() {
            let facts = loaded.run.facts(loaded.run.state().head.updated_at_ms);
            for unit in units_to_compare(loaded, changes, &commit.receipts) {
                let key = stored::subscription_key(&self.id, &facts.state.head, &unit);
                let stored: Option<Subscription> =
                    self.context.group.read(|reader| table::get(reader, "topics", &key))?;
                let wanted = correlation::subscription(&facts, &unit);
                if stored == wanted {
                    continue;
                }
                if stored.is_none() && added_bytes >= BYTES_MAX {
                    // One redrive can reopen any number of waits. Mark the decision as split, so that later commits
                    // subscribe the remaining waits.
                    loaded.unfinished = true;
                    continue;
                }
                added_bytes += wanted.as_ref().map_or(0, |wait| key.len() + wait.encoded_len());
                writes.push(table::put_or_delete(key, wanted.as_ref()));
                messages.extend(stored.map(|wait| to_owner(wait, Body::Unsubscribe)));
                messages.extend(wanted.map(|wait| to_owner(wait, Body::Subscribe)));
            }
            writes.extend(withdrawal_hint(loaded));
        }
        for mut receipt in commit.receipts.drain(..) {
            let wait = receipt.subscription.clone().unwrap_or_default();
            receipt.keeps_waiting = self.is_waiting(&wait);
            messages.push(to_owner(wait, |_| Body::SignalReceipt(receipt)));
        }
        writes.extend(messages.iter().map(table::put_message));
        commit.effects.outbox_slots.extend(messages.iter().map(|message| table::slot(&message.to)));
        Ok(())
    }
}

/// The units whose subscription this commit may change.
fn units_to_compare(loaded: &LoadedRun, changes: &[RowChange], receipts: &[SignalReceipt]) -> BTreeSet<Key> {
    let (definition, head) = (loaded.run.definition(), &loaded.run.state().head);
    let changed = changes.iter().filter(|change| change.kind == RowKind::Unit);
    let changed = changed.filter_map(|change| std::str::from_utf8(&change.key).ok());
    let is_added_wait =
        |unit: &str| function_of(unit).is_some() && loaded.run.state().unit(unit).and_then(awaited_signal).is_some();
    // After a migration, the changes may include steps of the previous definition.
    let keyed =
        changed.filter(|unit| loaded.notes.is_changed || is_keyed_step(definition, unit) || is_added_wait(unit));
    let offered = receipts.iter().filter_map(|receipt| Some(&*receipt.subscription.as_ref()?.unit));
    let mut units: BTreeSet<_> = keyed.chain(offered).map(Key::from).collect_tree();
    // Compare the waits again after a resume. An `until` condition that was true during the pause may be false now,
    // although its unit has not changed.
    let is_resumed = loaded.stored_flags.0 && !head.paused;
    let ends_split_decision = loaded.stored_unfinished && !loaded.unfinished;
    if (is_resumed || ends_split_decision) && !loaded.run.state().is_over() && definition.extras.has_keyed_waits() {
        units.extend(keyed_waits(&loaded.run.facts(head.updated_at_ms)).into_iter().map(|(unit, _)| unit));
    }
    units
}

/// After a forced cancel, which leaves its units open, tells the retention loop to withdraw their subscriptions.
fn withdrawal_hint(loaded: &LoadedRun) -> Option<Write> {
    let (run, head) = (&loaded.run, &loaded.run.state().head);
    let is_cancelled_now = head.force && head.status == RunStatus::Cancelled && !loaded.stored_flags.1;
    (is_cancelled_now && run.definition().extras.has_keyed_waits()).then(|| {
        let subject = Subject::Subscriptions { prefix: stored::subscription_key(run.execution_id(), head, "") };
        expiry::hint(head.updated_at_ms, &subject, head.updated_at_ms)
    })
}
