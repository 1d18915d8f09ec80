//! Sends the messages in a shard's outbox while this node leads the shard. The messages of one slot are sent in order,
//! and different slots are sent concurrently.

use std::collections::{HashMap, HashSet};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use orbit_raft::failpoint::{self, Failpoint};
use orbit_raft::internal::PartKind;
use orbit_raft::{Environment, Part};
use orbit_wire::engine::Message;
use tokio::sync::Notify;

use crate::error::{Error, Result};
use crate::execution::outbox::{MESSAGES_MAX, MessageBatch, is_deleted_later};
use crate::failure::{of_storage, outcome_unknown};
use crate::routing::Router;
use crate::shard::Shard;
use crate::storage::backup;
use crate::storage::table::{self, MessageNumber};

/// Approximate maximum bytes per batch.
const BYTES_MAX: usize = 1 << 20;
/// Timeout for one delivery, needed because the receiver may be stuck in a decision. After a timeout the messages are
/// resent, and the receiver deduplicates them.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Delay and maximum size of a commit that deletes a group of delivered messages.
const DELETE_DELAY: Duration = Duration::from_millis(500);
const DELETES_MAX: usize = 10_000;

/// Sends the outbox whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run<E: Environment>(router: Arc<Router<E>>, source: Arc<Shard<E>>) {
    let sender = OutboxSender { source, router };
    let work = || async {
        let undeleted = Undeleted::default();
        tokio::join!(sender.send_loop(&undeleted), sender.delete_loop(&undeleted));
    };
    sender.source.while_leader(work).await;
}

struct OutboxSender<E: Environment> {
    source: Arc<Shard<E>>,
    router: Arc<Router<E>>,
}

/// Consecutive outbox messages for one execution.
struct OutboxBatch {
    slot: u16,
    to: Arc<str>,
    keys: Vec<Vec<u8>>,
    batch: MessageBatch,
}

impl<E: Environment> OutboxSender<E> {
    async fn send_loop(&self, undeleted: &Undeleted) {
        let outbox = &self.source.context.outbox;
        match self.slots() {
            Ok(_) if failpoint::is_active(Failpoint::OutboxForgotten) => {}
            Ok(slots) => outbox.add(slots),
            Err(error) => tracing::error!(shard = self.source.context.shard, %error, "the outbox cannot be read"),
        }
        let (mut under_way, mut busy) = (FuturesUnordered::new(), HashSet::new());
        // The key of the last delivered message of each slot.
        let mut delivered = HashMap::<u16, Vec<u8>>::new();
        loop {
            // Skip outbox slots with a delivery in progress. They are checked again when that delivery ends.
            for slot in outbox.take().into_iter().filter(|slot| !busy.contains(slot)).collect::<Vec<_>>() {
                match self.next_batch(slot, delivered.get(&slot).map(Vec::as_slice)) {
                    Ok(None) => {}
                    Ok(Some(batch)) => {
                        busy.insert(slot);
                        under_way.push(self.deliver(batch, undeleted));
                    }
                    Err(error) => {
                        tracing::error!(shard = self.source.context.shard, %error, "the outbox cannot be read");
                    }
                }
            }
            tokio::select! {
                () = outbox.more() => {}
                Some((slot, last)) = under_way.next() => {
                    delivered.extend(last.map(|last| (slot, last)));
                    busy.remove(&slot);
                    outbox.add([slot]);
                }
            }
        }
    }

    /// The slots that have messages. Reads one row per slot.
    fn slots(&self) -> Result<Vec<u16>> {
        let (mut slots, mut range) = (Vec::new(), table::outbox());
        loop {
            let first = self.source.context.group.read(|reader| reader.range(&range, 1)).map_err(of_storage)?;
            let Some((key, _)) = first.first() else { return Ok(slots) };
            let (slot, _) = table::outbox_parts(key).ok_or_else(damaged)?;
            slots.push(slot);
            range.from = table::outbox_of(slot).to;
            if range.from >= range.to {
                return Ok(slots);
            }
        }
    }

