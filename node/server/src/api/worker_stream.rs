//! The `Work` stream, which carries the whole worker protocol over one call.
//!
//! ```text
//!   worker ──▶ slots ─ receipts ─ details ─ results ─────▶ engine        in this order within a message
//!   worker ◀── tasks ─ cancels ─ acks ─ drain ◀──────────── engine        batched while the worker is busy
//! ```
//!
//! Up to [`IN_FLIGHT_MAX`] results and heartbeats are processed concurrently. At that limit no message is read, which
//! slows down a worker that sends faster than the cluster commits. A worker that does not read for [`UNREAD_MAX`] is
//! disconnected.
//!
//! If the connection breaks, tasks without a receipt are requeued at once. Results that have arrived are still
//! committed. The worker gets no acknowledgement for them, and resends them to another node.

mod outgoing;

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use orbit_actors::api::Delivery;
use orbit_actors::engine::Connection;
use orbit_actors::internal::{decode_register, encode_task};
use orbit_wire::worker::{
    Ack, NodeMessage, Result as WorkerResult, TaskHeartbeatRequest, UpdateFunctionResponse, WorkerMessage,
    result::Result as Outcome,
};
use prost::Message;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::Service;
use super::resources::{deferrals, functions, tasks, workers};
use crate::error::{Code, Error};
use crate::grpc::{self, Replies, from_transport, payload, status};
use outgoing::{BATCH_MAX, Outgoing};

/// Timeout for a worker's first message.
const HELLO_TIME_MAX: Duration = Duration::from_secs(10);
/// A worker that leaves messages unread for this long is disconnected.
const UNREAD_MAX: Duration = Duration::from_secs(30);
/// Maximum number of results and heartbeats that are processed concurrently.
const IN_FLIGHT_MAX: usize = 1_024;
/// Maximum number of unanswered updates of durable functions.
const UPDATES_MAX: usize = 40_000;
/// Maximum size of those updates. At this size no message is read.
const UPDATE_BYTES_MAX: usize = 64 << 20;
/// Maximum number of messages that are queued for sending.
const MESSAGES_WAITING_MAX: usize = 4;

type ReplySender = mpsc::Sender<Result<NodeMessage, Status>>;

/// Reply to a result or heartbeat.
enum Reply {
    Ack(Ack),
    Cancel(Vec<String>),
    /// The reply to a session heartbeat, with the tokens of the tasks to cancel. It is sent even if there is nothing to
    /// cancel, so that proxies and the worker see that the stream is alive.
    Heartbeat(Vec<String>),
    /// The session is over.
    Lost(Error),
}

/// Reads the worker's hello message, and then serves the stream in a separate Tokio task.
pub(super) async fn open(
    service: Service,
    mut incoming: Streaming<WorkerMessage>,
) -> Result<Replies<NodeMessage>, Status> {
    let invalid = |message: &str| status(&Error::invalid(message));
    let first = tokio::time::timeout(HELLO_TIME_MAX, incoming.message()).await;
    let first = first.map_err(|_| invalid("no hello received; a stream must begin with one"))?;
    let mut first = first.map_err(|cause| from_transport(&cause))?.unwrap_or_default();
    let Some(hello) = first.hello.take() else {
        return Err(invalid("the first message of a stream must have a hello"));
    };
    let connection = workers::connect(&service, decode_register(hello)).await.map_err(|error| status(&error))?;
    let (mut welcome, last_warning) =
        (workers::welcome(&service, connection.session.clone()), workers::warning(&service));
    welcome.warnings.extend(last_warning.map(str::to_owned));
    let (replies, receiver) = mpsc::channel(MESSAGES_WAITING_MAX);
    let mut response = Replies::new(ReceiverStream::new(receiver).boxed());
    // Also send the limits as metadata, because SDKs up to 0.7.0 read them from there.
    response.metadata_mut().insert("orbit-max-message-bytes", welcome.max_message_bytes.into());
    response.metadata_mut().insert("orbit-max-payload-bytes", welcome.max_payload_bytes.into());
    // This cannot fail, because the channel is still empty.
    let _ = replies.try_send(Ok(NodeMessage { welcome: Some(welcome), ..NodeMessage::default() }));
    let (queued, details, in_flight, updates, update_bytes, outgoing) = Default::default();
    let stream = WorkerStream {
        service,
        connection,
        replies,
        queued,
        withheld: HashSet::new(),
        details,
        in_flight,
        updates,
        update_bytes,
        outgoing,
        last_warning,
    };
    tokio::spawn(stream.serve(first, incoming));
    Ok(response)
}

