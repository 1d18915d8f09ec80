//! What is said to an execution that is there, and what it is asked: signals, queries, pause, redrive.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::Environment;
use tokio::time::Instant;
use workflow::value::Value;

use super::Engine;
use crate::api::{ExecutionState, QueryAnswer, Redrive, SIGNAL_NAME_BYTES_MAX, SendSignal, Signalled};
use crate::error::{Code, Error, Result};
use crate::execution::request::{Signal, Start};
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::id::{valid_id, valid_new_id};
use crate::routing::wait::Wanted;
use crate::storage::read;

impl<E: Environment> Engine<E> {
    /// Gives an execution a signal, which starts it first if that is wanted and it is not there: both in one commit.
    ///
    /// # Errors
    /// `NOT_FOUND`, `UNKNOWN_SIGNAL`, `INVALID_SIGNAL`, `EXECUTION_FINISHED`, `DEDUP_CONFLICT`, `OVERLOADED` when too
    /// many wait to be taken; with a start also its errors, and `EXECUTION_EXISTS` when another workflow runs there.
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
                let definition = router.definitions.resolve(&start.workflow, start.version.as_deref()).await?;
                Some(Start { request: start, definition })
            }
        };
        let signal = Signal { name: request.signal, payload: request.payload, dedup_id: request.dedup_id, start };
        match router.shard(&id).request(&id, Request::Signal(Box::new(signal))).await? {
            Response::Signalled(signalled) => Ok(signalled),
            _ => Err(unexpected_response()),
        }
    }

    /// Nothing is decided or handed over until it is resumed; results and signals are taken. Again: the same.
    ///
    /// # Errors
    /// `NOT_FOUND`, `EXECUTION_FINISHED`.
    pub async fn pause(&self, id: &str) -> Result<ExecutionState> {
        self.shard(id)?.request(id, Request::Pause).await?;
        self.show(id, None).await
    }

    /// Deciding goes on. Of what is not paused nothing changes.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn resume(&self, id: &str) -> Result<ExecutionState> {
        self.shard(id)?.request(id, Request::Resume).await?;
        self.show(id, None).await
    }

    /// Lets a failed or timed-out execution go on from what failed, or moves suspended units of one that runs.
    ///
    /// # Errors
    /// `NOT_FOUND`, `NOT_REDRIVABLE`, `INVALID_REQUEST`.
    pub async fn redrive(&self, request: Redrive) -> Result<ExecutionState> {
        let (id, redrive) = (&request.execution_id, Request::redrive(&request)?);
        self.shard(id)?.request(id, redrive).await?;
        self.show(id, None).await
    }

    /// What a query of the document gives on the newest committed state, also after the end. With a time-out it waits
    /// until that is not null, and answers null when it never was.
    ///
    /// # Errors
    /// `NOT_FOUND`, `UNKNOWN_QUERY`, `EXPRESSION_ERROR`.
    pub async fn query(&self, id: &str, query: &str, timeout: Duration) -> Result<QueryAnswer> {
        let until = Instant::now() + timeout;
        let key: Arc<str> = Arc::from(id);
        loop {
            let shard = self.shard(id)?;
            let (value, seen) = shard.query(&key, query).await?;
            if value != Value::Null || Instant::now() >= until {
                return Ok(answer(id, query, value));
            }
            // At the time-out it is evaluated once more.
            shard.wait_for(&key, Wanted::Change(seen), until).await?;
        }
    }
}

/// An answer as large as one may be; a value that does not fit is named instead.
fn answer(id: &str, query: &str, value: Value) -> QueryAnswer {
    let fits = value.to_json().len() <= read::ANSWER_BYTES_MAX;
    QueryAnswer {
        execution_id: id.to_owned(),
        query: query.to_owned(),
        value: fits.then_some(value),
        omitted: if fits { Vec::new() } else { vec!["value"] },
    }
}

pub(super) fn valid_name(what: &str, name: &str) -> Result<()> {
    if name.is_empty() || name.len() > SIGNAL_NAME_BYTES_MAX || name.contains('\0') {
        let message = format!("{what} must have 1 to {SIGNAL_NAME_BYTES_MAX} bytes and no NUL");
        return Err(Error::new(Code::InvalidRequest, message));
    }
    Ok(())
}
