//! Counts the work of a test whose clock is paused: on the state disks, the peer links and the heap.

use std::alloc::System;

use orbit_test_support::counting::{self, Counts};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

#[global_allocator]
static HEAP: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The work of all nodes while `work` runs. Tasks are counted by their ids, so the test needs its own process.
pub async fn count(work: impl Future<Output = ()>) -> Counts {
    let task_id = || tokio::spawn(async {}).id().to_string().parse::<u64>().unwrap();
    // Let the periodic work that is due at this instant finish.
    for _ in 0..200 {
        tokio::task::yield_now().await;
    }
    counting::take();
    let (first, allocations) = (task_id(), HEAP.stats().allocations);
    work.await;
    Counts { tasks: task_id() - first - 1, allocations: HEAP.stats().allocations - allocations, ..counting::take() }
}
