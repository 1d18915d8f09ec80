//! Sets, changes and reads the three limits of the workload.

use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::limit::Rate;
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::POLL_INTERVAL;
use super::workflows::{MUTEX, TASK};
use crate::Request;
use crate::load::{RetryingClient, Shared};

/// The key that has concurrency 0 until all other work has ended.
pub(super) const HELD: &str = "held";
/// The key whose concurrency changes during the faults.
pub(super) const VARIED: &str = "varied";
pub(super) const VARIED_MAX: usize = 2;
pub(super) const RATE: Rate = Rate { key: "paced", per_second: 3, burst: 2 };
/// The concurrency of the rate-limited key. It is high enough that only the rate delays the key's tasks.
pub(super) const RATE_CONCURRENCY: usize = 6;

const KEYED: &str = "keyed";
/// A second limit on all tasks. The other limits must hold while it is created, replaced and deleted.
const OVERALL: &str = "overall";
const CHANGE_INTERVAL: Duration = Duration::from_millis(1_200);

pub(super) struct Operator(RetryingClient);

impl Operator {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        Self(RetryingClient::of(shared, 2))
    }

    async fn set(&mut self, name: &str, settings: Value) {
        let response = self.0.call(&Request::put("set-limit", name, &path(name), settings)).await;
        assert!(response.status == 200, "setting the limit {name}: {response:?}");
    }

    async fn delete(&mut self, name: &str) {
        let response = self.0.call(&Request::delete("delete-limit", name, &path(name))).await;
        assert!(response.status < 300 || response.code() == "LIMIT_NOT_FOUND", "deleting {name}: {response:?}");
    }

    /// Sets the task limit, with these concurrencies for the keys [`HELD`] and [`VARIED`].
    pub(super) async fn set_keyed(&mut self, held: usize, varied: usize) {
        let rate = format!("{}/s", RATE.per_second);
        let mut overrides = json!({HELD: {"concurrency": held}, VARIED: {"concurrency": varied}});
        overrides[RATE.key] = json!({"concurrency": RATE_CONCURRENCY, "rate": rate, "burst": RATE.burst});
        self.set(KEYED, json!({"task": TASK, "key": "input.key", "concurrency": 1, "overrides": overrides})).await;
    }

    pub(super) async fn set_mutex(&mut self, when_full: &str) {
        self.set(MUTEX, json!({"workflow": MUTEX, "key": "input.key", "concurrency": 1, "when_full": when_full})).await;
    }

    pub(super) async fn set_overall(&mut self, concurrency: usize) {
        self.set(OVERALL, json!({"task": "limited.*", "concurrency": concurrency})).await;
    }

    pub(super) async fn delete_overall(&mut self) {
        self.delete(OVERALL).await;
    }

    pub(super) async fn delete_all(&mut self) {
        for name in [KEYED, MUTEX, OVERALL] {
            self.delete(name).await;
        }
    }

    /// Changes the limits until the test ends.
    pub(super) async fn change(&mut self, shared: &Shared, mut rng: SmallRng) {
        while !shared.closing() {
            match rng.random_range(0..8) {
                0..2 => self.set_keyed(0, rng.random_range(1..=VARIED_MAX)).await,
                2..4 => self.set_mutex(["queue", "queue", "skip", "cancel_running"][rng.random_range(0..4)]).await,
                4 => self.set_overall(rng.random_range(2..5)).await,
                // This key expression fails for the tasks of the mutex workflow, so they all get the key `(invalid)`.
                5 => self.set(OVERALL, json!({"task": "limited.*", "key": "input.key", "concurrency": 3})).await,
                6 => {
                    self.set_overall(0).await;
                    sleep(CHANGE_INTERVAL / 2).await;
                    self.delete_overall().await;
                }
                _ => self.delete_overall().await,
            }
            sleep(CHANGE_INTERVAL).await;
        }
    }

    async fn read(&mut self, name: &str) -> Value {
        self.0.call(&Request::get("limit", name, &path(name))).await.body
    }

    pub(super) async fn wait_for_overall_waiter(&mut self) {
        while self.read(OVERALL).await["limit"]["usage"]["waiting"].as_u64() < Some(1) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until no limit has a holder, a waiter or a key.
    pub(super) async fn wait_until_idle(&mut self) {
        let is_idle = |limit: &Value| {
            let usage = &limit["usage"];
            usage["partial"] != true && ["held", "waiting", "keys"].iter().all(|count| usage[count] == 0)
        };
        let list = Request::get("limits", "", "/v1/limits");
        while !self.0.call(&list).await.body["limits"].as_array().is_some_and(|limits| limits.iter().all(is_idle)) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The keys of all limits, with their holders and waiters.
    pub(super) async fn permits(&mut self) -> Value {
        let mut permits = json!({});
        for name in [KEYED, MUTEX, OVERALL] {
            permits[name] = self.read(name).await["keys"].clone();
        }
        permits
    }
}

fn path(name: &str) -> String {
    format!("/v1/limits/{name}")
}
