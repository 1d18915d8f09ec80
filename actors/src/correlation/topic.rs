//! Builds one commit for a topic, the signal queue of one workflow and correlation key.
//!
//! The commit records new signals, waits and receipts, and offers the next signal to a wait if possible.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use bytes::Bytes;
use orbit_raft::failpoint::named as failpoints;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::api::{DeleteKeyedSignalsResponse, SignalByKeyResponse};
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{
    KeyedSignalRecord, KeyedSignalState, Message, QueuedSignal, SignalOffer, SignalReceipt, Subscription, TopicState,
};
use orbit_wire::store::Precondition;

use super::{KeyedSignal, view};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::random::RandomSource;
use crate::storage::correlation::{self, Kind, decode};
use crate::storage::expiry::{self, Subject};
use crate::storage::payloads::digest;
use crate::storage::row_is;
use crate::storage::table::{self, MessageNumber};
use crate::storage::webhooks::RECEIPT_RETENTION_MS;

/// Maximum undelivered signals per topic.
const QUEUE_MAX: usize = 1_000;
/// Time by which a signal's expiry is postponed while a step still waits for the signal.
const EXPIRY_DELAY_MS: u64 = 60_000;

pub(crate) struct TopicCommit {
    /// `None` if nothing has changed.
    pub(crate) part: Option<Part>,
    /// The workflow and new state of each signal that has entered or left the queue.
    pub(crate) outcomes: Vec<(String, KeyedSignalState)>,
}

pub(crate) struct Topic<'a> {
    reader: &'a Reader<'a>,
    id: Bytes,
    now_ms: u64,
    random: RandomSource,
    /// True if the cluster's format allows an offer to state when its signal was accepted.
    pub(crate) offers_with_time: bool,
    state: TopicState,
    preconditions: Vec<Precondition>,
    /// Changed rows. `None` is a deletion.
    rows: BTreeMap<Vec<u8>, Option<Bytes>>,
    /// Writes to other tables.
    writes: Vec<Write>,
    outcomes: Vec<(String, KeyedSignalState)>,
}

impl<'a> Topic<'a> {
    pub(crate) fn open(reader: &'a Reader<'a>, id: Bytes, now_ms: u64, random: RandomSource) -> Result<Self> {
        let (key, (state, preconditions, rows, writes, outcomes)) = (Kind::State.key(&[&id]), Default::default());
        let offers_with_time = false;
        let mut topic =
            Self { reader, id, now_ms, random, offers_with_time, state, preconditions, rows, writes, outcomes };
        topic.state = topic.guard(key)?.map(|row| decode(&row)).transpose()?.unwrap_or_default();
        Ok(topic)
    }

    /// Reads a stored row, and makes the commit conditional on that row being unchanged. A condition on the topic's
    /// state row is not enough, because an idle topic has no state row.
    fn guard(&mut self, key: Vec<u8>) -> Result<Option<Bytes>> {
        let row = self.reader.get(&key).map_err(of_storage)?;
        self.preconditions.push(row_is(key, row.clone()));
        Ok(row)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.rows.get(key).cloned().map_or_else(|| self.reader.get(key).map_err(of_storage), Ok)
    }

    fn signal_row(&self, kind: Kind, id: &[u8]) -> Result<Bytes> {
        self.get(&kind.key(&[&self.id, id]))?.ok_or_else(|| of_storage("a row of a keyed signal is missing"))
    }

    fn record(&self, id: &[u8]) -> Result<KeyedSignalRecord> {
        decode(&self.signal_row(Kind::Signal, id)?)
    }

    fn put_record(&mut self, id: &[u8], record: &KeyedSignalRecord) {
        self.rows.insert(Kind::Signal.key(&[&self.id, id]), Some(table::encode(record)));
    }

