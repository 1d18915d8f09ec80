//! Records which execution has taken over this one's work (decision 0320).

use orbit_wire::node::SetSuccessor;

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::decide::not_found;
use crate::error::{Code, Error, Result};

impl ExecutionActorState {
    /// A compare-and-set, so that only one of several concurrent reruns follows this execution.
    pub(super) fn set_successor(&mut self, request: SetSuccessor, commit: &mut CommitBatch) -> Result<()> {
        let SetSuccessor { expected_id, expected_seq, mut successor, releases } = request;
        let loaded = self.loaded.as_mut().ok_or_else(|| not_found(&self.id))?;
        let current = loaded.notes.successor.as_ref().map(|next| &next.execution_id);
        let is_repeat = current == successor.as_ref().map(|next| &next.execution_id);
        if !is_repeat && current != expected_id.as_ref()
            || expected_seq.is_some_and(|seq| seq != loaded.run.state().head.seq)
        {
            let message = format!("execution {} has just been rerun or redriven; retry the request", self.id);
            return Err(Error::new(Code::Overloaded, message));
        }
        if let Some(new) = successor.as_mut().filter(|link| link.linked_at_seq == 0) {
            let reserved = loaded.notes.successor.as_ref().filter(|link| is_repeat && link.is_pending);
            new.linked_at_seq = reserved.map_or(loaded.run.state().head.seq, |link| link.linked_at_seq);
        }
        loaded.notes.released_reruns += u32::from(releases && !is_repeat);
        (loaded.notes.successor, loaded.notes.is_changed) = (successor, true);
        // A successor takes over open items.
        let number = loaded.number;
        let mark = self.ledger_mark(number, commit);
        commit.extra_writes.extend(mark);
        Ok(())
    }

    /// Refuses a redrive if a rerun may undo this execution's work, or if nobody would see a warning.
    pub(super) fn check_successor(&self, skips_superseded: bool) -> Result<()> {
        // An execution that is still running has handed no work to its successor.
        let loaded = self.loaded.as_ref().filter(|loaded| skips_superseded || loaded.run.state().is_over());
        let Some(next) = loaded.and_then(|loaded| loaded.notes.successor.as_ref()) else { return Ok(()) };
        crate::failure::superseded(&self.id, next, skips_superseded).map_or(Ok(()), Err)
    }
}
