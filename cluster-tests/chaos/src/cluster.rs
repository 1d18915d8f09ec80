//! The cluster under test: its node processes, and the operator's requests to them.
//!
//! These requests are not part of the client history.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use orbit_harness::load::Shared;
use orbit_harness::{Config, Launch, Node, NodeOptions, Recorder, World};
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use crate::error::{Deadline, Error, Result};
use crate::moves;
use crate::nemesis::{clock, disk};
use crate::schedule::Schedule;
use crate::settings::Settings;

pub const SHARDS: u64 = 4;
const VOTERS_PER_SHARD: usize = 3;
/// The number of hash slots that the shards divide between them.
const SLOTS: u64 = 4096;
/// Log entries between snapshots. The number is low, so that a lagging node has to install a snapshot.
const SNAPSHOT_EVERY: &str = "200";
const HEALTH_TIMEOUT: Duration = Duration::from_secs(1);
/// The request timeout. It exceeds the 20 seconds that a node may take to answer a `leave` request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// An execution id that starts with `prefix` and belongs to `shard`.
pub fn id_on(shard: u64, prefix: &str) -> String {
    let mut ids = (0_u64..).map(|number| format!("{prefix}-{number}"));
    ids.find(|id| xxh3_64(id.as_bytes()) % SLOTS * SHARDS / SLOTS == shard).unwrap_or_default()
}

/// The elements of a JSON array. Empty if the value is not an array.
pub fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

pub fn names(nodes: &[Node]) -> Vec<String> {
    nodes.iter().map(|node| node.name().to_owned()).collect()
}

/// The binary that a node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    Previous,
    Current,
}

#[derive(Debug)]
pub struct Cluster {
    pub nodes: Vec<Node>,
    /// The state that clients and workers share, including the record of their operations and responses.
    pub shared: Arc<Shared>,
    pub settings: Settings,
    pub moves: bool,
    failpoint: Option<String>,
    versions: Mutex<BTreeMap<String, Version>>,
    http: reqwest::Client,
    start: Instant,
}

impl Cluster {
    /// Creates the nodes without starting them.
    pub fn new(world: &World, schedule: &Schedule, settings: &Settings) -> Result<Self> {
        let names: Vec<_> = (1..=schedule.nodes).map(|number| format!("n{number}")).collect();
        let options = NodeOptions::new().disk(schedule.disk());
        let options = options.config(Config::new().with("cluster.shards", SHARDS.cast_signed()));
        let nodes = world.add_cluster(&names.iter().map(String::as_str).collect::<Vec<_>>(), &options)?;
        nodes.iter().try_for_each(|node| clock::set_offset(node, 0))?;
        let start = Instant::now();
        let recorder = Recorder::timed(&world.dir().join("operations.jsonl"), move || start.elapsed())?;
        let shared = Arc::new(Shared::new(recorder, None));
        shared.at.send_replace(nodes.iter().map(Node::addresses).collect());
        // Disable pooling, because a pooled connection can outlive its node.
        let http = orbit_harness::http_builder().pool_max_idle_per_host(0).timeout(REQUEST_TIMEOUT).build();
        let http = http.map_err(|error| Error::Harness(error.to_string()))?;
        let version = if schedule.upgrades() { Version::Previous } else { Version::Current };
        let versions = Mutex::new(names.into_iter().map(|name| (name, version)).collect());
        let failpoint = schedule.failpoint.clone();
        Ok(Self { nodes, shared, settings: settings.clone(), moves: schedule.moves, failpoint, versions, http, start })
    }

