//! Example plans, and properties that hold for every plan.

use proptest::prelude::*;

use super::*;

const LAST: u64 = 10_000;

fn set(nodes: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
    nodes.into_iter().map(NodeId).collect()
}

fn node_sets(present: &[u64], live: &[u64]) -> NodeSets {
    NodeSets { present: set(present.iter().copied()), live: set(live.iter().copied()), ..NodeSets::default() }
}

/// A group that is led by its first voter, and whose members have all caught up.
fn view(group: u16, voters: &[u64], learners: &[u64]) -> GroupView {
    GroupView {
        group,
        leader: voters.first().copied().map(NodeId),
        majorities: vec![set(voters.iter().copied())],
        learners: set(learners.iter().copied()),
        last_index: LAST,
        matched: voters.iter().chain(learners).map(|node| (NodeId(*node), LAST)).collect(),
        held: true,
        ..GroupView::default()
    }
}

/// A group whose target voters include `node`, given the `present` nodes.
fn group_with_voter(node: u64, present: &[u64]) -> u16 {
    (1..100).find(|group| members::voters(*group, &set(present.iter().copied())).contains(&NodeId(node))).unwrap()
}

fn describe(steps: &[Step]) -> String {
    let node = |what: &str, node: &NodeId| format!("{what} {node}");
    let word = |step: &Step| match &step.action {
        Move::AddLearner(who) => node("learn", who),
        Move::CatchUp(who, missing) => format!("catch up {who} ({missing})"),
        Move::Promote(who) => node("vote", who),
        Move::Demote(who) => node("stop", who),
        Move::Remove(who) => node("remove", who),
        Move::Lead(who) => node("lead", who),
        Move::Finish(voters) => format!("finish {:?}", voters.iter().map(|one| one.0).collect::<Vec<_>>()),
    };
    let waits = |step: &Step| step.waits_for.as_ref().map_or_else(String::new, |why| format!(" ! {why}"));
    steps.iter().map(|step| word(step) + &waits(step)).collect::<Vec<_>>().join(", ")
}

#[test]
fn cluster_grows_one_voter_at_a_time() {
    let plan = plan(view(1, &[1], &[]), &node_sets(&[1, 2, 3], &[1, 2, 3]));
    let story = "learn 2, learn 3, catch up 2 (10000), vote 2, catch up 3 (10000), vote 3";
    assert_eq!(describe(&plan), story);
}

#[test]
fn live_leaving_node_is_removed_after_its_successor_is_promoted() {
    let group = group_with_voter(4, &[1, 3, 4]);
    let plan = plan(view(group, &[1, 2, 3], &[4]), &node_sets(&[1, 3, 4], &[1, 2, 3, 4]));
    assert_eq!(describe(&plan), "vote 4, stop 2, remove 2");
}

#[test]
fn lost_node_is_demoted_before_its_successor_is_promoted() {
    let group = group_with_voter(4, &[1, 3, 4]);
    let mut view = view(group, &[1, 2, 3], &[4]);
    let lost = node_sets(&[1, 3, 4], &[1, 3, 4]);
    assert_eq!(describe(&plan(view.clone(), &lost)), "stop 2, vote 4, remove 2");
    // The lost node is also demoted first while its successor is far behind.
    view.matched.insert(NodeId(4), 10);
    assert_eq!(describe(&plan(view.clone(), &lost)), "stop 2, remove 2, catch up 4 (9990), vote 4");
    // A node that is down but has not left may return, so it votes until its successor is ready.
    let present = [1, 2, 3, 4];
    let group = (1..100).find(|group| members::voters(*group, &set(present)) == set([1, 3, 4])).unwrap();
    view.group = group;
    assert_eq!(describe(&plan(view, &node_sets(&present, &[1, 3, 4]))), "catch up 4 (9990), vote 4, stop 2");
}

/// Regression test: a leaving node no longer sent health reports but still answered probes. Planning from the reports
/// demoted it first, whereas planning from the probes promoted its successor first. A move ran only if both plans
/// agreed, so the node never left.
#[test]
fn node_that_answers_probes_without_health_reports_blocks_no_move() {
    let group = group_with_voter(4, &[1, 3, 4]);
    let view = view(group, &[1, 2, 3], &[4]);
    let heard = node_sets(&[1, 3, 4], &[1, 3, 4]);
    assert_eq!(describe(&plan(view.clone(), &heard)), "stop 2, vote 4, remove 2");
    assert_eq!(next_voters(&view, &heard, set([1, 2, 3, 4])), Some(set([1, 2, 3, 4])));
    assert_eq!(next_voters(&view, &heard, set([1, 3, 4])), Some(set([1, 3])));
    assert_eq!(next_voters(&view, &heard, set([1])), None, "too few answer");
}

