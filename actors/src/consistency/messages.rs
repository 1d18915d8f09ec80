//! Checks outbox messages and inbox watermarks.
//!
//! Each slot has at most one batch in flight: the messages at the front of the slot's outbox that go to the same
//! execution. The batch is deleted once all of its messages are delivered, so the delivered messages in an outbox are
//! always a prefix of one batch. The check counts a message as delivered if its number is at or below a watermark that
//! was read **before** the outbox snapshot. Watermarks never decrease, so an undelivered message is never counted.
//! Messages about permits and topics are deleted later and in groups, so any number of them may linger. So may those
//! for an execution with its own watermark, which are delivered beside the slot's batch.
//!
//! A watermark above the sender's last message number would make the receiver drop future messages. The check compares
//! each watermark with the sender's applied index, which it reads **after** the watermark. The index must then be at
//! least as high, because a message is applied before it is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::Message;
use orbit_wire::engine::message::Body;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::execution::outbox::is_deleted_later;
use crate::failure::of_storage;
use crate::storage::receiver_watermarks::{self, ReceiverWatermarks};
use crate::storage::table::{self, MessageNumber};
use crate::storage::{backup, read};

/// Maximum messages per batch: see `background::outbox_sender`.
const BATCH_MAX: usize = crate::execution::outbox::MESSAGES_MAX;
/// Maximum number of delivered messages that are remembered, to verify later that they were deleted.
const LINGERING_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct MessageCheck {
    /// The shard whose outbox is checked.
    pub(crate) source: u16,
    /// The receivers' watermarks for this shard, by slot, read before the snapshot.
    pub(crate) watermarks: BTreeMap<u16, MessageNumber>,
    /// The same for the executions that have their own watermark.
    pub(crate) separate: ReceiverWatermarks,
    /// Outbox keys of messages that were already delivered. The sender must delete them soon.
    pub(crate) lingering: Vec<Vec<u8>>,
    /// The tickets of the permit requests in the outbox.
    pub(crate) requested: BTreeSet<u64>,
    /// For each sending shard, the highest inbox watermark and the slot that has it.
    pub(crate) received: BTreeMap<u16, (MessageNumber, u16)>,
}

/// The log index of the entry that gave a message its number.
pub(crate) fn index_of(number: &MessageNumber) -> u64 {
    number.first_chunk::<8>().map_or(0, |index| u64::from_be_bytes(*index))
}

/// Checks the shard's backup rows. There must be exactly one cut (the log index at which a backup is taken), for the
/// current backup epoch, or none in epoch 0. Neither the cut nor the log pin may be ahead of the applied log.
fn check_epoch(reader: &Reader<'_>, findings: &mut Findings) -> Result<()> {
    let applied = reader.applied().map_err(of_storage)?.map_or(0, |applied| applied.log_id.index);
    let rows = || Ok::<_, crate::error::Error>((backup::epoch(reader)?, backup::cuts(reader)?, backup::pin(reader)?));
    let found = match rows() {
        Ok((0, cuts, pin)) if cuts.is_empty() && pin <= Some(applied + 1) => return Ok(()),
        Ok((epoch, cuts, pin)) => match cuts[..] {
            [(of, index)] if of == epoch && index <= applied && pin <= Some(applied + 1) => return Ok(()),
            _ => format!("epoch {epoch}, cuts {cuts:?} and log pin {pin:?}"),
        },
        Err(error) => error.message,
    };
    let expected = format!("one cut of that epoch, and no index after entry {applied}");
    findings.add(Rule::Outbox, Scope::SHARD, "backup epoch", found, expected);
    Ok(())
}

impl MessageCheck {
    pub(super) fn check(&mut self, reader: &Reader<'_>, shards: u16, findings: &mut Findings) -> Result<()> {
        self.outbox(reader, findings)?;
        check_epoch(reader, findings)?;
        self.inbox(reader, shards, findings)
    }

    fn outbox(&mut self, reader: &Reader<'_>, findings: &mut Findings) -> Result<()> {
        let applied = reader.applied().map_err(of_storage)?.map_or(0, |applied| applied.log_id.index);
        let mut batch: Option<(u16, String, usize)> = None;
        let scanned = reader.scan(&table::outbox(), |key, value| {
            let place = || format!("outbox {}", key.escape_ascii());
            let Some((slot, number)) = table::outbox_parts(key) else {
                findings.add(Rule::Outbox, Scope::SHARD, place(), "a key", "a slot and a message number");
                return ControlFlow::Continue(());
            };
            let message: Message = match table::decode("messages", value) {
                Ok(message) => message,
                Err(error) => {
                    findings.add(Rule::Outbox, Scope::SHARD, place(), error, "a readable message");
                    return ControlFlow::Continue(());
                }
            };
            let at = Scope::id(&message.from);
            if table::slot(&message.to) != slot {
                let expected = format!("under slot {}, to which {} belongs", table::slot(&message.to), message.to);
                findings.add(Rule::Outbox, at, place(), format!("under slot {slot}"), expected);
            }
            if index_of(&number) > applied {
                let found = format!("a message from log entry {}", index_of(&number));
                findings.add(Rule::Outbox, at, place(), found, format!("at most {applied}, the last one applied"));
            }
            if let Some(Body::PermitRequest(request)) = &message.body {
                self.requested.insert(request.ticket);
            }
            let own = self.separate.get(&receiver_watermarks::key(&message.to, self.source));
            let is_delivered = own.or(self.watermarks.get(&slot)).is_some_and(|mark| number <= *mark);
            if is_delivered && (own.is_some() || is_deleted_later(&message, crate::format::NEWEST)) {
                self.lingering.extend((self.lingering.len() < LINGERING_MAX).then(|| key.to_vec()));
            } else if is_delivered {
                let first = batch.take().filter(|(of, ..)| *of == slot);
                let (_, to, before) = first.unwrap_or_else(|| (slot, message.to.clone(), 0));
                if to != message.to || before >= BATCH_MAX {
                    let found = format!("a message that would be dropped as a duplicate, after {before} for {to}");
                    findings.add(Rule::Outbox, at, place(), found, "a number above the receiver's watermark");
                } else if self.lingering.len() < LINGERING_MAX {
                    self.lingering.push(key.to_vec());
                }
                batch = Some((slot, to, before + 1));
            }
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)
    }

    fn inbox(&mut self, reader: &Reader<'_>, shards: u16, findings: &mut Findings) -> Result<()> {
        let mut visit = |parts, key: &[u8], value: &[u8]| {
            let place = format!("inbox {}", key.escape_ascii());
            match (parts, read::decode_inbox_number(value)) {
                (Some((slot, source)), Some(number)) if source < shards => {
                    let highest = self.received.entry(source).or_insert((number, slot));
                    *highest = (number, slot).max(*highest);
                }
                _ => findings.add(Rule::Inbox, Scope::SHARD, place, "a row", "a shard and a message number"),
            }
            ControlFlow::Continue(())
        };
        reader.scan(&table::all_inbox(), |key, row| visit(table::inbox_parts(key), key, row)).map_err(of_storage)?;
        let separate = receiver_watermarks::all();
        reader.scan(&separate, |key, row| visit(receiver_watermarks::key_parts(key), key, row)).map_err(of_storage)
    }
}
