//! Results that race with the end of their run.

use orbit_actors::api::{Complete, Task};

use crate::support::{begin, close, deploy, json, open, poll, register, settings, start};

const RACE: &str = "
name: race
version: 1.0.0
tasks: {first: {version: 1.0.0}, second: {version: 1.0.0}}
steps:
  - {id: first, task: first}
  - {id: second, task: second}
  - {id: again, after: [first], continue_as_new: {input: {}}}
";

#[tokio::test]
async fn result_queued_behind_a_continue_as_new_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let node = open(home.path(), settings(1)).await;
    deploy(&node, RACE).await;
    begin(&node, start("race", "a", "{}")).await;
    let take = async |name| poll(&node, &register(&node, name, &[name]).await).await;
    let (first, second) = (take("first").await, take("second").await);
    let complete = |task: Task| node.complete(Complete { token: task.token, output: json("1"), ..Complete::default() });
    // On one thread, both results are queued before the execution decides.
    let (first, second) = tokio::try_join!(biased; complete(first), complete(second)).unwrap();
    assert_eq!((first.accepted, second.accepted), (true, false));
    close(node).await;
}
