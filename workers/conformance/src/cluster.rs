//! The state of the scripted nodes, and the protocol rules that a worker must follow in every situation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use orbit_wire::worker::result::Result as Outcome;
use orbit_wire::worker::{NodeMessage, RegisterRequest, RegisterResponse, WorkerMessage};
use prost::Message;
use prost::bytes::Bytes;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::Instant;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

use crate::function::{Function, OpenUpdate, Responder};
use crate::transcript::{Transcript, describe_node_message, describe_worker_message, token_of};

pub(crate) const WORKER_ID: &str = "worker-under-test";
pub(crate) const TASK_VERSION: &str = "1.0.0";
/// A duration longer than any conformance situation runs.
pub(crate) const FOREVER_MS: u64 = 600_000;
const TASKS: [&str; 6] = ["echo", "fail", "sleep", "block", "beat", "big"];
const HEARTBEAT_INTERVAL_MS: u64 = 100;
/// Size limit of the recorded messages. It bounds the kit's memory if a worker sends messages in a loop.
const RECORDED_BYTES_MAX: usize = 128 << 20;

type Sender = UnboundedSender<Result<NodeMessage, Status>>;

/// An error as a node sends it.
pub(crate) fn status(grpc: Code, code: &'static str, message: &str) -> Status {
    let mut status = Status::new(grpc, message);
    status.metadata_mut().insert("orbit-error-code", MetadataValue::from_static(code));
    status
}

pub(crate) fn unavailable() -> Status {
    status(Code::Unavailable, "NO_LEADER", "the node is unavailable")
}

/// Settings that control how the scripted nodes treat new streams.
#[derive(Clone)]
pub(crate) struct Policy {
    pub refusal: Option<Status>,
    pub end_after_welcome: bool,
    pub answer_heartbeats: bool,
    pub limit_headers: bool,
    pub message_bytes: usize,
    pub payload_bytes: usize,
    pub session_timeout_ms: u64,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            refusal: None,
            end_after_welcome: false,
            answer_heartbeats: true,
            limit_headers: true,
            message_bytes: 4 << 20,
            payload_bytes: 2 << 20,
            session_timeout_ms: FOREVER_MS,
        }
    }
}

/// A task result from the worker, with its arrival time.
#[derive(Clone)]
pub(crate) struct TaskResult {
    pub outcome: Outcome,
    pub arrived: Instant,
    /// The task's newest heartbeat details when the result arrived.
    pub details: Option<Bytes>,
}

/// Everything that was exchanged on one `Work` stream.
#[derive(Default)]
pub(crate) struct Stream {
    pub node: usize,
    pub policy: Policy,
    pub hello: RegisterRequest,
    pub session: String,
    pub slots_offered: usize,
    pub tasks_sent: usize,
    pub receipts: Vec<String>,
    pub results: Vec<TaskResult>,
    pub messages_with_results: usize,
    pub heartbeats: Vec<Vec<String>>,
    details: BTreeMap<String, Bytes>,
    sender: Option<Sender>,
}

impl Stream {
    pub fn is_open(&self) -> bool {
        self.sender.is_some()
    }

    pub fn free_slots(&self) -> usize {
        self.slots_offered.saturating_sub(self.tasks_sent)
    }

    pub fn results_of(&self, token: &str) -> impl Iterator<Item = &TaskResult> {
        self.results.iter().filter(move |result| token_of(&result.outcome) == token)
    }
}

#[derive(Default)]
pub(crate) struct Cluster {
    pub policy: Policy,
    /// Number of further incoming TCP connections that the nodes will close immediately.
    pub connections_to_close: usize,
    pub draining_node: Option<usize>,
    pub worker_slots: usize,
    /// Tokens of the tasks whose handlers must still be running, because the script has not released them.
    pub running: BTreeSet<String>,
    /// Arrival times of all hellos, refused ones included.
    pub hellos: Vec<Instant>,
    pub streams: Vec<Stream>,
    pub unregistered: Vec<String>,
    pub function: Function,
    pub updates: Vec<OpenUpdate>,
    /// The first protocol rule that the worker broke.
    pub violation: Option<String>,
    pub transcript: Transcript,
    recorded_bytes: usize,
}

#[derive(Clone, Default)]
pub(crate) struct SharedCluster(Arc<Mutex<Cluster>>);

impl SharedCluster {
    pub fn lock(&self) -> MutexGuard<'_, Cluster> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    /// Records a protocol violation, which fails the current situation. Returns the gRPC status that tells the worker
    /// why.
    pub fn violate(&mut self, rule: impl Into<String>) -> Status {
        status(Code::InvalidArgument, "INVALID_REQUEST", self.violation.get_or_insert(rule.into()))
    }

