//! Waits for the reply to a signal.

use std::sync::Arc;
use std::time::Duration;

use orbit_wire::api as pb;
use tokio::time::Instant;

use super::EngineCore;
use super::query_change::INTERVAL_MIN;
use crate::error::Result;
use crate::format;
use crate::queries::reply::{FindReply, ReplyProgress};
use crate::routing::wait::WaitCondition;

const BUFFERED: &str = "no open wait matches the signal, so it stays buffered for a later one";

impl EngineCore {
    /// Returns once the signal has a reply or can get none, or after `timeout`.
    pub async fn wait_reply(&self, request: &pb::WaitReplyRequest, timeout: Duration) -> Result<pb::WaitReplyResponse> {
        let (id, until) = (Arc::<str>::from(&*request.execution_id), Instant::now() + timeout);
        self.shard(&id)?.require_format(format::REPLIES)?;
        let mut find = FindReply::new(Arc::clone(&id), request.run, request.seq, request.dedup_id.clone());
        loop {
            let shard = self.shard(&id)?;
            let (next, progress) = shard.read(find).await?;
            find = next;
            let now = Instant::now();
            let (status, reply, unanswered) = match progress {
                ReplyProgress::Partial => continue,
                ReplyProgress::Pending(position) if now < until => {
                    shard.wait_for(&id, WaitCondition::Change(position), until).await?;
                    tokio::time::sleep_until(until.min(now + INTERVAL_MIN)).await;
                    continue;
                }
                ReplyProgress::Pending(_) => ("pending", None, None),
                ReplyProgress::Unanswered => ("unanswered", None, find.search.unanswered),
                ReplyProgress::Replied(reply) => ("replied", Some(reply.as_str().to_owned().into()), None),
            };
            let (reason, error_code, error_message) =
                unanswered.map_or((None, None, None), |it| (Some(it.reason), it.error_code, it.error_message));
            let hint = (status == "pending" && find.search.receiver.is_none()).then(|| BUFFERED.to_owned());
            let (status, run, seq) = (status.to_owned(), find.run, find.search.seq);
            return Ok(pb::WaitReplyResponse { status, reply, reason, error_code, run, seq, error_message, hint });
        }
    }
}
