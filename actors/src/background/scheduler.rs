//! Advances the due schedules of a shard while this node leads it. Only a position in the due index is kept in memory,
//! so idle schedules cost nothing.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::context::Context;
use crate::error::Result;
use crate::routing::{Router, ShardClient};
use crate::shard::Shard;
use crate::storage::schedule::{self, StoredSchedule};

/// Maximum schedules, and approximate maximum bytes of their messages, per log entry.
const CHUNK_SIZE: usize = 64;
const CHUNK_BYTES: usize = 512 << 10;
/// The index is read from its start this often, which retries unreadable schedules and notices a clock jump.
const RESCAN_INTERVAL: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A due time and a schedule id. Everything before it in the due index has been handled.
type Position = (u64, String);

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, shard: Arc<Shard>) {
    let client = router.shard_at(shard.context.shard);
    shard.while_leader(|| follow_due_index(&client, &shard.context)).await;
}

async fn follow_due_index(client: &ShardClient, context: &Context) {
    let (mut position, mut rescan_at) = (Position::default(), Instant::now() + RESCAN_INTERVAL);
    loop {
        position = position.min((context.due_schedules.take(), String::new()));
        if Instant::now() >= rescan_at {
            (position, rescan_at) = (Position::default(), Instant::now() + RESCAN_INTERVAL);
        }
        let wait = Duration::from_millis(position.0.saturating_sub(context.group.now_ms())).min(RESCAN_INTERVAL);
        if !wait.is_zero() {
            let _ = tokio::time::timeout(wait, context.due_schedules.changed()).await;
            continue;
        }
        context.until_writable().await;
        match advance_chunk(client, context, &position).await {
            Ok(next) => position = next,
            Err(error) => {
                tracing::debug!(shard = context.shard, %error, "failed to advance schedules; retrying");
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Advances the first due schedules at or after `from`, and returns the position at which to continue.
async fn advance_chunk(client: &ShardClient, context: &Context, from: &Position) -> Result<Position> {
    let entries = context.group.read(|reader| schedule::due_from(reader, (from.0, &from.1), CHUNK_SIZE + 1))?;
    let (mut advanced, mut bytes, mut next) = (Vec::new(), 0, (u64::MAX, String::new()));
    let now_ms = context.group.now_ms();
    for (index, (due_ms, id)) in entries.into_iter().enumerate() {
        if due_ms > now_ms || index == CHUNK_SIZE || bytes >= CHUNK_BYTES {
            next = (due_ms, id);
            break;
        }
        // A node with a full disk starts nothing. The catch-up rule applies once there is space.
        context.admit_start()?;
        let stored = context.group.read(|reader| StoredSchedule::read(reader, &id)).transpose();
        match stored.map(|stored| stored.and_then(|mut stored| stored.schedule.advance(now_ms).map(|()| stored))) {
            Some(Ok(stored)) => {
                bytes += stored.schedule.messages.iter().map(prost::Message::encoded_len).sum::<usize>();
                advanced.push(stored);
            }
            Some(Err(error)) => {
                tracing::error!(schedule = id, %error, "a schedule cannot be read, so it does not fire")
            }
            None => {}
        }
    }
    // Do not wait for the background budget here. The scheduler would queue behind the executions that it starts, and
    // later schedules would fire late. The outbox sender limits the rate of those starts instead.
    Ok(if client.write_schedules(&advanced).await? { next } else { from.clone() })
}
