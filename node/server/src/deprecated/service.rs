//! The methods that `Service` had in earlier releases. Each forwards to the function that the operation's HTTP and gRPC
//! handlers share.

use std::sync::Arc;

use orbit_actors::api::{
    Alive, BatchStarted, BatchState, CheckReport, ClusterPlan, Complete, ExecutionPage, ExecutionState, Fail,
    HistoryPage, ListExecutions, QueryAnswer, Redrive, Register, Registered, RegisteredWorkflow, ResultAnswer,
    RunSummary, SendSignal, Signalled, StartBatch, StartExecution, Started, StoredWorkflow, Task, TaskAlive,
    Transferred, UnitPage, WorkerSummary, WorkflowSummary,
};
use orbit_actors::engine::{Connection, Engine, FormatUpgrade, UpgradeMode};
use orbit_actors::error::Result;
use orbit_actors::internal::{BatchRequest, ExplainedPage, GroupBy};
use orbit_raft::{Environment, Identity};
use tokio::sync::watch;
use workflow::document::Format;
use workflow::value::Payload;

use super::gateway::caller::Caller;
use super::released_error;
use crate::api::resources::cluster::ClusterState;
use crate::api::resources::{
    batches, check, cluster, commands, executions, node, runs, signals, tasks, workers, workflows,
};
use crate::api::service::{self, Limits, Node};
use crate::grpc::health::HealthPublisher;
use crate::health::Lifecycle;
use crate::server::service::Service;
use crate::telemetry::counters::Counters;

/// The arguments of `Service::new`.
#[derive(Debug)]
pub struct Parts<E: Environment> {
    pub engine: Engine<E>,
    pub limits: Limits,
    pub node: String,
    pub standing: watch::Receiver<Lifecycle>,
    pub drain: watch::Sender<bool>,
    pub counters: Arc<Counters>,
}

async fn history(
    service: &service::Service,
    id: &str,
    run: Option<u32>,
    from: Option<u64>,
    limit: Option<u64>,
) -> crate::error::Result<HistoryPage> {
    Ok(runs::history(service, id, run, from, limit).await?.into_released())
}

/// Declares deprecated methods that ignore their `Caller` argument and pass the other arguments to `$function`.
macro_rules! forward {
    ($($name:ident($($argument:ident: $type:ty),*) -> $output:ty = $function:path;)+) => {$(
        #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
        pub async fn $name(&self, _: Caller, $($argument: $type),*) -> Result<$output> {
            $function(&self.core, $($argument),*).await.map_err(released_error)
        }
    )+};
}

#[doc(hidden)]
impl<E: Environment> Service<E> {
    #[deprecated(since = "0.8.0", note = "use `Server`")]
    #[must_use]
    pub fn new(Parts { engine, limits, node, standing, drain, counters }: Parts<E>) -> Self {
        let grpc_health = HealthPublisher::new();
        Self::of(service::Service::of(Node {
            engine: (*engine).clone(),
            limits,
            name: node,
            lifecycle: standing,
            drain,
            counters,
            grpc_health,
            webhook_base_url: None,
            data_dir: None,
            retention: orbit_actors::engine::Settings::default().retention,
        }))
    }

