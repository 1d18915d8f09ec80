//! Rolling restarts and upgrades: each node in turn gets `SIGTERM`, starts again and becomes ready.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use orbit_harness::Node;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::{Chooser, Context, Family, Fault, Nemesis, Outage, Procedure, Requirement};
use crate::cluster::{Cluster, Version, ensure_running};
use crate::error::{Error, Result};

pub const RESTART: Nemesis =
    Nemesis::new("rolling-restart", "restarts each node gracefully in turn", Family::Process, |chooser| {
        Roll::boxed(chooser, Kind::Restart)
    });
pub const UPGRADE: Nemesis =
    Nemesis::new("rolling-upgrade", "upgrades each node from the previous release", Family::Process, |chooser| {
        Roll::boxed(chooser, Kind::Upgrade)
    })
    .requires(Requirement::PreviousRelease);

/// The pause after each node's restart, during which the current mix of versions serves the workload.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Restart,
    Upgrade,
}

struct Roll {
    nodes: Vec<Node>,
    kind: Kind,
    /// The versions that the first node reported before and after its restart.
    first_restart: watch::Sender<Option<[String; 2]>>,
    procedure: Procedure,
}

impl Roll {
    fn boxed(chooser: &mut Chooser, kind: Kind) -> Box<dyn Fault> {
        let first_restart = watch::Sender::new(None);
        Box::new(Self { nodes: chooser.shuffled(), kind, first_restart, procedure: Procedure::default() })
    }
}

/// The node's version and the size of its running binary. An unreleased build has the version of the last release, so
/// only the size tells the two apart.
async fn reported_version(cluster: &Cluster, node: &Node) -> Result<String> {
    let deadline = cluster.deadline();
    loop {
        if let Some(version) = cluster.health(node).await["runtime_version"].as_str() {
            let bytes = std::fs::metadata(format!("/proc/{}/exe", node.process()?.id()))?.len();
            return Ok(format!("{version} ({bytes} bytes)"));
        }
        ensure_running(node)?;
        deadline.retry(node.name(), "the node reports its version").await?;
    }
}

/// Restarts a node as `version`. Returns the versions that it reported before and after the restart.
async fn restart(cluster: &Cluster, node: &Node, version: Version) -> Result<[String; 2]> {
    let (before, bound) = (reported_version(cluster, node).await?, cluster.settings.bound());
    let exit = timeout(bound, node.terminate()).await;
    if !exit.map_err(|_| Error::timeout(node.name(), "the node exits on SIGTERM", bound))??.success() {
        ensure_running(node)?;
    }
    cluster.set_version(node, version);
    cluster.start(node)?;
    cluster.ready(node, &cluster.long_deadline()).await?;
    Ok([before, reported_version(cluster, node).await?])
}

#[async_trait(?Send)]
impl Fault for Roll {
    fn targets(&self) -> Vec<Node> {
        self.nodes.clone()
    }

    fn outage(&self) -> Outage {
        Outage::None
    }

    async fn start(&mut self, context: &Context<'_>) -> Result<()> {
        let (cluster, nodes, first) = (Arc::clone(&context.cluster), self.nodes.clone(), self.first_restart.clone());
        let versions = match (self.kind, cluster.version(&nodes[0])) {
            (Kind::Restart, version) => vec![version],
            (Kind::Upgrade, Version::Previous) => vec![Version::Current],
            // The cluster is already upgraded, so roll it back first.
            (Kind::Upgrade, Version::Current) => vec![Version::Previous, Version::Current],
        };
        self.procedure.start(async move {
            for version in versions {
                for node in &nodes {
                    let reported = restart(&cluster, node, version).await?;
                    first.send_modify(|first| _ = first.get_or_insert(reported));
                    sleep(PAUSE).await;
                }
            }
            Ok(())
        });
        Ok(())
    }

    async fn probe(&mut self, _: &Context<'_>) -> Result<Option<String>> {
        self.procedure.check()?;
        let Some([before, after]) = self.first_restart.borrow().clone() else { return Ok(None) };
        if self.kind == Kind::Upgrade && before == after {
            return Err(Error::Harness(format!("both binaries have the version {after}")));
        }
        Ok(Some(format!("{} exited as version {before} and is ready as {after}", self.nodes[0].name())))
    }

    async fn heal(&mut self, _: &Context<'_>) -> Result<()> {
        self.procedure.finish().await
    }
}
