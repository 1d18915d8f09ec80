//! Sends the updates of durable functions to the shard leader, where they can wait for news.

use std::sync::Arc;
use std::time::Duration;

use orbit_wire::worker as pb;
use tokio::time::{Instant, timeout, timeout_at};

use super::{LocalReplica, Router, wire};
use crate::error::Result;
use crate::execution::function_update::FunctionUpdate;
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::format;

const WAIT_MAX: Duration = Duration::from_secs(20);
/// Maximum updates that wait on other nodes. It is half of a peer's limit of calls, so that they cannot block the rest.
pub(super) const FORWARDED_WAITS_MAX: usize = 8_192;
/// Further updates look for news at this interval.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

impl Router {
    pub(crate) async fn update_function(
        self: &Arc<Self>,
        mut update: FunctionUpdate,
    ) -> Result<pb::UpdateFunctionResponse> {
        let shard = self.shard(&update.token.execution_id);
        shard.require_format(format::FUNCTIONS)?;
        let _permit = match Duration::from_millis(update.request.wait_ms) {
            wait if wait.is_zero() || shard.is_leader() => None,
            wait => {
                let permit = timeout(wait.min(POLL_INTERVAL), self.forwarded_waits.acquire()).await;
                permit.inspect_err(|_| update.request.wait_ms = 0).ok()
            }
        };
        let update = Arc::new(update);
        let (token, request_id) = (&update.token, update.request.request_id);
        self.dispatcher.touch_task(token, Instant::now());
        let response = shard.request(&token.execution_id, Request::UpdateFunction(Arc::clone(&update))).await?;
        let Response::Function(progress) = response else { return Err(unexpected_response()) };
        if progress.response.ended {
            self.dispatcher.settled_remotely(token);
        }
        Ok(pb::UpdateFunctionResponse { request_id, ..wire::encode_progress(*progress) })
    }
}

impl LocalReplica {
    /// Repeats an update whenever its function changes, until the response is not empty or its time is up.
    pub(super) async fn wait_for_progress(&self, update: Arc<FunctionUpdate>) -> Result<Response> {
        let until = Instant::now() + Duration::from_millis(update.request.wait_ms).min(WAIT_MAX);
        // Waiting for the execution would wake every function in it at each of its commits.
        let token = Arc::from(update.request.token.as_str());
        loop {
            let mut waiter = self.local.context.changes.wait(&token);
            let request = Request::UpdateFunction(Arc::clone(&update));
            let response = self.local.submit(&update.token.execution_id, request).await?;
            let is_empty = matches!(&response, Response::Function(progress) if progress.is_empty());
            if !is_empty || timeout_at(until, waiter.woken()).await.is_err() {
                return Ok(response);
            }
        }
    }
}