    forward! {
        deploy(source: &str, format: Format) -> Vec<RegisteredWorkflow> = workflows::deploy;
        workflows() -> Vec<WorkflowSummary> = workflows::list;
        workflow(name: &str, version: Option<&str>) -> StoredWorkflow = workflows::get;
        start(request: StartExecution) -> Started = executions::start;
        show(id: &str, run: Option<u32>) -> ExecutionState = executions::show;
        wait(id: &str, timeout_ms: Option<u64>) -> ExecutionState = executions::wait;
        units(id: &str, run: Option<u32>, prefix: &str, cursor: Option<&str>) -> UnitPage = runs::units;
        input(id: &str, run: Option<u32>) -> Payload = runs::input;
        output(id: &str, run: Option<u32>) -> Payload = runs::output;
        history(id: &str, run: Option<u32>, from: Option<u64>, limit: Option<u64>) -> HistoryPage = history;
        signal(request: SendSignal) -> Signalled = signals::signal;
        query(id: &str, query: &str, wait_ms: Option<u64>) -> QueryAnswer = signals::query;
        cancel(id: &str, reason: &str, force: bool) -> ExecutionState = commands::cancel;
        pause(id: &str) -> ExecutionState = commands::pause;
        resume(id: &str) -> ExecutionState = commands::resume;
        redrive(request: Redrive) -> ExecutionState = commands::redrive;
        delete(id: &str) -> () = commands::delete;
        cluster() -> ClusterState = cluster::get;
        leave(node: u64, lost: bool) -> () = cluster::leave;
        transfer(shard: Option<u32>, to: u64, hold_ms: Option<u64>) -> Transferred = cluster::transfer;
        upgrade_format(mode: UpgradeMode) -> FormatUpgrade = cluster::upgrade;
        raise(mode: UpgradeMode) -> FormatUpgrade = cluster::upgrade;
        check(shard: Option<u32>) -> CheckReport = check::check;
        register(request: Register) -> Registered = workers::open;
        connect(request: Register) -> Connection = workers::connect;
        heartbeat(session: &str, tokens: Option<&[String]>) -> Alive = workers::heartbeat;
        unregister(session: &str) -> () = workers::close;
        poll(session: &str, max_tasks: Option<u64>, wait_ms: Option<u64>) -> Vec<Task> = tasks::poll;
        complete(request: Complete) -> ResultAnswer = tasks::complete;
        fail(request: Fail) -> ResultAnswer = tasks::fail;
        task_heartbeat(token: &str, details: Option<Payload>) -> TaskAlive = tasks::heartbeat;
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn list(&self, _: Caller, request: ListExecutions, limit: Option<u64>) -> Result<ExecutionPage> {
        executions::list(&self.core, request.into(), limit)
            .await
            .map(ExplainedPage::into_summaries)
            .map_err(released_error)
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn count(&self, _: Caller, request: ListExecutions) -> Result<(u64, bool)> {
        let counted =
            executions::count(&self.core, request.into(), GroupBy::default()).await.map_err(released_error)?;
        Ok((counted.count, counted.at_least))
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn start_batch(&self, _: Caller, request: StartBatch) -> Result<BatchStarted> {
        let started = batches::start(&self.core, BatchRequest::new(request)).await.map_err(released_error)?;
        Ok(BatchStarted { batch_id: started.batch_id, total: started.total, at_least: started.at_least })
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn batch(&self, _: Caller, id: &str) -> Result<BatchState> {
        Ok(batches::get(&self.core, id).await.map_err(released_error)?.state)
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn stop_batch(&self, _: Caller, id: &str) -> Result<BatchState> {
        Ok(batches::stop(&self.core, id).await.map_err(released_error)?.state)
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn runs(&self, _: Caller, id: &str) -> Result<Vec<RunSummary>> {
        self.core.check_execution(id).await.map_err(released_error)?;
        self.core.engine().all_runs(id).await
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn plan(&self, _: Caller, without: Option<u64>, lost: bool) -> Result<ClusterPlan> {
        self.core.engine().plan(without, lost).await
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub async fn workers(&self, _: Caller) -> Result<Vec<WorkerSummary>> {
        self.core.engine().workers().await
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub fn identity(&self, _: Caller) -> Result<Identity> {
        Ok(self.core.engine().identity())
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub fn metrics(&self, _: Caller) -> Result<String> {
        Ok(self.counters().text(&self.health()))
    }

    #[deprecated(since = "0.8.0", note = "use the API or the SDK")]
    pub fn drain(&self, _: Caller) -> Result<()> {
        node::drain(&self.core);
        Ok(())
    }
}
