//! Gives an execution its own watermark, so that the messages of others may overtake its messages.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::id::ShardId;
use crate::storage::{receiver_watermarks, table};

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadWatermarks>();
}

impl ShardClient {
    /// Returns true if the execution now has its own watermark for messages from `source`.
    pub(crate) async fn separate_watermark(&self, id: &str, source: ShardId) -> Result<bool> {
        self.require_format(format::RECEIVER_WATERMARKS)?;
        let (own, of_slot) = self.read(ReadWatermarks { id: id.to_owned(), source }).await?;
        Ok(own.is_some() || self.propose(id, vec![receiver_watermarks::create(id, source, of_slot)]).await? == [true])
    }
}

/// Reads the watermark rows of an execution and of its slot.
#[derive(Serialize, Deserialize)]
struct ReadWatermarks {
    id: String,
    source: ShardId,
}

impl ShardRead for ReadWatermarks {
    const NAME: &'static str = "messages.watermarks";
    type Output = (Option<Bytes>, Option<Bytes>);

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let (own, of_slot) = (receiver_watermarks::key(&self.id, self.source), table::inbox(&self.id, self.source));
        replica
            .read_current_rows(|rows| {
                Ok((rows.get(&own).map_err(of_storage)?, rows.get(&of_slot).map_err(of_storage)?))
            })
            .await
    }
}