    /// Queues a signal, unless it is a duplicate.
    pub(crate) fn send(&mut self, signal: &KeyedSignal) -> Result<SignalByKeyResponse> {
        let KeyedSignal { workflow, name, key, payload, dedup_id, ttl_ms, is_resendable } = signal.clone();
        let id = dedup_id.as_ref().map_or_else(|| self.random.sixteen_bytes(), |id| correlation::signal_id(&name, id));
        let payload_sha256 = Bytes::copy_from_slice(&digest(&payload));
        if let Some(row) = self.guard(Kind::Signal.key(&[&self.id, &id]))?
            && !(is_resendable && self.discard_if_dropped(&id)?)
        {
            let first: KeyedSignalRecord = decode(&row)?;
            if first.payload_sha256 != payload_sha256 {
                let message = "this signal, key and dedup_id were sent with another payload; choose another dedup_id";
                return Err(Error::new(Code::DedupConflict, message));
            }
            return Ok(SignalByKeyResponse { duplicate: true, ..view::response(first) });
        }
        if self.state.queue.len() >= QUEUE_MAX {
            let message = format!("this key has {QUEUE_MAX} undelivered signals; retry once a wait has taken some");
            return Err(Error::new(Code::Overloaded, message));
        }
        self.state.queue.push(QueuedSignal { id: id.clone(), name: name.clone(), offered_to: None });
        self.outcomes.push((workflow.clone(), KeyedSignalState::Queued));
        let record = KeyedSignalRecord {
            workflow,
            name,
            key,
            dedup_id,
            payload_sha256,
            received_at_ms: self.now_ms,
            is_resendable,
            expires_at_ms: self.now_ms.saturating_add(ttl_ms),
            state: KeyedSignalState::Queued.into(),
            ..KeyedSignalRecord::default()
        };
        self.put_record(&id, &record);
        self.rows.insert(Kind::Payload.key(&[&self.id, &id]), Some(payload.as_str().to_owned().into()));
        self.rows.insert(correlation::undelivered_key(&self.id, &id, &record), Some(Bytes::from_static(&[1])));
        let subject = Subject::KeyedSignal { topic: self.id.clone(), id: id.clone() };
        self.writes.push(expiry::hint(record.expires_at_ms, &subject, self.now_ms));
        self.offer_next()?;
        self.record(&id).map(view::response)
    }

    /// Makes way for another signal with this id, if the stored one was rejected or has expired. Returns true if so.
    fn discard_if_dropped(&mut self, id: &[u8]) -> Result<bool> {
        // Retention may not have noticed the expiry yet.
        self.expire(id, u64::MAX)?;
        let record = self.record(id)?;
        let is_dropped = matches!(record.state(), KeyedSignalState::Rejected | KeyedSignalState::Expired);
        if is_dropped {
            self.rows.insert(correlation::undelivered_key(&self.id, id, &record), None);
        }
        Ok(is_dropped)
    }

    /// Handles the messages of one shard, except duplicates.
    pub(crate) fn receive(&mut self, source: ShardId, messages: &[(MessageNumber, Message)]) -> Result<()> {
        let inbox = table::inbox(&correlation::address(&self.id), source);
        self.guard(inbox.clone())?;
        let (watermark, mut last) = (table::watermark(self.reader, &inbox)?, None);
        for (number, message) in messages.iter().filter(|(number, _)| Some(*number) > watermark) {
            match &message.body {
                Some(Body::Subscribe(wait)) => self.set_wait(wait, Some(&table::encode(wait)))?,
                Some(Body::Unsubscribe(wait)) => self.set_wait(wait, None)?,
                Some(Body::SignalReceipt(receipt)) => self.receive_receipt(receipt)?,
                _ => return Err(of_storage("unsupported message type")),
            }
            last = Some(*number);
        }
        self.writes.extend(last.map(|last| table::put_watermark(inbox, last)));
        self.offer_next()
    }

    fn set_wait(&mut self, wait: &Subscription, row: Option<&Bytes>) -> Result<()> {
        for key in correlation::wait_keys(wait) {
            let existed = self.get(&key)?.is_some();
            self.state.waits = (self.state.waits + u64::from(row.is_some())).saturating_sub(existed.into());
            self.rows.insert(key, row.cloned());
        }
        Ok(())
    }