    /// The time on the clock of the client history.
    pub fn now_ns(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// The deadline for progress: now plus the `liveness_bound` setting.
    pub fn deadline(&self) -> Deadline {
        Deadline::after(self.settings.bound())
    }

    /// A deadline three times as long as [`deadline`](Self::deadline). It is used for operator actions, which another
    /// active fault may block.
    pub fn long_deadline(&self) -> Deadline {
        Deadline::after(3 * self.settings.bound())
    }

    pub async fn bootstrap(&self) -> Result<()> {
        self.nodes.iter().try_for_each(|node| self.start(node))?;
        let (first, deadline) = (&self.nodes[0], self.deadline());
        while !matches!(self.post(first, "/v1/cluster/init", json!({})).await, Some((200, _))) {
            ensure_running(first)?;
            deadline.retry(first.name(), "the cluster is initialised").await?;
        }
        self.stable().await
    }

    pub fn version(&self, node: &Node) -> Version {
        let versions = self.versions.lock().unwrap_or_else(PoisonError::into_inner);
        versions.get(node.name()).copied().unwrap_or(Version::Current)
    }

    /// Selects the binary for the node's next start.
    pub fn set_version(&self, node: &Node, version: Version) {
        self.versions.lock().unwrap_or_else(PoisonError::into_inner).insert(node.name().to_owned(), version);
    }

    fn binary(&self, node: &Node) -> Result<PathBuf> {
        let binary = match self.version(node) {
            Version::Current => Some(self.settings.binary.clone()),
            Version::Previous => self.settings.previous_binary.clone(),
        };
        binary.ok_or_else(|| Error::Harness("an upgrade needs --previous-binary".to_owned()))
    }

    /// Starts the node's process without waiting for it.
    pub fn start(&self, node: &Node) -> Result<()> {
        let launch = Launch::server(self.binary(node)?)
            .arg("--insecure-listen")
            .env("LD_PRELOAD", env!("ORBIT_FAULT_LIBRARY"))
            .env("ORBIT_TEST_CLOCK", clock::offset_file(node))
            .env("ORBIT_TEST_FAIL_SYNC", disk::sync_trigger(node))
            .env("ORBIT_SNAPSHOT_EVERY", SNAPSHOT_EVERY)
            .env("ORBIT_LIMITS_BATCH_RATE", orbit_harness::load::migrations::BATCH_RATE.to_string())
            .env("ORBIT_PLANT", self.failpoint.as_deref().unwrap_or_default());
        let replaces_early = self.moves && self.version(node) == Version::Current;
        let launch =
            if replaces_early { launch.env("ORBIT_CLUSTER_REPLACE_AFTER", moves::REPLACE_AFTER) } else { launch };
        Ok(node.start(&launch)?)
    }

    pub async fn is_ready(&self, node: &Node) -> bool {
        let request = self.http.get(format!("http://{}/readyz", node.addresses().health));
        request.send().await.is_ok_and(|response| response.status() == 200)
    }

    pub async fn ready(&self, node: &Node, deadline: &Deadline) -> Result<()> {
        while !self.is_ready(node).await {
            ensure_running(node)?;
            deadline.retry(node.name(), "the node is ready").await?;
        }
        Ok(())
    }

    /// Waits until exactly these nodes are members, all are ready, and no change of voters is pending.
    pub async fn stable(&self) -> Result<()> {
        let deadline = self.deadline();
        for node in &self.nodes {
            self.ready(node, &deadline).await?;
        }
        loop {
            let members = self.members(&self.nodes[0]).await;
            let plan = self.get(&self.nodes[0], "/v1/cluster/plan").await;
            let settled = plan["moves"].is_array() && items(&plan["moves"]).all(|step| step["kind"] == "lead");
            if settled && members.len() == self.nodes.len() {
                return Ok(());
            }
            self.nodes.iter().try_for_each(ensure_running)?;
            let expected = format!("rebalancing ends; there are {} members and the plan is {plan}", members.len());
            deadline.retry("cluster", &expected).await?;
        }
    }

    /// Sends a GET request. Returns the body of a successful response, or null.
    pub async fn get(&self, node: &Node, path: &str) -> Value {
        match send(self.http.get(url(node, path))).await {
            Some((200, body)) => body,
            _ => Value::Null,
        }
    }

    /// Sends a POST request. Returns the status and body, or `None` if there is no response.
    pub async fn post(&self, node: &Node, path: &str, body: Value) -> Option<(u16, Value)> {
        send(self.http.post(url(node, path)).json(&body)).await
    }

    /// Like [`Self::post`], with the method PUT.
    pub async fn put(&self, node: &Node, path: &str, body: Value) -> Option<(u16, Value)> {
        send(self.http.put(url(node, path)).json(&body)).await
    }

    pub async fn placement(&self, node: &Node) -> Value {
        self.get(node, "/v1/cluster/placement").await
    }

    /// The node's health report, or null if it does not respond promptly.
    pub async fn health(&self, node: &Node) -> Value {
        let response = send(self.http.get(url(node, "/v1/health")).timeout(HEALTH_TIMEOUT)).await;
        response.map_or(Value::Null, |(_, body)| body)
    }

    /// The members that `node` knows of.
    pub async fn members(&self, node: &Node) -> Vec<Value> {
        items(&self.get(node, "/v1/cluster").await["nodes"]).cloned().collect()
    }

    /// Waits until the node is a member, and returns its node id.
    pub async fn id(&self, node: &Node) -> Result<u64> {
        let deadline = self.deadline();
        loop {
            let members = self.members(node).await;
            if let Some(id) = members.iter().find(|member| member["is_this"] == true).and_then(|own| own["id"].as_u64())
            {
                return Ok(id);
            }
            ensure_running(node)?;
            deadline.retry(node.name(), "the node is a member").await?;
        }
    }

    /// Returns the names of each shard's voters, once no replica is moving.
    pub async fn voters(&self) -> Result<BTreeMap<u64, BTreeSet<String>>> {
        if self.version(&self.nodes[0]) == Version::Previous && self.placement(&self.nodes[0]).await.is_null() {
            return self.voters_from_plans().await;
        }
        let deadline = self.deadline();
        loop {
            let placement = self.placement(&self.nodes[0]).await;
            let name = |replica: &Value| {
                let node = items(&placement["nodes"]).find(|node| node["node"] == replica["node"])?;
                node["name"].as_str().filter(|_| replica["state"] == "voter").map(ToOwned::to_owned)
            };
            let mut replicas = items(&placement["shards"]).flat_map(|shard| items(&shard["replicas"]));
            // Learners are permanent only in a cluster that keeps all copies.
            let stays = |replica: &Value| replica["state"] == "voter" || placement["replicas"].is_null();
            if !placement.is_null() && replicas.all(stays) {
                let voters =
                    items(&placement["shards"]).map(|shard| items(&shard["replicas"]).filter_map(name).collect());
                return Ok((0..).zip(voters).collect());
            }
            deadline.retry("cluster", &format!("all moves end; the placement is {placement}")).await?;
        }
    }

    /// Release 0.7.0 does not list voters, so this requests the rebalancing plan for removing each node. A node
    /// is a voter of every shard in which that plan demotes it.
    async fn voters_from_plans(&self) -> Result<BTreeMap<u64, BTreeSet<String>>> {
        let deadline = self.deadline();
        loop {
            let members = self.members(&self.nodes[0]).await;
            let preview = async |member: &Value| {
                self.get(&self.nodes[0], &format!("/v1/cluster/plan?without={}", member["id"])).await
            };
            let mut voters: BTreeMap<u64, BTreeSet<String>> = BTreeMap::new();
            for (member, plan) in members.iter().zip(join_all(members.iter().map(preview)).await) {
                let demotions = items(&plan["moves"]).filter(|step| step["kind"] == "stop_voting");
                for shard in demotions.filter_map(|step| step["shard"].as_u64()) {
                    voters.entry(shard).or_default().extend(member["name"].as_str().map(ToOwned::to_owned));
                }
            }
            if (0..SHARDS).all(|shard| voters.get(&shard).is_some_and(|names| names.len() == VOTERS_PER_SHARD)) {
                return Ok(voters);
            }
            if !deadline.tick().await {
                return Err(Error::Harness(format!("the removal previews do not reveal the voters: {voters:?}")));
            }
        }
    }
}

/// Returns a violation if the node's process has exited. Call it only for a node that no nemesis has stopped.
pub fn ensure_running(node: &Node) -> Result<()> {
    let Some(status) = node.process()?.status() else { return Ok(()) };
    let log = node.log();
    let last = log.lines().last().unwrap_or_default();
    Err(Error::violation("crash", node.name(), format!("the node exited ({status}); its last log line: {last}")))
}

fn url(node: &Node, path: &str) -> String {
    format!("http://{}{path}", node.addresses().http)
}

async fn send(request: RequestBuilder) -> Option<(u16, Value)> {
    let response = request.send().await.ok()?;
    Some((response.status().as_u16(), response.json().await.ok()?))
}
