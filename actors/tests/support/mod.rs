//! An in-process node with its own data directory.
#![allow(dead_code, clippy::unwrap_used, clippy::expect_used)]

use std::path::Path;
use std::time::Duration;

use orbit_actors::api::{Complete, Register, Registered, StartExecution, Task, TaskVersion};
use orbit_actors::engine::Settings;
use orbit_actors::error::{Code, Error};
use orbit_actors::internal::EngineOptions;
use orbit_raft::disk::{KeyRange, RocksDisk, View};
use orbit_raft::{Identity, NodeId, PeerAddress, Storage};
use orbit_test_support::RaftLaunch;
use uuid::Uuid;
use workflow::document::Format;
use workflow::value::Payload;

pub mod counting;
mod launch;
pub mod nodes;

use launch::Launch;
pub use orbit_test_support::is_paused;

pub type Node = orbit_actors::internal::EngineCore;

/// The default settings with this number of shards.
pub fn settings(shards: u16) -> Settings {
    Settings { shards, ..Settings::default() }
}

/// Opens a node and waits until it is ready.
pub async fn open(path: &Path, settings: Settings) -> Node {
    launch(path, settings).await.0
}

/// Like [`open`], but also returns the state database, so that tests can corrupt rows. Drop the database before closing
/// the node.
pub async fn open_with_state(path: &Path, settings: Settings) -> (Node, RocksDisk) {
    let (node, state) = launch(path, settings).await;
    (node, state.expect("this test needs real time"))
}

async fn launch(path: &Path, settings: Settings) -> (Node, Option<RocksDisk>) {
    let raft = RaftLaunch {
        path: path.to_owned(),
        identity: Some(Identity { cluster: Uuid::from_u128(1), node: NodeId(1), incarnation: Uuid::from_u128(2) }),
        settings: orbit_raft::Settings {
            heartbeat: Duration::from_millis(20),
            election_min: Duration::from_millis(60),
            election_max: Duration::from_millis(100),
            ..orbit_raft::Settings::default()
        },
        ..RaftLaunch::default()
    };
    let create = Some(PeerAddress("127.0.0.1:1".to_owned()));
    let launch = Launch { raft, settings, options: EngineOptions::default(), create };
    let (engine, state) = launch.start().await.unwrap();
    within(20, "an election", engine.ready().wait_for(|ready| *ready)).await.unwrap();
    (engine, state)
}

/// Multiplies every time limit, so that tests do not fail on a busy machine.
const BUSY: u64 = 6;

/// Awaits `future` with a time limit, so that a test fails instead of hanging.
pub async fn within<T>(seconds: u64, what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(Duration::from_secs(BUSY * seconds), future).await {
        Ok(value) => value,
        Err(_) => panic!("{what} took more than {seconds} s"),
    }
}

