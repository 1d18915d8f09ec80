//! The stream of a group's appends to one follower.
//!
//! After each commit, openraft sends an append without entries to announce it. Such a *commit notice* costs almost as
//! much as the entry did. It is therefore held back briefly, because the next append carries the commit index anyway.
//!
//! Large appends of all groups share a window per peer, which bounds the memory of a node that catches up.

use std::collections::{BTreeMap, VecDeque};
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::async_runtime::Instant;
use openraft::errors::RPCError;
use openraft::network::RPCTypes;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::sync::{OwnedSemaphorePermit, watch};

use super::Transport;
use super::client::{Client, PendingAppend, rpc_error};
use super::link::WINDOW_BYTES;
use crate::consensus::{Runtime, Types, entry_bytes};
use crate::disk::StateDisk;
use crate::types::NodeId;

/// Maximum number of appends in flight.
const IN_FLIGHT_MAX: usize = 32;
/// An append up to this size does not wait for the window.
const SMALL_APPEND_BYTES: usize = 32 << 10;
/// A group that holds this much of the window sends no more, so that a stalled one leaves room for the others.
const GROUP_BYTES_MAX: usize = WINDOW_BYTES / 4;
/// Time limit of an append, after which its stream is abandoned. A dead connection is detected sooner. On a slow
/// link the limit is suspended, because a repeated append would only queue behind the first.
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which a commit notice is held back.
const NOTICE_DELAY: Duration = Duration::from_millis(30);

/// For each follower, the highest index that a read on it waits for. The notice of that commit is sent at once.
pub(crate) type AwaitedCommits = watch::Sender<BTreeMap<NodeId, u64>>;

pub(super) type AppendItem<RT> = Result<AppendResult<Types<RT>>, RPCError<Types<RT>>>;
type Request<RT> = AppendEntriesRequest<Types<RT>>;

struct Unanswered<RT: Runtime> {
    append: PendingAppend,
    sent: RT::Instant,
    /// Its share of the window.
    share: Option<OwnedSemaphorePermit>,
}

pub(super) struct Pipeline<'a, RT: Runtime, T, D, S> {
    client: &'a Client<T, D>,
    input: Option<S>,
    in_flight: VecDeque<Unanswered<RT>>,
    /// The next append and its size, while it waits for the window.
    waiting: Option<(Request<RT>, usize)>,
    /// The newest unsent commit notice, and the time when it is due.
    notice: Option<(Request<RT>, RT::Instant)>,
    /// The highest commit index sent to the follower, counting only indexes whose entries were sent too.
    announced: Option<u64>,
}

impl<'a, RT, T, D, S> Pipeline<'a, RT, T, D, S>
where
    RT: Runtime,
    T: Transport,
    D: StateDisk,
    S: Stream<Item = Request<RT>> + Unpin + Send,
{
    pub(super) fn new(client: &'a Client<T, D>, input: S) -> Self {
        Pipeline {
            client,
            input: Some(input),
            in_flight: VecDeque::new(),
            waiting: None,
            notice: None,
            announced: None,
        }
    }

    /// The next outcome, in request order. The stream ends after the first outcome that is not a success.
    pub(super) async fn next(&mut self) -> Option<AppendItem<RT>> {
        loop {
            let shares = self.in_flight.iter().flat_map(|append| &append.share);
            let has_room = self.input.is_some()
                && self.waiting.is_none()
                && self.in_flight.len() < IN_FLIGHT_MAX
                && shares.map(OwnedSemaphorePermit::num_permits).sum::<usize>() < GROUP_BYTES_MAX;
            let due = self.notice.as_ref().map(|(_, due)| *due);
            let wanted_bytes = self.waiting.as_ref().map(|(_, bytes)| *bytes);
            let (request, share) = tokio::select! {
                biased;
                outcome = Self::first_outcome(self.client, &mut self.in_flight), if !self.in_flight.is_empty() => {
                    self.in_flight.pop_front();
                    return Some(self.end_unless_successful(outcome));
                }
                share = Self::share_of_window(self.client, wanted_bytes), if wanted_bytes.is_some() => {
                    (self.waiting.take().map(|(request, _)| request), share)
                }
                request = async { self.input.as_mut()?.next().await }, if has_room => (self.accept(request), None),
                () = Self::notice_due(self.client, self.announced, due), if due.is_some() => {
                    (self.notice.take().map(|(request, _)| request), None)
                }
                else => return None,
            };
            let Some(request) = request else { continue };
            self.announced = request.leader_commit.min(request.last_log_id()).map(|id| id.index);
            let sent = RT::Instant::now();
            match self.client.start_append::<RT>(request).await {
                Ok(append) => self.in_flight.push_back(Unanswered { append, sent, share }),
                Err(error) => return Some(self.end_unless_successful(Err(rpc_error(&error)))),
            }
        }
    }

    /// Takes the next item of the input, and returns the request to send now. A stream's first request is never held
    /// back, because it may be a heartbeat or a probe.
    fn accept(&mut self, request: Option<Request<RT>>) -> Option<Request<RT>> {
        let held = self.notice.take();
        match request {
            Some(notice) if notice.entries.is_empty() && self.announced.is_some() => {
                self.notice = Some((notice, held.map_or_else(|| RT::Instant::now() + NOTICE_DELAY, |(_, due)| due)));
                None
            }
            Some(request) => match request.entries.iter().map(entry_bytes).sum() {
                ..=SMALL_APPEND_BYTES => Some(request),
                bytes => {
                    self.waiting = Some((request, bytes));
                    None
                }
            },
            None => {
                self.input = None;
                held.map(|(notice, _)| notice)
            }
        }
    }

    fn end_unless_successful(&mut self, outcome: AppendItem<RT>) -> AppendItem<RT> {
        if !matches!(outcome, Ok(Ok(_))) {
            self.input = None;
            self.notice = None;
            self.waiting = None;
            self.in_flight.clear();
        }
        outcome
    }

    async fn share_of_window(client: &Client<T, D>, bytes: Option<usize>) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(bytes?.min(WINDOW_BYTES)).ok()?;
        Arc::clone(&client.link.window).acquire_many_owned(bytes).await.ok()
    }

    async fn first_outcome(client: &Client<T, D>, in_flight: &mut VecDeque<Unanswered<RT>>) -> AppendItem<RT> {
        let Some(Unanswered { append, sent, .. }) = in_flight.front_mut() else { return pending().await };
        let mut deadline = *sent + APPEND_TIMEOUT;
        loop {
            match RT::timeout_at(deadline, append.outcome::<RT>()).await {
                Ok(outcome) => return outcome.map_err(|error| rpc_error(&error)),
                Err(_) if client.link.slow.is_set() => deadline = RT::Instant::now() + APPEND_TIMEOUT,
                Err(_) => return Err(RPCError::Timeout(client.timeout(RPCTypes::AppendEntries, APPEND_TIMEOUT))),
            }
        }
    }

    async fn notice_due(client: &Client<T, D>, announced: Option<u64>, due: Option<RT::Instant>) {
        let Some(due) = due else { return pending().await };
        let Some(mut awaited) = client.awaited.as_ref().map(watch::Sender::subscribe) else { return };
        tokio::select! {
            biased;
            _ = awaited.wait_for(|indexes| indexes.get(&client.target.node()).copied() > announced) => {}
            () = RT::sleep_until(due) => {}
        }
    }
}
