//! Decisions that take several commits.

use orbit_raft::disk::{Batch, Disk};

use crate::check::rows;
use crate::support::{close, deploy, eventually, open_with_state, poll, register, settings, start};

const RUNS: u8 = 4;
const UNFINISHED: u8 = 10;

/// A new leader can offer a slot to an execution before it has resumed that execution's decision.
#[tokio::test(flavor = "multi_thread")]
async fn a_stored_split_decision_is_finished_before_the_next_input() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = open_with_state(dir.path(), settings(1)).await;
    deploy(&node, "{name: w, version: 1.0.0, tasks: {work: {version: 1.0.0}}, steps: [{id: s, task: work}]}").await;
    node.start(start("w", "e", "{}")).await.unwrap();
    eventually("eviction", async || (node.awake_executions() == 0).then_some(())).await;

    // The two tables have the same keys.
    let (mut marker, _) = rows(&state, 0, RUNS).remove(0);
    marker[2] = UNFINISHED;
    let mut batch = Batch::default();
    batch.put(marker, vec![1]);
    state.write(batch).unwrap();

    assert_eq!(poll(&node, &register(&node, "w", &["work"]).await).await.execution_id, "e");
    assert_eq!(rows(&state, 0, UNFINISHED), []);
    drop(state);
    close(node).await;
}