/// A part of a message that is handled asynchronously.
enum Work {
    /// A task result. A failure or deferral also carries the task's heartbeat if one is still in flight, so that the
    /// heartbeat's details are recorded first.
    Result(WorkerResult, Option<Arc<TaskHeartbeatRequest>>),
    Heartbeat(Vec<String>),
    TaskHeartbeat(Arc<TaskHeartbeatRequest>),
}

struct WorkerStream {
    service: Service,
    connection: Connection,
    replies: ReplySender,
    /// The parts of the last received message whose processing has not started.
    queued: VecDeque<Work>,
    /// The tokens of the urgent tasks whose slots are offered once their results are committed.
    withheld: HashSet<String>,
    /// By task token, the newest heartbeat that carries details and is still being processed.
    details: HashMap<String, Weak<TaskHeartbeatRequest>>,
    in_flight: FuturesUnordered<BoxFuture<'static, Reply>>,
    /// Updates of durable functions, each with its size. Many of them wait, so they do not count as in flight.
    updates: JoinSet<(usize, UpdateFunctionResponse)>,
    update_bytes: usize,
    outgoing: Outgoing,
    /// The node's warning for workers at the time of the last reply, kept so that it is not sent twice.
    last_warning: Option<&'static str>,
}

/// Reason for closing a stream.
enum CloseReason {
    /// The worker closed its side of the stream. Pending replies are still sent.
    Finished,
    /// The worker is disconnected.
    Gone,
    /// The node closes the stream, and sends this error to the worker.
    Refused(Status),
}

impl WorkerStream {
    async fn serve(mut self, first: WorkerMessage, mut incoming: Streaming<WorkerMessage>) {
        let end = match self.take(first) {
            Err(end) => end,
            Ok(()) => {
                let service = self.service.clone();
                tokio::select! {
                    biased;
                    error = service.access().revoked() => CloseReason::Refused(status(&error)),
                    end = self.run(&mut incoming) => end,
                }
            }
        };
        let Self { connection, replies, mut queued, mut in_flight, mut outgoing, service, updates, .. } = self;
        // Dropping the connection requeues the tasks whose receipt the worker has not confirmed.
        drop(connection);
        drop((incoming, updates));
        outgoing.drop_tasks();
        // Do not wait for room, which would delay the results below. The worker resends what is not acknowledged.
        std::iter::from_fn(|| outgoing.take_due(0)).for_each(|message| drop(replies.try_send(Ok(message))));
        if let CloseReason::Refused(status) = end {
            let _ = tokio::time::timeout(UNREAD_MAX, replies.send(Err(status))).await;
        }
        // Results that have arrived are committed even if the worker is gone.
        loop {
            while in_flight.len() < IN_FLIGHT_MAX
                && let Some(work) = queued.pop_front()
            {
                if matches!(work, Work::Result(..)) {
                    in_flight.push(process(service.clone(), String::new(), work));
                }
            }
            let Some(reply) = in_flight.next().await else { return };
            // A lost session no longer matters.
            let _ = collect(&mut in_flight, reply, &mut outgoing, |_| {});
            while let Some(message) = outgoing.take_due(0) {
                let _ = tokio::time::timeout(UNREAD_MAX, replies.send(Ok(message))).await;
            }
        }
    }

    async fn run(&mut self, incoming: &mut Streaming<WorkerMessage>) -> CloseReason {
        let mut deliveries = Vec::new();
        loop {
            self.begin();
            if let Err(end) = self.send_due().await {
                return end;
            }
            let reads =
                self.queued.is_empty() && self.in_flight.len() < IN_FLIGHT_MAX && self.update_bytes < UPDATE_BYTES_MAX;
            let deadline = self.outgoing.deadline();
            tokio::select! {
                () = self.replies.closed() => return CloseReason::Gone,
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {}
                Some(reply) = self.in_flight.next() => {
                    let acknowledged = |token: &str| {
                        if self.withheld.remove(token) {
                            self.connection.offer_slots(1);
                        }
                    };
                    if let Err(error) = collect(&mut self.in_flight, reply, &mut self.outgoing, acknowledged) {
                        return CloseReason::Refused(status(&error));
                    }
                }
                Some(first) = self.updates.join_next() => {
                    for answered in std::iter::once(first).chain(std::iter::from_fn(|| self.updates.try_join_next())) {
                        let Ok((bytes, response)) = answered else { return CloseReason::Gone };
                        self.update_bytes -= bytes;
                        self.outgoing.add_function_response(response);
                    }
                }
                count = self.connection.deliveries.recv_many(&mut deliveries, BATCH_MAX) => {
                    if count == 0 {
                        let message = "the session has ended on this node; reconnect";
                        return CloseReason::Refused(status(&Error::new(Code::UnknownSession, message)));
                    }
                    for delivery in deliveries.drain(..) {
                        match delivery {
                            Delivery::Task(task) => self.outgoing.add_task(encode_task(&task)),
                            Delivery::Cancel(token) => self.outgoing.add_cancels(vec![token]),
                            Delivery::Drain => self.outgoing.add_drain(),
                        }
                    }
                }
                message = incoming.message(), if reads => match message {
                    Ok(Some(message)) => if let Err(end) = self.take(message) { return end },
                    Ok(None) => return CloseReason::Finished,
                    Err(cause) => return CloseReason::Refused(from_transport(&cause)),
                }
            }
        }
    }

