//! Keeps a finished child while a redrive of an ancestor has yet to continue it (L8).
//!
//! A redrive can wait for a limit or a resume. A child that vanished meanwhile would start again with new idempotency
//! keys, although the redrive has announced no repeat.

use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};
use workflow::event::Parent;
use workflow::state::{RunStatus, Status, Work};

use super::{LocalReplica, ReadRegistry, Router, ShardRead};
use crate::error::{Code, Error, Result};
use crate::format;
use crate::storage::run_snapshot::RunSnapshot;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<FindRedrive>();
}

impl Router {
    /// The ancestor whose redrive will continue this execution, if any.
    pub(crate) async fn awaiting_ancestor(self: &Arc<Self>, id: &str) -> Result<Option<String>> {
        // The id of a child has a dot. Nodes that lack this format also lack the read.
        if !id.contains('.') || self.formats.current() < format::LEDGER {
            return Ok(None);
        }
        let mut id = id.to_owned();
        let mut child = None;
        loop {
            match self.shard(&id).read(FindRedrive { id: id.clone(), child }).await {
                Ok(Finding::Awaits) => return Ok(Some(id)),
                Ok(Finding::Depends(parent)) => {
                    child = Some((std::mem::replace(&mut id, parent.execution_id.clone()), parent));
                }
                Err(error) if error.code != Code::NotFound => return Err(error),
                Ok(Finding::None) | Err(_) => return Ok(None),
            }
        }
    }

    pub(crate) async fn refuse_awaited_child(self: &Arc<Self>, id: &str) -> Result<()> {
        let Some(ancestor) = self.awaiting_ancestor(id).await? else { return Ok(()) };
        let message =
            format!("a redrive of {ancestor} will continue {id}; retry after that, or once {ancestor} has ended");
        Err(Error::new(Code::ExecutionRunning, message))
    }
}

/// Examines one execution on the way from a child to its root.
#[derive(Serialize, Deserialize)]
struct FindRedrive {
    id: String,
    /// The previous execution on that way, with the attempt of this one that has addressed it last.
    child: Option<(String, Parent)>,
}

#[derive(Serialize, Deserialize)]
enum Finding {
    /// No redrive will continue the child.
    None,
    /// This execution is about to continue it.
    Awaits,
    /// The parent to examine next. The child is continued only if a redrive continues this execution.
    Depends(Parent),
}

impl ShardRead for FindRedrive {
    const NAME: &'static str = "execution.find_redrive";
    type Output = Finding;

    async fn run(&self, replica: &LocalReplica) -> Result<Finding> {
        replica.read_current_rows(|reader| self.find(reader)).await
    }
}

impl FindRedrive {
    fn find(&self, reader: &Reader<'_>) -> Result<Finding> {
        let run = RunSnapshot::open(reader, &self.id, None)?;
        let head = run.head();
        let is_open = head.status == RunStatus::Running;
        let depends = head.parent.clone().filter(|_| !is_open).map_or(Finding::None, Finding::Depends);
        let Some((child_id, link)) = &self.child else { return Ok(depends) };
        if (head.first_created_at_ms, head.run) != (link.created_at_ms, link.run) {
            return Ok(Finding::None);
        }
        let unit = run.unit(&link.step)?;
        let unit = unit.filter(|unit| matches!(&unit.work, Some(Work::Child(child)) if child.id == *child_id));
        Ok(match unit.map(|unit| (unit.status, unit.attempt)) {
            None | Some((Status::Succeeded, _)) => Finding::None,
            Some((Status::Redriven, _)) if is_open => Finding::Awaits,
            Some((Status::Scheduled, attempt)) if is_open && attempt > link.attempt => Finding::Awaits,
            _ if head.status == RunStatus::Completed => Finding::None,
            _ => depends,
        })
    }
}
