//! Schedules the commit of heartbeat details. Streams read only committed details, so a stream shortens the delay.

use std::sync::Arc;
use std::time::Duration;

use ractor::ActorRef;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{ExecutionActorState, FLUSH_DELAY, Msg};

/// The delay for a streamed execution. It grows by 1 µs per pending byte, to write large details less often.
const STREAMED_DELAY: Duration = Duration::from_millis(100);

impl ExecutionActorState {
    pub(super) fn schedule_flush(&self, myself: &ActorRef<Msg>) {
        let (streams, id, myself) = (Arc::clone(&self.context.streams), Arc::clone(&self.id), myself.clone());
        let now = Instant::now();
        let early = now + STREAMED_DELAY + Duration::from_micros(self.details_bytes as u64);
        tokio::spawn(async move {
            let streamed = async {
                streams.until_streamed(&id).await;
                sleep_until(early).await;
            };
            let _ = timeout_at(now + FLUSH_DELAY, streamed).await;
            // Ignore a failed send: the actor may have stopped.
            let _ = myself.cast(Msg::Flush);
        });
    }
}