    /// Applies a message's free slots and task receipts at once. Queues its results and heartbeats for processing in
    /// order.
    fn take(&mut self, message: WorkerMessage) -> Result<(), CloseReason> {
        if message.hello.is_some() {
            let error = Error::new(Code::InvalidRequest, "only the first message of a stream may have a hello");
            return Err(CloseReason::Refused(status(&error)));
        }
        let tokens = message.results.iter().filter_map(token_of);
        let urgent = tokens.filter(|token| self.connection.outranks_backlog(token)).take(message.slots as usize);
        let slots = message.slots as usize - urgent.filter(|token| self.withheld.insert((*token).to_owned())).count();
        if slots > 0 {
            self.connection.offer_slots(slots as u32);
        }
        if !message.receipts.is_empty() {
            self.connection.received(&message.receipts);
            self.outgoing.note_receipt();
        }
        if self.updates.len() + message.function_updates.len() > UPDATES_MAX {
            let error = Error::new(Code::Overloaded, format!("a stream has at most {UPDATES_MAX} unanswered updates"));
            return Err(CloseReason::Refused(status(&error)));
        }
        for mut update in message.function_updates {
            let bytes = update.encoded_len();
            self.update_bytes += bytes;
            // Updates that wait for a resume must not keep the session's heartbeats from being read.
            update.wait_ms =
                if self.update_bytes > UPDATE_BYTES_MAX / 2 { update.wait_ms.min(100) } else { update.wait_ms };
            self.updates.spawn(functions::update_on_stream(self.service.clone(), update).map(move |it| (bytes, it)));
        }
        self.details.retain(|_, heartbeat| heartbeat.strong_count() > 0);
        for heartbeat in message.task_heartbeats.into_iter().map(Arc::new) {
            if heartbeat.details.is_some() {
                self.details.insert(heartbeat.token.clone(), Arc::downgrade(&heartbeat));
            }
            self.queued.push_back(Work::TaskHeartbeat(heartbeat));
        }
        for result in message.results {
            let details = match &result.result {
                Some(Outcome::Fail(fail)) => self.details.get(&fail.token).and_then(Weak::upgrade),
                Some(Outcome::Defer(defer)) => self.details.get(&defer.token).and_then(Weak::upgrade),
                _ => None,
            };
            self.queued.push_back(Work::Result(result, details));
        }
        self.queued.extend(message.heartbeat.map(|heartbeat| Work::Heartbeat(heartbeat.tokens)));
        Ok(())
    }

    /// The node's warning, unless it has already been sent to the worker.
    fn new_warning(&mut self) -> Option<String> {
        let before = std::mem::replace(&mut self.last_warning, workers::warning(&self.service));
        self.last_warning.filter(|warning| Some(*warning) != before).map(str::to_owned)
    }

    /// Starts queued work until [`IN_FLIGHT_MAX`] items are in flight.
    fn begin(&mut self) {
        while self.in_flight.len() < IN_FLIGHT_MAX
            && let Some(work) = self.queued.pop_front()
        {
            let session = self.connection.session.worker_session_id.clone();
            let is_list = matches!(work, Work::Heartbeat(_));
            let mut processing = process(self.service.clone(), session, work);
            // The dispatcher gets a token list at the first poll, and must get it before any later receipt.
            let reply = is_list.then(|| (&mut processing).now_or_never()).flatten();
            self.in_flight.push(reply.map_or(processing, |reply| std::future::ready(reply).boxed()));
        }
    }

    async fn send_due(&mut self) -> Result<(), CloseReason> {
        while let Some(mut message) = self.outgoing.take_due(self.in_flight.len()) {
            message.warning = self.new_warning();
            let sent = tokio::time::timeout(UNREAD_MAX, self.replies.send(Ok(message))).await;
            sent.ok().and_then(Result::ok).ok_or(CloseReason::Gone)?;
        }
        Ok(())
    }
}

