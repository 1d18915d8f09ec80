//! Keeps this node in sync with the cluster metadata: the format, the peer addresses and its own row and zone.
//!
//! ```text
//!   a metadata row changes ─┬─▶ update the format, which gates writes
//!                           ├─▶ tell the dispatcher which workers are drained
//!                           ├─▶ reconnect to nodes whose address changed
//!                           └─▶ this node's row is outdated ─▶ announce to the leader or any reachable node
//! ```
//!
//! When a node's address changes, the leader cannot reach it, so its metadata replica becomes stale. The node therefore
//! announces itself to any reachable peer, which forwards the announcement to the leader. Because a node's copy of its
//! own row may be stale too, the node always announces itself once after starting.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use orbit_raft::internal::GroupHandle;
use orbit_raft::{NodeId, PeerAddress, SupportedFormats};
use orbit_wire::engine::NodeRecord;
use orbit_wire::node::{Join, Membership, answer, membership, question};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::members::{self, Nodes};
use super::{Cluster, bootstrap};
use crate::error::{Code, Error, Result};
use crate::format;
use crate::storage::placement;

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// A warning is logged once announcements have kept failing for this long.
const WARN_AFTER: Duration = Duration::from_secs(5);
/// Time for a peer to forward an announcement.
const ANSWER_WAIT: Duration = Duration::from_secs(7);

/// Syncs this node with the cluster metadata whenever a metadata entry is applied, until the engine aborts this task.
pub(super) async fn run(cluster: Arc<Cluster>, meta: GroupHandle) {
    let (mut said, mut confirmed, mut silent_since) = (None, false, None);
    loop {
        let applied = meta.status().applied;
        let looked = cluster.sync_metadata(confirmed).await;
        confirmed |= looked.is_ok();
        let changed = meta.wait_applied(applied.map_or(0, |id| id.index + 1));
        match looked {
            Ok(()) => {
                (said, silent_since) = (None, None);
                if changed.await.is_none() {
                    return;
                }
            }
            Err(error) => {
                let since = *silent_since.get_or_insert_with(Instant::now);
                if since.elapsed() >= WARN_AFTER && said.as_ref() != Some(&error.message) {
                    tracing::warn!(%error, "failed to announce this node to its peers; retrying");
                    said = Some(error.message);
                }
                // Retry after the delay even if the metadata has not changed.
                let _ = tokio::time::timeout(RETRY_DELAY, changed).await;
            }
        }
    }
}

impl Cluster {
    /// Applies the stored format and peer addresses, and announces this node if needed. `confirmed` is true if an
    /// announcement has succeeded since this node started.
    async fn sync_metadata(&self, confirmed: bool) -> Result<()> {
        let meta = self.meta();
        match bootstrap::read(meta, &self.settings.knows) {
            Ok(Some(record)) => self.formats.update(&record),
            Ok(None) => {}
            Err(error) if error.code == Code::ClusterFormat => {
                // Shut down: the cluster was upgraded to an unsupported format while this node was down.
                tracing::error!(%error, "this node can no longer be a cluster member; shutting down");
                self.incompatible.send_replace(Some(error));
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        if self.router.pause.is_paused() {
            self.router.pause.update(meta.read(crate::storage::backup::restore)?.value);
        }
        if let Ok(drained) = meta.read(crate::storage::drained_workers::read) {
            self.router.dispatcher.set_drained_workers(drained.value.ids.into_iter().collect_tree());
        }
        if self.formats.allows(format::CLUSTERS).is_err() {
            return Ok(());
        }
        let nodes = members::nodes(meta)?;
        let addresses = nodes.iter().filter(|(node, _)| **node != self.peers.me);
        self.peers
            .set_addresses(addresses.map(|(node, record)| (*node, PeerAddress(record.address.clone()))).collect_tree());
        let stored_zone = meta.read(|reader| placement::zone(reader, self.peers.me))?;
        match self.announcement(&nodes, stored_zone.as_ref(), confirmed) {
            Some(join) => self.announce(&nodes, join).await,
            None => Ok(()),
        }
    }

    /// The announcement to send, if this node's row or zone differs or may be stale.
    fn announcement(&self, nodes: &Nodes, stored_zone: Option<&String>, confirmed: bool) -> Option<Join> {
        let (me, settings) = (self.peers.me, &self.settings);
        let row = nodes.get(&me);
        let own = settings.address.as_ref().map(|own| own.0.clone());
        let address = own.or_else(|| row.map(|row| row.address.clone()));
        let address = address.or_else(|| Some(self.meta().members().get(&me)?.0.clone()))?;
        // A leaving node announces only a new address, so that its replicas can still be copied.
        if row.is_some_and(|row| row.left_at_ms.is_some() && row.address == address) {
            return None;
        }
        let SupportedFormats { version, format, rules } = settings.knows.clone();
        let said = NodeRecord {
            name: settings.node_name.clone(),
            address,
            incarnation: Bytes::copy_from_slice(self.identity.incarnation.as_bytes()),
            joined_at_ms: row.map_or(0, |row| row.joined_at_ms),
            left_at_ms: None,
            version,
            format,
            rules,
        };
        let may_be_old = !confirmed && members::present(nodes).len() > 1;
        let zone = self.options.zone.clone().unwrap_or_default();
        let is_new_zone = self.formats.allows(format::PLACEMENT).is_ok() && stored_zone != Some(&zone);
        (may_be_old || is_new_zone || row != Some(&said)).then(|| join(said, me, zone))
    }

    async fn announce(&self, nodes: &Nodes, join: Join) -> Result<()> {
        tracing::debug!(
            address = join.address,
            version = join.version,
            format = join.format,
            "announcing this node to its peers"
        );
        let (meta, me) = (self.meta(), self.peers.me);
        let leader = meta.status().leader;
        if leader == Some(me) {
            return self.handle_join(join).await.map(drop);
        }
        // Ask a peer to make the change, the leader first. This node cannot make the change itself: if no peer can
        // reach it, its replica never catches up and a read index would wait forever.
        let others = nodes.iter().filter(|(node, record)| **node != me && record.left_at_ms.is_none());
        let mut others: Vec<_> = others.map(|(node, _)| *node).collect();
        others.sort_by_key(|node| leader != Some(*node));
        let mut last = Error::new(Code::NoLeader, "no other node is reachable");
        for node in others {
            let what = Membership { what: Some(membership::What::Join(join.clone())) };
            let asked = self.peers.call(node, question::What::Membership(what));
            match tokio::time::timeout(ANSWER_WAIT, asked).await {
                Ok(Ok(answer::What::Membership(_))) => return Ok(()),
                Ok(Err(crate::peer::RpcError::Fault(error))) => last = error,
                _ => {}
            }
        }
        Err(last)
    }
}

fn join(said: NodeRecord, me: NodeId, zone: String) -> Join {
    Join {
        name: said.name,
        address: said.address,
        incarnation: said.incarnation,
        version: said.version,
        format: said.format,
        rules: said.rules,
        node_id: Some(me.0),
        zone,
    }
}
