//! The routes of release 0.7.0. A test checks that the registry still serves all of them.

pub use BodyKind as Takes;

/// The request body that a route accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyKind {
    /// No body.
    Nothing,
    /// A JSON object; unknown fields are refused.
    Json,
    /// A payload: any JSON.
    Payload,
    /// A JSON object; unknown fields are ignored, because workers may be newer than nodes.
    WorkerJson,
    /// A workflow document, YAML or JSON.
    Document,
}

/// An API operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Health,
    Metrics,
    OpenApi,
    Deploy,
    Workflows,
    LatestWorkflow,
    Workflow,
    Start,
    List,
    Count,
    Show,
    Units,
    Input,
    Output,
    History,
    Runs,
    Wait,
    Cancel,
    Signal,
    SignalWithStart,
    Query,
    Pause,
    Resume,
    Redrive,
    Delete,
    StartBatch,
    Batch,
    StopBatch,
    Cluster,
    Init,
    Plan,
    Transfer,
    Leave,
    Raise,
    Drain,
    Check,
    Workers,
    Register,
    Heartbeat,
    Poll,
    Unregister,
    Complete,
    Fail,
    TaskHeartbeat,
}

#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// `GET`, `POST` or `DELETE`.
    pub method: &'static str,
    /// The path, with parameters in braces.
    pub path: &'static str,
    /// The accepted request body.
    pub takes: BodyKind,
    /// The operation to run.
    pub operation: Operation,
}

const fn get(path: &'static str, operation: Operation) -> Route {
    Route { method: "GET", path, takes: BodyKind::Nothing, operation }
}

const fn post(path: &'static str, takes: BodyKind, operation: Operation) -> Route {
    Route { method: "POST", path, takes, operation }
}

const fn delete(path: &'static str, operation: Operation) -> Route {
    Route { method: "DELETE", path, takes: BodyKind::Nothing, operation }
}

pub const ROUTES: &[Route] = &[
    get("/v1/health", Operation::Health),
    get("/v1/metrics", Operation::Metrics),
    get("/v1/openapi.json", Operation::OpenApi),
    post("/v1/workflows", BodyKind::Document, Operation::Deploy),
    get("/v1/workflows", Operation::Workflows),
    get("/v1/workflows/{name}", Operation::LatestWorkflow),
    get("/v1/workflows/{name}/{version}", Operation::Workflow),
    post("/v1/executions", BodyKind::Json, Operation::Start),
    get("/v1/executions", Operation::List),
    get("/v1/executions:count", Operation::Count),
    post("/v1/executions:batch", BodyKind::Json, Operation::StartBatch),
    get("/v1/executions/{id}", Operation::Show),
    delete("/v1/executions/{id}", Operation::Delete),
    get("/v1/executions/{id}/units", Operation::Units),
    get("/v1/executions/{id}/input", Operation::Input),
    get("/v1/executions/{id}/output", Operation::Output),
    get("/v1/executions/{id}/history", Operation::History),
    get("/v1/executions/{id}/runs", Operation::Runs),
    get("/v1/executions/{id}/wait", Operation::Wait),
    post("/v1/executions/{id}/cancel", BodyKind::Json, Operation::Cancel),
    post("/v1/executions/{id}/signals/{name}", BodyKind::Payload, Operation::Signal),
    post("/v1/executions/{id}/signals/{name}:start", BodyKind::Json, Operation::SignalWithStart),
    get("/v1/executions/{id}/queries/{name}", Operation::Query),
    post("/v1/executions/{id}/pause", BodyKind::Json, Operation::Pause),
    post("/v1/executions/{id}/resume", BodyKind::Json, Operation::Resume),
    post("/v1/executions/{id}/redrive", BodyKind::Json, Operation::Redrive),
    get("/v1/batches/{id}", Operation::Batch),
    post("/v1/batches/{id}/stop", BodyKind::Json, Operation::StopBatch),
    get("/v1/cluster", Operation::Cluster),
    post("/v1/cluster/init", BodyKind::Json, Operation::Init),
    get("/v1/cluster/plan", Operation::Plan),
    post("/v1/cluster/transfer", BodyKind::Json, Operation::Transfer),
    post("/v1/cluster/leave", BodyKind::Json, Operation::Leave),
    post("/v1/cluster/raise", BodyKind::Json, Operation::Raise),
    post("/v1/cluster/drain", BodyKind::Json, Operation::Drain),
    post("/v1/admin/check", BodyKind::Json, Operation::Check),
    get("/v1/workers", Operation::Workers),
    post("/v1/workers/register", BodyKind::WorkerJson, Operation::Register),
    post("/v1/workers/heartbeat", BodyKind::WorkerJson, Operation::Heartbeat),
    post("/v1/workers/poll", BodyKind::WorkerJson, Operation::Poll),
    post("/v1/workers/unregister", BodyKind::WorkerJson, Operation::Unregister),
    post("/v1/tasks/complete", BodyKind::WorkerJson, Operation::Complete),
    post("/v1/tasks/fail", BodyKind::WorkerJson, Operation::Fail),
    post("/v1/tasks/heartbeat", BodyKind::WorkerJson, Operation::TaskHeartbeat),
];
