//! Chooses the next messages of an outbox slot.
//!
//! A *lane* is a sequence of messages that is delivered in order, one batch at a time. A slot has a shared lane. A
//! receiver that has held it up gets a lane of its own, until it has caught up.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::Message;
use tokio::time::Instant;

use crate::error::Result;
use crate::execution::outbox::MESSAGES_MAX;
use crate::failure::of_storage;
use crate::storage::table::{self, MessageNumber};

/// Approximate maximum bytes per batch.
const BYTES_MAX: usize = 1 << 20;

/// Consecutive messages of a lane that have the same receiver.
#[derive(Default)]
pub(super) struct OutboxBatch {
    pub(super) to: Arc<str>,
    pub(super) keys: Vec<Vec<u8>>,
    pub(super) messages: Vec<(MessageNumber, Message)>,
    /// True if messages for other receivers may be waiting behind this batch.
    pub(super) blocks_others: bool,
    /// The time of the first attempt, if that has failed.
    pub(super) failing_since: Option<Instant>,
}

/// The result of an attempt to deliver a batch.
pub(super) enum Delivery {
    /// The messages up to this key have arrived.
    Done(Vec<u8>),
    Failed {
        since: Instant,
    },
    /// The attempt has failed, and the receiver has its own watermark.
    Separated {
        since: Instant,
    },
}

#[derive(Clone, Default)]
struct Lane {
    /// The last key that this lane has delivered or skipped.
    position: Option<Vec<u8>>,
    is_busy: bool,
    failing_since: Option<Instant>,
}

#[derive(Default)]
pub(super) struct SlotLanes {
    shared: Lane,
    separate: BTreeMap<Arc<str>, Lane>,
}

impl SlotLanes {
    /// Passes the next batch of each idle lane to `send`. The lane is then busy until [`Self::finish`].
    pub(super) fn start(&mut self, reader: &Reader<'_>, slot: u16, mut send: impl FnMut(OutboxBatch)) -> Result<()> {
        // Read the shared lane first, so that a separate lane sees every message that the shared one has skipped.
        self.shared.next(reader, slot, |to| !self.separate.contains_key(to))?.into_iter().for_each(&mut send);
        for (receiver, lane) in &mut self.separate {
            if let Some(batch) = lane.next(reader, slot, |to| to == &**receiver)? {
                send(OutboxBatch { blocks_others: false, ..batch });
            }
        }
        self.separate.retain(|_, lane| lane.is_busy);
        Ok(())
    }

    pub(super) fn finish(&mut self, to: Arc<str>, delivery: Delivery) {
        let lane = self.separate.get_mut(&to).unwrap_or(&mut self.shared);
        (lane.is_busy, lane.failing_since) = (false, None);
        match delivery {
            Delivery::Done(last) => lane.position = Some(last),
            Delivery::Failed { since } => lane.failing_since = Some(since),
            Delivery::Separated { since } => {
                let own = Lane { failing_since: Some(since), ..lane.clone() };
                self.separate.insert(to, own);
            }
        }
    }
}

impl Lane {
    fn next(&mut self, reader: &Reader<'_>, slot: u16, serves: impl Fn(&str) -> bool) -> Result<Option<OutboxBatch>> {
        if self.is_busy {
            return Ok(None);
        }
        let mut range = table::outbox_of(slot);
        if let Some(last) = &self.position {
            range.from = [last, &[0][..]].concat();
        }
        let mut batch = OutboxBatch { failing_since: self.failing_since, ..OutboxBatch::default() };
        let (mut bytes, mut failure) = (0, None);
        let scanned = reader.scan(&range, |key, row| {
            let Ok((number, message)) = decode(key, row).map_err(|error| failure = Some(error)) else {
                return ControlFlow::Break(());
            };
            if batch.keys.is_empty() && !serves(&message.to) {
                self.position = Some(key.to_vec());
                return ControlFlow::Continue(());
            }
            if batch.keys.is_empty() {
                batch.to = Arc::from(&*message.to);
            } else if *message.to != *batch.to || batch.keys.len() >= MESSAGES_MAX || bytes >= BYTES_MAX {
                batch.blocks_others = true;
                return ControlFlow::Break(());
            }
            bytes += row.len();
            batch.keys.push(key.to_vec());
            batch.messages.push((number, message));
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)?;
        self.is_busy = !batch.keys.is_empty();
        if self.is_busy { Ok(Some(batch)) } else { failure.map_or(Ok(None), Err) }
    }
}

fn decode(key: &[u8], row: &[u8]) -> Result<(MessageNumber, Message)> {
    let (_, number) = table::outbox_parts(key).ok_or_else(|| of_storage("an outbox key is corrupt"))?;
    Ok((number, table::decode("messages", row).map_err(of_storage)?))
}

/// Visits the slot, key and row of the first message of each slot.
pub(super) fn visit_first_messages(reader: &Reader<'_>, mut visit: impl FnMut(u16, &[u8], &[u8])) -> Result<()> {
    let mut range = table::outbox();
    while range.from < range.to
        && let Some((key, row)) = reader.range(&range, 1).map_err(of_storage)?.first()
    {
        let slot = table::outbox_slot(key).ok_or_else(|| of_storage("an outbox key is corrupt"))?;
        visit(slot, key, row);
        range.from = table::outbox_of(slot).to;
    }
    Ok(())
}
