//! Finds the suspended compensations in an execution's descendants. A cancel waits for them.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};
use workflow::key::{COMPENSATE, Key};
use workflow::state::{Status, Unit, Work};

use crate::error::Result;
use crate::routing::{LocalReplica, Router, ShardRead};
use crate::storage::run_snapshot::RunSnapshot;

/// Maximum executions that are read for one preview.
const EXECUTIONS_MAX: usize = 200;
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Serialize, Deserialize)]
pub(super) struct ReadOpenWork(String);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct OpenWork {
    workflow: String,
    children: Vec<String>,
    /// The first unit whose compensation is suspended.
    suspended: Option<String>,
}

impl ShardRead for ReadOpenWork {
    const NAME: &'static str = "execution.open_work";
    type Output = OpenWork;

    async fn run(&self, replica: &LocalReplica) -> Result<OpenWork> {
        let read = |reader: &Reader<'_>| {
            let run = RunSnapshot::open(reader, &self.0, None)?;
            let mut work = OpenWork { workflow: run.record().workflow.clone(), ..OpenWork::default() };
            let visit = |key: Key, unit: Unit| match (key.strip_prefix(COMPENSATE), &unit.work) {
                (Some(undone), _) if unit.status == Status::Suspended => {
                    work.suspended.get_or_insert_with(|| undone.into());
                }
                (_, Some(Work::Child(child))) if unit.is_in_flight() && work.children.len() < EXECUTIONS_MAX => {
                    work.children.push(child.id.clone());
                }
                _ => {}
            };
            run.visit_units("", |_| true, visit)?;
            Ok(work)
        };
        replica.read_current_rows(read).await
    }
}

impl Router {
    /// One effect per descendant that waits for a redrive of a compensation, as far as they can be read soon.
    pub(crate) async fn held_children(
        self: &Arc<Self>,
        id: &str,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Vec<pb::Effect> {
        let (mut ids, mut effects) = (vec![id.to_owned()], Vec::new());
        let search = async {
            for index in 0..EXECUTIONS_MAX {
                let Some(child) = ids.get(index).cloned() else { break };
                let Ok(work) = self.shard(&child).read(ReadOpenWork(child.clone())).await else { continue };
                ids.extend(work.children);
                let Some(unit) = work.suspended.filter(|_| index > 0) else { continue };
                let name = if may_read(&work.workflow) {
                    format!("the compensation of `{unit}`")
                } else {
                    "a compensation".into()
                };
                let message = format!("waits for a redrive of {name} in the child {child}, where it is suspended");
                effects.push(pb::Effect { kind: "wait".to_owned(), step: None, count: 1, message });
            }
        };
        let _ = tokio::time::timeout(TIMEOUT, search).await;
        effects
    }
}
