//! Node processes started for a benchmark, with a temporary data directory.

use std::collections::BTreeSet;
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use futures::future::join_all;
use orbit_client::{Call, Client, Credentials, Idempotency};
use rustix::process::{Pid, Signal, kill_process};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use super::variant::Setup;
use super::{Error, Options};

/// Startup timeout.
const START: Duration = Duration::from_secs(60);
/// Shutdown timeout.
const STOP: Duration = Duration::from_secs(20);
/// Readiness polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Length of the log excerpt shown when a node fails.
const LOG_LINES: usize = 5;
/// The listeners of a node, as named in its flags.
const LISTENERS: [&str; 4] = ["peer", "http", "grpc", "health"];

pub(super) struct LocalCluster {
    nodes: Vec<Node>,
    home: TempDir,
    pub(super) setup: Setup,
}

struct Node {
    child: Child,
    dir: PathBuf,
    at: Addresses,
}

/// A directory that is removed on drop.
struct TempDir(PathBuf);

impl Drop for TempDir {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Contents of `addresses.json`.
#[derive(Default, Deserialize)]
struct Addresses {
    http: String,
    grpc: String,
    health: String,
}

impl LocalCluster {
    /// Starts the nodes and waits for a cluster with balanced leadership.
    pub(super) async fn start(options: &Options, nodes: u16) -> Result<Self, Error> {
        let parent = options.data_dir.clone().unwrap_or_else(std::env::temp_dir);
        let home = TempDir(parent.join(format!("orbit-bench-{}", std::process::id())));
        let ports = free_ports(usize::from(nodes) * LISTENERS.len())?;
        let ports: Vec<_> = ports.chunks(LISTENERS.len()).collect();
        let setup = options.variant.set_up(&home.0).await?;
        let mut local_cluster = Self { nodes: Vec::new(), home, setup };
        for index in 0..ports.len() {
            let dir = local_cluster.home.0.join(format!("n{}", index + 1));
            std::fs::create_dir_all(&dir)?;
            let child = spawn(&dir, &ports, index, options, &local_cluster.setup)?;
            local_cluster.nodes.push(Node { child, dir, at: Addresses::default() });
        }
        for node in &mut local_cluster.nodes {
            node.at = node.wait_for_addresses().await?;
        }
        if timeout(START, local_cluster.form_cluster()).await.is_err() {
            let logs: Vec<_> = local_cluster.nodes.iter().map(|node| node.log()).collect();
            return Err(Error::Node(format!("the nodes are listening but not ready; last log lines: {logs:?}")));
        }
        Ok(local_cluster)
    }

    /// Bootstraps a cluster of several nodes, and waits until the shard leaders are spread evenly over the nodes.
    async fn form_cluster(&self) {
        let clients = self.nodes.iter().map(|node| Client::new(&node.at.http, &self.setup.credentials, START));
        let clients: Vec<_> = clients.filter_map(Result::ok).collect();
        if clients.len() > 1 {
            let init = Call::post(["v1", "cluster", "init"], Idempotency::Idempotent).json(&json!({}));
            while clients[0].once(&init).await.is_err() {
                sleep(POLL_INTERVAL).await;
            }
        }
        while !is_balanced(&join_all(clients.iter().map(led_shards)).await) {
            sleep(POLL_INTERVAL).await;
        }
    }

    pub(super) fn http(&self) -> impl Iterator<Item = &str> {
        self.nodes.iter().map(|node| &*node.at.http)
    }

    pub(super) fn grpc(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.at.grpc.clone()).collect()
    }

    /// The number of times that a node has become the leader of a shard, according to the metrics.
    pub(super) async fn leaderships(&self) -> Option<u64> {
        let mut total = 0;
        for node in &self.nodes {
            let client = Client::new(&node.at.health, &Credentials::default(), START).ok()?;
            let metrics = client.once(&Call::get(["metrics"])).await.ok()?.text;
            for series in metrics.lines().filter(|line| line.starts_with("orbit_leader_changes_total")) {
                total += series.rsplit(' ').next()?.parse::<u64>().ok()?;
            }
        }
        Some(total)
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        self.nodes.iter().filter_map(|node| node.child.id()).collect()
    }

    pub(super) fn data(&self) -> PathBuf {
        self.home.0.clone()
    }

    pub(super) async fn stop(mut self) {
        join_all(self.nodes.iter_mut().map(Node::stop)).await;
    }
}

