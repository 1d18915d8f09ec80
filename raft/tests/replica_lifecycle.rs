//! Replicas are created, deleted and created again on running nodes. Times are simulated, except with RocksDB.

use std::path::Path;
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use openraft_rt::AsyncRuntime;
use orbit_proto::peer::{self, Frame, FrameBatch, FrameKind};
use orbit_proto::store;
use orbit_raft::disk::{Disk, KeyRange};
use orbit_raft::internal::MembershipChange::{RemoveLearner, SetVoters};
use orbit_raft::internal::ReplicaRecord::{Active, Deleted};
use orbit_raft::{Group, GroupId, Leadership, MembershipError, NodeId, PeerAddress, RaftNode, Settings, Term};
use prost::Message;
use tokio::time::{sleep, timeout};

use crate::linked::{Disks, METADATA, catch_up, change, create, join, learner, purge, run};
use crate::sim::{IS_BLOCKING_POOL_STUCK, Runtime, Simulated};
use crate::support::{self, CLUSTER, GROUP, get, leads, put, within};

const NEIGHBOUR: GroupId = GroupId::new(1).unwrap();
/// Time for several elections.
const QUIET: Duration = Duration::from_secs(10);
/// Time for the background compaction of a deleted replica.
const COMPACTION_TIME: Duration = Duration::from_millis(100);

async fn set_voters<const N: usize>(leader: &Group<Simulated>, nodes: [u64; N]) {
    change(leader, SetVoters(nodes.map(NodeId).into())).await;
}

/// Creates the group on node 1, moves it to node 2 and deletes it on node 1. Returns the old and the new replica.
async fn move_away(one: &RaftNode<Simulated>, two: &RaftNode<Simulated>) -> (Group<Simulated>, Group<Simulated>) {
    let old = create(one, GROUP, 1).await;
    let leader = join(&old, two, 1).await;
    set_voters(&old, [1, 2]).await;
    old.transfer_leadership(NodeId(2)).await.unwrap();
    set_voters(&leader, [2]).await;
    change(&leader, RemoveLearner(NodeId(1))).await;
    one.delete_replica(GROUP).await.unwrap();
    (old, leader)
}

/// Acts as a leader whose replication to node 1 stalls after entry 0, which makes node 1 the only voter.
async fn send_first_entry(node: &RaftNode<Simulated>, generation: u32) -> FrameKind {
    let uuid = || CLUSTER.as_bytes().to_vec().into();
    let hello = peer::Hello {
        protocol: 1,
        cluster: uuid(),
        node_id: 9,
        incarnation: uuid(),
        target_node_id: 1,
        ..Default::default()
    };
    let membership = store::Membership {
        voters: vec![store::VoterSet { node_ids: vec![1] }],
        members: vec![store::Member { node_id: 1, address: "1".into() }],
    };
    let record = store::LogRecord { term: 0, payload: Some(store::log_record::Payload::Membership(membership)) };
    let append = peer::AppendRequest {
        vote: Some(store::Vote { term: 1, node_id: 9, committed: true }),
        entries: vec![peer::LogEntry { index: 0, record: Some(record) }],
        ..Default::default()
    };
    let frames = vec![
        Frame { group: 0, seq: 0, kind: FrameKind::Hello.into(), body: hello.encode_to_vec().into() },
        Frame { group: generation << 16, seq: 1, kind: FrameKind::Append.into(), body: append.encode_to_vec().into() },
    ];
    let incoming = futures::stream::iter([Ok(FrameBatch { frames })]).chain(futures::stream::pending());
    let (outgoing, mut replies) = tokio::sync::mpsc::channel(4);
    drop(Runtime::spawn(node.peer_server().exchange(incoming.boxed(), outgoing)));
    loop {
        if let Some(reply) = replies.recv().await.unwrap().frames.iter().find(|frame| frame.seq == 1) {
            return reply.kind();
        }
    }
}

