//! The benchmark's worker, which completes each task immediately.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use orbit_wire::worker::{
    CompleteRequest, HeartbeatRequest, NodeMessage, PollRequest, RegisterRequest, RegisterResponse,
    Result as TaskResult, Task, TaskContract, Tokens, WorkerMessage, result,
};
use tokio::sync::{mpsc, watch};
use tokio::time::interval;
use tokio_stream::wrappers::ReceiverStream;

use super::connection::{Connection, Workers};
use super::documents::{TASK, TASK_VERSION};
use super::load::Tally;
use super::payload::payload;
use super::readiness::Receipts;
use super::{DeliveryMode, Error};

/// Capacity of the queue of outgoing messages.
const MESSAGES_MAX: usize = 1_024;
/// Results with a larger output are sent one per message, so that no message exceeds the size limit.
const BATCHED_OUTPUT_BYTES_MAX: u32 = 256;
/// Error codes after which a result is resent.
const RETRY_CODES: [&str; 3] = ["NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN"];

/// Records the tasks that the worker receives.
#[derive(Clone)]
pub(super) struct Recorder {
    pub(super) tally: Arc<Tally>,
    pub(super) receipts: Arc<Receipts>,
}

/// A worker at one of the nodes.
pub(super) struct Worker {
    pub(super) connection: Connection,
    /// Index of the node.
    pub(super) at: usize,
    pub(super) slots: u32,
    /// The size of each task's output.
    pub(super) output_bytes: Option<u32>,
    pub(super) recorder: Recorder,
    /// The number of registered workers.
    pub(super) registered_workers: watch::Sender<usize>,
}

/// Runs the worker until the future is dropped. Returns only if the worker fails.
pub(super) async fn work(worker: Worker, delivery: DeliveryMode) -> Error {
    let worked = match delivery {
        DeliveryMode::Stream => stream(&worker).await,
        DeliveryMode::Poll => poll(&worker).await,
    };
    match worked {
        Ok(()) => Error::Worker("the node ended the stream".to_owned()),
        Err(error) => error,
    }
}

fn registration(worker: &Worker) -> RegisterRequest {
    RegisterRequest {
        worker_id: format!("bench-{}", worker.at + 1),
        runtime: "bench".to_owned(),
        contracts: vec![TaskContract { task_name: TASK.to_owned(), contract_version: TASK_VERSION.to_owned() }],
        slots: Some(worker.slots),
        ..RegisterRequest::default()
    }
}

fn success(token: String, output_bytes: Option<u32>) -> CompleteRequest {
    CompleteRequest { output: payload(output_bytes, &token), token, ..CompleteRequest::default() }
}

fn succeeded(token: String, output_bytes: Option<u32>) -> TaskResult {
    TaskResult { result: Some(result::Result::Complete(success(token, output_bytes))) }
}

/// Receives tasks over one gRPC stream. Each message that has tasks is answered with one message that confirms their
/// receipt, reports their results and offers their slots again.
async fn stream(worker: &Worker) -> Result<(), Error> {
    let mut workers = worker.connection.workers(worker.at);
    let (send, messages) = mpsc::channel(MESSAGES_MAX);
    let hello = WorkerMessage { hello: Some(registration(worker)), slots: worker.slots, ..WorkerMessage::default() };
    let closed = |_| Error::Worker("the stream is closed".to_owned());
    send.send(hello).await.map_err(closed)?;
    let mut incoming = workers.work(ReceiverStream::new(messages)).await.map_err(Error::call("working"))?.into_inner();
    // Tokens whose results are not yet acknowledged.
    let mut held: HashSet<String> = HashSet::new();
    let mut beat = interval(Duration::from_secs(5));
    loop {
        let message = tokio::select! {
            message = incoming.message() => message.map_err(Error::call("working"))?,
            _ = beat.tick() => {
                let heartbeat = Some(Tokens { tokens: held.iter().cloned().collect() });
                send.send(WorkerMessage { heartbeat, ..WorkerMessage::default() }).await.map_err(closed)?;
                continue;
            }
        };
        let Some(NodeMessage { welcome, tasks, acks, .. }) = message else { return Ok(()) };
        if let Some(RegisterResponse { heartbeat_interval_ms, .. }) = welcome {
            beat = interval(Duration::from_millis(heartbeat_interval_ms.max(100)));
            worker.registered_workers.send_modify(|registered_workers| *registered_workers += 1);
        }
        let mut reply = WorkerMessage::default();
        for ack in acks {
            match ack.error_code.as_deref() {
                Some(code) if RETRY_CODES.contains(&code) => {
                    reply.results.push(succeeded(ack.token, worker.output_bytes))
                }
                code => {
                    held.remove(&ack.token);
                    if !ack.accepted {
                        let why = code.or(ack.reason.as_deref()).unwrap_or("no reason");
                        worker.recorder.tally.failed(format!("a result was not accepted: {why}"));
                    }
                }
            }
        }
        for task in tasks {
            worker.recorder.took(&task);
            held.insert(task.token.clone());
            reply.slots += 1;
            reply.receipts.push(task.token.clone());
            reply.results.push(succeeded(task.token, worker.output_bytes));
        }
        let is_large = worker.output_bytes > Some(BATCHED_OUTPUT_BYTES_MAX);
        let separate = if is_large { std::mem::take(&mut reply.results) } else { Vec::new() };
        if reply.slots > 0 || !reply.results.is_empty() {
            send.send(reply).await.map_err(closed)?;
        }
        for result in separate {
            send.send(WorkerMessage { results: vec![result], ..WorkerMessage::default() }).await.map_err(closed)?;
        }
    }
}

