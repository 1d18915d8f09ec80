//! Detects the failure of a group.

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;

use super::Group;
use crate::disk::FatalHook;
use crate::environment::Environment;
use crate::runtime::spawn_boxed;

/// Calls the fatal hook if the group fails internally. Otherwise the group would stay unresponsive on a node that looks
/// alive. A restarted process recovers from disk.
pub(crate) fn watch_failure<E: Environment>(group: &Group<E>, fatal: FatalHook) {
    let id = group.id();
    let mut metrics = group.raft().server_metrics();
    let group = group.downgrade();
    spawn_boxed::<E::Runtime>(async move {
        while metrics.changed().await.is_ok() {}
        // A group that was deleted, or whose handles have all been dropped, was stopped deliberately.
        let Some(group) = group.upgrade().filter(|group| !group.is_deleted()) else { return };
        match group.raft().is_initialized().await {
            Ok(_) | Err(Fatal::Stopped) => {}
            Err(error) => fatal.raise(format!("group {id} has failed: {error}")),
        }
    });
}
