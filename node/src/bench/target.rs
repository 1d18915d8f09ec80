//! What is measured: one node or several that are a cluster, started here unless one is named.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use super::kernel::{cpu_time, rss_bytes, written_bytes};
use super::local_cluster::LocalCluster;
use super::{Error, Options, number};
use crate::client::{Call, Client, Credentials};

/// How long a call to a node may take.
const PATIENCE: Duration = Duration::from_secs(5);

/// Nodes that answer.
pub(super) struct Target {
    /// The HTTP side of each.
    clients: Vec<Client>,
    /// `host:port` of the gRPC side of each.
    pub(super) grpc: Vec<String>,
    pub(super) credentials: Credentials,
    pub(super) tls: bool,
    /// Their processes, as far as they are known.
    pub(super) pids: Vec<u32>,
    local_cluster: Option<LocalCluster>,
}

impl Target {
    /// The node that was named, or new ones.
    pub(super) async fn get(options: &Options, nodes: u16) -> Result<Self, Error> {
        let Some(foreign) = &options.node else { return Self::start(options, nodes).await };
        let client = Client::new(&foreign.address, &foreign.credentials, PATIENCE)?;
        client.send(&Call::get(["v1", "health"])).await?;
        let grpc = match foreign.grpc_address.as_deref() {
            None => client.grpc_address().await?,
            // With or without the scheme, as a node prints it and as it is written in `addresses.json`.
            Some(given) => {
                given.trim_start_matches("http://").trim_start_matches("https://").trim_end_matches('/').into()
            }
        };
        let tls = foreign.credentials.expects_tls() || foreign.address.starts_with("https://");
        let pids = foreign.pid.into_iter().collect();
        Ok(Self {
            clients: vec![client],
            grpc: vec![grpc],
            credentials: foreign.credentials.clone(),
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
            local_cluster.http().map(|http| Client::new(http, &credentials, PATIENCE)).collect::<Result<_, _>>()?;
        Ok(Self {
            clients,
            grpc: local_cluster.grpc(),
            credentials,
            tls,
            pids: local_cluster.pids(),
            local_cluster: Some(local_cluster),
        })
    }

    /// Where its data lies, if that is known.
    pub(super) fn data(&self) -> Option<PathBuf> {
        self.local_cluster.as_ref().map(LocalCluster::data)
    }

    /// Entries that its shards have applied since they exist.
    pub(super) async fn applied(&self) -> Result<u64, Error> {
        let health: Value = self.clients[0].send(&Call::get(["v1", "health"])).await?.read()?;
        let shards = health.get("shards").and_then(Value::as_array);
        Ok(shards.into_iter().flatten().map(|shard| number(shard, "applied")).sum())
    }

    /// Executions that are not over; none if a node was named, for it speaks only of the shards that it leads.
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

    /// The number of shard leaderships that have begun, if the nodes were started here.
    pub(super) async fn leaderships(&self) -> Option<u64> {
        self.local_cluster.as_ref()?.leaderships().await
    }

    /// What it says it is.
    pub(super) async fn version(&self) -> String {
        let health = self.clients[0].once(&Call::get(["v1", "health"])).await.and_then(|answer| answer.read::<Value>());
        let version = health.ok().and_then(|health| health.get("runtime_version")?.as_str().map(str::to_owned));
        version.unwrap_or_default()
    }

    /// Bytes that all processes have caused to be written to storage.
    pub(super) fn written_bytes(&self) -> Option<u64> {
        self.sum(written_bytes)
    }

    /// Memory of all processes that is in RAM.
    pub(super) fn rss_bytes(&self) -> Option<u64> {
        self.sum(rss_bytes)
    }

    /// Time that all processes have had on a processor.
    pub(super) fn cpu_time(&self) -> Option<Duration> {
        self.sum(cpu_time)
    }

    fn sum<T: std::iter::Sum>(&self, of: impl Fn(u32) -> Option<T>) -> Option<T> {
        if self.pids.is_empty() { None } else { self.pids.iter().map(|pid| of(*pid)).sum() }
    }

    /// Stops what was started here.
    pub(super) async fn stop(self) {
        if let Some(local_cluster) = self.local_cluster {
            local_cluster.stop().await;
        }
    }
}
