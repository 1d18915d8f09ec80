//! Responds to requests that are still running shortly before a stopping node closes its connections.
//!
//! Without a quorum, a request waits for a leader for longer than the node waits for the request.

use std::time::Duration;

use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;

use super::Service;
use super::caller::Action;
use super::permission::Permission;

/// Time that requests get once the node is closing. It must be shorter than the listeners' drain timeout.
pub(crate) const REQUEST_GRACE: Duration = Duration::from_secs(4);

impl<E: Environment> Service<E> {
    /// Awaits a request's response, or returns an error that sends the caller to another node.
    pub(super) async fn before_shutdown<T>(
        &self,
        permission: Permission,
        response: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let deadline = async {
            self.closing().await;
            tokio::time::sleep(REQUEST_GRACE).await;
        };
        tokio::select! {
            biased;
            response = response => response,
            () = deadline => Err(match permission {
                Permission::Audited(..) | Permission::Needs(Action::Work) => {
                    Error::new(Code::OutcomeUnknown, "this node shut down before the outcome of the request was known")
                }
                _ => Error::new(Code::NoLeader, "this node is shutting down; try another node"),
            }),
        }
    }
}
