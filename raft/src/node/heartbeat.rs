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

use std::sync::{PoisonError, Weak};
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::async_runtime::Instant;

use super::Groups;
use crate::environment::Environment;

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
