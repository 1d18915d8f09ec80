//! Graceful shutdown under load: the node notifies its workers, exits cleanly and in time, and loses nothing.

use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::support::World;

const STOP_TIME_MAX: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_under_load_loses_nothing() {
    let mut world = World::new("term");
    let mut node = world.start().await;
    world.load(2).await;
    for _ in 0..3 {
        world.shared.progress(150).await;
        let open = *world.shared.streams.borrow();
        let drained = world.shared.drained.swap(0, Ordering::SeqCst);
        assert_eq!(drained, 0, "streams were drained without SIGTERM");
        let (ended, took) = node.terminate().await;
        println!("{open} streams open, {ended} after {took:?}");
        assert!(ended.code() == Some(0) && took < STOP_TIME_MAX, "{ended} after {took:?}, see {}", world.dir.display());
        world.gone().await;
        let drained = world.shared.drained.swap(0, Ordering::SeqCst);
        assert!(drained >= open, "only {drained} of {open} streams received a drain message");
        node = world.start().await;
    }
    world.finish().await;
    let histories = world.histories().await;
    world.judge(&histories);
    assert!(node.terminate().await.0.success());
    world.clean_up();
}
