//! [`Engine`], the released form of [`EngineCore`]. It gains no methods.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::time::Duration;

use orbit_raft::{Environment, GroupStatus, Identity, PeerAddress, RaftNode, StillOpen};
use tokio::sync::watch;
use uuid::Uuid;
use workflow::document::Format;
use workflow::event::TaskError;
use workflow::value::Payload;

use super::open::EngineOptions;
use super::{Connection, EngineCore, FormatUpgrade, Settings, UpgradeMode};
use crate::api::{
    Alive, BatchStarted, BatchState, CheckReport, ClusterPlan, Complete, ExecutionPage, ExecutionState, Fail,
    ListExecutions, NodeSummary, QueryAnswer, Queues, Redrive, Register, Registered, RegisteredWorkflow, ResultAnswer,
    RunPage, SendSignal, ShardHealth, Signalled, StartBatch, StartExecution, Started, StoredWorkflow, Task, TaskAlive,
    Transferred, UnitPage, WorkerSummary, WorkflowSummary,
};
use crate::error::{Error, Result};
use crate::health::NodeHealth;

/// The handle to a node's workflow engine. A clone is another handle to the same engine.
pub struct Engine<E: Environment>(EngineCore, PhantomData<fn() -> E>);

impl<E: Environment> Clone for Engine<E> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), PhantomData)
    }
}

impl<E: Environment> fmt::Debug for Engine<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[doc(hidden)]
impl<E: Environment> Deref for Engine<E> {
    type Target = EngineCore;

    fn deref(&self) -> &EngineCore {
        &self.0
    }
}

/// Declares methods that call those of the same names on the core.
macro_rules! forward {
    (async: $($(#[$attribute:meta])* $name:ident($($argument:ident: $type:ty),*) $(-> $output:ty)?;)+) => {$(
        #[doc = concat!("See `EngineCore::", stringify!($name), "`.")]
        $(#[$attribute])*
        pub async fn $name(&self, $($argument: $type),*) $(-> $output)? {
            self.0.$name($($argument),*).await
        }
    )+};
    ($($(#[$attribute:meta])* $name:ident($($argument:ident: $type:ty),*) $(-> $output:ty)?;)+) => {$(
        #[doc = concat!("See `EngineCore::", stringify!($name), "`.")]
        $(#[$attribute])*
        pub fn $name(&self, $($argument: $type),*) $(-> $output)? {
            self.0.$name($($argument),*)
        }
    )+};
}

impl<E: Environment> Engine<E> {
    /// Opens the metadata group and the shards. If there is no cluster, `create` bootstraps a single-node cluster with
    /// that peer address.
    ///
    /// # Errors
    /// The groups do not open, or there is no cluster.
    pub async fn open(node: RaftNode<E>, settings: Settings, create: Option<PeerAddress>) -> Result<Self> {
        Self::open_with(node, settings, create, EngineOptions::default()).await
    }

    /// Like [`Engine::open`], with options. Not part of the public API.
    #[doc(hidden)]
    pub async fn open_with(
        node: RaftNode<E>,
        settings: Settings,
        create: Option<PeerAddress>,
        options: EngineOptions,
    ) -> Result<Self> {
        Ok(Self(EngineCore::open(Box::new(node), settings, create, options).await?, PhantomData))
    }

    forward! {
        format() -> Result<u32>;
        ready() -> watch::Receiver<bool>;
        drain();
        registration(session: &str) -> Result<Option<Register>>;
        identity() -> Identity;
        health() -> NodeHealth;
        cut_off() -> Option<String>;
        shards() -> Vec<ShardHealth>;
        replicas() -> Vec<(u16, GroupStatus)>;
        active_executions() -> u64;
        awake_executions() -> u64;
        broken_executions() -> usize;
        removed_runs() -> u64;
        long_histories() -> u64;
        worker_sessions() -> u64;
        state_hashes() -> Result<BTreeMap<u16, String>>;
        messages_under_way() -> Result<u64>;
        check() -> Result<Vec<String>>;
        #[must_use] trace_id(id: &str, run: u32) -> Option<String>;
        connect_built_in(incarnation: Uuid, tokens: &[String]) -> Result<Connection>;
    }

    forward! {
        async:
        start_batch(request: StartBatch) -> Result<BatchStarted>;
        batch(id: &str) -> Result<BatchState>;
        stop_batch(id: &str) -> Result<BatchState>;
        nodes() -> Result<Vec<NodeSummary>>;
        plan(without: Option<u64>, lost: bool) -> Result<ClusterPlan>;
        leave(node: u64, lost: bool) -> Result<()>;
        transfer(shard: Option<u32>, to: u64, hold: Duration) -> Result<Transferred>;
        give_leaderships_away(within: Duration);
        upgrade_format(mode: UpgradeMode) -> Result<FormatUpgrade>;
        check_cluster(shard: Option<u16>) -> Result<CheckReport>;
        signal(request: SendSignal) -> Result<Signalled>;
        pause(id: &str) -> Result<ExecutionState>;
        resume(id: &str) -> Result<ExecutionState>;
        redrive(request: Redrive) -> Result<ExecutionState>;
        query(id: &str, query: &str, timeout: Duration) -> Result<QueryAnswer>;
        deploy(source: &str, format: Format) -> Result<Vec<RegisteredWorkflow>>;
        workflows() -> Result<Vec<WorkflowSummary>>;
        workflow(name: &str, version: Option<&str>) -> Result<StoredWorkflow>;
        start(request: StartExecution) -> Result<Started>;
        list(request: ListExecutions) -> Result<ExecutionPage>;
        count(request: ListExecutions) -> Result<(u64, bool)>;
        catch_up() -> Result<()>;
        show(id: &str, run: Option<u32>) -> Result<ExecutionState>;
        units(id: &str, run: Option<u32>, prefix: &str, cursor: Option<&str>) -> Result<UnitPage>;
        input(id: &str, run: Option<u32>) -> Result<Payload>;
        output(id: &str, run: Option<u32>) -> Result<Payload>;
        runs_page(id: &str, from: u32, limit: usize) -> Result<RunPage>;
        wait(id: &str, timeout: Duration) -> Result<ExecutionState>;
        delete(id: &str) -> Result<()>;
        cancel(id: &str, reason: &str, force: bool) -> Result<ExecutionState>;
        must_stop() -> Error;
        shutdown() -> Result<(), StillOpen>;
        workflow_of(id: &str) -> Result<String>;
        workflow_of_batch(id: &str) -> Result<Option<String>>;
        worker_of(token: &str) -> Result<Option<String>>;
        register(request: Register) -> Result<Registered>;
        heartbeat(session: &str, tokens: Option<&[String]>) -> Result<Alive>;
        poll(session: &str, max_tasks: u32, wait: Duration) -> Result<Vec<Task>>;
        complete(request: Complete) -> Result<ResultAnswer>;
        fail(request: Fail) -> Result<ResultAnswer>;
        fail_built_in(token: &str, error: TaskError, unknown: bool) -> Result<ResultAnswer>;
        task_heartbeat(token: &str, details: Option<Payload>) -> Result<TaskAlive>;
        unregister(session: &str) -> Result<()>;
        connect(request: Register) -> Result<Connection>;
        workers() -> Result<Vec<WorkerSummary>>;
        queues() -> Result<Queues>;
    }
}
