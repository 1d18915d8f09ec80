//! Maps each operation to its handler.

use axum::response::Response;
use orbit_actors::error::Result;
use orbit_raft::Environment;

use super::call::Call;
use super::route::Operation;
use super::{admin, batch, cluster, command, executions, node, workers, workflows};
use crate::gateway::Service;

/// Runs the handler of a request. There is no catch-all arm, so an operation without a handler does not compile.
#[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
pub(super) async fn run<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    match call.operation() {
        Operation::Health => node::health(service, call),
        Operation::Metrics => node::metrics(service, call).await,
        Operation::OpenApi => node::openapi(call),
        Operation::Deploy => workflows::deploy(service, call).await,
        Operation::Workflows => workflows::list(service, call).await,
        Operation::LatestWorkflow => workflows::get(service, call, None).await,
        Operation::Workflow => workflows::get(service, call, Some(call.path("version"))).await,
        Operation::Start => executions::start(service, call).await,
        Operation::List => executions::list(service, call).await,
        Operation::Count => executions::count(service, call).await,
        Operation::Show => executions::show(service, call).await,
        Operation::Units => executions::units(service, call).await,
        Operation::Input => executions::input(service, call).await,
        Operation::Output => executions::output(service, call).await,
        Operation::History => executions::history(service, call).await,
        Operation::Runs => executions::runs(service, call).await,
        Operation::Wait => executions::wait(service, call).await,
        Operation::Cancel => command::cancel(service, call).await,
        Operation::Signal => command::signal(service, call).await,
        Operation::SignalWithStart => command::signal_with_start(service, call).await,
        Operation::Query => command::query(service, call).await,
        Operation::Pause => command::pause(service, call).await,
        Operation::Resume => command::resume(service, call).await,
        Operation::Redrive => command::redrive(service, call).await,
        Operation::Delete => command::delete(service, call).await,
        Operation::StartBatch => batch::start(service, call).await,
        Operation::Batch => batch::get(service, call).await,
        Operation::StopBatch => batch::stop(service, call).await,
        Operation::Cluster => cluster::get(service, call).await,
        Operation::Init => cluster::init(service, call).await,
        Operation::Plan => cluster::plan(service, call).await,
        Operation::Transfer => cluster::transfer(service, call).await,
        Operation::Leave => cluster::leave(service, call).await,
        Operation::Raise => cluster::upgrade_format(service, call).await,
        Operation::Drain => cluster::drain(service, call).await,
        Operation::Check => admin::check(service, call).await,
        Operation::Workers => workers::list(service, call).await,
        Operation::Register => workers::register(service, call).await,
        Operation::Heartbeat => workers::heartbeat(service, call).await,
        Operation::Poll => workers::poll(service, call).await,
        Operation::Unregister => workers::unregister(service, call).await,
        Operation::Complete => workers::complete(service, call).await,
        Operation::Fail => workers::fail(service, call).await,
        Operation::TaskHeartbeat => workers::task_heartbeat(service, call).await,
    }
}