/// A removal must not count as finished before the successor votes. An operator who replaces nodes in turn stops the
/// next node as soon as the removal finishes, which would otherwise cost the shard its quorum.
#[test]
fn live_successor_is_reported_as_missing_until_it_becomes_a_voter() {
    let group = group_with_voter(4, &[1, 3, 4]);
    let node_sets = node_sets(&[1, 3, 4], &[1, 3, 4]);
    assert_eq!(missing_voter(&view(group, &[1, 3], &[4]), &node_sets), Some(NodeId(4)));
    assert_eq!(missing_voter(&view(group, &[1, 3, 4], &[]), &node_sets), None);
    let away = NodeSets { live: set([1, 3]), ..node_sets };
    assert_eq!(missing_voter(&view(group, &[1, 3], &[4]), &away), None, "one that is away is not waited for");
}

#[test]
fn leaving_leader_transfers_its_leadership_first() {
    let group = group_with_voter(4, &[2, 3, 4]);
    let plan = plan(view(group, &[1, 2, 3], &[4]), &node_sets(&[2, 3, 4], &[1, 3, 4]));
    let story = describe(&plan);
    assert!(story.starts_with("vote 4, lead 3, stop 1") || story.starts_with("vote 4, lead 4, stop 1"), "{story}");
    let nobody = super::plan(view(1, &[1, 2, 3], &[]), &node_sets(&[2, 3], &[1]));
    assert!(
        describe(&nobody).starts_with("stop 1 ! no quorum: of the 2 new voters, only 0 can be reached"),
        "{nobody:?}"
    );
}

#[test]
fn move_that_would_lose_the_quorum_waits_with_a_reason() {
    let steps = plan(view(1, &[1, 2, 3], &[]), &node_sets(&[1, 3], &[1, 2]));
    assert_eq!(describe(&steps), "stop 2 ! no quorum: of the 2 new voters, only 1 can be reached, remove 2");
    // During joint consensus both voter sets count, and no other change starts.
    let mut half = view(1, &[1, 2], &[3]);
    half.majorities.push(set([1, 2, 3]));
    let steps = plan(half.clone(), &node_sets(&[1, 2, 3, 4], &[1, 2, 3, 4]));
    assert!(describe(&steps).starts_with("finish [1, 2, 3], learn 4"), "{}", describe(&steps));
    half.leader = None;
    let steps = plan(half, &node_sets(&[1, 2, 3], &[1, 2, 3]));
    let nobody = "the group has no reachable leader";
    assert_eq!(describe(&steps), format!("finish [1, 2, 3] ! {nobody}, lead 2 ! {nobody}"));
}

#[test]
fn joint_membership_is_reverted_if_finishing_it_would_block_the_plan() {
    let mut half = view(1, &[3, 1, 4], &[]);
    half.majorities.push(set([1, 4]));
    let lost = node_sets(&[1, 4, 5], &[3, 4, 5]);
    assert_eq!(next(&half, &lost), Some(unblocked(Move::Finish(set([1, 3, 4])))));
    // The planner starts no change that would block the plan, so the leaving node votes until its successor is ready.
    let present = [1, 4, 5];
    let group = (1..100).find(|group| members::voters(*group, &set(present)) == set(present)).unwrap();
    let steps = plan(view(group, &[3, 1, 4], &[]), &node_sets(&present, &[1, 3, 4]));
    let silent = "node 5 is unreachable";
    assert!(
        describe(&steps).starts_with(&format!("learn 5, catch up 5 (10000) ! {silent}, vote 5 ! {silent}")),
        "{steps:?}"
    );
}

#[test]
fn leaderships_of_an_unhealthy_node_are_spread_over_the_others() {
    let (voters, mut led) = (set([1, 2, 3]), [0; 4]);
    for group in 1..=12 {
        let usual = target_leader(group, &voters, &set([])).unwrap();
        let now = target_leader(group, &voters, &set([2])).unwrap();
        assert!(now == usual || usual == NodeId(2), "what the others lead stays");
        led[now.0 as usize] += 1;
    }
    assert_eq!(led[2], 0);
    assert_eq!(led[1] + led[3], 12);
    assert!(led[1] > 4 && led[3] > 4, "{led:?}");
    assert_eq!(target_leader(1, &voters, &voters), None);
}

#[test]
fn leadership_moves_to_the_preferred_node_unless_an_operator_pinned_it() {
    let (all, mut held) = (node_sets(&[1, 2, 3], &[1, 2, 3]), view(1, &[1, 2, 3], &[]));
    assert_eq!(plan(held.clone(), &all), []);
    held.held = false;
    assert_eq!(describe(&plan(held.clone(), &all)), "lead 2");
    assert_eq!(describe(&plan(held.clone(), &node_sets(&[1, 2, 3], &[1, 3]))), "lead 2 ! node 2 is unreachable");
    held.matched.insert(NodeId(2), LAST - LAG_MAX - 1);
    assert_eq!(describe(&plan(held, &all)), "lead 2 ! node 2 is 101 log entries behind");
}

