//! Waits for the value of a query to change.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;

use super::EngineCore;
use super::commands::answer;
use crate::api::QueryAnswer;
use crate::error::Result;
use crate::queries::workflow_query::{Query, QueryResult};
use crate::routing::wait::WaitCondition;

/// Minimum time between two evaluations for one request. A busy execution commits far more often.
pub(super) const INTERVAL_MIN: Duration = Duration::from_millis(25);

/// The result of a query that waited for a change.
#[derive(Debug, Serialize)]
pub struct QueryChange {
    /// The current value.
    #[serde(flatten)]
    pub answer: QueryAnswer,
    /// Identifies the value, also if it is omitted.
    pub digest: String,
    /// True if the execution has finished.
    pub finished: bool,
}

impl EngineCore {
    /// Evaluates a query until its digest differs from `from`, the execution has finished or `timeout` has passed.
    pub async fn query_change(&self, id: &str, query: &str, from: &str, timeout: Duration) -> Result<QueryChange> {
        let until = Instant::now() + timeout;
        let key: Arc<str> = Arc::from(id);
        loop {
            let shard = self.shard(id)?;
            let read = Query { id: Arc::clone(&key), name: query.to_owned(), with_digest: true };
            let QueryResult { value, digest, position, finished } = shard.read(read).await?;
            let now = Instant::now();
            if digest != from || finished || now >= until {
                return Ok(QueryChange { answer: answer(id, query, value), digest, finished });
            }
            // A waiting request must not hold a large value.
            drop(value);
            shard.wait_for(&key, WaitCondition::Change(position), until).await?;
            tokio::time::sleep_until(until.min(now + INTERVAL_MIN)).await;
        }
    }
}