/// Waits until an execution has ended, and returns its status. The time limit is generous, for busy machines.
pub async fn end(node: &Node, id: &str) -> &'static str {
    let ended = async {
        loop {
            let status = retry("a wait", || node.wait(id, Duration::from_secs(10))).await.unwrap().summary.status;
            if status != "RUNNING" {
                return status;
            }
        }
    };
    within(60, "the end", ended).await
}

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Polls until `look` returns a value. Use this for changes that send no notification, such as a leader's background
/// work.
pub async fn eventually<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let looking = async {
        loop {
            if let Some(seen) = look().await {
                return seen;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    within(20, what, looking).await
}

/// Repeats an idempotent call while a change of leader makes it fail, as a client would.
pub async fn retry<T, F>(what: &str, mut call: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let attempts = async move {
        loop {
            match Box::pin(call()).await {
                Err(Error { code: Code::NoLeader | Code::OutcomeUnknown, .. }) => {}
                outcome => return outcome,
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    within(20, what, attempts).await
}

/// Waits for this number of active executions. The count is updated after the commit, so it can still include an
/// execution that a test has seen end.
pub async fn active(node: &Node, executions: u64) {
    let counted = async || (node.active_executions() == executions).then_some(());
    eventually(&format!("a count of {executions} active executions"), counted).await;
}

pub async fn deploy(node: &Node, source: &str) {
    retry("a deployment", || node.deploy(source, Format::Yaml)).await.unwrap();
}

pub fn json(text: &str) -> Payload {
    Payload::parse(text).unwrap()
}

pub fn start(workflow: &str, id: &str, input: &str) -> StartExecution {
    StartExecution {
        workflow: workflow.to_owned(),
        execution_id: Some(id.to_owned()),
        input: json(input),
        ..StartExecution::default()
    }
}

/// Starts an execution, and retries as a client would. Returns true if the execution is new.
pub async fn begin(node: &Node, request: StartExecution) -> bool {
    let started = async {
        let mut unknown = false;
        loop {
            match node.start(request.clone()).await {
                Ok(started) => return started.created || unknown,
                Err(Error { code: Code::OutcomeUnknown, .. }) => unknown = true,
                Err(Error { code: Code::NoLeader, .. }) => tokio::time::sleep(POLL_INTERVAL).await,
                Err(error) => panic!("{error}"),
            }
        }
    };
    within(20, "a start", started).await
}

pub fn worker(id: &str, tasks: &[&str]) -> Register {
    let contract = |name: &&str| TaskVersion { task_name: (*name).to_owned(), contract_version: "1.0.0".to_owned() };
    Register {
        worker_id: id.to_owned(),
        runtime: "test".to_owned(),
        contracts: tasks.iter().map(contract).collect(),
        ..Register::default()
    }
}

pub async fn register(node: &Node, id: &str, tasks: &[&str]) -> Registered {
    node.register(worker(id, tasks)).await.unwrap()
}

/// Returns the next task of a session. It uses many short polls, because only opening a poll counts as a heartbeat.
pub async fn poll(node: &Node, session: &Registered) -> Task {
    let next = async {
        loop {
            let tasks = node.poll(&session.worker_session_id, 1, Duration::from_millis(200)).await.unwrap();
            if let Some(task) = tasks.into_iter().next() {
                return task;
            }
        }
    };
    within(20, "a task", next).await
}

pub async fn complete(node: &Node, task: &Task, output: &str) {
    let complete = Complete { token: task.token.clone(), output: json(output), ..Complete::default() };
    let answer = retry("a result", || node.complete(complete.clone())).await.unwrap();
    assert!(answer.accepted, "{answer:?}");
}

/// All events of an execution, one line each.
pub async fn events(node: &Node, id: &str) -> Vec<String> {
    let (mut lines, mut from) = (Vec::new(), Some(1));
    while let Some(seq) = from {
        let page = node.history(id, None, seq, 10_000).await.unwrap();
        lines.extend(page.events.iter().map(|recorded| recorded.event.to_string()));
        from = page.next;
    }
    lines
}

/// Checks that a node's index tables match its executions, then stops it.
pub async fn close(node: Node) {
    assert_eq!(node.check().unwrap(), Vec::<String>::new());
    node.shutdown().await.unwrap();
}

/// Listens on a loopback address unique to this process, so that no other test takes the port during a restart.
pub async fn private_listener() -> tokio::net::TcpListener {
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    tokio::net::TcpListener::bind((std::net::Ipv4Addr::new(127, 128 | high, middle, low), 0)).await.unwrap()
}

/// The encoded Raft log entries of a shard of a stopped node.
pub fn log_entries(path: &Path, shard: u16) -> Vec<Vec<u8>> {
    let mut entries = Vec::new();
    let mut collect = |_: &[u8], entry: &[u8]| {
        entries.push(entry.to_vec());
        std::ops::ControlFlow::Continue(())
    };
    let range = KeyRange::prefix(&[&(shard + 1).to_be_bytes()[..], &[1]].concat());
    Storage::open(path, None).unwrap().log.scan(&range, &mut collect).unwrap();
    entries
}