#[test]
fn leadership_leaves_the_ends_of_a_broken_link_even_if_pinned() {
    let (mut sets, pinned) = (node_sets(&[1, 2, 3], &[1, 2, 3]), view(1, &[1, 2, 3], &[]));
    sets.broken_links = (1..).map(NodeId).zip([set([2]), set([1]), set([])]).collect();
    assert_eq!(describe(&plan(pinned.clone(), &sets)), "lead 3, lead 2 ! the link between nodes 2 and 1 is broken");
    sets.unhealthy = set([3]);
    assert_eq!(plan(pinned, &sets), []);
}

#[test]
fn leadership_does_not_cross_a_link_until_it_counts_as_repaired() {
    let mut sets = node_sets(&[1, 2, 3], &[1, 2, 3]);
    sets.broken_links = (1..).map(NodeId).zip([set([2]), set([]), set([2])]).collect();
    let steps = plan(GroupView { held: false, ..view(1, &[1, 2, 3], &[]) }, &sets);
    assert_eq!(describe(&steps), "lead 2 ! the link between nodes 2 and 1 is broken");
}

#[test]
fn better_connected_voter_needs_a_quorum() {
    let (mut sets, pinned) = (node_sets(&[1, 2, 3], &[1, 2, 3]), view(1, &[1, 2, 3], &[]));
    sets.broken_links = (1..).map(NodeId).zip([set([4, 5, 6]), set([1, 3]), set([4, 5, 6])]).collect();
    assert_eq!(plan(pinned, &sets), []);
}

#[test]
fn node_may_leave_while_a_majority_of_the_others_responds() {
    let views = [view(0, &[1, 2, 3], &[]), view(1, &[1, 2, 3], &[])];
    let keeps = |live: &[u64], node| leave_blocker(&views, &node_sets(&[1, 2, 3], live), NodeId(node));
    assert_eq!(keeps(&[1, 2, 3], 2), None);
    assert_eq!(keeps(&[1, 3], 2), None, "it is lost");
    let expected = "too few nodes respond to continue without node 2: bring back [3] first (the metadata group)";
    assert_eq!(keeps(&[1, 2], 2).as_deref(), Some(expected));
    assert!(keeps(&[1], 2).is_some());
    let two = leave_blocker(&[view(0, &[1, 2], &[])], &node_sets(&[1, 2], &[1]), NodeId(2)).unwrap();
    assert!(two.contains("without node 2: bring it back"), "{two}");
}

/// A shard whose row has these nodes and generations. The first is the target leader.
fn placed(voters: &[u64], row: &[(u64, u32)]) -> GroupView {
    let members = row.iter().map(|(node, generation)| (NodeId(*node), *generation)).collect();
    let target = Some(Target { voters: members, leader: Some(NodeId(row[0].0)) });
    GroupView { target, held: false, ..view(1, voters, &[]) }
}

#[test]
fn shard_follows_its_row_and_adds_before_it_removes() {
    let all = node_sets(&[1, 2, 3, 4, 5], &[1, 2, 3, 4, 5]);
    let story = |voters: &[u64], row: &[(u64, u32)]| describe(&plan(placed(voters, row), &all));
    assert_eq!(story(&[1, 2, 3], &[(1, 0), (2, 0), (3, 0)]), "");
    let added = "learn 4, catch up 4 (10000), vote 4";
    assert_eq!(story(&[1, 2, 3], &[(4, 1), (1, 0), (2, 0)]), format!("{added}, stop 3, remove 3, lead 4"));
    assert_eq!(story(&[1], &[(4, 1)]), format!("{added}, lead 4, stop 1, remove 1"));
    assert_eq!(story(&[1, 2, 4], &[(1, 0), (2, 0), (4, 1)]), format!("stop 4, remove 4, {added}"));
}

#[test]
fn replaced_node_leaves_no_move_in_the_metadata_group() {
    let view = GroupView { group: 0, learners: set([4]), ..placed(&[1, 2, 3], &[(1, 0), (2, 0), (3, 0)]) };
    assert_eq!(next(&view, &node_sets(&[1, 2, 3, 4], &[1, 2, 3])), None);
}

#[test]
fn move_to_a_full_node_waits_and_keeps_the_old_replica() {
    let sets = NodeSets { full: set([4]), unhealthy: set([4]), ..node_sets(&[1, 2, 4], &[1, 2, 3, 4]) };
    let step = next(&placed(&[1, 2, 3], &[(1, 0), (2, 0), (4, 1)]), &sets);
    assert_eq!(describe(step.as_slice()), "learn 4 ! the disk of node 4 is full");
}

