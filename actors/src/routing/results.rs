//! Sends task results to the shard leader. A result also offers its worker's free slots, so that the leader can commit
//! the result and the next dispatch together.

use std::sync::Arc;

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::command::Token;

use super::Router;
use crate::api::{ResultAnswer, Task};
use crate::detach::detached;
use crate::dispatch::flow_control::SPARE_BYTES;
use crate::dispatch::{Dispatcher, Poll};
use crate::error::{Code, Result};
use crate::execution::{FreeSlots, Request, Response};
use crate::failure::unexpected_response;

impl Router {
    /// Sends a result to the leader of its shard. `token` is `None` if the worker's token is malformed.
    pub(crate) async fn send_result(
        self: &Arc<Self>,
        token: Option<Token>,
        session: Option<String>,
        slots: u32,
        request: impl FnOnce(Token, Option<FreeSlots>) -> Request,
    ) -> Result<ResultAnswer> {
        let Some(token) = token else {
            let unknown = ResultAnswer { accepted: false, reason: Some("unknown token".to_owned()), tasks: None };
            return Ok(with_tasks(unknown, open_poll(&self.dispatcher, session.as_deref(), slots)?.as_mut()).await);
        };
        self.dispatcher.touch_task(&token, Instant::now());
        let id = token.execution_id.clone();
        let shard = self.shard(&id);
        match shard.remote_leader() {
            Some(node) if !shard.is_leader() => {
                Box::pin(self.forward_result(node, token, (session, slots), request)).await
            }
            _ => {
                let offer = |slots| open_poll(&self.dispatcher, session.as_deref(), slots);
                let is_urgent = slots > 0 && self.dispatcher.outranks_backlog(&token);
                let mut poll = offer(if is_urgent { 0 } else { slots })?;
                let answer = expect_result(shard.request(&id, request(token, None)).await?)?;
                if is_urgent {
                    // An error must not hide that the result is recorded.
                    poll = offer(slots).unwrap_or_default();
                }
                Ok(with_tasks(answer, poll.as_mut()).await)
            }
        }
    }

    async fn forward_result(
        self: &Arc<Self>,
        node: NodeId,
        token: Token,
        (session, slots): (Option<String>, u32),
        request: impl FnOnce(Token, Option<FreeSlots>) -> Request,
    ) -> Result<ResultAnswer> {
        let id = token.execution_id.clone();
        if let Some(session) = &session {
            self.dispatcher.touch(session, Instant::now());
        }
        let wanted = session.filter(|_| slots > 0);
        // If the request offers no slots, the worker may have a stream, whose slots only this node knows. Lend one of
        // them to the leader along with the result.
        let lent = if wanted.is_none() { self.dispatcher.lend_slot(&token, node) } else { None };
        let free = match (&wanted, &lent) {
            // Offer nothing if the next task may wait on another node. The local poll below fetches it.
            (Some(session), _) if !self.dispatcher.may_lend_slots(session, node, Instant::now())? => None,
            (Some(session), _) => Some(FreeSlots { session: session.clone(), slots }),
            (None, Some((session, _))) => Some(FreeSlots { session: session.to_string(), slots: 1 }),
            (None, None) => None,
        };
        let (router, request) = (Arc::clone(self), request(token.clone(), free));
        // Detach the request: a task for the lent slot must reach the worker's stream even if the caller disconnects.
        let answer = detached(async move {
            let mut answer = expect_result(router.shard(&id).request(&id, request).await?)?;
            router.dispatcher.settled_remotely(&token);
            if let Some((_, slot)) = lent {
                router.dispatcher.deliver_all_fetched(answer.tasks.take().unwrap_or_default(), vec![slot]);
            }
            Ok(answer)
        })
        .await?;
        let Some(session) = wanted else { return Ok(ResultAnswer { tasks: None, ..answer }) };
        let mut tasks = answer.tasks.unwrap_or_default();
        let rest = slots.saturating_sub(u32::try_from(tasks.len()).unwrap_or(u32::MAX));
        // Add this node's own tasks only if the response is almost empty, because a local poll alone may reach the
        // response size limit.
        let has_room = tasks.iter().map(Task::bytes).sum::<usize>() <= SPARE_BYTES;
        // An error must not hide that the result is recorded.
        if has_room && let Ok(Some(mut poll)) = open_poll(&self.dispatcher, Some(&session), rest) {
            tasks.extend(poll.next(Instant::now()).await);
        }
        Ok(ResultAnswer { tasks: Some(tasks), ..answer })
    }
}

fn expect_result(response: Response) -> Result<ResultAnswer> {
    match response {
        Response::Result(answer) => Ok(answer),
        _ => Err(unexpected_response()),
    }
}

/// Opens a poll for the free slots that came with a task result. Call it before the result is processed, so that the
/// next dispatch shares the result's commit. A draining or cut-off node refuses the poll but still accepts the result,
/// so that is not an error.
fn open_poll(dispatcher: &Dispatcher, session: Option<&str>, slots: u32) -> Result<Option<Poll>> {
    let Some(session) = session else { return Ok(None) };
    let now = Instant::now();
    dispatcher.touch(session, now);
    match slots {
        0 => Ok(None),
        slots => match dispatcher.open_poll(session, slots, now) {
            Err(error) if [Code::NoLeader, Code::Overloaded].contains(&error.code) => Ok(None),
            opened => opened.map(Some),
        },
    }
}

/// Adds the tasks that the poll has received.
pub(super) async fn with_tasks(answer: ResultAnswer, poll: Option<&mut Poll>) -> ResultAnswer {
    let tasks = match poll {
        Some(poll) => Some(poll.next(Instant::now()).await),
        None => None,
    };
    ResultAnswer { tasks, ..answer }
}
