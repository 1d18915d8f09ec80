//! Keeps the subscriptions of a run equal to its open keyed waits, and answers the offers for them (decision 0318).

use std::collections::BTreeSet;

use orbit_raft::{Environment, Write};
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{KeyedSignalState, SignalOffer, SignalReceipt, Subscription};
use workflow::event::{Event, Recorded};
use workflow::internal::{CORRELATION_KEY_BYTES_MAX, DeliverByKey, has_keyed_waits, is_keyed_step};
use workflow::state::{RowChange, RowKind, RunStatus};

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::inbox::payload;
use crate::correlation::{self, to_owner, without_key};
use crate::error::Result;
use crate::storage::expiry::{self, Subject};
use crate::storage::{table, topics};

const ERROR_CHARS_MAX: usize = 300;

impl<E: Environment> ExecutionActorState<E> {
    fn subscription(&self, unit: &str) -> Option<Subscription> {
        let run = &self.loaded.as_ref()?.run;
        correlation::subscription(&run.facts(run.state().head.updated_at_ms), unit)
    }

    fn is_waiting(&self, wait: &Subscription) -> bool {
        self.subscription(&wait.unit).map(without_key).as_ref() == Some(wait)
    }

    /// Consumes a keyed signal if its wait is still open.
    pub(super) fn receive_offer(&mut self, offer: SignalOffer, commit: &mut CommitBatch) -> Result<()> {
        let SignalOffer { subscription, signal_id, name, payload: text, dedup_id } = offer;
        let (mut state, mut error) = (KeyedSignalState::Queued, None);
        if let Some(wait) = subscription.as_ref().filter(|wait| self.is_waiting(wait)) {
            let command = DeliverByKey { unit: &wait.unit, name, payload: payload(&text)?, dedup_id };
            let refusal = self.command(commit, command).err();
            error = refusal.map(|refusal| refusal.message.chars().take(ERROR_CHARS_MAX).collect::<String>());
            state = if error.is_none() { KeyedSignalState::Delivered } else { KeyedSignalState::Rejected };
        }
        let state = state.into();
        commit.receipts.push(SignalReceipt { subscription, signal_id, state, error, keeps_waiting: false });
        Ok(())
    }

    /// Adds the largest possible size of the subscriptions that these events open to the size of the commit.
    pub(super) fn count_subscriptions(&self, commit: &mut CommitBatch, events: &[Recorded]) {
        let Some(definition) = self.loaded.as_ref().map(|loaded| loaded.run.definition()) else { return };
        for recorded in events {
            if matches!(&recorded.event, Event::StepOpened(opened) if is_keyed_step(definition, &opened.step)) {
                commit.bytes += CORRELATION_KEY_BYTES_MAX + 4 * self.id.len();
            }
        }
    }

    /// Adds the rows and messages for the waits that have opened or ended, and then the receipts.
    pub(super) fn close_subscriptions(
        &self,
        commit: &mut CommitBatch,
        changes: &[RowChange],
        writes: &mut Vec<Write>,
    ) -> Result<()> {
        let mut messages = Vec::new();
        if let Some(loaded) = &self.loaded {
            let (definition, head) = (loaded.run.definition(), &loaded.run.state().head);
            // After a migration, the changes may include steps of the previous definition.
            let is_migrated = loaded.notes.is_changed;
            let changed = changes.iter().filter(|change| change.kind == RowKind::Unit);
            let changed = changed.filter_map(|change| std::str::from_utf8(&change.key).ok());
            let mut units: BTreeSet<_> =
                changed.filter(|unit| is_migrated || is_keyed_step(definition, unit)).collect();
            units.extend(commit.receipts.iter().filter_map(|receipt| Some(&*receipt.subscription.as_ref()?.unit)));
            for unit in units {
                let key = topics::subscription_key(&self.id, head, unit);
                let stored = self.context.group.read(|reader| table::get(reader, "topics", &key))?;
                let wanted = self.subscription(unit);
                if stored != wanted {
                    writes.push(table::put_or_delete(key, wanted.as_ref()));
                    messages.extend(stored.map(|wait| to_owner(wait, Body::Unsubscribe)));
                    messages.extend(wanted.map(|wait| to_owner(wait, Body::Subscribe)));
                }
            }
            // A forced cancel leaves its units open.
            if head.force
                && head.status == RunStatus::Cancelled
                && !loaded.stored_flags.1
                && has_keyed_waits(definition)
            {
                let subject = Subject::Subscriptions { prefix: topics::subscription_key(&self.id, head, "") };
                writes.push(expiry::hint(head.updated_at_ms, &subject, head.updated_at_ms));
            }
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