fn token_of(result: &WorkerResult) -> Option<&str> {
    Some(match result.result.as_ref()? {
        Outcome::Complete(complete) => &complete.token,
        Outcome::Fail(fail) => &fail.token,
        Outcome::Defer(defer) => &defer.token,
    })
}

/// Queues a reply, and others that are ready.
fn collect(
    in_flight: &mut FuturesUnordered<BoxFuture<'static, Reply>>,
    first: Reply,
    outgoing: &mut Outgoing,
    mut acknowledged: impl FnMut(&str),
) -> Result<(), Error> {
    let ready = std::iter::from_fn(|| in_flight.next().now_or_never().flatten());
    for reply in std::iter::once(first).chain(ready).take(BATCH_MAX) {
        match reply {
            Reply::Ack(ack) => {
                acknowledged(&ack.token);
                outgoing.add_ack(ack);
            }
            Reply::Cancel(tokens) if tokens.is_empty() => {}
            Reply::Cancel(tokens) | Reply::Heartbeat(tokens) => outgoing.add_cancels(tokens),
            Reply::Lost(error) => return Err(error),
        }
    }
    Ok(())
}

fn process(service: Service, session: String, work: Work) -> BoxFuture<'static, Reply> {
    match work {
        Work::Result(result, details) => async move {
            if let Some(heartbeat) = details {
                task_heartbeat(&service, &heartbeat).await;
            }
            Reply::Ack(result_of(&service, result).await)
        }
        .boxed(),
        Work::Heartbeat(tokens) => async move {
            match workers::heartbeat(&service, &session, Some(&tokens)).await {
                Ok(alive) => Reply::Heartbeat(alive.cancel),
                Err(error) if error.code == Code::UnknownSession => Reply::Lost(error),
                // Ignore a failed heartbeat: the worker sends another one soon.
                Err(_) => Reply::Heartbeat(Vec::new()),
            }
        }
        .boxed(),
        Work::TaskHeartbeat(heartbeat) => async move { task_heartbeat(&service, &heartbeat).await }.boxed(),
    }
}

async fn task_heartbeat(service: &Service, heartbeat: &TaskHeartbeatRequest) -> Reply {
    // Invalid details are dropped, but the heartbeat still counts.
    let details = heartbeat.details.as_ref().and_then(|details| payload("details", details, "null").ok());
    let details = details.filter(|details| details.len() <= service.limits().payload_bytes_max);
    match tasks::heartbeat(service, &heartbeat.token, details).await {
        Ok(alive) if alive.cancel || !alive.accepted => Reply::Cancel(vec![heartbeat.token.clone()]),
        _ => Reply::Cancel(Vec::new()),
    }
}

/// Converts a task result from protobuf, subject to the node-wide budget for parsing payloads.
///
/// If the budget is used up, the conversion waits in a separate Tokio task. It must not wait in the stream's own task:
/// that task is not polled while the worker does not read, which would hold up other requests that need the budget.
async fn convert_result<M: Message + 'static, T: Send + 'static>(
    result: M,
    convert: fn(M) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut converted = grpc::within_budget(result, convert).boxed();
    match (&mut converted).now_or_never() {
        Some(converted) => converted,
        None => tokio::spawn(converted).await.map_err(|_| Error::new(Code::Internal, "parsing the result failed"))?,
    }
}

async fn result_of(service: &Service, result: WorkerResult) -> Ack {
    let (token, answer) = match result.result {
        Some(Outcome::Complete(complete)) => {
            let token = complete.token.clone();
            let answer = match convert_result(complete, tasks::decode_complete).await {
                Ok(request) => tasks::complete(service, request).await,
                Err(error) => Err(error),
            };
            (token, answer)
        }
        Some(Outcome::Fail(fail)) => {
            let (token, retry_after_ms) = (fail.token.clone(), fail.retry_after_ms());
            let answer = match convert_result(fail, tasks::decode_fail).await {
                Ok(request) => tasks::fail_with_delay(service, request, retry_after_ms).await,
                Err(error) => Err(error),
            };
            (token, answer)
        }
        Some(Outcome::Defer(defer)) => (defer.token.clone(), deferrals::defer(service, &defer.token).await),
        None => (String::new(), Err(Error::invalid("a result must be a completion, a failure or a deferral"))),
    };
    match answer {
        Ok(answer) => Ack { token, accepted: answer.accepted, reason: answer.reason, error_code: None },
        Err(error) => {
            let code = error.code.as_str().to_owned();
            Ack { token, accepted: false, reason: Some(error.message), error_code: Some(code) }
        }
    }
}
