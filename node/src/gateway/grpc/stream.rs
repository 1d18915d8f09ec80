//! A worker's stream: everything over one connection.
//!
//! ```text
//!   worker ──▶ slots ─ receipts ─ details ─ results ─────▶ engine        in this order within a message
//!   worker ◀── tasks ─ cancels ─ acks ─ drain ◀──────────── engine        what is ready together goes together
//! ```
//!
//! Results and heartbeats are under way many at a time, [`IN_FLIGHT_MAX`] at most; while as many are, no further
//! message is read, so a worker that sends faster than the cluster commits is slowed down and nothing piles up. A
//! worker that does not read for [`UNREAD_MAX`] is cut off.
//!
//! When the connection breaks, what the worker had not received goes back at once; results that had arrived are still
//! carried through, though nobody hears the answer: the worker repeats them elsewhere.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use orbit_actors::api::{Delivery, Task};
use orbit_actors::engine::Connection;
use orbit_actors::error::{Code, Error};
use orbit_proto::worker::{
    Ack, NodeMessage, Result as WorkerResult, TaskHeartbeatRequest, WorkerMessage, result::Result as Outcome,
};
use orbit_raft::Environment;
use prost::Message;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::convert::{self, payload};
use super::error::{from_transport, status};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;

/// How long a worker may take for its first message.
const HELLO_TIME_MAX: Duration = Duration::from_secs(10);
/// How long the worker may leave messages unread.
const UNREAD_MAX: Duration = Duration::from_secs(30);
/// Limit of results and heartbeats in flight.
const IN_FLIGHT_MAX: usize = 1_024;
/// How many messages wait for the worker.
const MESSAGES_WAITING_MAX: usize = 4;
/// Limit of deliveries and replies per message.
const BATCH_MAX: usize = 256;
/// About how many bytes of tasks go into one message; clients refuse more than four MiB.
const MESSAGE_BYTES_MAX: usize = 3 << 20;
/// What a task takes beside its payloads.
const TASK_BYTES: usize = 1 << 10;

type ReplySender = mpsc::Sender<Result<NodeMessage, Status>>;

/// The way in which a stream gets the node's warning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Warnings {
    /// Only if the warning applies when the stream opens.
    InWelcome,
    /// Whenever it arises, as an ack without a token in the next reply.
    AsAcks,
}

/// Reply to a result or heartbeat.
enum Reply {
    Ack(Ack),
    Cancel(Vec<String>),
    /// Sent even without tokens to cancel, so that proxies and the worker see a live stream.
    Heartbeat(Vec<String>),
    /// The session is over.
    Lost(Error),
}

/// Hears the hello and serves the stream from then on.
pub(super) async fn open<E: Environment>(
    service: Service<E>,
    mut incoming: Streaming<WorkerMessage>,
    warnings: Warnings,
) -> Result<ReceiverStream<Result<NodeMessage, Status>>, Status> {
    let invalid = |message: &str| status(&Error::new(Code::InvalidRequest, message));
    let first = tokio::time::timeout(HELLO_TIME_MAX, incoming.message()).await;
    let first = first.map_err(|_| invalid("no hello received; a stream must begin with one"))?;
    let mut first = first.map_err(|below| from_transport(&below))?.unwrap_or_default();
    let Some(hello) = first.hello.take() else {
        return Err(invalid("the first message of a stream must have a hello"));
    };
    let connection = service.connect(CALLER, convert::register(hello)).await.map_err(|error| status(&error))?;
    let (answers, waiting) = mpsc::channel(MESSAGES_WAITING_MAX);
    let mut session = connection.session.clone();
    if warnings == Warnings::InWelcome {
        session.warnings.extend(service.worker_warning().map(str::to_owned));
    }
    let welcome = NodeMessage { welcome: Some(convert::registered(session)), ..NodeMessage::default() };
    // There is room: it is the first.
    let _ = answers.try_send(Ok(welcome));
    let stream = WorkerStream {
        service,
        connection,
        answers,
        queued: VecDeque::new(),
        details: HashMap::new(),
        in_flight: FuturesUnordered::new(),
        warnings,
        last_warning: None,
    };
    tokio::spawn(stream.serve(first, incoming));
    Ok(ReceiverStream::new(waiting))
}

/// A part of a message that is handled asynchronously.
enum Work {
    /// A failure comes with any task heartbeat that is still in flight, whose details it must not overtake.
    Result(WorkerResult, Option<Arc<TaskHeartbeatRequest>>),
    Heartbeat(Vec<String>),
    TaskHeartbeat(Arc<TaskHeartbeatRequest>),
}

