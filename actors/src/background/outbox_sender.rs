//! Sends the messages in a shard's outbox while this node leads the shard. The messages of one lane are sent in order,
//! and different lanes are sent concurrently.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use orbit_raft::Part;
use orbit_raft::failpoint::{self, Failpoint};
use orbit_raft::internal::PartKind;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::outbox_lanes::{Delivery, OutboxBatch, SlotLanes, visit_first_messages};
use crate::error::Result;
use crate::execution::outbox::{MessageBatch, is_deleted_later};
use crate::failure::outcome_unknown;
use crate::id::is_id;
use crate::routing::Router;
use crate::shard::Shard;
use crate::storage::{backup, table};

/// Timeout for one delivery, needed because the receiver may be stuck in a decision. After a timeout the messages are
/// resent, and the receiver deduplicates them.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_DELAY: Duration = Duration::from_millis(200);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// Interval between attempts to read rows after a storage error.
const REREAD_DELAY: Duration = Duration::from_secs(10);
/// A receiver that has held up others for this long gets its own lane.
const SEPARATE_AFTER: Duration = Duration::from_secs(3);
/// Delay and maximum size of a commit that deletes a group of delivered messages.
const DELETE_DELAY: Duration = Duration::from_millis(500);
const DELETES_MAX: usize = 10_000;

/// Sends the outbox whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, source: Arc<Shard>) {
    let sender = OutboxSender { source, router };
    let work = || async {
        let undeleted = Undeleted::default();
        tokio::join!(sender.send_loop(&undeleted), sender.delete_loop(&undeleted));
    };
    sender.source.while_leader(work).await;
}

struct OutboxSender {
    source: Arc<Shard>,
    router: Arc<Router>,
}

impl OutboxSender {
    async fn send_loop(&self, undeleted: &Undeleted) {
        let context = &self.source.context;
        let log = |error| tracing::error!(shard = context.shard, %error, "the outbox cannot be read");
        while !failpoint::is_active(Failpoint::OutboxForgotten)
            && let Err(error) =
                context.group.read(|reader| visit_first_messages(reader, |slot, _, _| context.outbox.add([slot])))
        {
            log(error);
            tokio::time::sleep(REREAD_DELAY).await;
        }
        let (mut under_way, mut slots) = (FuturesUnordered::new(), HashMap::<u16, SlotLanes>::new());
        let (mut unreadable, mut reread_at) = (BTreeSet::new(), Instant::now());
        loop {
            for slot in context.outbox.take() {
                let send = |batch| under_way.push(self.deliver(slot, batch, undeleted));
                if let Err(error) =
                    context.group.read(|reader| slots.entry(slot).or_default().start(reader, slot, send))
                    && unreadable.insert(slot)
                {
                    log(error);
                }
            }
            tokio::select! {
                () = context.outbox.more() => {}
                Some((slot, to, delivery)) = under_way.next() => {
                    slots.entry(slot).or_default().finish(to, delivery);
                    context.outbox.add([slot]);
                }
                () = tokio::time::sleep_until(reread_at), if !unreadable.is_empty() => {
                    reread_at = Instant::now() + REREAD_DELAY;
                    context.outbox.add(std::mem::take(&mut unreadable));
                }
            }
        }
    }

    /// Makes one attempt to deliver a batch. After a failure, it leaves the batch in the outbox and pauses.
    async fn deliver(&self, slot: u16, batch: OutboxBatch, undeleted: &Undeleted) -> (u16, Arc<str>, Delivery) {
        let (to, last) = (Arc::clone(&batch.to), batch.keys.last().cloned().unwrap_or_default());
        // Only an execution can have its own watermark. The owners of keys run no workflow rules.
        let (since, may_separate) =
            (batch.failing_since.unwrap_or_else(Instant::now), batch.blocks_others && is_id(&to));
        let Err(error) = self.send(batch, undeleted).await else { return (slot, to, Delivery::Done(last)) };
        tracing::debug!(execution = %to, error, "resending messages");
        if may_separate
            && since.elapsed() >= SEPARATE_AFTER
            && Box::pin(self.router.shard(&to).separate_watermark(&to, self.source.context.shard)).await == Ok(true)
        {
            tracing::warn!(execution = %to, error, "an execution takes no messages, so those for others go first");
            return (slot, to, Delivery::Separated { since });
        }
        tokio::time::sleep((since.elapsed() / 20).clamp(RETRY_DELAY, RETRY_DELAY_MAX)).await;
        (slot, to, Delivery::Failed { since })
    }

    /// Sends a batch and deletes it from the outbox.
    async fn send(&self, batch: OutboxBatch, undeleted: &Undeleted) -> Result<(), String> {
        let (OutboxBatch { to, keys, messages, .. }, context) = (batch, &self.source.context);
        let epoch = context.group.read(backup::epoch).map_err(|error| error.to_string())?;
        let batch = MessageBatch { source: context.shard, epoch, messages, parent_trace: None };
        let deletes_later =
            batch.messages.iter().all(|(_, message)| is_deleted_later(message, context.formats.current()));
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
        match sent {
            Ok(()) if deletes_later => {
                undeleted.add(keys);
                Ok(())
            }
            // If this commit fails, the messages are resent and the receiver deduplicates them.
            Ok(()) => self.delete(keys).await,
            Err(error) => Err(error.to_string()),
        }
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