    /// Answers the first message of a stream, and returns the stream's index.
    pub fn open(&mut self, node: usize, mut first: WorkerMessage, sender: Sender) -> Result<usize, Status> {
        let hello = first.hello.take().ok_or_else(|| self.violate("the first message of a stream has no hello"))?;
        self.hellos.push(Instant::now());
        let resumed = hello.worker_session_id.clone().filter(|session| !session.is_empty());
        let session = resumed.as_deref().unwrap_or("no session");
        self.transcript.record(format!("worker: hello to node {}, {session}, tokens {:?}", node + 1, hello.tokens));
        check_hello(&hello).map_err(|rule| self.violate(rule))?;
        let refusal = self.policy.refusal.clone().or_else(|| (self.draining_node == Some(node)).then(unavailable));
        if let Some(refusal) = refusal {
            self.transcript.record(format!("node: refuses the hello: {}", refusal.message()));
            return Err(refusal);
        }
        let index = self.streams.len();
        let session = resumed.unwrap_or_else(|| format!("session-{}", index + 1));
        // A node without the limit headers imitates an old release, so also omit the limits from its welcome message.
        let limit = |bytes: usize| if self.policy.limit_headers { bytes as u64 } else { 0 };
        let welcome = RegisterResponse {
            accepted: true,
            worker_session_id: session.clone(),
            heartbeat_interval_ms: HEARTBEAT_INTERVAL_MS,
            session_timeout_ms: self.policy.session_timeout_ms,
            warnings: Vec::new(),
            max_message_bytes: limit(self.policy.message_bytes),
            max_payload_bytes: limit(self.policy.payload_bytes),
        };
        let policy = self.policy.clone();
        self.streams.push(Stream { node, policy, hello, session, sender: Some(sender), ..Stream::default() });
        self.send(index, NodeMessage { welcome: Some(welcome), ..NodeMessage::default() });
        self.receive(index, first);
        if self.policy.end_after_welcome {
            self.end(index, unavailable());
        }
        Ok(index)
    }

    pub fn send(&mut self, index: usize, message: NodeMessage) {
        if message.encoded_len() > 0 {
            self.transcript.record(format!("node: {}", describe_node_message(&message)));
        }
        let stream = &mut self.streams[index];
        stream.tasks_sent += message.tasks.len();
        if let Some(sender) = &stream.sender {
            let _ = sender.send(Ok(message));
        }
    }

    pub fn end(&mut self, index: usize, status: Status) {
        if let Some(sender) = self.streams[index].sender.take() {
            self.transcript.record(format!("node: ends the stream: {}", status.message()));
            let _ = sender.send(Err(status));
        }
    }

    pub fn closed(&mut self, index: usize) {
        if self.streams[index].sender.take().is_some() {
            self.transcript.record("stream closed");
        }
    }

    pub fn receive(&mut self, index: usize, message: WorkerMessage) {
        if !self.streams[index].is_open() || self.violation.is_some() || message.encoded_len() == 0 {
            return;
        }
        let description = describe_worker_message(&message);
        // Updates get their own lines.
        if !description.is_empty() || message.function_updates.is_empty() {
            self.transcript.record(format!("worker: {description}"));
        }
        self.recorded_bytes += message.encoded_len() + size_of::<TaskResult>();
        if let Err(rule) = self.check_message(&self.streams[index], &message) {
            self.violate(rule);
            return;
        }
        for outcome in message.results.iter().filter_map(|result| result.result.as_ref()) {
            self.receive_function_result(index, outcome);
        }
        for request in message.function_updates {
            self.receive_update(request, Responder::Stream(index));
        }
        self.respond_to_updates();
        let stream = &mut self.streams[index];
        stream.slots_offered += message.slots as usize;
        stream.receipts.extend(message.receipts);
        stream.details.extend(message.task_heartbeats.into_iter().filter_map(|beat| Some((beat.token, beat.details?))));
        stream.messages_with_results += usize::from(!message.results.is_empty());
        for outcome in message.results.into_iter().filter_map(|result| result.result) {
            let details = stream.details.get(token_of(&outcome)).cloned();
            stream.results.push(TaskResult { outcome, arrived: Instant::now(), details });
        }
        if let Some(held) = message.heartbeat {
            stream.heartbeats.push(held.tokens);
            if stream.policy.answer_heartbeats {
                self.send(index, NodeMessage::default());
            }
        }
    }

    fn check_message(&self, stream: &Stream, message: &WorkerMessage) -> Result<(), String> {
        let (bytes, limit) = (message.encoded_len(), stream.policy.message_bytes);
        let (free, running) = (stream.free_slots() + message.slots as usize, self.running.len());
        let mut finished = message.results.iter().filter_map(|result| result.result.as_ref()).map(token_of);
        Err(if message.hello.is_some() {
            "sent a second hello on one stream".to_owned()
        } else if bytes > limit {
            format!("sent a message of {bytes} bytes; the limit is {limit}")
        } else if self.recorded_bytes > RECORDED_BYTES_MAX {
            "flooded the node with messages".to_owned()
        } else if message.results.iter().any(|result| result.result.is_none()) {
            "sent a result with neither `complete` nor `fail`".to_owned()
        } else if let Some(token) = finished.find(|token| self.running.contains(*token)) {
            format!("reported a result for {token}, which has not finished its work")
        } else if message.slots > 0 && free + running > self.worker_slots {
            format!("offered too many slots: {free} free and {running} taken, with ORBIT_SLOTS={}", self.worker_slots)
        } else {
            return Ok(());
        })
    }
}

fn check_hello(hello: &RegisterRequest) -> Result<(), String> {
    if hello.worker_id != WORKER_ID {
        return Err(format!("the hello has the worker id {:?} instead of ORBIT_WORKER_ID", hello.worker_id));
    }
    if hello.runtime.is_empty() {
        return Err("the hello has no runtime".to_owned());
    }
    TASKS.iter().try_for_each(|name| check_contract(hello, name, TASK_VERSION))
}

pub(crate) fn check_contract(hello: &RegisterRequest, name: &str, version: &str) -> Result<(), String> {
    if !hello.contracts.iter().any(|task| task.task_name == name && task.contract_version == version) {
        return Err(format!("the hello has no contract for {name}@{version}"));
    }
    Ok(())
}