struct WorkerStream<E: Environment> {
    service: Service<E>,
    connection: Connection,
    answers: ReplySender,
    /// What came with the last message and is not under way yet.
    queued: VecDeque<Work>,
    /// The newest unfinished task heartbeat with details, by token.
    details: HashMap<String, Weak<TaskHeartbeatRequest>>,
    in_flight: FuturesUnordered<BoxFuture<'static, Reply>>,
    warnings: Warnings,
    /// The node's warning at the time of the last reply.
    last_warning: Option<&'static str>,
}

/// Reason for closing a stream.
enum CloseReason {
    /// The worker closed its side. Pending replies are still sent.
    Finished,
    /// The worker is disconnected.
    Gone,
    /// An error that is sent to the worker.
    Refused(Status),
}

impl<E: Environment> WorkerStream<E> {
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
        let Self { connection, answers, mut queued, mut in_flight, service, .. } = self;
        // This requeues the tasks that have no receipt.
        drop(connection);
        drop(incoming);
        if let CloseReason::Refused(status) = end {
            let _ = tokio::time::timeout(UNREAD_MAX, answers.send(Err(status))).await;
        }
        // Results that have arrived count, whether or not anybody hears it.
        loop {
            while in_flight.len() < IN_FLIGHT_MAX
                && let Some(work) = queued.pop_front()
            {
                if matches!(work, Work::Result(..)) {
                    in_flight.push(process(service.clone(), String::new(), work));
                }
            }
            let Some(answer) = in_flight.next().await else { return };
            if let Ok(Some(message)) = collect(&mut in_flight, answer) {
                let _ = tokio::time::timeout(UNREAD_MAX, answers.send(Ok(message))).await;
            }
        }
    }

    async fn run(&mut self, incoming: &mut Streaming<WorkerMessage>) -> CloseReason {
        let mut deliveries = Vec::new();
        loop {
            self.begin();
            let reads = self.queued.is_empty() && self.in_flight.len() < IN_FLIGHT_MAX;
            tokio::select! {
                () = self.answers.closed() => return CloseReason::Gone,
                Some(answer) = self.in_flight.next() => {
                    let mut message = match collect(&mut self.in_flight, answer) {
                        Ok(Some(message)) => message,
                        Ok(None) => continue,
                        Err(error) => return CloseReason::Refused(status(&error)),
                    };
                    message.acks.extend(self.new_warning());
                    if let Err(end) = self.send(message).await { return end }
                }
                count = self.connection.deliveries.recv_many(&mut deliveries, BATCH_MAX) => {
                    if count == 0 {
                        let message = "the session has ended on this node; reconnect";
                        return CloseReason::Refused(status(&Error::new(Code::UnknownSession, message)));
                    }
                    for message in bundle(deliveries.drain(..)) {
                        if let Err(end) = self.send(message).await { return end }
                    }
                }
                message = incoming.message(), if reads => match message {
                    Ok(Some(message)) => if let Err(end) = self.take(message) { return end },
                    Ok(None) => return CloseReason::Finished,
                    Err(below) => return CloseReason::Refused(from_transport(&below)),
                }
            }
        }
    }

    /// Takes a message: slots and receipts at once, the rest is queued in its order.
    fn take(&mut self, message: WorkerMessage) -> Result<(), CloseReason> {
        if message.hello.is_some() {
            let error = Error::new(Code::InvalidRequest, "only the first message of a stream may have a hello");
            return Err(CloseReason::Refused(status(&error)));
        }
        if message.slots > 0 {
            self.connection.offer_slots(message.slots);
        }
        if !message.receipts.is_empty() {
            self.connection.received(&message.receipts);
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
                _ => None,
            };
            self.queued.push_back(Work::Result(result, details));
        }
        self.queued.extend(message.heartbeat.map(|heartbeat| Work::Heartbeat(heartbeat.tokens)));
        Ok(())
    }

    /// The node's warning, if the worker asked for warnings and has not had this one.
    fn new_warning(&mut self) -> Option<Ack> {
        if self.warnings == Warnings::InWelcome {
            return None;
        }
        let before = std::mem::replace(&mut self.last_warning, self.service.worker_warning());
        let warning = self.last_warning.filter(|warning| Some(*warning) != before)?;
        Some(Ack { reason: Some(warning.to_owned()), ..Ack::default() })
    }

    /// Starts queued work up to the limit.
    fn begin(&mut self) {
        while self.in_flight.len() < IN_FLIGHT_MAX
            && let Some(work) = self.queued.pop_front()
        {
            let session = self.connection.session.worker_session_id.clone();
            self.in_flight.push(process(self.service.clone(), session, work));
        }
    }

    async fn send(&mut self, message: NodeMessage) -> Result<(), CloseReason> {
        match tokio::time::timeout(UNREAD_MAX, self.answers.send(Ok(message))).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(CloseReason::Gone),
        }
    }
}

