//! Signals, queries, pause, resume and redrive.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use workflow::value::Value;

use super::EngineCore;
use crate::api::{ExecutionState, QueryAnswer, Redrive, SIGNAL_NAME_BYTES_MAX, SendSignal, Signalled};
use crate::error::{Code, Error, Result};
use crate::execution::request::{Signal, Start};
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::id::{valid_id, valid_new_id};
use crate::queries::workflow_query::{Query, QueryResult};
use crate::routing::wait::WaitCondition;

impl EngineCore {
    /// Signals an execution. With `start`, a missing execution is started in the same commit.
    ///
    /// # Errors
    /// `NOT_FOUND`, `UNKNOWN_SIGNAL`, `INVALID_SIGNAL`, `EXECUTION_FINISHED`, `DEDUP_CONFLICT`, `OVERLOADED` if too
    /// many signals are buffered. With `start`, also the errors of a start, and `EXECUTION_EXISTS` if the workflow
    /// differs.
    pub async fn signal(&self, request: SendSignal) -> Result<Signalled> {
        let router = self.router()?;
        let id = match request.start.is_some() {
            true => valid_new_id(request.execution_id)?,
            false => valid_id(request.execution_id)?,
        };
        valid_name("the name of a signal", &request.signal)?;
        if let Some(dedup_id) = &request.dedup_id {
            valid_name("dedup_id", dedup_id)?;
        }
        let start = match request.start {
            None => None,
            Some(start) => {
                let definition = self.definition_to_start(&start.workflow, start.version.as_deref(), Some(&id)).await?;
                Some(Start { request: start, definition, time: None, key_seed: None })
            }
        };
        let signal = Signal { name: request.signal, payload: request.payload, dedup_id: request.dedup_id, start };
        match router.shard(&id).request(&id, Request::Signal(Box::new(signal))).await? {
            Response::Signalled(signalled) => Ok(signalled),
            _ => Err(unexpected_response()),
        }
    }

    /// Pauses decisions and dispatches. Results and signals are still accepted. Idempotent.
    ///
    /// # Errors
    /// `NOT_FOUND`, `EXECUTION_FINISHED`.
    pub async fn pause(&self, id: &str) -> Result<ExecutionState> {
        self.shard(id)?.request(id, Request::Pause).await?;
        self.show(id, None).await
    }

    /// Resumes a paused execution. Has no effect if the execution is not paused.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn resume(&self, id: &str) -> Result<ExecutionState> {
        self.shard(id)?.request(id, Request::Resume).await?;
        self.show(id, None).await
    }

    /// Continues a failed or timed-out execution from its failure, or acts on the suspended units of a running
    /// execution.
    ///
    /// # Errors
    /// `NOT_FOUND`, `NOT_REDRIVABLE`, `INVALID_REQUEST`.
    pub async fn redrive(&self, request: Redrive) -> Result<ExecutionState> {
        self.redrive_as(&request, None, Default::default(), &|_| false).await?;
        self.show(&request.execution_id, None).await
    }

    /// Evaluates a query on the latest committed state. The execution may have finished. Waits up to `timeout` for a
    /// non-null value, and returns null if there is none by then.
    ///
    /// # Errors
    /// `NOT_FOUND`, `UNKNOWN_QUERY`, `EXPRESSION_ERROR`.
    pub async fn query(&self, id: &str, query: &str, timeout: Duration) -> Result<QueryAnswer> {
        let until = Instant::now() + timeout;
        let key: Arc<str> = Arc::from(id);
        loop {
            let shard = self.shard(id)?;
            let read = Query { id: Arc::clone(&key), name: query.to_owned(), with_digest: false };
            let QueryResult { value, position, .. } = shard.read(read).await?;
            if value != Some(Value::Null) || Instant::now() >= until {
                return Ok(answer(id, query, value));
            }
            // This wait also returns at the timeout, and the loop then evaluates the query a last time.
            shard.wait_for(&key, WaitCondition::Change(position), until).await?;
        }
    }
}

/// Builds the response. `value` is `None` if it was too large.
pub(super) fn answer(id: &str, query: &str, value: Option<Value>) -> QueryAnswer {
    let omitted = if value.is_some() { Vec::new() } else { vec!["value"] };
    QueryAnswer { execution_id: id.to_owned(), query: query.to_owned(), value, omitted }
}

pub(super) fn valid_name(what: &str, name: &str) -> Result<()> {
    if name.is_empty() || name.len() > SIGNAL_NAME_BYTES_MAX || name.contains('\0') {
        let message = format!("{what} must have 1 to {SIGNAL_NAME_BYTES_MAX} bytes and no NUL");
        return Err(Error::new(Code::InvalidRequest, message));
    }
    Ok(())
}
