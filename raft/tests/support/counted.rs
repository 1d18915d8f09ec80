//! Three nodes whose requests to each other are counted.
#![allow(dead_code, clippy::unwrap_used, clippy::expect_used)]

use orbit_raft::network::GrpcPeerService;
use orbit_raft::{Group, GroupId, Parts, RaftNode, Settings};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_stream::wrappers::TcpListenerStream;

use crate::support::real::{CountedTransport, Counts, Real};
use crate::support::{self, open_storage, parts};

/// Three nodes that hold the same groups.
pub struct Three {
    pub nodes: Vec<RaftNode<Real>>,
    pub groups: Vec<Vec<Group<Real>>>,
    pub counts: watch::Receiver<Counts>,
    servers: Vec<tokio::task::JoinHandle<()>>,
}

impl Three {
    /// Starts the nodes and waits until each group has a leader.
    pub async fn start(dir: &std::path::Path, groups: u16) -> Three {
        let sender = watch::Sender::new(Counts::default());
        let mut three = Three { nodes: vec![], groups: vec![], counts: sender.subscribe(), servers: vec![] };
        let mut addresses = std::collections::BTreeMap::new();
        for id in 1..=3_u64 {
            let storage = open_storage(&dir.join(id.to_string()), id);
            let transport = CountedTransport(Some(sender.clone()));
            let node = RaftNode::start(Parts { transport, ..parts(storage, Settings::default()) }).await.unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.insert(id, listener.local_addr().unwrap().to_string());
            let service = GrpcPeerService::service(node.peer_server());
            let server = tonic::transport::Server::builder().tcp_nodelay(true).add_service(service);
            let serve = server.serve_with_incoming(TcpListenerStream::new(listener));
            three.servers.push(tokio::spawn(async move { serve.await.unwrap() }));
            let mut open = Vec::new();
            for id in 0..groups {
                open.push(node.open_group(GroupId::new(id).unwrap()).await.unwrap());
            }
            three.nodes.push(node);
            three.groups.push(open);
        }
        for index in 0..usize::from(groups) {
            // Spread the leaders over the nodes by initializing the groups in turn. The node that initializes a group
            // campaigns first.
            three.groups[index % 3][index].initialize(support::members(&addresses)).await.unwrap();
        }
        for index in 0..usize::from(groups) {
            let leads = three.groups.iter().map(|node| Box::pin(support::leads(&node[index])));
            support::within(30, "an election", futures::future::select_all(leads)).await;
        }
        three
    }

    /// Stops the nodes and waits until their files are closed.
    pub async fn stop(self) {
        for server in self.servers {
            server.abort();
        }
        drop(self.groups);
        for node in self.nodes {
            node.shutdown().await.unwrap();
        }
    }
}