/// Puts what else is ready into one message with an answer.
fn collect(
    in_flight: &mut FuturesUnordered<BoxFuture<'static, Reply>>,
    first: Reply,
) -> Result<Option<NodeMessage>, Error> {
    let (mut message, mut answers_heartbeat) = (NodeMessage::default(), false);
    let mut next = Some(first);
    while let Some(answer) = next {
        match answer {
            Reply::Ack(ack) => message.acks.push(ack),
            Reply::Cancel(tokens) => message.cancel.extend(tokens),
            Reply::Heartbeat(tokens) => {
                message.cancel.extend(tokens);
                answers_heartbeat = true;
            }
            Reply::Lost(error) => return Err(error),
        }
        let full = message.acks.len() + message.cancel.len() >= BATCH_MAX;
        next = if full { None } else { in_flight.next().now_or_never().flatten() };
    }
    Ok((answers_heartbeat || message != NodeMessage::default()).then_some(message))
}

fn process<E: Environment>(service: Service<E>, session: String, work: Work) -> BoxFuture<'static, Reply> {
    match work {
        Work::Result(result, details) => async move {
            if let Some(heartbeat) = details {
                task_heartbeat(&service, &heartbeat).await;
            }
            Reply::Ack(result_of(&service, result).await)
        }
        .boxed(),
        Work::Heartbeat(tokens) => async move {
            match service.heartbeat(CALLER, &session, Some(&tokens)).await {
                Ok(alive) => Reply::Heartbeat(alive.cancel),
                Err(error) if error.code == Code::UnknownSession => Reply::Lost(error),
                // The next one comes soon.
                Err(_) => Reply::Heartbeat(Vec::new()),
            }
        }
        .boxed(),
        Work::TaskHeartbeat(heartbeat) => async move { task_heartbeat(&service, &heartbeat).await }.boxed(),
    }
}

async fn task_heartbeat<E: Environment>(service: &Service<E>, heartbeat: &TaskHeartbeatRequest) -> Reply {
    // Invalid details are dropped, but the heartbeat still counts.
    let details = heartbeat.details.as_ref().and_then(|details| payload("details", details, "null").ok());
    let details = details.filter(|details| details.len() <= service.limits().payload_bytes_max);
    match service.task_heartbeat(CALLER, &heartbeat.token, details).await {
        Ok(alive) if alive.cancel || !alive.accepted => Reply::Cancel(vec![heartbeat.token.clone()]),
        _ => Reply::Cancel(Vec::new()),
    }
}

/// Converts a result within the node's budget for parsing. A stream is not polled while its worker does not read, so a
/// wait for the budget moves to a task of its own. Otherwise it would hold up other requests.
async fn convert_result<M: Message + 'static, T: Send + 'static>(
    result: M,
    convert: fn(M) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut converted = convert::within_budget(result, convert).boxed();
    match (&mut converted).now_or_never() {
        Some(converted) => converted,
        None => tokio::spawn(converted).await.map_err(|_| Error::new(Code::Internal, "parsing the result failed"))?,
    }
}

async fn result_of<E: Environment>(service: &Service<E>, result: WorkerResult) -> Ack {
    let (token, answer) = match result.result {
        Some(Outcome::Complete(complete)) => {
            let token = complete.token.clone();
            let answer = match convert_result(complete, convert::complete).await {
                Ok(request) => service.complete(CALLER, request).await,
                Err(error) => Err(error),
            };
            (token, answer)
        }
        Some(Outcome::Fail(fail)) => {
            let token = fail.token.clone();
            let answer = match convert_result(fail, convert::fail).await {
                Ok(request) => service.fail(CALLER, request).await,
                Err(error) => Err(error),
            };
            (token, answer)
        }
        None => (String::new(), Err(Error::new(Code::InvalidRequest, "a result must be a completion or a failure"))),
    };
    match answer {
        Ok(answer) => Ack { token, accepted: answer.accepted, reason: answer.reason, error_code: None },
        Err(error) => {
            let code = error.code.as_str().to_owned();
            Ack { token, accepted: false, reason: Some(error.message), error_code: Some(code) }
        }
    }
}

/// Deliveries as messages, each small enough for any client.
fn bundle(deliveries: impl Iterator<Item = Delivery>) -> Vec<NodeMessage> {
    let (mut messages, mut message, mut bytes) = (Vec::new(), NodeMessage::default(), 0);
    for delivery in deliveries {
        match delivery {
            Delivery::Task(task) => {
                let size = size_of_task(&task);
                if bytes > 0 && bytes + size > MESSAGE_BYTES_MAX {
                    messages.push(std::mem::take(&mut message));
                    bytes = 0;
                }
                bytes += size;
                message.tasks.push(convert::task(*task));
            }
            Delivery::Cancel(token) => message.cancel.push(token),
            Delivery::Drain => message.drain = true,
        }
    }
    messages.push(message);
    messages
}

fn size_of_task(task: &Task) -> usize {
    TASK_BYTES + task.input.len() + task.last_heartbeat_details.as_ref().map_or(0, workflow::value::Payload::len)
}
