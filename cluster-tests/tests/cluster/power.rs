//! All nodes are killed at once, as in a power failure. Workers keep their tasks and reconnect to the first node that
//! returns. None of those tasks is dispatched again.

use std::sync::Arc;

use futures::future::join_all;
use orbit_harness::load::RetryingClient;
use orbit_harness::{Plan, Worker};
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::scene::{Scene, launch, until, world};
use crate::support::caller;

/// Tasks that the two workers hold when the nodes are killed.
const TASKS: usize = 40;

const DOCUMENT: &str = "
name: hold
version: 1.0.0
tasks: {do.hold: {version: 1.0.0}}
steps: [{id: hold, task: do.hold}]
";

#[test]
fn tasks_in_flight_are_not_redelivered_after_all_nodes_crash() {
    let world = world("power");
    world.run(async |world| {
        let mut scene = Scene::quiet(world).await;
        scene.load.deploy(DOCUMENT).await;
        let shared = Arc::clone(&scene.load.shared);
        let mut workers = JoinSet::new();
        let back = watch::Sender::new(false);
        for number in 0..2 {
            let until = back.subscribe();
            let plan = move |_: &_| Plan { until: Some(until.clone()), ..Plan::default() };
            let worker = Worker::new(&format!("holder-{number}"), &[("do.hold", "1.0.0")]).slots(TASKS / 2).plan(plan);
            workers.spawn(worker.stream(Arc::clone(&shared.notebook), shared.at.subscribe()));
        }
        let ids: Vec<_> = (0..TASKS).map(|number| format!("hold-{number}")).collect();
        let mut client = RetryingClient::of(&shared, 0);
        for id in &ids {
            caller::start(&shared, &mut client, id, "hold", &json!({})).await;
        }
        until("workers hold everything", async || shared.ledger().tasks.len() == TASKS).await;

        let killed = join_all(scene.nodes.iter().map(|node| node.kill())).await;
        assert!(killed.iter().all(|status| status.as_ref().unwrap().code().is_none()), "{killed:?}");
        world.start_all(&launch()).await.unwrap_or_else(|error| panic!("{error}"));
        back.send_replace(true);

        for id in &ids {
            caller::follow(&shared, &mut client, id).await;
        }
        let ledger = shared.ledger().clone();
        assert_eq!(ledger.tasks.len(), TASKS, "tasks were redelivered: {:#?}", ledger.tasks);
        assert!(ledger.tasks.values().all(|task| task.answered == Some(true)), "{:#?}", ledger.tasks);
        workers.shutdown().await;
        scene.end().await;
    });
}