#[test]
fn demotion_waits_until_the_remaining_voters_have_caught_up() {
    let mut view = placed(&[1, 2, 3], &[(1, 0), (3, 0)]);
    view.matched.insert(NodeId(3), 10);
    let step = next(&view, &node_sets(&[1, 3], &[1, 2, 3]));
    assert_eq!(describe(step.as_slice()), "stop 2 ! too few of the remaining voters have caught up");
}

fn some(of: u64) -> impl Strategy<Value = BTreeSet<NodeId>> {
    proptest::collection::btree_set((1..=of).prop_map(NodeId), 0..=of as usize)
}

/// A group with a leader, and nodes that may be lost, removed, unhealthy or lagging.
fn any_group() -> impl Strategy<Value = (GroupView, NodeSets)> {
    let sets = (some(7), some(7), some(7), some(7), some(7), some(7));
    (0_u16..6, sets, proptest::collection::btree_map((1_u64..=7).prop_map(NodeId), 0..=LAST, 0..=7)).prop_filter_map(
        "somebody leads",
        |(group, (present, voters, learners, lost, unhealthy, target), matched)| {
            let node_sets = NodeSets { live: &set(1..=7) - &lost, present, unhealthy, ..NodeSets::default() };
            let learners = learners.difference(&voters).copied().collect();
            let leader = voters.intersection(&node_sets.live).next().copied()?;
            let one_apart = voters.symmetric_difference(&target).count() == 1 && !target.is_empty();
            let mut majorities = vec![voters];
            majorities.extend(one_apart.then_some(target));
            let led =
                majorities.iter().all(|voters| quorum_margin(&node_sets, voters) >= 0) && !node_sets.present.is_empty();
            let view = GroupView {
                group,
                leader: Some(leader),
                majorities,
                learners,
                last_index: LAST,
                matched,
                ..GroupView::default()
            };
            led.then_some((view, node_sets))
        },
    )
}

proptest! {
    #[test]
    fn every_plan_reaches_its_target_one_voter_at_a_time((start, node_sets) in any_group()) {
        let steps = plan(start.clone(), &node_sets);
        prop_assert!(steps.len() < MOVES_MAX, "{}", describe(&steps));
        let mut view = start.clone();
        for step in &steps {
            prop_assert_eq!(Some(step.clone()), next(&view, &node_sets), "what is shown is what is done");
            let before = view.clone();
            view.apply(&step.action);
            let (old, new) = (before.voters(), view.voters());
            if before.majorities.len() == 1 {
                prop_assert!(old.symmetric_difference(&new).count() <= 1, "{}", describe(&steps));
            } else {
                prop_assert!(matches!(step.action, Move::Finish(_)), "{}", describe(&steps));
            }
            if step.waits_for.is_none() && old != new {
                let margin = quorum_margin(&node_sets, &new);
                prop_assert!(margin >= 0, "a majority answers before and after: {}", describe(&steps));
                prop_assert!(view.leader.is_some(), "who leads votes: {}", describe(&steps));
            }
        }
        prop_assert_eq!(view.voters(), members::voters(view.group, &node_sets.present));
        let members: BTreeSet<_> = view.voters().union(&view.learners).copied().collect();
        prop_assert_eq!(&members, &node_sets.present);
        let lags = start.voters().iter().any(|voter| !start.has_caught_up(*voter));
        let hindered = lags || !node_sets.unhealthy.is_empty() || !node_sets.present.is_subset(&node_sets.live);
        let waits = steps.iter().any(|step| step.waits_for.is_some());
        prop_assert!(hindered || !waits, "nothing stands in the way: {}", describe(&steps));
    }

    #[test]
    fn every_plan_ends_despite_broken_links(
        (start, node_sets) in any_group(),
        broken in proptest::collection::vec(some(7), 7),
    ) {
        let broken_links = (1..).map(NodeId).zip(broken).filter(|(node, _)| node_sets.live.contains(node)).collect();
        let steps = plan(start, &NodeSets { broken_links, ..node_sets });
        prop_assert!(steps.len() < MOVES_MAX, "{}", describe(&steps));
    }

    #[test]
    fn quorum_margin_during_a_plan_is_no_worse_than_at_its_start_or_end((start, mut node_sets) in any_group()) {
        node_sets.live = set(1..=7);
        let wanted = members::voters(start.group, &node_sets.present);
        let worse = start.majorities.iter().map(|voters| quorum_margin(&node_sets, voters)).min().unwrap_or(0);
        let worse = worse.min(quorum_margin(&node_sets, &wanted));
        let mut view = start;
        for step in plan(view.clone(), &node_sets) {
            view.apply(&step.action);
            prop_assert!(quorum_margin(&node_sets, &view.voters()) >= worse);
        }
    }
}
