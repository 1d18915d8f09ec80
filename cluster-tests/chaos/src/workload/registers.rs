//! Compare-and-set registers on every shard, with a reader and a writer at every node.
//!
//! The other workloads wait for their executions, so a fault soon stalls them. Register clients keep a steady rate, and
//! a reader never switches nodes, so it can detect a stale read on the minority side of a partition.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{join, join_all};
use orbit_harness::load::{RetryingClient, Shared, caller};
use orbit_harness::{Addresses, Client, Outcome, Request};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::cluster::{SHARDS, id_on};
use crate::liveness::record_start;

pub const PREFIX: &str = "register-";
/// A register finishes after this many swaps. Short histories keep the search for a linearization cheap.
const SWAPS: u64 = 12;
const READ_INTERVAL: Duration = Duration::from_millis(125);
const WRITE_INTERVAL: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default, Clone)]
struct Shard {
    /// Number of swaps begun on this shard. Each swap takes the next number as its ticket, which selects the register
    /// and is also the unique value to write.
    tickets: u64,
    /// The newest register whose start was acknowledged.
    newest: Option<u64>,
}

struct Registers {
    shared: Arc<Shared>,
    shards: Mutex<BTreeMap<u64, Shard>>,
}

/// Runs the readers and writers until the workload closes, and then finishes the registers.
pub async fn run(shared: Arc<Shared>, mut random: SmallRng) {
    let nodes = shared.at.borrow().clone();
    let registers = Registers { shared, shards: Mutex::default() };
    let clients = (0..nodes.len()).map(|home| {
        let from_home = nodes.iter().cycle().skip(home).take(nodes.len()).cloned().collect();
        let [reads, writes] = [(); 2].map(|()| SmallRng::from_rng(&mut random));
        join(registers.read(&nodes[home], reads), registers.write(from_home, writes))
    });
    join_all(clients.collect::<Vec<_>>()).await;
    registers.finish().await;
}

fn register_id(shard: u64, number: u64) -> String {
    id_on(shard, &format!("{PREFIX}{shard}-{number}"))
}

fn query(id: &str) -> Request {
    Request::get("query", id, &format!("/v1/executions/{id}/queries/value"))
}

impl Registers {
    fn shards(&self) -> MutexGuard<'_, BTreeMap<u64, Shard>> {
        self.shards.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn client(&self) -> Option<Client> {
        let client = Client::patient(&self.shared.recorder, REQUEST_TIMEOUT);
        client.inspect_err(|error| self.shared.surprise(error.to_string())).ok()
    }

    async fn read(&self, node: &Addresses, mut random: SmallRng) {
        let Some(mut client) = self.client() else { return };
        while !self.shared.closing() {
            sleep(READ_INTERVAL).await;
            let shard = random.random_range(0..SHARDS);
            let Some(number) = self.shards().get(&shard).and_then(|state| state.newest) else { continue };
            let id = register_id(shard, number);
            // Sometimes read the history instead, which shows the swaps as an append-only log.
            let request = if random.random_ratio(1, 8) {
                Request::get("history", &id, &format!("/v1/executions/{id}/history?limit=1000"))
            } else {
                query(&id)
            };
            if let Outcome::Answered { status: status @ 300.., output } = client.call(node, &request).await {
                let node = &node.http;
                self.shared
                    .surprise(format!("I20 {id}: its start was acknowledged, but {node} says {status} {output}"));
            }
        }
    }

    async fn write(&self, nodes: Vec<Addresses>, mut random: SmallRng) {
        let Some(mut client) = self.client() else { return };
        while !self.shared.closing() {
            sleep(WRITE_INTERVAL).await;
            if let Err(surprise) = self.swap(&mut client, &nodes, random.random_range(0..SHARDS)).await {
                self.shared.surprise(surprise);
            }
        }
    }

    /// Performs one swap. Each request is retried until it is answered, because operations with an unknown outcome make
    /// the search for a linearization exponential.
    async fn swap(&self, client: &mut Client, nodes: &[Addresses], shard: u64) -> Result<(), String> {
        let ticket = {
            let mut shards = self.shards();
            let state = shards.entry(shard).or_default();
            state.tickets += 1;
            state.tickets - 1
        };
        let (number, input) = (ticket / SWAPS, json!({"swaps": SWAPS}));
        let id = register_id(shard, number);
        if !self.shared.ledger().starts.contains_key(&id) {
            let started = settle(client, nodes, &id, &Request::start("register", &id, &input)).await?;
            record_start(&self.shared, &id, "register", input, &started);
            self.shards().entry(shard).and_modify(|state| state.newest = state.newest.max(Some(number)));
        }
        let seen = settle(client, nodes, &id, &query(&id)).await?;
        let path = format!("/v1/executions/{id}/signals/swap?dedup_id={ticket}");
        let swap = Request::post("signal", &id, &path, json!({"from": seen["value"], "to": ticket}));
        settle(client, nodes, &id, &swap).await.map(drop)
    }

    /// Waits for all registers to end. A register that received all its swaps must complete by itself. Each shard's
    /// last register is cancelled if it received fewer.
    async fn finish(&self) {
        let (shards, mut client) = (self.shards().clone(), RetryingClient::of(&self.shared, 0));
        for (shard, Shard { tickets, .. }) in shards {
            if !tickets.is_multiple_of(SWAPS) {
                caller::cancel(&self.shared, &mut client, &register_id(shard, tickets / SWAPS)).await;
            }
            for number in 0..tickets.div_ceil(SWAPS) {
                caller::follow(&self.shared, &mut client, &register_id(shard, number)).await;
            }
        }
    }
}

/// Sends the request to each node in turn until one answers. It has no timeout of its own, because the run's liveness
/// bound limits the wait.
async fn settle(client: &mut Client, nodes: &[Addresses], id: &str, request: &Request) -> Result<Value, String> {
    loop {
        match client.settle(nodes, request, REQUEST_TIMEOUT * 30).await {
            Ok((200 | 201, body)) => return Ok(body),
            Ok((status, body)) => return Err(format!("I20 {id}: {request:?} got {status} {body}")),
            Err(_) => {}
        }
    }
}