    fn receive_receipt(&mut self, receipt: &SignalReceipt) -> Result<()> {
        let wait = receipt.subscription.clone().unwrap_or_default();
        if !receipt.keeps_waiting {
            self.set_wait(&wait, None)?;
        }
        // Ignore a receipt for an unknown signal: a quorum recovery may have lost the signal.
        let Some(index) = self.position(&receipt.signal_id) else { return Ok(()) };
        let state = match receipt.state() {
            _ if failpoints::is_active(failpoints::KEYED_SIGNAL_LOST) => KeyedSignalState::Delivered,
            _ if failpoints::is_active(failpoints::KEYED_SIGNAL_REPEATED) => KeyedSignalState::Queued,
            state => state,
        };
        if state == KeyedSignalState::Queued {
            return self.set_offer(index, None);
        }
        let (execution_id, error) = (Some(wait.execution_id), receipt.error.clone());
        self.dequeue(index, state, KeyedSignalRecord { execution_id, error, ..self.record(&receipt.signal_id)? });
        Ok(())
    }

    fn position(&self, id: &[u8]) -> Option<usize> {
        self.state.queue.iter().position(|queued| queued.id == id)
    }

    fn set_offer(&mut self, index: usize, wait: Option<Subscription>) -> Result<()> {
        let id = self.state.queue[index].id.clone();
        let execution_id = wait.as_ref().map(|wait| wait.execution_id.clone());
        self.put_record(&id, &KeyedSignalRecord { execution_id, ..self.record(&id)? });
        self.state.queue[index].offered_to = wait;
        Ok(())
    }

    fn dequeue(&mut self, index: usize, state: KeyedSignalState, mut record: KeyedSignalRecord) {
        let id = self.state.queue.remove(index).id;
        record.set_state(state);
        self.put_record(&id, &record);
        self.rows.insert(Kind::Payload.key(&[&self.id, &id]), None);
        if state == KeyedSignalState::Delivered {
            self.rows.insert(correlation::undelivered_key(&self.id, &id, &record), None);
        }
        self.outcomes.push((record.workflow, state));
    }

    fn oldest_wait(&self, name: &str) -> Result<Option<Subscription>> {
        if self.state.waits == 0 {
            return Ok(None);
        }
        let range = Kind::Wait.range(&[&self.id, name.as_bytes(), &[0]]);
        let changed = self.rows.range(range.from.clone()..range.to.clone());
        let stored = self.reader.range(&range, changed.clone().count() + 1).map_err(of_storage)?;
        let unchanged = stored.iter().map(|(key, row)| (&key[..], row)).find(|(key, _)| !self.rows.contains_key(*key));
        let added = changed.filter_map(|(key, row)| Some((&key[..], row.as_ref()?)));
        added.chain(unchanged).min().map(|(_, row)| decode(row)).transpose()
    }

    /// Offers the oldest signal that has a wait, unless an offer is outstanding.
    fn offer_next(&mut self) -> Result<()> {
        if self.state.queue.iter().any(|queued| queued.offered_to.is_some()) {
            return Ok(());
        }
        let (mut index, mut unwanted) = (0, BTreeSet::new());
        while let Some(QueuedSignal { id, name, .. }) = self.state.queue.get(index).cloned() {
            let Some(wait) = (if unwanted.contains(&name) { None } else { self.oldest_wait(&name)? }) else {
                unwanted.insert(name);
                index += 1;
                continue;
            };
            let record = self.record(&id)?;
            // Drop a signal that expired before the wait began, because the retention loop may not have done so yet.
            // Cap the wait's start at the current time: it comes from another shard's clock, which may be ahead.
            if record.expires_at_ms < wait.since_ms.min(self.now_ms) {
                self.dequeue(index, KeyedSignalState::Expired, record);
                continue;
            }
            let (payload, subscription) = (self.signal_row(Kind::Payload, &id)?, Some(wait.clone()));
            let (dedup_id, received_at_ms) = (record.dedup_id, self.offers_with_time.then_some(record.received_at_ms));
            let offer = SignalOffer { subscription, signal_id: id, name, payload, dedup_id, received_at_ms };
            let (to, from) = (wait.execution_id.clone(), correlation::address(&self.id));
            self.writes.push(table::put_message(&Message { to, from, body: Some(Body::SignalOffer(offer)) }));
            return self.set_offer(index, Some(wait));
        }
        Ok(())
    }

