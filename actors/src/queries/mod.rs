//! Reads that compute an answer, or combine those of several shards. Each is a `ShardRead` or a `ScatterRead`, so
//! `routing` decides on which node it runs.
//!
//! - `history`: pages of events; `reply`: the reply to a signal; `workflow_query`: the queries of a document
//! - `inspection`: the explanation and the units of a run
//! - `migration`: migrations, previews, reruns and backtests; `descendants`: finds and deletes children
//! - `list`: lists and counts over all shards; `usage`: the totals of each workflow
//! - `schedules`, `deliveries`: lists of schedules and of webhook deliveries; `correlation`: keyed signals
//! - `limits`: the holders and waiters of limits; `queues`: backlog and workers per task
//! - `undelivered`: the messages that a resume waits for; `changes`: the change feed

use crate::routing::ReadRegistry;

pub(crate) mod changes;
mod correlation;
mod deliveries;
mod descendants;
mod history;
mod inspection;
pub(crate) mod ledger;
mod limits;
pub(crate) mod list;
pub(crate) mod migration;
mod queues;
pub(crate) mod reply;
mod schedules;
mod undelivered;
mod usage;
pub(crate) mod workflow_query;

/// Adds the reads of this layer.
pub(crate) fn register(reads: &mut ReadRegistry) {
    changes::register(reads);
    correlation::register(reads);
    deliveries::register(reads);
    descendants::register(reads);
    history::register(reads);
    inspection::register(reads);
    ledger::register(reads);
    limits::register(reads);
    list::register(reads);
    migration::register(reads);
    queues::register(reads);
    reply::register(reads);
    schedules::register(reads);
    undelivered::register(reads);
    usage::register(reads);
    workflow_query::register(reads);
}
