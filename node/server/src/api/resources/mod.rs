//! The operations, with one file per resource. Each file has the operations' specs, their handlers and a `register`
//! function.
//!
//! A new operation has one handler for both protocols; [`queues`] is a short example. Most older operations have
//! different HTTP and gRPC forms. They have one handler per protocol, and both handlers call a shared function.

use super::{Registry, Service};

mod backtests;
mod backups;
pub(crate) mod batches;
pub(crate) mod bootstrap;
pub(crate) mod callbacks;
mod caller;
mod changes;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod commands;
mod correlation;
pub(crate) mod deferrals;
mod effects;
mod erasure;
pub(crate) mod executions;
pub(crate) mod functions;
mod inspection;
mod limits;
mod migrations;
pub(crate) mod node;
mod placement;
mod previews;
mod problems;
mod queues;
mod repeated_start;
mod replies;
mod reruns;
mod restore;
mod retention;
pub(crate) mod runs;
mod schedules;
pub(crate) mod signals;
mod streams;
pub(crate) mod tasks;
mod usage;
mod versions;
mod webhooks;
pub(crate) mod workers;
pub(crate) mod workflows;

/// All operations of a node that belongs to a cluster.
pub(crate) fn all() -> Registry<Service> {
    let mut registry = Registry::new();
    node::register(&mut registry);
    workflows::register(&mut registry);
    executions::register(&mut registry);
    runs::register(&mut registry);
    commands::register(&mut registry);
    signals::register(&mut registry);
    batches::register(&mut registry);
    bootstrap::register(&mut registry);
    cluster::register(&mut registry);
    check::register(&mut registry);
    erasure::register(&mut registry);
    usage::register(&mut registry);
    workers::register(&mut registry);
    tasks::register(&mut registry);
    queues::register(&mut registry);
    backups::register(&mut registry);
    restore::register(&mut registry);
    schedules::register(&mut registry);
    problems::register(&mut registry);
    changes::register(&mut registry);
    inspection::register(&mut registry);
    effects::register(&mut registry);
    retention::register(&mut registry);
    caller::register(&mut registry);
    versions::register(&mut registry);
    migrations::register(&mut registry);
    replies::register(&mut registry);
    reruns::register(&mut registry);
    previews::register(&mut registry);
    backtests::register(&mut registry);
    limits::register(&mut registry);
    streams::register(&mut registry);
    correlation::register(&mut registry);
    deferrals::register(&mut registry);
    functions::register(&mut registry);
    callbacks::register(&mut registry);
    webhooks::register(&mut registry);
    placement::register(&mut registry);
    registry
}