#[test]
fn recreated_replica_that_stalls_after_the_first_entry_does_not_elect_itself() {
    run(async |network| {
        let (one, two) = (network.node(1).await, network.node(2).await);
        let (_, leader) = move_away(&one, &two).await;
        network.links().isolated.insert(1);
        let replica = join(&leader, &one, 2).await;
        for other in [0, 1, 3] {
            assert_eq!(send_first_entry(&one, other).await, FrameKind::Refused);
        }
        assert_eq!(send_first_entry(&one, 2).await, FrameKind::Reply);
        assert!(timeout(QUIET, leads(&replica)).await.is_err());
        assert_eq!(replica.generations(), [(NodeId(1), 0)].into());
        assert_eq!((replica.is_voter(), replica.voted_term()), (false, None));

        // The replica must accept the real leader after hearing of it, although its membership does not list it.
        let term = leads(&leader).await;
        replica.is_led_by(NodeId(2), term).await;
        replica.is_led_by_replica(NodeId(2), 1, term).await;
        replica.wait_for(|status| status.leader == Some(NodeId(2))).await.unwrap();
        network.links().isolated.clear();
        catch_up(&leader, &replica).await;
        assert_eq!(leads(&leader).await, term);

        // With its old member id, the same replica would have become a second leader.
        let wiped = network.node(1).await;
        let reused = wiped.open_group(GROUP).await.unwrap();
        send_first_entry(&wiped, 0).await;
        timeout(QUIET, leads(&reused)).await.unwrap();
    });
}

#[test]
fn recreated_replica_catches_up_over_existing_connections_and_leads() {
    run(async |network| {
        let disks = Disks::default();
        let (one, two) = (network.start(1, &disks).await, network.node(2).await);
        let (old, leader) = move_away(&one, &two).await;
        change(&leader, learner(1, 2)).await;
        sleep(QUIET).await;
        assert!(!disks.have_rows(GROUP), "a message must not create a replica");
        let replica = one.open_replica(GROUP, 2).await.unwrap();
        within(1, "the leader's retry", catch_up(&leader, &replica)).await;

        assert!(old.is_deleted() && old.state_hash().is_err() && old.read_log(0..9, 999).is_err());
        assert!(old.hold_state().await.is_err() && old.export_log(0..=1, 999).is_err());
        assert!(old.propose(vec![put("late", "1")]).await.is_err() && old.read_index().await.is_err());
        assert_eq!(*old.leadership().borrow(), Leadership::Stopped);

        set_voters(&leader, [1, 2]).await;
        leader.transfer_leadership(NodeId(1)).await.unwrap();
        leads(&replica).await;
        let (status, nodes) = (replica.status(), [NodeId(1), NodeId(2)]);
        assert_eq!((status.leader, status.voters), (Some(NodeId(1)), nodes.into()));
        assert!(status.matched.contains_key(&NodeId(2)) && replica.members().into_keys().eq(nodes));
        assert_eq!(leader.read_index().await, Err(orbit_raft::ReadError::NotLeader { leader: Some(NodeId(1)) }));
        network.links().isolated.insert(2);
        replica.read_index_for(NodeId(2), leader.voted_term()).await.expect("the two form a quorum without heartbeats");
    });
}

#[test]
fn membership_changes_need_the_term_and_members_are_reported_only_when_committed() {
    run(async |network| {
        let one = network.node(1).await;
        let leader = create(&one, GROUP, 1).await;
        let term = leads(&leader).await;
        let other = Term(term.0 + 1);
        let outcome = leader.change_membership_in(other, learner(2, 1)).await;
        assert!(
            matches!(outcome, Err(MembershipError::NotLeader { .. })) && leader.committed_members(other).await.is_err()
        );
        change(&leader, learner(2, 1)).await;
        for invalid in [learner(2, 2), learner(3, 1 << 16), RemoveLearner(NodeId(1)), SetVoters([NodeId(3)].into())] {
            assert!(matches!(leader.change_membership_in(term, invalid).await, Err(MembershipError::Refused(_))));
        }
        leader.set_addresses([2, 3].map(|node| (NodeId(node), PeerAddress("7".into()))).into()).await.unwrap();
        assert_eq!(leader.committed_members(term).await, Ok([(NodeId(1), 0), (NodeId(2), 1)].into()));
        let during_the_sync = async {
            leader.wait_for(|status| status.learners.is_empty()).await;
            leader.committed_members(term).await
        };
        let ((), members) = futures::join!(change(&leader, RemoveLearner(NodeId(2))), during_the_sync);
        assert!(matches!(members, Err(MembershipError::Refused(_))), "{members:?}");
    });
}

