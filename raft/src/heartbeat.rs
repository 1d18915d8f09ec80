//! Sends the heartbeats of all groups that this node leads at the same time.
//!
//! ```text
//!   group 1 ──♥───────♥───────♥──           group 1 ──♥────────♥──
//!   group 2 ────♥───────♥───────♥    ═▶     group 2 ──♥────────♥──   one message per peer
//!   group 3 ♥───────♥───────♥────           group 3 ──♥────────♥──
//! ```
//!
//! With a timer per group, each heartbeat would be a separate message and a wake-up on both nodes. One node-wide timer
//! lets the [`network`](crate::network) batch them. The timer skips a group whose queue is full instead of waiting for
//! it. Such a group is busy sending appends, so its followers need no heartbeat.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::async_runtime::Instant;

use crate::group::Group;
use crate::node::Environment;
use crate::types::GroupId;

pub(crate) type Groups<E> = Mutex<BTreeMap<GroupId, Group<E>>>;

/// Records that a follower has heard from its leader.
#[derive(Debug, Clone, Default)]
pub(crate) struct LeaderContact(Arc<AtomicBool>);

impl LeaderContact {
    pub(crate) fn record(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Returns true if there was contact since the last call.
    pub(crate) fn take(&self) -> bool {
        self.0.swap(false, Ordering::Relaxed)
    }
}

/// Triggers heartbeats until the groups are dropped.
pub(crate) async fn beat<E: Environment>(groups: Weak<Groups<E>>, every: Duration) {
    let mut next = <E::Runtime as AsyncRuntime>::Instant::now();
    loop {
        next = (next + every).max(<E::Runtime as AsyncRuntime>::Instant::now());
        E::Runtime::sleep_until(next).await;
        let Some(groups) = groups.upgrade() else { return };
        for group in groups.lock().unwrap_or_else(PoisonError::into_inner).values() {
            group.beat();
        }
    }
}
