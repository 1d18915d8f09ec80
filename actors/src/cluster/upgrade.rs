//! Upgrades the cluster format. Older versions cannot read the data afterwards.

use orbit_raft::failpoint::{self, Failpoint};
use orbit_raft::internal::PartKind;
use orbit_raft::{Part, SupportedFormats};
use orbit_wire::engine::ClusterRecord;
use orbit_wire::node::{Standing, StandingAnswer, answer, question};
use orbit_wire::store::precondition::Check;
use orbit_wire::store::{Precondition, RowEquals};
use workflow::internal::CollectTree;

use super::members::{self, Nodes};
use super::membership::MOVE_WAIT;
use super::{Cluster, bootstrap};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::storage::table;

/// The result of a format upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormatUpgrade {
    /// The format before the upgrade.
    pub from: u32,
    /// The format after the upgrade, or the target of a dry run.
    pub to: u32,
    /// True if this call changed the format.
    pub raised: bool,
}

/// Selects a real upgrade or a dry run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeMode {
    /// Perform the upgrade.
    Do,
    /// Only check that the upgrade is possible.
    Try,
}

impl Cluster {
    /// Implements `EngineCore::upgrade_format`.
    pub(crate) async fn upgrade_format(&self, mode: UpgradeMode) -> Result<FormatUpgrade> {
        let knows = &self.settings.knows;
        let meta = self.meta();
        self.peers.read_index(meta, None).await?;
        let record = bootstrap::read(meta, knows)?.ok_or_else(|| of_storage("the cluster record is missing"))?;
        let (from, to) = (format::format_of(&record), knows.format);
        if from >= to {
            return Ok(FormatUpgrade { from, to: from, raised: false });
        }
        let (nodes, next) = (members::nodes(meta)?, format::newest(record.shards, knows));
        if !failpoint::is_active(Failpoint::RaisedUnasked) {
            self.check_all_support(&nodes, &next).await?;
        }
        if mode == UpgradeMode::Try {
            return Ok(FormatUpgrade { from, to, raised: false });
        }
        let applied = self.peers.propose(meta, "", vec![part(&record, &nodes, &next)]).await?;
        if applied != [true] {
            let message = "conflict with a concurrent membership change; retry the request";
            return Err(Error::new(Code::NoLeader, message));
        }
        tracing::info!(from, to, since = next.format_since, "cluster format upgraded");
        self.peers.read_index(meta, None).await?;
        self.formats.update(&next);
        Ok(FormatUpgrade { from, to, raised: true })
    }

    /// Checks the format in the local metadata replica. After a read index this sees an upgrade
    /// through another node, which `formats` may not know of yet.
    pub(super) fn require_stored_format(&self, format: u32) -> Result<()> {
        if let Some(record) = bootstrap::read(self.meta(), &self.settings.knows)? {
            self.formats.update(&record);
        }
        self.formats.allows(format)
    }

    /// Fails unless every member responds and supports the new format.
    async fn check_all_support(&self, nodes: &Nodes, next: &ClusterRecord) -> Result<()> {
        let names = nodes.iter().map(|(node, record)| (*node, record.name.as_str()));
        let names: std::collections::BTreeMap<_, _> = names.collect_tree();
        let all = self.involved_nodes(&*self.topology()?);
        let asked = all.iter().filter(|node| **node != self.peers.me).map(|node| async {
            let asked = self.peers.call(*node, question::What::Standing(Standing::default()));
            (*node, tokio::time::timeout(MOVE_WAIT, asked).await)
        });
        for (node, answer) in futures::future::join_all(asked).await {
            let who = format!("node {node} {:?}", names.get(&node).copied().unwrap_or("unknown"));
            let Ok(Ok(answer::What::Standing(standing))) = answer else {
                let message = format!(
                    "{who} is unreachable, so its support for format {} cannot be verified: start it, or remove it \
                     with `orbit leave --node {node} --lost`",
                    next.format
                );
                return Err(Error::new(Code::ClusterFormat, message));
            };
            if let Some(error) = format::incompatibility(&who, &supported_formats(standing), next) {
                return Err(error);
            }
        }
        Ok(())
    }
}

fn supported_formats(standing: StandingAnswer) -> SupportedFormats {
    SupportedFormats { version: standing.version, format: standing.format, rules: standing.rules }
}

/// Builds the write that upgrades the format. It applies only if the cluster record and the node list are unchanged
/// since they were checked.
fn part(record: &ClusterRecord, nodes: &Nodes, next: &ClusterRecord) -> Part {
    let cluster = Check::RowEquals(RowEquals { key: table::cluster().into(), value: format::encode(record) });
    let checks = std::iter::once(cluster).chain(members::unchanged(nodes));
    Part {
        kind: PartKind::BarrierOrUpgrade.into(),
        preconditions: checks.map(|check| Precondition { check: Some(check) }).collect(),
        writes: vec![table::put(table::cluster(), format::encode(next))],
        ..Part::default()
    }
}
