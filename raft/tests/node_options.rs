//! Nodes in one process with different connectors and block caches.

use std::collections::BTreeMap;

use orbit_raft::internal::{GrpcConnector, NodeOptions, StorageOptions};
use orbit_raft::{RaftNode, Settings};
use tokio::sync::mpsc;

use crate::support::{GROUP, identity, members, open_storage, parts, private_listener, within};

#[tokio::test(flavor = "multi_thread")]
async fn each_node_dials_through_its_own_connector() {
    let dir = tempfile::tempdir().unwrap();
    let (dials, mut dialed) = mpsc::unbounded_channel();
    let mut running = Vec::new();
    for id in [1, 2] {
        let peer = private_listener().await;
        let address = peer.local_addr().unwrap().to_string();
        let dials = dials.clone();
        let connector = GrpcConnector::new(move |endpoint, address| {
            let _ = dials.send((id, address.0));
            Box::pin(async move { endpoint.connect().await })
        });
        let parts = parts(open_storage(&dir.path().join(id.to_string()), id), Settings::default());
        let options = NodeOptions { connector: Some(connector), ..NodeOptions::default() };
        let node = RaftNode::start_with(parts, options).await.unwrap();
        let group = node.open_group(GROUP).await.unwrap();
        // Initialize the group with one peer, so that the node dials that peer to request a vote.
        let addresses = BTreeMap::from([(id, "127.0.0.1:1".to_owned()), (9, address.clone())]);
        group.initialize(members(&addresses)).await.unwrap();
        let first_dial = async {
            loop {
                match dialed.recv().await.unwrap() {
                    (by, to) if to == address => return by,
                    _ => {}
                }
            }
        };
        assert_eq!(within(60, "a connection attempt", first_dial).await, id);
        running.push((node, peer));
    }
    for (node, _) in running {
        node.shutdown().await.unwrap();
    }
}

#[test]
fn each_storage_has_its_own_block_cache_size() {
    let dir = tempfile::tempdir().unwrap();
    // The first round creates the databases, and the second reopens them with different cache sizes.
    for sizes in [[3 << 20, 5 << 20], [7 << 20, 2 << 20]] {
        for (name, bytes) in ["a", "b"].into_iter().zip(sizes) {
            let (options, path) = (StorageOptions { state_cache_bytes: Some(bytes) }, dir.path().join(name));
            drop(options.open_or_create(&path, || identity(1)).unwrap());
            let log = std::fs::read_to_string(path.join("state/LOG")).unwrap();
            assert!(log.contains(&format!("capacity : {bytes}")), "{name} lacks a cache of {bytes} bytes");
        }
    }
}