#[test]
fn removed_voter_that_returns_does_not_disturb_the_group() {
    run(async |network| {
        let (one, two, three) = (network.node(1).await, network.node(2).await, network.node(u64::MAX).await);
        let leader = create(&one, GROUP, 1).await;
        let (removed, follower) = (join(&leader, &two, 1).await, join(&leader, &three, 0).await);
        set_voters(&leader, [1, 2, u64::MAX]).await;
        catch_up(&leader, &removed).await;
        let term = leads(&leader).await;
        network.links().isolated.insert(2);
        set_voters(&leader, [1, u64::MAX]).await;
        change(&leader, RemoveLearner(NodeId(2))).await;
        change(&leader, learner(2, 2)).await;
        purge(&leader).await;
        sleep(QUIET).await;
        network.links().isolated.clear();
        sleep(QUIET).await;
        assert!(removed.is_voter(), "it must not receive the snapshot for its successor");
        assert_eq!((leads(&leader).await, follower.status().term), (term, term));
        two.delete_replica(GROUP).await.unwrap();
        catch_up(&leader, &two.open_replica(GROUP, 2).await.unwrap()).await;
    });
}

#[test]
fn registry_keeps_generations_and_tombstones_across_power_cuts() {
    run(async |network| {
        let disks = Disks::default();
        let restart = async |node: RaftNode<Simulated>| {
            node.shutdown().await.unwrap();
            disks.log.cut_power(0);
            network.start(1, &disks).await
        };
        let node = network.start(1, &disks).await;
        assert_eq!(node.replica_record(GROUP).unwrap(), None);
        create(&node, GROUP, 1).await;
        assert_eq!(disks.log.last(&KeyRange::prefix(&[0xFF, 0xFF, 2])).unwrap(), None, "generation 0 writes no row");
        let node = restart(node).await;
        assert_eq!(node.replica_record(GROUP).unwrap(), Some(Active(0)));
        assert!(node.open_replica(GROUP, 5).await.is_err() && node.delete_replica(METADATA).await.is_err());
        assert!(node.delete_replica(GROUP).now_or_never().is_none(), "the caller is cancelled");
        assert_eq!(get(&node.open_replica(GROUP, 5).await.unwrap(), "row"), None);
        let node = restart(node).await;
        assert_eq!(create(&node, GROUP, 1).await.generations(), [(NodeId(1), 5)].into());
        node.delete_replica(GROUP).await.unwrap();
        let node = restart(node).await;
        node.delete_replica(GROUP).await.unwrap();
        assert_eq!(node.replica_record(GROUP).unwrap(), Some(Deleted(5)));
        for generation in [0, 4, 5, 1 << 16] {
            assert!(node.open_replica(GROUP, generation).await.is_err());
        }
        assert!(node.open_group(GROUP).await.is_err());
    });
}

#[test]
fn crash_at_any_step_of_a_deletion_leaves_the_whole_replica_or_nothing() {
    run(async |network| {
        let mut outcomes = std::collections::BTreeSet::new();
        let survivors = [(0, 0), (0, usize::MAX), (usize::MAX, 0), (usize::MAX, usize::MAX)];
        for (operations, (of_log, of_state)) in (0..14).flat_map(|operations| survivors.map(|kept| (operations, kept)))
        {
            let disks = Disks::default();
            let node = network.start(1, &disks).await;
            for id in [NEIGHBOUR, GROUP] {
                purge(&create(&node, id, 1).await).await;
            }
            disks.faults().operations_left = Some(operations);
            let has_finished = node.delete_replica(GROUP).await.is_ok();
            sleep(COMPACTION_TIME).await;
            node.shutdown().await.unwrap();
            disks.faults().operations_left = None;
            disks.log.cut_power(of_log);
            disks.state.cut_power(of_state);

            let node = network.start(1, &disks).await;
            sleep(COMPACTION_TIME).await;
            let is_deleted = node.replica_record(GROUP).unwrap() == Some(Deleted(0));
            if is_deleted {
                assert!(!disks.have_rows(GROUP) && disks.faults().compactions >= 2, "after {operations} operations");
                node.open_replica(GROUP, 1).await.unwrap();
            } else {
                assert!(get(&node.open_group(GROUP).await.unwrap(), "row").is_some());
            }
            assert!(get(&node.open_group(NEIGHBOUR).await.unwrap(), "row").is_some());
            outcomes.insert((has_finished, is_deleted));
            node.shutdown().await.unwrap();
        }
        assert_eq!(outcomes, [(false, false), (false, true), (true, true)].into());
    });
}