    /// Reads the next batch of an outbox slot: its oldest undelivered messages that have the same receiver.
    fn next_batch(&self, slot: u16, delivered: Option<&[u8]>) -> Result<Option<OutboxBatch>> {
        let mut range = table::outbox_of(slot);
        if let Some(last) = delivered {
            range.from = [last, &[0]].concat();
        }
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let scanned = self.source.context.group.read(|reader| {
            reader.scan(&range, |key, value| {
                if rows.len() >= MESSAGES_MAX || bytes >= BYTES_MAX {
                    return ControlFlow::Break(());
                }
                bytes += value.len();
                rows.push((key.to_vec(), value.to_vec()));
                ControlFlow::Continue(())
            })
        });
        scanned.map_err(of_storage)?;
        let epoch = self.source.context.group.read(backup::epoch)?;
        let mut outbox_batch: Option<OutboxBatch> = None;
        for (key, value) in rows {
            let message: Message = table::decode("messages", &value).map_err(of_storage)?;
            let number: MessageNumber = table::outbox_parts(&key).ok_or_else(damaged)?.1;
            let source = self.source.context.shard;
            let outbox_batch = outbox_batch.get_or_insert_with(|| OutboxBatch {
                slot,
                to: Arc::from(&*message.to),
                keys: Vec::new(),
                batch: MessageBatch { source, epoch, messages: Vec::new(), parent_trace: None },
            });
            if *message.to != *outbox_batch.to {
                break;
            }
            outbox_batch.keys.push(key);
            outbox_batch.batch.messages.push((number, message));
        }
        Ok(outbox_batch)
    }

    /// Sends a batch and deletes it from the outbox. After a failure, it leaves the batch there and pauses. Returns the
    /// batch's slot and, after a success, its last key.
    async fn deliver(&self, outbox_batch: OutboxBatch, undeleted: &Undeleted) -> (u16, Option<Vec<u8>>) {
        let OutboxBatch { slot, to, keys, batch } = outbox_batch;
        let deletes_later = batch.messages.iter().all(|(_, message)| is_deleted_later(message));
        let share = self.router.budgets.background.acquire(batch.cost()).await;
        let sent = tokio::time::timeout(SEND_TIMEOUT, self.router.shard(&to).send_messages(&to, batch)).await;
        let sent = sent.unwrap_or_else(|_| Err(outcome_unknown(&to)));
        drop(share);
        // Raise this shard's backup epoch to the receiver's before deleting the messages. A backup that lacks them on
        // the receiver then still has them in this outbox.
        let sent = match sent {
            Ok(_) if failpoint::named::is_active(failpoint::named::SENDER_IGNORES_EPOCH) => Ok(()),
            Ok(epoch) => self.router.shard_at(self.source.context.shard).epochs().raise(epoch).await,
            Err(error) => Err(error),
        };
        let last = keys.last().cloned();
        let delivered = match sent {
            Ok(()) if deletes_later => {
                undeleted.add(keys);
                Ok(())
            }
            // If this commit fails, the messages are resent and the receiver deduplicates them.
            Ok(()) => self.delete(keys).await,
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = &delivered {
            tracing::debug!(execution = %to, error, "resending messages");
            tokio::time::sleep(RETRY_DELAY).await;
        }
        (slot, delivered.ok().and(last))
    }

    async fn delete_loop(&self, undeleted: &Undeleted) {
        loop {
            undeleted.added.notified().await;
            tokio::time::sleep(DELETE_DELAY).await;
            for keys in undeleted.take().chunks(DELETES_MAX) {
                while self.delete(keys.to_vec()).await.is_err() {
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
    }

    async fn delete(&self, keys: Vec<Vec<u8>>) -> Result<(), String> {
        let writes = keys.into_iter().map(table::delete).collect();
        let part = Part { kind: PartKind::Delivered.into(), writes, ..Part::default() };
        self.source.context.group.propose(vec![part]).await.map(drop).map_err(|error| error.to_string())
    }
}

/// The outbox keys of delivered messages that await their deletion. A new leader resends them, and the receiver drops
/// them as duplicates.
#[derive(Default)]
struct Undeleted {
    keys: Mutex<Vec<Vec<u8>>>,
    added: Notify,
}

impl Undeleted {
    fn add(&self, keys: Vec<Vec<u8>>) {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner).extend(keys);
        self.added.notify_one();
    }

    fn take(&self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.keys.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

fn damaged() -> Error {
    of_storage("an outbox key is corrupt")
}
