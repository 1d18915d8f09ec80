//! Waits until the owner of limit keys has received the requests that any shard has committed (decision 0317).
//!
//! An execution's request shares the commit that creates it. A barrier that begins after one request has arrived
//! therefore ends after those of all older executions have. Keys that are added meanwhile share the next barrier.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use orbit_wire::engine::LimitKey;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use workflow::internal::CollectTree;

use crate::context::Context;
use crate::error::Result;
use crate::limit::address;
use crate::permits::NewestWaiters;
use crate::routing::{Router, ShardClient};
use crate::storage::table;

/// Maximum wait for a shard. It covers an election and a delivery that times out.
const SHARD_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum wait for a shard that has missed the previous barrier, so that its outage does not stop the others.
const UNAVAILABLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Minimum time between barriers, per shard. It caps an owner at 500 reads a second.
const INTERVAL_PER_SHARD: Duration = Duration::from_millis(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Maximum ordered keys per commit of the owner.
const KEYS_MAX: usize = 256;
/// Maximum keys that wait for the next barrier. Further keys ask again when they are due.
const REQUESTED_MAX: usize = 20_000;

#[derive(Default)]
pub(super) struct Barrier {
    unordered: Mutex<NewestWaiters>,
    ordered: Mutex<NewestWaiters>,
    requested: Notify,
    /// Notified while there are ordered keys.
    pub(super) passed: Notify,
}

impl Barrier {
    pub(super) fn request(&self, keys: NewestWaiters) {
        let mut unordered = lock(&self.unordered);
        if !keys.is_empty() && unordered.len() < REQUESTED_MAX {
            unordered.extend(keys);
            self.requested.notify_one();
        }
    }

    /// Takes the keys for one commit.
    pub(super) fn take_ordered(&self) -> NewestWaiters {
        let mut ordered = lock(&self.ordered);
        let taken = std::iter::from_fn(|| ordered.pop_first()).take(KEYS_MAX).collect_tree();
        if !ordered.is_empty() {
            self.passed.notify_one();
        }
        taken
    }

    pub(super) async fn run(&self, router: &Arc<Router>, owner: &Context) {
        let mut timeouts = vec![SHARD_TIMEOUT; router.shard_count().into()];
        loop {
            self.requested.notified().await;
            let (keys, began) = (std::mem::take(&mut *lock(&self.unordered)), Instant::now());
            let addresses =
                &keys.keys().cloned().map(|(limit_id, key)| address(&LimitKey { limit_id, key })).collect_tree();
            let waits = (0..router.shard_count()).zip(timeouts).map(|(source, wait)| async move {
                let received = async {
                    while await_requests(owner, &router.shard_at(source), addresses).await.is_err() {
                        sleep(RETRY_DELAY).await;
                    }
                };
                if timeout(wait, received).await.is_ok() {
                    return SHARD_TIMEOUT;
                }
                if wait == SHARD_TIMEOUT {
                    tracing::warn!(shard = owner.shard, source, "workflow limits go on without an unavailable shard");
                }
                UNAVAILABLE_TIMEOUT
            });
            timeouts = join_all(waits).await;
            lock(&self.ordered).extend(keys);
            self.passed.notify_one();
            sleep_until(began + INTERVAL_PER_SHARD * router.shard_count().into()).await;
        }
    }
}

/// Waits until the owner has received the requests for `addresses` that are now in the outbox of `source`.
async fn await_requests(owner: &Context, source: &ShardClient, addresses: &BTreeSet<String>) -> Result<()> {
    let watermark = |to: &str| owner.group.read(|reader| table::watermark(reader, &table::inbox(to, source.id())));
    let received = addresses.iter().map(|to| Ok((to.clone(), watermark(to)?))).collect::<Result<_>>()?;
    for (to, last) in addresses.iter().zip(source.last_permit_requests(received).await?) {
        while last.is_some() && watermark(to)? < last {
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

fn lock(keys: &Mutex<NewestWaiters>) -> MutexGuard<'_, NewestWaiters> {
    keys.lock().unwrap_or_else(PoisonError::into_inner)
}
