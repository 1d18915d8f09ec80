//! Combines the backlogs of all shards with the workers of all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use workflow::event::Queue;

use crate::api::{QueueSummary, Queues, Register, TaskVersion};
use crate::error::Result;
use crate::failure::of_storage;
use crate::queries::list::catch_up;
use crate::routing::{LocalReplica, ReadRegistry, Router, ScatterRead};
use crate::storage::read::{self, QueueBacklog};

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<CountBacklogs>();
}

#[derive(Serialize, Deserialize)]
struct CountBacklogs {}

impl ScatterRead for CountBacklogs {
    const NAME: &'static str = "queues.backlogs";
    type Output = Vec<QueueBacklog>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        catch_up(replicas).await?;
        let mut backlogs = Vec::new();
        for replica in replicas {
            let group = replica.group().clone();
            let counted = group.blocking_pool().run(move || read::backlogs(&group)).await;
            backlogs.extend(counted.ok_or_else(|| of_storage("counting the queues failed"))??);
        }
        Ok(backlogs)
    }
}

impl Router {
    pub(crate) async fn queues(self: &Arc<Self>) -> Result<Queues> {
        let mut queues = BTreeMap::<Queue, QueueSummary>::new();
        for backlog in self.scatter(CountBacklogs {}).await?.into_iter().flatten() {
            let summary = queues.entry(backlog.queue.clone()).or_default();
            for (count, tasks, oldest_ms) in [
                (backlog.waiting(), &mut summary.backlog, &mut summary.oldest_age_ms),
                (backlog.running, &mut summary.running, &mut summary.oldest_running_ms),
                (backlog.limited, &mut summary.limited, &mut summary.oldest_limited_ms),
            ] {
                *tasks += count.tasks;
                *oldest_ms = count.oldest_ms.max(*oldest_ms);
                summary.at_least |= count.at_least;
            }
        }
        let (sessions, unreachable_nodes) = self.remote_sessions.all().await;
        // Merge duplicates: every node that a session has contacted reports that session.
        let mut merged = BTreeMap::new();
        for session in &sessions {
            merged.entry(&session.worker_session_id).or_insert((session, 0)).1 += u64::from(session.slots.unwrap_or(0));
        }
        for (session, free_slots) in merged.into_values() {
            add_session(&mut queues, session, free_slots);
        }
        let named = |(Queue { task, version, language }, summary)| QueueSummary {
            task_name: task,
            contract_version: version,
            language,
            ..summary
        };
        Ok(Queues { queues: queues.into_iter().map(named).collect(), unreachable_nodes })
    }

    /// The queues that a worker serves, and the nodes that did not report their workers.
    pub(super) async fn queues_with_workers(&self) -> (BTreeSet<Queue>, Vec<u64>) {
        let (sessions, unreachable_nodes) = self.remote_sessions.all().await;
        let mut queues = BTreeSet::new();
        for session in sessions {
            for TaskVersion { task_name, contract_version } in session.contracts {
                let queue = Queue { task: task_name, version: Some(contract_version), language: None };
                queues.extend([Queue { language: Some(session.runtime.clone()), ..queue.clone() }, queue]);
            }
        }
        (queues, unreachable_nodes)
    }
}

/// Adds a worker session and its free slots to every queue that it serves. A queue for a specific language is listed
/// only while it has tasks, so none is created here.
fn add_session(queues: &mut BTreeMap<Queue, QueueSummary>, session: &Register, free_slots: u64) {
    let add = |summary: &mut QueueSummary| {
        summary.workers += 1;
        summary.free_slots += free_slots;
    };
    for TaskVersion { task_name, contract_version } in &session.contracts {
        let queue = Queue { task: task_name.clone(), version: Some(contract_version.clone()), language: None };
        queues.entry(Queue { language: Some(session.runtime.clone()), ..queue.clone() }).and_modify(add);
        add(queues.entry(queue).or_default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_round_trip;

    #[test]
    fn wire_form_is_stable() {
        assert_eq!(CountBacklogs::NAME, "queues.backlogs");
        assert_round_trip::<CountBacklogs>("{}");
        assert_round_trip::<<CountBacklogs as ScatterRead>::Output>(
            r#"[{"queue":{"task":"t","version":"1.0.0","language":null},"tasks":1,"oldest_age_ms":2}]"#,
        );
    }
}