/// Runs one polling loop per slot.
async fn poll(worker: &Worker) -> Result<(), Error> {
    let mut workers = worker.connection.workers(worker.at);
    let registered = workers.register(registration(worker)).await.map_err(Error::call("registering"))?.into_inner();
    worker.registered_workers.send_modify(|registered_workers| *registered_workers += 1);
    let session = registered.worker_session_id;
    let held: Arc<Mutex<HashSet<String>>> = Arc::default();
    let mut polling = tokio::task::JoinSet::new();
    for _ in 0..worker.slots {
        let (workers, session) = (worker.connection.workers(worker.at), session.clone());
        let (recorder, held, output_bytes) = (worker.recorder.clone(), Arc::clone(&held), worker.output_bytes);
        polling.spawn(async move { poll_slot(workers, session, output_bytes, &recorder, &held).await });
    }
    let mut beat = interval(Duration::from_millis(registered.heartbeat_interval_ms.max(100)));
    loop {
        tokio::select! {
            _ = beat.tick() => {
                let tokens = held.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect();
                let tokens = Some(Tokens { tokens });
                let request = HeartbeatRequest { worker_session_id: session.clone(), tokens };
                workers.heartbeat(request).await.map_err(Error::call("a heartbeat"))?;
            }
            Some(ended) = polling.join_next() => match ended {
                Ok(result) => return result,
                Err(error) => return Err(Error::Worker(error.to_string())),
            },
        }
    }
}

/// Runs one worker slot. It polls only when it has no task, because the response to a result usually carries the next
/// task.
async fn poll_slot(
    mut workers: Workers,
    session: String,
    output_bytes: Option<u32>,
    recorder: &Recorder,
    held: &Mutex<HashSet<String>>,
) -> Result<(), Error> {
    let mut tasks = Vec::new();
    loop {
        let Some(task) = tasks.pop() else {
            let request =
                PollRequest { worker_session_id: session.clone(), max_tasks: Some(1), ..PollRequest::default() };
            tasks = workers.poll(request).await.map_err(Error::call("a poll"))?.into_inner().tasks;
            continue;
        };
        let task: Task = task;
        recorder.took(&task);
        held.lock().unwrap_or_else(PoisonError::into_inner).insert(task.token.clone());
        let token = task.token.clone();
        let (worker_session_id, free_slots) = (Some(session.clone()), Some(1));
        let request = CompleteRequest { worker_session_id, free_slots, ..success(task.token, output_bytes) };
        let reply = workers.complete(request).await.map_err(Error::call("a result"))?.into_inner();
        held.lock().unwrap_or_else(PoisonError::into_inner).remove(&token);
        if !reply.accepted {
            recorder.tally.failed(format!("a result was not accepted: {}", reply.reason.unwrap_or_default()));
        }
        tasks = reply.tasks;
    }
}

impl Recorder {
    fn took(&self, task: &Task) {
        self.tally.took_task();
        self.receipts.note(task);
    }
}
