//! Looks up the workflow or worker that a resource belongs to, for access control.

use workflow::command::Token;

use super::EngineCore;
use crate::api::Register;
use crate::error::Result;
use crate::id::is_id;

impl EngineCore {
    /// The workflow of an execution.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn workflow_of(&self, id: &str) -> Result<String> {
        self.shard(id)?.workflow_of(id).await
    }

    /// The workflow that a batch's filter names, if any.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn workflow_of_batch(&self, id: &str) -> Result<Option<String>> {
        Ok(self.shard(id)?.batch(id).await?.1.filter.and_then(|filter| filter.workflow))
    }

    /// The worker id, runtime and contracts of a session that this node knows.
    ///
    /// # Errors
    /// `NO_LEADER` during shutdown.
    pub fn registration(&self, session: &str) -> Result<Option<Register>> {
        Ok(self.router()?.dispatcher.session_identity(session))
    }

    /// The worker that a task token was issued to. `None` if it was never issued.
    ///
    /// # Errors
    /// `NO_LEADER` or `STORAGE_ERROR`, as for any read.
    pub async fn worker_of(&self, token: &str) -> Result<Option<String>> {
        let Some(token) = token.parse::<Token>().ok().filter(|token| is_id(&token.execution_id)) else {
            return Ok(None);
        };
        self.shard(&token.execution_id)?.worker_of(token).await
    }
}
