//! Operations for workers: managing sessions, receiving tasks and reporting results.

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;
use workflow::command::Token;
use workflow::event::TaskError;
use workflow::internal::with_retry_after;
use workflow::value::Payload;

use super::{Connection, EngineCore, warnings};
use crate::api::{Alive, Complete, Fail, Queues, Register, Registered, ResultAnswer, Task, TaskAlive, WorkerSummary};
use crate::detach::detached;
use crate::error::{Code, Error, Result};
use crate::execution::function_update::FunctionUpdate;
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::format;
use crate::id::valid_id;

impl EngineCore {
    /// Registers a worker, or resumes its session.
    ///
    /// # Errors
    /// `INVALID_REQUEST`, `RESERVED_TASK`.
    pub async fn register(&self, request: Register) -> Result<Registered> {
        let router = self.router()?;
        let directory = self.worker_directory()?;
        let contracts = request.contracts.clone();
        let now = Instant::now();
        let mut registered = router.dispatcher.register(request.clone(), now, || self.new_id(&router))?;
        let request = in_session(request, &registered);
        detached(async move {
            let stored = router.store_registration(&registered.worker_session_id, request.clone());
            futures::future::join(stored, directory.registered(request, now)).await;
            registered.warnings.extend(warnings::unused_contracts(&contracts, &router.definitions).await?);
            Ok(registered)
        })
        .await
    }

    /// Records a session heartbeat, optionally with the tokens of all tasks that the worker holds.
    ///
    /// # Errors
    /// `UNKNOWN_SESSION`.
    pub async fn heartbeat(&self, session: &str, tokens: Option<&[String]>) -> Result<Alive> {
        let router = self.router()?;
        let directory = self.worker_directory()?;
        let now = Instant::now();
        let dropped = tokens.map(|tokens| router.dispatcher.dropped_tokens(session, tokens)).unwrap_or_default();
        let mut alive = router.dispatcher.heartbeat(session, tokens, now)?;
        if let Some(tokens) = tokens {
            // Collect the tokens to cancel. This node checks those of the shards that it leads, and asks its peers
            // about the rest.
            alive.cancel = router.confirm_dead_tokens(alive.cancel).await;
            alive.cancel.extend(directory.heartbeat(session, tokens, &dropped, now).await);
            alive.cancel.sort();
            alive.cancel.dedup();
            router.restore_registration(session).await?;
        }
        Ok(alive)
    }

    /// Waits for tasks. If the future is dropped, undelivered tasks are requeued.
    ///
    /// # Errors
    /// `UNKNOWN_SESSION`.
    pub async fn poll(&self, session: &str, max_tasks: u32, wait: Duration) -> Result<Vec<Task>> {
        let now = Instant::now();
        let mut poll = self.router()?.dispatcher.open_poll(session, max_tasks, now)?;
        Ok(poll.next(now + wait).await)
    }

    /// Reports that a task succeeded.
    ///
    /// # Errors
    /// `INVALID_REQUEST` for an empty token. An unknown token is reported in the response.
    pub async fn complete(&self, request: Complete) -> Result<ResultAnswer> {
        let router = self.router()?;
        let Complete { token, output, worker_session_id, free_slots } = request;
        let request = |token, free| Request::Complete { token, output, free };
        router.send_result(parse(&token)?, worker_session_id, free_slots, request).await
    }

    /// Reports that a task failed.
    ///
    /// # Errors
    /// `INVALID_REQUEST` for an empty token or a reserved error code.
    pub async fn fail(&self, request: Fail) -> Result<ResultAnswer> {
        self.fail_with_delay(request, 0).await
    }

    /// Like [`fail`](Self::fail), with a minimum delay before the next attempt. The delay is ignored while the cluster
    /// format allows nodes that would replay the history without it.
    pub async fn fail_with_delay(&self, request: Fail, retry_after_ms: u64) -> Result<ResultAnswer> {
        let router = self.router()?;
        let mut error = task_error(&request)?;
        let Fail { token, worker_session_id, free_slots, unknown, .. } = request;
        let token = parse(&token)?;
        let has_format = |token: &Token| router.shard(&token.execution_id).require_format(format::LIMITS).is_ok();
        if retry_after_ms > 0 && token.as_ref().is_some_and(has_format) {
            error.details = with_retry_after(error.details, retry_after_ms);
        }
        let request = |token, free| Request::Fail { token, error, unknown, free };
        router.send_result(token, worker_session_id, free_slots, request).await
    }

