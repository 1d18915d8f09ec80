//! Actions that permissions refer to, and the caller argument of the service.

use orbit_actors::error::Result;

/// The caller argument of the [`Service`](super::Service) methods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// Has all rights of the service handle.
    Open,
}

/// Placeholder argument of service methods. The service handle carries the real caller.
pub(super) const CALLER: Caller = Caller::Open;

impl std::fmt::Display for Caller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Open => f.write_str("open"),
        }
    }
}

/// What is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Registering workflows.
    Deploy,
    /// Starting executions.
    Start,
    /// Finding executions and workflows.
    List,
    /// Looking at one.
    Read,
    /// Telling executions something.
    Signal,
    /// Asking executions what their queries give.
    Query,
    /// Stopping executions.
    Cancel,
    /// Halting executions, and letting them go on.
    Pause,
    /// Letting what has failed go on.
    Redrive,
    /// Removing executions that are over.
    Delete,
    /// Getting tasks and reporting results.
    Work,
    /// Looking at the node.
    Inspect,
    /// Changing the nodes of the cluster.
    Administer,
}

/// Checks a [`Caller`]. Requests over HTTP and gRPC are checked against the permission table instead.
///
/// # Errors
/// None: [`Caller::Open`] may do everything.
pub fn authorize(caller: Caller, action: Action) -> Result<()> {
    match (caller, action) {
        (Caller::Open, _) => Ok(()),
    }
}
