//! Heartbeats of many Raft groups are batched into shared messages.

use crate::counted::Three;
use crate::linked::{catch_up, create, join, run};
use crate::support::real::Counts;
use crate::support::within;

const GROUPS: u16 = 24;

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_of_many_groups_are_batched() {
    let dir = tempfile::tempdir().unwrap();
    let mut three = Three::start(dir.path(), GROUPS).await;
    let wait = |frames: u64| move |counts: &Counts| counts.frames >= frames;
    // Start counting only after the traffic of the elections and first entries is over.
    let settled = three.counts.borrow().frames + 300;
    within(60, "settling", three.counts.wait_for(wait(settled))).await.unwrap();
    let before = *three.counts.borrow();
    within(60, "beating", three.counts.wait_for(wait(before.frames + 1_000))).await.unwrap();
    let after = *three.counts.borrow();
    let (frames, messages) = (after.frames - before.frames, after.messages - before.messages);
    assert!(frames > 2 * messages, "{frames} questions in {messages} messages");
    three.stop().await;
}

#[test]
fn reads_send_no_extra_heartbeats_to_learners() {
    run(async |network| {
        let (one, two, three) = (network.node(1).await, network.node(2).await, network.node(3).await);
        let leader = create(&one, crate::support::GROUP, 1).await;
        join(&leader, &two, 1).await;
        leader.change_voters([1.into(), 2.into()].into()).await.unwrap();
        catch_up(&leader, &join(&leader, &three, 2).await).await;
        network.links().packets.clear();
        // On slow links each read takes simulated time, so the regular heartbeats come due.
        network.links().is_slow = true;
        let packets = |node: u64| network.links().packets.get(&node).copied().unwrap_or(0);
        let reads = async {
            while packets(3) < 10 {
                leader.read_index().await.unwrap();
            }
        };
        within(3, "ten heartbeats to the learner", reads).await;
        assert!(packets(2) >= 100, "the voter got only {} packets meanwhile", packets(2));
    });
}
