//! Loops that run on the leader of a Raft group.
//!
//! - `outbox_sender`: delivers messages between executions; `outbox_lanes`: chooses the next ones
//! - `retention`: deletes expired runs, signals and batches; `change_retention`: the same for the change feed
//! - `batch_runner`: runs batch operations; `batch_action`: applies one to a chunk of executions
//! - `scheduler`: fires due schedules
//! - `permit_owner`: grants the permits of limits; `claim_reviewer`: applies new limits to existing work
//! - `permit_barrier`: waits for the permit requests that are under way
//! - `problem_indexer`: builds the problem index, and removes its stale marks
//! - `ledger_indexer`: folds the runs that may have an open item
//! - `registration_pruner`: deletes the registrations of ended worker sessions
//! - `clock_recorder`: records that the cluster runs, so that a jump of its time shows
//! - `resume_barrier`: holds the timers of a resumed cluster until its waiting messages have arrived, on every node
//! - `stall_detector`: finds due work that does not happen
//! - `trace_exporter`: derives spans from the log; `activity_recorder`: stores the counts for charts
//!
//! The first three loops and the timers all draw on the node's budget for background work.

use std::sync::Arc;

use tokio::task::JoinHandle;

use crate::routing::Router;
use crate::settings::Settings;
use crate::shard::Shard;
use crate::task::spawn_boxed;

pub(crate) mod activity_recorder;
pub(crate) mod batch_action;
mod batch_runner;
mod batch_selection;
mod change_retention;
mod claim_reviewer;
mod clock_recorder;
mod ledger_indexer;
mod outbox_lanes;
mod outbox_sender;
mod permit_barrier;
mod permit_owner;
mod problem_indexer;
mod registration_pruner;
mod resume_barrier;
mod retention;
mod scheduler;
mod stall_detector;
pub(crate) mod trace_exporter;

/// Starts the loops of a replica. They run until they are aborted.
pub(crate) fn spawn_for_replica(router: &Arc<Router>, shard: &Arc<Shard>, settings: &Settings) -> Vec<JoinHandle<()>> {
    let mut tasks = vec![
        spawn_boxed(retention::run(Arc::clone(router), Arc::clone(shard))),
        spawn_boxed(outbox_sender::run(Arc::clone(router), Arc::clone(shard))),
        spawn_boxed(batch_runner::run(Arc::clone(router), Arc::clone(shard), settings.batch_rate)),
        spawn_boxed(scheduler::run(Arc::clone(router), Arc::clone(shard))),
        spawn_boxed(permit_owner::run(Arc::clone(router), Arc::clone(shard))),
        spawn_boxed(claim_reviewer::run(Arc::clone(shard))),
        spawn_boxed(change_retention::run(Arc::clone(shard))),
        spawn_boxed(stall_detector::run(Arc::clone(shard))),
        spawn_boxed(activity_recorder::run(Arc::clone(router), Arc::clone(shard))),
        spawn_boxed(problem_indexer::run(Arc::clone(shard))),
        spawn_boxed(ledger_indexer::run(Arc::clone(router), Arc::clone(shard))),
    ];
    let tracing = shard.context.telemetry.tracing.clone();
    tasks.extend(tracing.map(|tracing| spawn_boxed(trace_exporter::run(Arc::clone(shard), tracing))));
    tasks
}

/// Starts the loops of the metadata group. They run until they are aborted.
pub(crate) fn spawn_for_metadata(router: &Arc<Router>) -> Vec<JoinHandle<()>> {
    vec![
        spawn_boxed(registration_pruner::run(Arc::clone(router))),
        spawn_boxed(clock_recorder::run(Arc::clone(router))),
        spawn_boxed(resume_barrier::run(Arc::clone(router))),
    ]
}