    /// Expires a signal that nothing waits for, and deletes its record `retention_ms` later. Returns the time at which
    /// to call this again.
    pub(crate) fn expire(&mut self, id: &[u8], retention_ms: u64) -> Result<Option<u64>> {
        let key = Kind::Signal.key(&[&self.id, id]);
        let Some(row) = self.guard(key.clone())? else { return Ok(None) };
        let record: KeyedSignalRecord = decode(&row)?;
        if let Some(index) = self.position(id) {
            let is_wanted = record.execution_id.is_some() || self.oldest_wait(&record.name)?.is_some();
            if is_wanted || self.now_ms < record.expires_at_ms {
                return Ok(Some(record.expires_at_ms.max(self.now_ms + EXPIRY_DELAY_MS)));
            }
            self.dequeue(index, KeyedSignalState::Expired, record.clone());
        }
        let retention_ms = if record.is_resendable { retention_ms.max(RECEIPT_RETENTION_MS) } else { retention_ms };
        let delete_at_ms = record.expires_at_ms.saturating_add(retention_ms);
        if self.now_ms < delete_at_ms {
            return Ok(Some(delete_at_ms));
        }
        self.rows.extend([(key, None), (correlation::undelivered_key(&self.id, id, &record), None)]);
        Ok(None)
    }

    /// Drops the queued signals, except one that is offered, and the error messages that may quote a payload. The
    /// records stay, so that a repeated signal is still a duplicate.
    pub(crate) fn delete_undelivered(&mut self) -> Result<DeleteKeyedSignalsResponse> {
        let (mut response, mut rejected) = (DeleteKeyedSignalsResponse::default(), Vec::new());
        let scanned = self.reader.scan(&Kind::Signal.range(&[&self.id]), |key, row| {
            let record = decode::<KeyedSignalRecord>(row).ok().filter(|record| record.error.is_some());
            rejected.extend(record.map(|record| (key.to_vec(), KeyedSignalRecord { error: None, ..record })));
            if rejected.len() < QUEUE_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        scanned.map_err(of_storage)?;
        for (key, record) in rejected {
            self.guard(key.clone())?;
            self.rows.insert(key, Some(table::encode(&record)));
            response.deleted += 1;
        }
        for (index, queued) in self.state.queue.clone().into_iter().enumerate().rev() {
            if let Some(wait) = queued.offered_to {
                response.delivering_to = Some(wait.execution_id);
            } else {
                self.dequeue(index, KeyedSignalState::Expired, self.record(&queued.id)?);
                response.deleted += 1;
            }
        }
        Ok(response)
    }

    /// Removes all waits, and the offer unless its signal id is `in_transit`. Only a quorum recovery may do this.
    pub(crate) fn reset(&mut self, in_transit: impl Fn(&Bytes) -> bool) -> Result<()> {
        let waits = self.reader.range(&Kind::Wait.range(&[&self.id]), usize::MAX).map_err(of_storage)?;
        self.rows.extend(waits.iter().map(|(key, _)| (key.to_vec(), None)));
        self.state.waits = 0;
        let lost = self.state.queue.iter().position(|queued| queued.offered_to.is_some() && !in_transit(&queued.id));
        lost.map_or(Ok(()), |index| self.set_offer(index, None))
    }

    pub(crate) fn finish(self) -> TopicCommit {
        let Self { id, random, mut state, preconditions, rows, mut writes, outcomes, .. } = self;
        writes.extend(rows.into_iter().map(|(key, row)| match row {
            Some(row) => table::put(key, row),
            None => table::delete(key),
        }));
        let part = (!writes.is_empty()).then(|| {
            state.version = u64::from_be_bytes(random.eight_bytes());
            let is_in_use = state.waits > 0 || !state.queue.is_empty();
            writes.push(table::put_or_delete(Kind::State.key(&[&id]), is_in_use.then_some(&state)));
            Part { kind: PartKind::Topic.into(), preconditions, writes, ..Part::default() }
        });
        TopicCommit { part, outcomes }
    }
}