/// Finds `count` free loopback ports. The nodes cannot bind to port 0, because they must know each other's addresses in
/// advance.
fn free_ports(count: usize) -> std::io::Result<Vec<SocketAddr>> {
    let held: Vec<_> = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<Result<_, _>>()?;
    held.iter().map(TcpListener::local_addr).collect()
}

fn spawn(dir: &Path, ports: &[&[SocketAddr]], index: usize, options: &Options, setup: &Setup) -> Result<Child, Error> {
    let log = File::create(dir.join("log"))?;
    let binary = options.binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let mut command = Command::new(&binary);
    command.envs(setup.variables.clone());
    if ports.len() == 1 {
        command.arg("dev");
    } else {
        let seeds: Vec<_> = ports.iter().map(|ports| ports[0].to_string()).collect();
        command.args(["server", "--cluster-seeds", &seeds.join(",")]).arg(format!("--node-name=n{}", index + 1));
    }
    command.args(options.shards.map(|shards| format!("--cluster-shards={shards}")));
    command.args(["--log-level", "warn", "--data-dir"]).arg(dir.join("data"));
    for (listener, port) in LISTENERS.iter().zip(ports[index]) {
        command.arg(format!("--{listener}-listen={port}"));
    }
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
    command.spawn().map_err(|error| Error::Node(format!("cannot run {}: {error}", binary.display())))
}

/// The shards that a node leads and the total number of shards, if it responds.
async fn led_shards(client: &Client) -> Option<(BTreeSet<u64>, usize)> {
    let health: Value = client.once(&Call::get(["v1", "health"])).await.ok()?.read().ok()?;
    let shards = health.get("shards")?.as_array()?;
    let led = shards.iter().filter(|shard| shard["role"] == "leader").filter_map(|shard| shard["id"].as_u64());
    Some((led.collect(), shards.len()))
}

/// True if each shard has one leader and leader counts differ by at most one.
fn is_balanced(nodes: &[Option<(BTreeSet<u64>, usize)>]) -> bool {
    let Some(nodes) = nodes.iter().cloned().collect::<Option<Vec<_>>>() else { return false };
    let led: BTreeSet<_> = nodes.iter().flat_map(|(led, _)| led).collect();
    let counts = || nodes.iter().map(|(led, _)| led.len());
    let apart = counts().max().unwrap_or_default() - counts().min().unwrap_or_default();
    counts().sum::<usize>() == led.len() && nodes.iter().all(|(_, all)| *all == led.len()) && apart <= 1
}

impl Node {
    async fn wait_for_addresses(&mut self) -> Result<Addresses, Error> {
        let (file, until) = (self.dir.join("data").join("addresses.json"), Instant::now() + START);
        loop {
            if let Some(addresses) = read(&file) {
                return Ok(addresses);
            }
            if let Some(status) = self.child.try_wait()? {
                return Err(self.failed(&format!("it exited with {status}")));
            }
            if Instant::now() > until {
                return Err(self.failed("it did not report its listen addresses"));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn log(&self) -> String {
        let log = std::fs::read_to_string(self.dir.join("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_LINES)..].join(" | ")
    }

    fn failed(&self, why: &str) -> Error {
        Error::Node(format!("{why}; last log lines: {}", self.log()))
    }

    async fn stop(&mut self) {
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        if let Some(pid) = pid {
            let _ = kill_process(pid, Signal::TERM);
        }
        if timeout(STOP, self.child.wait()).await.is_err() {
            let _ = self.child.kill().await;
        }
    }
}

/// Reads a node's `addresses.json`. The node writes this file atomically, so it is never read half-written.
fn read(file: &Path) -> Option<Addresses> {
    serde_json::from_slice(&std::fs::read(file).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::is_balanced;

    #[test]
    fn balanced_cluster_has_one_leader_per_shard_spread_evenly() {
        let node = |led: &[u64]| Some((led.iter().copied().collect(), 4));
        assert!(is_balanced(&[node(&[0, 3]), node(&[1]), node(&[2])]));
        assert!(!is_balanced(&[node(&[0, 3]), node(&[1]), None]), "a node is unreachable");
        assert!(!is_balanced(&[node(&[0, 3]), node(&[1]), node(&[])]), "shard 2 has no leader");
        assert!(!is_balanced(&[node(&[0, 3]), node(&[1]), node(&[2, 3])]), "shard 3 has two leaders");
        assert!(!is_balanced(&[node(&[0, 1, 3]), node(&[2]), node(&[])]), "a node leads too many");
    }
}
