//! The live stream of an execution. It reads only on demand, so a slow reader queues nothing.

use std::sync::Arc;
use std::time::Duration;

use orbit_wire::api as pb;
use tokio::time::{Instant, sleep_until};

use super::EngineCore;
use crate::error::Result;
use crate::routing::stream::StreamListener;
use crate::storage::read::updates::{StreamCursor, Update, UpdateKind};

/// Pause per unit of scan cost, which keeps the stream of a wide fan-out from occupying a core.
const SCAN_PAUSE: Duration = Duration::from_micros(200);

/// The events and heartbeat details of one execution, across its runs.
#[derive(Debug)]
pub struct ExecutionStream {
    engine: EngineCore,
    listener: StreamListener,
    cursor: Arc<StreamCursor>,
    pending: std::vec::IntoIter<Update>,
    /// The run and sequence number of the last update returned.
    position: (u32, u64),
    /// True if the next read must wait for a commit.
    is_current: bool,
    next_read: Instant,
    has_ended: bool,
}

impl EngineCore {
    /// Opens a live stream.
    pub async fn stream(&self, request: &pb::StreamExecutionRequest) -> Result<ExecutionStream> {
        let (cursor, listener) = self.shard(&request.execution_id)?.open_stream(request).await?;
        Ok(ExecutionStream {
            engine: self.clone(),
            listener,
            position: (cursor.run, cursor.seq),
            cursor: Arc::new(cursor),
            pending: Vec::new().into_iter(),
            is_current: false,
            next_read: Instant::now(),
            has_ended: false,
        })
    }
}

impl ExecutionStream {
    /// The workflow of the streamed execution. It stays the same even if another execution reuses the id.
    pub fn workflow(&self) -> &str {
        &self.cursor.workflow
    }

    /// The run and the sequence number after which a new stream would resume this one.
    pub fn position(&self) -> (u32, u64) {
        self.position
    }

    /// Waits for the next update. Returns `None` after the end. Dropping the future loses nothing.
    ///
    /// # Errors
    /// `NOT_FOUND` if the run was deleted, and `NO_LEADER` if the stream must be resumed on another node.
    pub async fn next_update(&mut self) -> Result<Option<Update>> {
        while !self.has_ended {
            if let Some(update) = self.pending.next() {
                self.position = (update.run, update.seq);
                self.has_ended = matches!(update.kind, UpdateKind::End { .. });
                return Ok(Some(update));
            }
            if self.is_current {
                // Free the buffer of the last page.
                self.pending = Vec::new().into_iter();
                self.listener.changed().await?;
                self.is_current = false;
            }
            if self.next_read > Instant::now() {
                sleep_until(self.next_read).await;
            }
            let page = self.engine.shard(&self.cursor.id)?.updates(&self.cursor).await?;
            self.next_read = Instant::now() + SCAN_PAUSE * u32::try_from(page.scan_cost).unwrap_or(u32::MAX);
            (self.pending, self.is_current) = (page.updates.into_iter(), page.is_current);
            self.cursor = Arc::new(page.cursor);
        }
        Ok(None)
    }
}
