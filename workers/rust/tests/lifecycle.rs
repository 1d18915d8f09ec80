//! Cancellation, shutdown and overlapping attempts.

use std::future::{pending, ready};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use orbit_sdk::{CancelReason, Context, Event, Failure, Worker};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use crate::support::{connect, dev_node};
use crate::worker::finish;

const TIMED: &str = "
name: timed
version: 1.0.0
tasks: {test.run: {version: 1.0.0}}
steps: [{id: work, task: test.run, timeout: 300ms, retry: {max_attempts: 100, initial_delay: 50ms}}]
result: '${steps.work.output}'
";

#[tokio::test]
async fn a_cancelled_execution_gives_the_reason_requested() {
    let mut node = dev_node().await;
    let (sender, mut started) = mpsc::unbounded_channel();
    node.run(Worker::new(node.address()).task("test.run", "1.0.0", move |_: Value, context| {
        sender.send(context).unwrap();
        pending::<Result<(), Failure>>()
    }));
    let execution = connect(node.address()).await.start("one", json!({})).await.unwrap();
    let context = started.recv().await.unwrap();
    let request = orbit_sdk::api::CancelExecutionRequest {
        execution_id: execution.id().into(),
        force: true,
        ..Default::default()
    };
    node.client().unwrap().stub().cancel_execution(request).await.unwrap();
    context.cancelled().await;
    assert_eq!((context.cancel_reason(), context.is_shutting_down()), (Some(CancelReason::Requested), false));
}

#[tokio::test]
async fn a_checkpoint_at_the_end_of_the_grace_period_reaches_the_next_worker() {
    let node = dev_node().await;
    let client = connect(node.address()).await;
    let start = || client.start("one", json!({})).id("e-1");
    start().await.unwrap();
    let (sender, mut started) = mpsc::unbounded_channel();
    let handler = move |_: Value, context: Context| {
        sender.send(()).unwrap();
        async move {
            context.shutting_down().await;
            context.cancelled().await;
            context.heartbeat_with(format!("{:?}", context.cancel_reason()))?;
            pending::<Result<(), Failure>>().await
        }
    };
    let worker = Worker::new(node.address()).grace(Duration::ZERO).task("test.run", "1.0.0", handler);
    worker.run_until(async move { started.recv().await }).await.unwrap();
    let next = Worker::new(node.address())
        .task("test.run", "1.0.0", |_: Value, context| ready(Ok(context.last_details::<String>().unwrap())));
    assert_eq!(finish(next, start()).await.unwrap(), "Some(Shutdown)");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attempt_is_held_while_an_earlier_one_runs() {
    let node = dev_node().await;
    let client = connect(node.address()).await;
    client.deploy(TIMED).await.unwrap();
    let (first, release) = (Arc::new(OnceLock::<Context>::new()), Arc::new(OnceLock::new()));
    let (context_of_first, released) = (Arc::clone(&first), Arc::clone(&release));
    let handler = move |_: Value, context: Context| {
        if context_of_first.set(context).is_ok() {
            tokio::task::block_in_place(|| released.wait());
        }
        ready(Ok(()))
    };
    let (sender, mut ended) = mpsc::unbounded_channel();
    let running = Arc::clone(&first);
    let worker = Worker::new(node.address()).task("test.run", "1.0.0", handler).on_event(move |event| {
        if let (Event::TaskFinished { failure, .. }, Some(_)) = (event, running.get()) {
            let _ = sender.send(failure.map(|failure| failure.code.clone()));
        }
    });
    let (stop, stopped) = oneshot::channel::<()>();
    let worker = tokio::spawn(worker.run_until(stopped));
    let execution = client.start("timed", json!({})).await.unwrap();
    // A later attempt would succeed at once if it ran.
    let second = ended.recv().await.unwrap();
    release.set(()).unwrap();
    assert_eq!(second.as_deref(), Some("STOPPED"));
    assert_eq!(first.get().unwrap().cancel_reason(), Some(CancelReason::Timeout));
    execution.result::<()>().await.unwrap();
    drop(stop);
    worker.await.unwrap().unwrap();
}