    /// Connects this node as the worker `orbit`, which runs built-in tasks (L12). The session id is `incarnation`.
    /// Tasks that the session held before the node restarted are requeued immediately, unless they are in `tokens`.
    ///
    /// # Errors
    /// `NO_LEADER` during shutdown.
    pub fn connect_built_in(&self, incarnation: Uuid, tokens: &[String]) -> Result<Connection> {
        self.router()?.dispatcher.open_built_in(incarnation.to_string(), tokens, Instant::now())
    }

    /// Reports that a built-in task failed. Only these tasks may use reserved error codes.
    ///
    /// # Errors
    /// Those of [`fail`](Self::fail).
    pub async fn fail_built_in(&self, token: &str, error: TaskError, unknown: bool) -> Result<ResultAnswer> {
        let router = self.router()?;
        let request = |token, free| Request::Fail { token, error, unknown, free };
        router.send_result(parse(token)?, None, 0, request).await
    }

    /// Applies the entries of a durable function, and returns its new results and inline steps.
    pub async fn update_function(&self, update: FunctionUpdate) -> Result<orbit_wire::worker::UpdateFunctionResponse> {
        self.router()?.update_function(update).await
    }

    /// Records a task heartbeat.
    ///
    /// # Errors
    /// `INVALID_REQUEST` for an empty token.
    pub async fn task_heartbeat(&self, token: &str, details: Option<Payload>) -> Result<TaskAlive> {
        let router = self.router()?;
        let Some(token) = parse(token)? else { return Ok(TaskAlive { accepted: false, cancel: true }) };
        router.dispatcher.touch_task(&token, Instant::now());
        let id = token.execution_id.clone();
        match router.shard(&id).request(&id, Request::TaskHeartbeat { token, details }).await? {
            Response::Heartbeat(alive) => Ok(TaskAlive { accepted: alive.accepted, cancel: alive.cancel }),
            _ => Err(unexpected_response()),
        }
    }

    /// Ends a session and requeues its tasks immediately.
    ///
    /// # Errors
    /// `NO_LEADER` during shutdown.
    pub async fn unregister(&self, session: &str) -> Result<()> {
        let router = self.router()?;
        let directory = self.worker_directory()?;
        router.dispatcher.unregister(session);
        let session = session.to_owned();
        detached(async move {
            directory.unregistered(&session).await;
            Ok(())
        })
        .await
    }

    /// Registers or resumes a session and binds a stream to it.
    ///
    /// # Errors
    /// Those of [`register`](Self::register).
    pub async fn connect(&self, request: Register) -> Result<Connection> {
        let router = self.router()?;
        let directory = self.worker_directory()?;
        let contracts = request.contracts.clone();
        let now = Instant::now();
        let mut connection = router.dispatcher.open_stream(request.clone(), now, || self.new_id(&router))?;
        let mut dead = std::mem::take(&mut connection.dead);
        // Collect the tokens to cancel. This node checks those of the shards that it leads, and asks its peers about
        // the rest.
        dead = router.confirm_dead_tokens(dead).await;
        dead.extend(directory.registered(in_session(request, &connection.session), now).await);
        for token in dead {
            connection.stop(&token);
        }
        connection.session.warnings.extend(warnings::unused_contracts(&contracts, &router.definitions).await?);
        Ok(connection)
    }

    /// All recently seen workers.
    ///
    /// # Errors
    /// `NO_LEADER` during shutdown.
    pub async fn workers(&self) -> Result<Vec<WorkerSummary>> {
        let router = self.router()?;
        let directory = self.worker_directory()?;
        Ok(directory.summaries(router.now_ms()).await)
    }

    /// The backlog and workers of every task queue in the cluster.
    ///
    /// # Errors
    /// `NO_LEADER`, `STORAGE_ERROR`.
    pub async fn queues(&self) -> Result<Queues> {
        self.router()?.queues().await
    }
}

/// Adds the assigned session id to a registration.
fn in_session(request: Register, registered: &Registered) -> Register {
    Register { worker_session_id: Some(registered.worker_session_id.clone()), ..request }
}

/// Validates the error of a reported failure.
pub(super) fn task_error(request: &Fail) -> Result<TaskError> {
    let (code, message) = (request.error_code.clone(), request.error_message.clone());
    if workflow::event::is_own_code(&code) {
        return Err(Error::new(Code::InvalidRequest, format!("{code} is a reserved error code; use another one")));
    }
    Ok(TaskError { code, message, retryable: request.retryable, details: request.details.clone() })
}

/// Parses a task token. `None` if it is malformed.
pub(super) fn parse(token: &str) -> Result<Option<Token>> {
    if token.is_empty() {
        return Err(Error::new(Code::InvalidRequest, "`token` is empty; give the token of the task"));
    }
    let token = token.parse::<Token>().ok();
    Ok(token.filter(|token| valid_id(token.execution_id.clone()).is_ok()))
}
