//! Spares learners the heartbeats that confirm reads.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::async_runtime::WatchReceiver;

use crate::environment::{Environment, Raft};
use crate::member::MemberId;

type IsVoter = Box<dyn Fn(MemberId) -> bool + Send + Sync>;

/// Limits each learner of a group to one heartbeat per interval.
///
/// openraft sends a heartbeat to all members for each ReadIndex, although only voters can confirm the leadership. Most
/// nodes are learners of the metadata group, so the cost of a read would grow with the cluster.
#[derive(Default)]
pub(crate) struct LearnerThrottle {
    interval: AtomicU64,
    is_voter: OnceLock<IsVoter>,
}

impl LearnerThrottle {
    /// Starts following the group's membership.
    pub(crate) fn watch<E: Environment>(&self, raft: &Raft<E>) {
        let metrics = raft.server_metrics();
        let is_voter: IsVoter = Box::new(move |member| {
            let now = metrics.borrow_watched();
            now.membership_config.membership().get_joint_config().iter().any(|set| set.contains(&member))
        });
        self.is_voter.get_or_init(|| is_voter);
    }

    pub(crate) fn next_interval(&self) {
        self.interval.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns true if `target` should get a heartbeat now. `last` holds the number of the interval in which `target`
    /// last got one.
    pub(crate) fn allows(&self, target: MemberId, last: &mut Option<u64>) -> bool {
        let interval = self.interval.load(Ordering::Relaxed);
        last.replace(interval) != Some(interval) || self.is_voter.get().is_none_or(|is_voter| is_voter(target))
    }
}
