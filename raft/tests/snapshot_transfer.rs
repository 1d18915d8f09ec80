//! New replicas catch up despite slow links, dead peers and full disks. Times are simulated, except with gRPC.

use std::time::Duration;

use orbit_raft::internal::MembershipChange;
use orbit_raft::{Group, GroupId, NodeId, PeerAddress, RaftNode, Settings};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::linked::{Disks, METADATA, Transfer, catch_up, change, create, join, purge, run};
use crate::sim::Simulated;
use crate::support::{GROUP, Served, incompressible, leads, private_listener, put, within};

type Node = RaftNode<Simulated>;

/// Creates a group on `from` with a learner on `to` that needs a snapshot. Returns both replicas.
async fn begin_transfer(from: &Node, to: &Node, id: u16, size_bytes: usize) -> (Group<Simulated>, Group<Simulated>) {
    let leader = create(from, GroupId::new(id).unwrap(), size_bytes).await;
    purge(&leader).await;
    let replica = join(&leader, to, 0).await;
    (leader, replica)
}

/// The highest number of simultaneous transfers with the same node.
fn peak(transfers: &[Transfer], node: fn(&Transfer) -> u64) -> Option<usize> {
    let at_start =
        |of: &Transfer| transfers.iter().filter(|it| node(it) == node(of) && it.time.contains(&of.time.start)).count();
    transfers.iter().map(at_start).max()
}

#[test]
fn node_sends_and_receives_at_most_two_snapshots_at_a_time() {
    run(async |network| {
        network.links().is_slow = true;
        let nodes = futures::future::join_all((1..=4).map(|id| network.node(id))).await;
        let pairs = (0..32).map(|id| (id, id % 4, id / 8)).filter(|(_, from, to)| from != to);
        let begun = pairs.map(|(id, from, to)| begin_transfer(&nodes[from], &nodes[to], id as u16, 200 << 10));
        for (leader, replica) in futures::future::join_all(begun).await {
            catch_up(&leader, &replica).await;
        }
        let transfers = &network.links().transfers;
        assert_eq!(transfers.len(), 24, "no image is sent twice");
        assert_eq!((peak(transfers, |it| it.from), peak(transfers, |it| it.to)), (Some(2), Some(2)));
    });
}

#[test]
fn slow_snapshots_finish_at_the_first_attempt_and_do_not_delay_the_metadata() {
    run(async |network| {
        network.links().is_slow = true;
        let (one, two) = (network.node(1).await, network.node(2).await);
        let shards = [begin_transfer(&one, &two, 1, 5 << 20).await, begin_transfer(&one, &two, 2, 5 << 20).await];
        let (leader, replica) = begin_transfer(&one, &two, METADATA.get(), 10_000).await;
        within(5, "the metadata", catch_up(&leader, &replica)).await;
        for (leader, replica) in shards {
            within(130, "10 MiB", catch_up(&leader, &replica)).await;
        }
        assert_eq!(network.links().transfers.len(), 3);
    });
}

#[test]
fn log_with_small_and_large_entries_is_replicated_over_a_slow_link() {
    run(async |network| {
        network.links().is_slow = true;
        let (one, two) = (network.node(1).await, network.node(2).await);
        let leader = create(&one, GROUP, 2 << 20).await;
        for _ in 0..600 {
            leader.propose(vec![put("small", &"x".repeat(2_000))]).await.unwrap();
        }
        within(300, "3 MiB", catch_up(&leader, &join(&leader, &two, 1).await)).await;
        assert!(network.links().transfers.is_empty());
    });
}

#[test]
fn snapshot_permits_and_slots_of_a_dead_peer_are_released() {
    run(async |network| {
        network.links().is_slow = true;
        let (one, dead, three) = (network.node(1).await, network.node(2).await, network.node(3).await);
        for id in 0..4 {
            begin_transfer(&one, &dead, id, 3 << 20).await;
            begin_transfer(&dead, &three, 10 + id, 3 << 20).await;
        }
        sleep(Duration::from_secs(2)).await;
        network.links().isolated.insert(2);
        let (leader, replica) = begin_transfer(&one, &three, 20, 1).await;
        within(25, "the transfer between the others", catch_up(&leader, &replica)).await;
    });
}

#[test]
fn receiver_defers_a_snapshot_until_it_has_space() {
    for is_full_at_first in [true, false] {
        run(async |network| {
            network.links().is_slow = true;
            let disks = Disks::default();
            disks.faults().available_bytes = is_full_at_first.then_some(5 << 20);
            let (one, two) = (network.node(1).await, network.start(2, &disks).await);
            let (leader, replica) = begin_transfer(&one, &two, 1, 3 << 20).await;
            sleep(Duration::from_secs(5)).await;
            disks.faults().available_bytes = Some(5 << 20);
            sleep(Duration::from_secs(60)).await;
            assert_eq!((disks.state.installs(), network.links().transfers.len()), (0, 1));
            disks.faults().available_bytes = Some(8 << 20);
            within(45, "the transfer", catch_up(&leader, &replica)).await;
        });
    }
}

/// Starts a proxy that forwards the requests of each connection at 100 KiB/s.
async fn slow_proxy(target: std::net::SocketAddr) -> PeerAddress {
    let listener = private_listener().await;
    let address = PeerAddress(listener.local_addr().unwrap().to_string());
    tokio::spawn(async move {
        while let (Ok((client, _)), Ok(server)) = (listener.accept().await, TcpStream::connect(target).await) {
            let ((mut requests, mut to_client), (mut replies, mut to_server)) =
                (client.into_split(), server.into_split());
            let forward = async move {
                let mut packet = [0; 8192];
                while let Ok(length @ 1..) = requests.read(&mut packet).await {
                    sleep(Duration::from_secs(length as u64) / (100 << 10)).await;
                    let _ = to_server.write_all(&packet[..length]).await;
                }
            };
            tokio::spawn(async move {
                tokio::select! { biased; _ = tokio::io::copy(&mut replies, &mut to_client) => {} () = forward => {} }
            });
        }
    });
    address
}

/// The row takes longer to send than HTTP/2's keep-alive normally allows.
#[tokio::test(flavor = "multi_thread")]
async fn grpc_carries_a_snapshot_and_a_large_entry_over_a_slow_link() {
    let transfers = [true, false].map(async |by_snapshot| {
        let (dir, listener) = (tempfile::tempdir().unwrap(), private_listener().await);
        let address = slow_proxy(listener.local_addr().unwrap()).await;
        let one = Served::start(&dir.path().join("1"), 1, private_listener().await, Settings::default()).await;
        let two = Served::start(&dir.path().join("2"), 2, listener, Settings::default()).await;
        one.group.initialize([(NodeId(1), PeerAddress::default())].into()).await.unwrap();
        leads(&one.group).await;
        one.group.propose(vec![put("row", &incompressible(1, 600 << 10))]).await.unwrap();
        if by_snapshot {
            purge(&one.group).await;
        }
        change(&one.group, MembershipChange::AddLearner { node: NodeId(2), generation: 0, address }).await;
        catch_up(&one.group, &two.group).await;
        futures::join!(one.stop(), two.stop());
    });
    within(60, "catching up", futures::future::join_all(transfers)).await;
}
