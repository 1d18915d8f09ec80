//! A queue row that no execution wants holds up no other task.

use orbit_raft::Storage;

use crate::check::{put, rows};
use crate::support::{begin, close, complete, deploy, open, open_with_state, poll, register, settings, start};

const READY_TABLE: u8 = 7;
const JOB: &str = "{name: job, version: 1.0.0, tasks: {work: {version: 1.0.0}}, steps: [{id: work, task: work}]}";

#[tokio::test(flavor = "multi_thread")]
async fn orphan_queue_rows_are_deleted_and_later_tasks_run() {
    let home = tempfile::tempdir().unwrap();
    let (node, state) = open_with_state(home.path(), settings(1)).await;
    deploy(&node, JOB).await;
    for id in ["cancelled", "deleted", "paused", "healthy"] {
        begin(&node, start("job", id, "{}")).await;
    }
    let queued = rows(&state, 0, READY_TABLE);
    for id in ["cancelled", "deleted"] {
        node.cancel(id, "", true).await.unwrap();
    }
    node.delete("deleted").await.unwrap();
    node.pause("paused").await.unwrap();
    drop(state);
    close(node).await;
    let storage = Storage::open(home.path(), None).unwrap();
    queued.iter().for_each(|(key, row)| put(&storage.state, key, Some(row)));
    drop(storage);

    let node = open(home.path(), settings(1)).await;
    assert_ne!(node.check().unwrap(), [""; 0]);
    let worker = register(&node, "w", &["work"]).await;
    for id in ["healthy", "paused"] {
        node.resume(id).await.unwrap();
        let task = poll(&node, &worker).await;
        assert_eq!(task.execution_id, id);
        complete(&node, &task, "1").await;
    }
    close(node).await;
}
