//! The operations of workers.

use orbit_actors::api::{Alive, Complete, Fail, Register, Registered, ResultAnswer, Task, TaskAlive, WorkerSummary};
use orbit_actors::engine::Connection;
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;
use workflow::value::Payload;

use super::caller::Caller;
use super::service::{Service, wait, within};
use super::{task_failure, validate};

/// Default and maximum wait of a poll, in ms.
const POLL_MS: (u64, u64) = (20_000, 60_000);
/// How many tasks one answer brings at most.
const TASKS_MAX: u64 = 100;

/// The HTTP header and gRPC metadata key of [`Service::worker_warning`].
pub(crate) const WARNING_HEADER: &str = "orbit-warning";
const DISK_FULL: &str = "DISK_FULL: some or all shards dispatch no tasks and accept no results, because the disks of \
                         most replicas are nearly full; free up space";

#[allow(missing_docs)] // each is the operation of the engine with the same name
impl<E: Environment> Service<E> {
    /// The reason why ready tasks may not be dispatched, for workers to log.
    pub(super) fn worker_warning(&self) -> Option<&'static str> {
        self.engine().has_read_only_shards().then_some(DISK_FULL)
    }

    pub async fn register(&self, _: Caller, request: Register) -> Result<Registered> {
        validate::register(&request)?;
        self.engine().register(self.scoped_registration(request)?).await
    }

    /// As [`Service::register`], for a stream.
    pub async fn connect(&self, _: Caller, request: Register) -> Result<Connection> {
        validate::register(&request)?;
        self.engine().connect(self.scoped_registration(request)?).await
    }

    pub async fn heartbeat(&self, _: Caller, session: &str, tokens: Option<&[String]>) -> Result<Alive> {
        validate::opaque("worker_session_id", session)?;
        validate::tokens(tokens.unwrap_or_default())?;
        self.check_session(session)?;
        self.engine().heartbeat(session, tokens).await
    }

    pub async fn poll(
        &self,
        _: Caller,
        session: &str,
        max_tasks: Option<u64>,
        wait_ms: Option<u64>,
    ) -> Result<Vec<Task>> {
        validate::opaque("worker_session_id", session)?;
        let tasks = within("max_tasks", max_tasks, (1, TASKS_MAX))?;
        self.check_session(session)?;
        self.engine().poll(session, tasks as u32, wait(wait_ms, POLL_MS)).await
    }

    pub async fn complete(&self, _: Caller, request: Complete) -> Result<ResultAnswer> {
        self.check_task(&request.token).await?;
        let worker_session_id = self.session_for_result(request.worker_session_id)?;
        // An output that is too long ends its attempt (language L5): refused here, it would come back for ever.
        let free_slots = request.free_slots.min(TASKS_MAX as u32);
        self.engine().complete(Complete { free_slots, worker_session_id, ..request }).await
    }

    pub async fn fail(&self, _: Caller, request: Fail) -> Result<ResultAnswer> {
        self.check_task(&request.token).await?;
        let worker_session_id = self.session_for_result(request.worker_session_id)?;
        if let Some(details) = &request.details {
            self.payload("details", details)?;
        }
        let free_slots = request.free_slots.min(TASKS_MAX as u32);
        self.engine().fail(task_failure::normalize(Fail { free_slots, worker_session_id, ..request })?).await
    }

    pub async fn task_heartbeat(&self, _: Caller, token: &str, details: Option<Payload>) -> Result<TaskAlive> {
        self.check_task(token).await?;
        if let Some(details) = &details {
            self.payload("details", details)?;
        }
        self.engine().task_heartbeat(token, details).await
    }

    pub async fn unregister(&self, _: Caller, session: &str) -> Result<()> {
        validate::opaque("worker_session_id", session)?;
        match self.check_session(session) {
            Ok(()) => self.engine().unregister(session).await,
            // A session that nobody knows is over as well.
            Err(Error { code: Code::UnknownSession, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub async fn workers(&self, _: Caller) -> Result<Vec<WorkerSummary>> {
        self.engine().workers().await
    }
}
