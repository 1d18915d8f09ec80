//! Makes outboxes and inboxes agree when the shards' logs end at different points.
//!
//! Messages are numbered by the sender's log. A sender that lost entries uses their numbers again, and a receiver that
//! has seen those numbers would drop the new messages as duplicates.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use orbit_raft::Write;
use orbit_wire::engine::Message;

use super::{Replica, commit};
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::storage::table::{self, MessageNumber};
use crate::storage::{read, receiver_watermarks};

/// A lost send: executions in `slot` received messages from the shard `source`, whose recovered log lacks them.
#[derive(Clone, Copy, Debug)]
pub(super) struct LostSend {
    pub(super) slot: u16,
    pub(super) source: ShardId,
}

/// Deletes delivered messages from the outboxes, so that every remaining message will take effect. Lowers the inbox
/// watermarks that are beyond the end of the sender's log, and returns the lost sends that those watermarks reveal.
pub(super) async fn reconcile(shards: &[Replica]) -> Result<Vec<LostSend>> {
    let mut lost = Vec::new();
    for (source, sender) in (0..).zip(shards) {
        let mut end: MessageNumber = [u8::MAX; _];
        end[..8].copy_from_slice(&sender.found.map_or(0, |found| found.last.index).to_be_bytes());
        let mut watermarks = BTreeMap::new();
        for receiver in shards {
            let of_slots = receiver.group.read(|reader| read::inbox_numbers(reader, source))?.into_iter();
            let of_slots = of_slots.map(|(slot, number)| (slot, table::inbox_of_slot(slot, source), number));
            let separate = receiver.group.read(|reader| receiver_watermarks::read(reader, source))?.into_iter();
            let separate =
                separate.filter_map(|(key, number)| Some((receiver_watermarks::key_parts(&key)?.0, key, number)));
            let mut lowered = Vec::new();
            for (slot, key, watermark) in of_slots.chain(separate) {
                if watermark > end {
                    lowered.push(table::put_watermark(key.clone(), end));
                    lost.push(LostSend { slot, source });
                }
                watermarks.insert(key, watermark);
            }
            commit(&receiver.group, lowered).await?;
        }
        commit(&sender.group, delete_delivered(sender, source, &watermarks)?).await?;
    }
    Ok(lost)
}

/// The deletes of the messages that have arrived. `watermarks` has the rows of all receivers.
fn delete_delivered(
    sender: &Replica,
    source: ShardId,
    watermarks: &BTreeMap<Vec<u8>, MessageNumber>,
) -> Result<Vec<Write>> {
    let mut deletes = Vec::new();
    let visit = |key: &[u8], row: &[u8]| {
        let message = table::decode::<Message>("messages", row).ok();
        let own = message.and_then(|message| watermarks.get(&receiver_watermarks::key(&message.to, source)));
        if let Some((slot, number)) = table::outbox_parts(key)
            && Some(&number) <= own.or(watermarks.get(&table::inbox_of_slot(slot, source)))
        {
            deletes.push(table::delete(key.to_vec()));
        }
        ControlFlow::Continue(())
    };
    sender.group.read(|reader| reader.scan(&table::outbox(), visit)).map_err(of_storage)?;
    Ok(deletes)
}
