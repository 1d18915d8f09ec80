//! The node or cluster under test. The benchmark starts it unless an address is given.

use std::path::PathBuf;
use std::time::Duration;

use orbit_client::{Call, Client, Credentials};
use serde_json::Value;

use super::kernel::{cpu_time, rss_bytes, written_bytes};
use super::local_cluster::LocalCluster;
use super::{Error, Options, number};

/// Time limit for retrying a request.
const RETRY_TIME: Duration = Duration::from_secs(5);

/// The running nodes under test.
pub(super) struct Target {
    /// One HTTP client per node.
    clients: Vec<Client>,
    /// The gRPC `host:port` of each node.
    pub(super) grpc: Vec<String>,
    pub(super) credentials: Credentials,
    pub(super) tls: bool,
    /// Process ids, if known.
    pub(super) pids: Vec<u32>,
    local_cluster: Option<LocalCluster>,
}

impl Target {
    /// Connects to the given node, or starts temporary ones.
    pub(super) async fn get(options: &Options, nodes: u16) -> Result<Self, Error> {
        let Some(external) = &options.node else { return Self::start(options, nodes).await };
        let client = Client::new(&external.address, &external.credentials, RETRY_TIME)?;
        client.send(&Call::get(["v1", "health"])).await?;
        let grpc = match external.grpc_address.as_deref() {
            None => client.grpc_address().await?,
            // Accept the address with or without a scheme: a node prints one, but `addresses.json` has none.
            Some(given) => {
                given.trim_start_matches("http://").trim_start_matches("https://").trim_end_matches('/').into()
            }
        };
        let tls = external.credentials.expects_tls() || external.address.starts_with("https://");
        let pids = external.pid.into_iter().collect();
        Ok(Self {
            clients: vec![client],
            grpc: vec![grpc],
            credentials: external.credentials.clone(),
            tls,
            pids,
            local_cluster: None,
        })
    }

    async fn start(options: &Options, nodes: u16) -> Result<Self, Error> {
        let local_cluster = LocalCluster::start(options, nodes).await?;
        let (credentials, tls) =
            (local_cluster.setup.credentials.clone(), local_cluster.setup.credentials.expects_tls());
        let clients =
            local_cluster.http().map(|http| Client::new(http, &credentials, RETRY_TIME)).collect::<Result<_, _>>()?;
        Ok(Self {
            clients,
            grpc: local_cluster.grpc(),
            credentials,
            tls,
            pids: local_cluster.pids(),
            local_cluster: Some(local_cluster),
        })
    }

    /// The data directory, if known.
    pub(super) fn data(&self) -> Option<PathBuf> {
        self.local_cluster.as_ref().map(LocalCluster::data)
    }

    /// Total number of log entries that the shards have applied.
    pub(super) async fn applied(&self) -> Result<u64, Error> {
        let health: Value = self.clients[0].send(&Call::get(["v1", "health"])).await?.read()?;
        let shards = health.get("shards").and_then(Value::as_array);
        Ok(shards.into_iter().flatten().map(|shard| number(shard, "applied")).sum())
    }

    /// The number of unfinished executions. `None` for an external node, which reports only the shards that it leads.
    pub(super) async fn active(&self) -> Result<Option<u64>, Error> {
        if self.local_cluster.is_none() {
            return Ok(None);
        }
        let mut active = 0;
        for client in &self.clients {
            let health: Value = client.send(&Call::get(["v1", "health"])).await?.read()?;
            active += number(&health, "active_executions");
        }
        Ok(Some(active))
    }

    /// The number of times that a node has become a shard leader. `None` unless the benchmark started the nodes itself.
    pub(super) async fn leaderships(&self) -> Option<u64> {
        self.local_cluster.as_ref()?.leaderships().await
    }

    /// The version that the node reports.
    pub(super) async fn version(&self) -> String {
        let health =
            self.clients[0].once(&Call::get(["v1", "health"])).await.and_then(|response| response.read::<Value>());
        let version = health.ok().and_then(|health| health.get("runtime_version")?.as_str().map(str::to_owned));
        version.unwrap_or_default()
    }

    /// Bytes that all processes have caused to be written to storage.
    pub(super) fn written_bytes(&self) -> Option<u64> {
        self.sum(written_bytes)
    }

    /// Resident memory of all processes.
    pub(super) fn rss_bytes(&self) -> Option<u64> {
        self.sum(rss_bytes)
    }

    /// CPU time of all processes.
    pub(super) fn cpu_time(&self) -> Option<Duration> {
        self.sum(cpu_time)
    }

    fn sum<T: std::iter::Sum>(&self, of: impl Fn(u32) -> Option<T>) -> Option<T> {
        if self.pids.is_empty() { None } else { self.pids.iter().map(|pid| of(*pid)).sum() }
    }

    /// Stops the temporary nodes.
    pub(super) async fn stop(self) {
        if let Some(local_cluster) = self.local_cluster {
            local_cluster.stop().await;
        }
    }
}