#[test]
fn deletion_waits_for_a_snapshot_that_is_being_installed() {
    run(async |network| {
        let disks = Disks::default();
        disks.faults().install_time = QUIET / 2;
        let (one, two) = (network.node(1).await, network.start(2, &disks).await);
        let leader = create(&one, GROUP, 1).await;
        purge(&leader).await;
        let _handle = join(&leader, &two, 1).await;
        sleep(QUIET / 4).await;
        assert_eq!((disks.faults().installs_begun, disks.state.installs()), (1, 0));
        two.delete_replica(GROUP).await.unwrap();
        sleep(QUIET).await;
        assert!(!disks.have_rows(GROUP));
    });
}

#[test]
fn deletion_under_load_leaves_no_rows_and_no_tasks() {
    run(async |network| {
        let disks = Disks::default();
        let (one, two) = (network.node(1).await, network.start(2, &disks).await);
        let (leader, mut tasks) = (create(&one, GROUP, 1).await, Vec::new());
        for generation in 1..=8 {
            catch_up(&leader, &join(&leader, &two, generation).await).await;
            let load = async {
                for _ in 0..150 {
                    leader.propose(vec![put("row", "busy")]).await.unwrap();
                }
            };
            let delete = sleep(Duration::from_millis(250 + u64::from(generation))).then(|()| two.delete_replica(GROUP));
            futures::join!(load, delete).1.unwrap();
            change(&leader, RemoveLearner(NodeId(2))).await;
            sleep(QUIET).await;
            assert!(!disks.have_rows(GROUP));
            tasks.push(tokio::runtime::Handle::current().metrics().num_alive_tasks());
        }
        assert_eq!(tasks, [tasks[0]; 8]);
        assert_eq!(disks.faults().compactions, 16);
    });
}

#[test]
fn compaction_delays_no_deletion_creation_shutdown_or_start() {
    run(async |network| {
        let disks = Disks::default();
        IS_BLOCKING_POOL_STUCK.set(true);
        within(60, "working beside a stuck compaction", async {
            for generations in [[1, 2], [3, 4]] {
                let node = network.start(1, &disks).await;
                for generation in generations {
                    node.open_replica(GROUP, generation).await.unwrap();
                    node.delete_replica(GROUP).await.unwrap();
                }
                node.shutdown().await.unwrap();
            }
        })
        .await;
        assert_eq!(disks.faults().compactions, 0);

        IS_BLOCKING_POOL_STUCK.set(false);
        let node = network.start(1, &disks).await;
        sleep(COMPACTION_TIME).await;
        assert_eq!(node.replica_record(GROUP).unwrap(), Some(Deleted(4)));
        assert_eq!(disks.faults().compactions, 2, "the next start compacts both disks again");
    });
}

/// The size of the table, blob and WAL files of both databases.
fn stored_bytes(dir: &Path) -> u64 {
    let files = ["log", "state"].into_iter().flat_map(|name| std::fs::read_dir(dir.join(name)).unwrap().flatten());
    files
        .filter(|file| file.path().extension().is_some())
        .filter_map(|file| file.metadata().ok())
        .map(|it| it.len())
        .sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn deletion_frees_the_files_of_both_databases() {
    let dir = tempfile::tempdir().unwrap();
    let parts = || support::parts(support::open_storage(dir.path(), 1), Settings::default());
    let node = RaftNode::start(parts()).await.unwrap();
    let group = create(&node, GROUP, 1).await;
    // Large rows go into blob files, and small ones into table files.
    for (rows, bytes) in [(20, 100_000), (500, 4_000)] {
        let parts = (0..rows).map(|row| put(&format!("{bytes}-{row}"), &support::incompressible(row, bytes)));
        group.propose(parts.collect()).await.unwrap();
    }
    group.take_snapshot().await.unwrap();
    within(30, "a flush", group.wait_for(|status| status.snapshot.is_some())).await;
    assert!(stored_bytes(dir.path()) > 7_000_000);
    node.delete_replica(GROUP).await.unwrap();
    // RocksDB removes files in the background, without an event.
    within(30, "freeing the space", async {
        while stored_bytes(dir.path()) > 100_000 {
            sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
    drop(group);
    node.shutdown().await.unwrap();
    let node = RaftNode::start(parts()).await.unwrap();
    assert_eq!(node.replica_record(GROUP).unwrap(), Some(Deleted(0)));
    node.shutdown().await.unwrap();
}
