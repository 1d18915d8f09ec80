//! The workflow or worker that a resource belongs to, for access control.

use orbit_proto::engine::StartRecord;
use orbit_raft::Environment;
use orbit_raft::state_store::key;
use workflow::command::Token;
use workflow::event::Event;

use super::{Engine, batches, is_id};
use crate::api::Register;
use crate::error::Result;
use crate::failure::of_storage;
use crate::{history, read, table};

impl<E: Environment> Engine<E> {
    /// The workflow of an execution.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn workflow_of(&self, id: &str) -> Result<String> {
        let (shard, _) = self.read(id).await?;
        let row = shard.context.group.read(|reader| reader.get(&table::start(id))).map_err(of_storage)?;
        let row = row.ok_or_else(|| read::not_found(id, None))?;
        Ok(table::decode::<StartRecord>("starts", &row).map_err(of_storage)?.workflow)
    }

    /// The workflow that a batch's filter names, if any.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn workflow_of_batch(&self, id: &str) -> Result<Option<String>> {
        let (shard, _) = self.read(id).await?;
        Ok(batches::read(&shard, id)?.1.filter.and_then(|filter| filter.workflow))
    }

    /// The worker id, runtime and contracts of a session that this node knows.
    ///
    /// # Errors
    /// `NO_LEADER` during shutdown.
    pub fn registration(&self, session: &str) -> Result<Option<Register>> {
        Ok(self.running()?.desk.session_identity(session))
    }

    /// The worker that a task token was issued to. `None` if it was never issued.
    ///
    /// # Errors
    /// Those of all reads.
    pub async fn worker_of(&self, token: &str) -> Result<Option<String>> {
        let Some(token) = token.parse::<Token>().ok().filter(|token| is_id(&token.execution_id)) else {
            return Ok(None);
        };
        let shard = self.running()?.shard(&token.execution_id);
        let local = || {
            let key = key::event(token.execution_id.as_bytes(), token.run, token.seq);
            let Some(row) = shard.context.group.read(|reader| reader.get(&key)).map_err(of_storage)? else {
                return Ok(None);
            };
            Ok(match history::decode(token.seq, &row).map_err(of_storage)?.event {
                Event::StepDispatched(event) if event.token == token.to_string() => Some(event.worker_id),
                _ => None,
            })
        };
        // Events never change, so only a miss needs an up-to-date replica.
        match local()? {
            Some(worker) => Ok(Some(worker)),
            None => self.read(&token.execution_id).await.and_then(|_| local()),
        }
    }
}
