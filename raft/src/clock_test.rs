//! The rule of the clock, moment by moment.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proptest::prelude::*;

use crate::clock::{
    Clock, ClockSkew, ClockWait, GroupClock, JUMP_CONFIRM_AFTER, JUMP_MAX, LogClock, PeerClockVerdict, Reading,
};
use crate::peer_clocks::PeerClocks;
use crate::types::{GroupId, NodeId};

/// 2023, in milliseconds.
const WALL: u64 = 1_700_000_000_000;

fn at(wall_ms: u64, monotonic_ms: u64) -> Reading {
    Reading { wall: Duration::from_millis(wall_ms), monotonic: Duration::from_millis(monotonic_ms) }
}

/// A clock that has believed the wall already, alone as it was then.
fn begun(now: Reading, last_ms: u64) -> LogClock {
    let mut clock = LogClock::new(now, last_ms);
    clock.now_ms(now, || PeerClockVerdict::Alone);
    clock
}

#[test]
fn it_follows_the_wall() {
    let mut clock = begun(at(WALL, 10), 0);
    assert_eq!(clock.now_ms(at(WALL + 5, 15), || PeerClockVerdict::Alone), WALL + 5);
    assert_eq!(clock.now_ms(at(WALL + 1000, 1010), || PeerClockVerdict::Alone), WALL + 1000);
}

#[test]
fn ahead_of_the_wall_it_goes_at_half_speed_until_the_wall_has_caught_up() {
    let mut clock = begun(at(WALL, 0), WALL + 1000);
    assert_eq!(clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone), WALL + 1050);
    assert_eq!(clock.now_ms(at(WALL + 1000, 1000), || PeerClockVerdict::Alone), WALL + 1500);
    assert_eq!(clock.now_ms(at(WALL + 2000, 2000), || PeerClockVerdict::Alone), WALL + 2000);
    assert_eq!(clock.now_ms(at(WALL + 2100, 2100), || PeerClockVerdict::Alone), WALL + 2100);
}

#[test]
fn a_small_step_of_the_wall_is_followed_at_once() {
    let mut clock = begun(at(WALL, 0), 0);
    assert_eq!(clock.now_ms(at(WALL + 500, 0), || PeerClockVerdict::Alone), WALL + 500);
    assert_eq!(
        clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone),
        WALL + 550,
        "back by half a second: at half speed"
    );
    assert!(!clock.doubts_wall());
}

#[test]
fn a_jump_of_the_wall_is_followed_after_it_has_stood_for_a_minute() {
    for jump in [3_600_000_i64, -3_600_000] {
        let mut clock = begun(at(WALL, 0), 0);
        let jumped = |ms: u64| at((WALL + ms).checked_add_signed(jump).unwrap(), ms);
        for second in 1..=60 {
            let ms = second * 1000;
            assert_eq!(clock.now_ms(jumped(ms), || PeerClockVerdict::Alone), WALL + ms, "not believed yet");
            assert!(clock.doubts_wall());
        }
        let believed = clock.now_ms(jumped(61_000), || PeerClockVerdict::Alone);
        let expected = if jump > 0 { WALL + 61_000 + 3_600_000 } else { WALL + 60_000 + 500 };
        assert_eq!(believed, expected);
        assert!(!clock.doubts_wall());
    }
}

#[test]
fn among_peers_a_jump_is_followed_when_their_median_confirms_it_and_only_then() {
    const HOUR: i64 = 3_600_000;
    let off = |low_ms: i64, high_ms: i64| PeerClockVerdict::Median {
        low_us: i128::from(low_ms) * 1000,
        high_us: i128::from(high_ms) * 1000,
    };
    for jump in [HOUR, -HOUR] {
        let jumped = |ms: u64| at((WALL + ms).checked_add_signed(jump).unwrap(), ms);
        let mut clock = begun(at(WALL, 0), 0);
        // However long it stands: the peers still have the old time, or are not heard.
        let behind = off((-jump).min(-jump.signum() * 501), (-jump).max(-jump.signum() * 501));
        for (second, peers) in (1..600).zip([off(-jump, -jump), behind, PeerClockVerdict::Silent].iter().cycle()) {
            assert_eq!(clock.now_ms(jumped(second * 1000), || *peers), WALL + second * 1000, "{peers:?}");
            assert!(clock.doubts_wall());
        }
        let believed = clock.now_ms(jumped(600_000), || off(-499, 499));
        let expected = if jump > 0 { WALL + 600_000 + HOUR.unsigned_abs() } else { WALL + 599_000 + 500 };
        assert_eq!(believed, expected);
        assert!(!clock.doubts_wall());
    }
}

/// The clock of one of three nodes was an hour slow. That of the leader slipped by three seconds and was set right; but
/// as one peer always disagreed, its shards stayed three seconds behind until the slow clock was set, too.
#[test]
fn one_clock_that_stays_wrong_does_not_speak_against_a_correction_for_ever() {
    let one_agrees = PeerClockVerdict::Median { low_us: -3_600_000_000, high_us: 0 };
    let mut clock = begun(at(WALL - 3_000, 0), 0);
    let right = |second: u64| at(WALL + second * 1000, second * 1000);
    for second in 1..=60 {
        assert_eq!(clock.now_ms(right(second), || one_agrees), WALL + second * 1000 - 3_000, "it may jump back");
    }
    assert_eq!(clock.now_ms(right(61), || one_agrees), WALL + 61_000);
}

#[test]
fn the_peers_are_not_asked_while_the_wall_keeps_its_pace() {
    let mut clock = begun(at(WALL, 0), 0);
    for second in 1..100 {
        clock.now_ms(at(WALL + second * 1000, second * 1000), || panic!("asked without need"));
    }
}

#[derive(Clone, Default)]
struct SetClock(Arc<Mutex<(u64, u64)>>);

impl SetClock {
    fn set(&self, wall_ms: u64, monotonic_ms: u64) {
        *self.0.lock().unwrap() = (wall_ms, monotonic_ms);
    }
}

impl Clock for SetClock {
    fn read(&self) -> Reading {
        let (wall_ms, monotonic_ms) = *self.0.lock().unwrap();
        at(wall_ms, monotonic_ms)
    }
}

#[test]
fn the_median_of_the_peers_judges_a_jump_by_what_was_measured_before_it() {
    let clock = SetClock::default();
    clock.set(WALL, 1000);
    let peers = PeerClocks::new(clock.clone());
    let verdict = |members| peers.verdict(clock.read(), members);
    assert_eq!((verdict(0), verdict(2)), (PeerClockVerdict::Alone, PeerClockVerdict::Silent));
    let sent = clock.read();
    clock.set(WALL + 100, 1100);
    peers.record(NodeId(2), sent, (WALL + 50) * 1000);
    assert_eq!(verdict(2), PeerClockVerdict::Other { us: 0 }, "one of two peers and this node: a majority");
    assert_eq!(verdict(4), PeerClockVerdict::Silent, "of five they are none");
    peers.record(NodeId(3), sent, (WALL + 50 + 7) * 1000);
    assert_eq!(verdict(2), PeerClockVerdict::Median { low_us: 0, high_us: 7_000 });
    peers.record(NodeId(4), sent, (WALL + 50 + 9_000) * 1000);
    assert_eq!(
        verdict(4),
        PeerClockVerdict::Median { low_us: 7_000, high_us: 7_000 },
        "one that is far off does not count"
    );

    clock.set(WALL + 3_600_200, 1200);
    assert_eq!(verdict(4), PeerClockVerdict::Median { low_us: -3_599_993_000, high_us: -3_599_993_000 });
    // An answer that took long says too little, and after half a minute none counts any more.
    peers.record(NodeId(5), at(WALL, 600), WALL * 1000);
    assert_eq!(verdict(4), PeerClockVerdict::Median { low_us: -3_599_993_000, high_us: -3_599_993_000 });
    clock.set(WALL + 40_000, 41_000);
    assert_eq!(verdict(4), PeerClockVerdict::Silent);
}

#[test]
fn a_jump_that_is_taken_back_leaves_no_trace() {
    let mut clock = begun(at(WALL, 0), 0);
    assert_eq!(clock.now_ms(at(WALL + 3_600_000, 1000), || PeerClockVerdict::Alone), WALL + 1000);
    assert_eq!(clock.now_ms(at(WALL + 59_000, 59_000), || PeerClockVerdict::Alone), WALL + 59_000);
    // A second jump begins its own minute.
    assert_eq!(clock.now_ms(at(WALL + 3_660_000, 60_000), || PeerClockVerdict::Alone), WALL + 60_000);
    assert_eq!(clock.now_ms(at(WALL + 3_719_000, 119_000), || PeerClockVerdict::Alone), WALL + 119_000);
    assert!(clock.doubts_wall());
}

#[test]
fn a_wall_that_keeps_jumping_is_never_believed() {
    let mut clock = begun(at(WALL, 0), 0);
    for second in 1..300 {
        assert_eq!(
            clock.now_ms(at(WALL + second * 10_000, second * 1000), || PeerClockVerdict::Alone),
            WALL + second * 1000
        );
    }
}

#[test]
fn a_new_start_without_peers_believes_the_wall() {
    let mut clock = LogClock::new(at(WALL + 3_600_000, 7), WALL);
    assert_eq!(clock.now_ms(at(WALL + 3_600_001, 8), || PeerClockVerdict::Alone), WALL + 3_600_001);
}

#[test]
fn a_new_start_among_peers_goes_on_from_the_log_until_they_confirm_the_wall() {
    const HOUR: u64 = 3_600_000;
    let median = |us: i128| PeerClockVerdict::Median { low_us: us, high_us: us };
    // Its clock is an hour ahead of theirs.
    let mut clock = LogClock::new(at(WALL + HOUR, 0), WALL);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 100, 100), || PeerClockVerdict::Silent), WALL + 100);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 200, 200), || median(-3_600_000_000)), WALL + 200);
    // What others have led to meanwhile is where it goes on from.
    clock.observe(at(WALL + HOUR + 300, 300), WALL + 60_000);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 400, 400), || PeerClockVerdict::Silent), WALL + 60_100);
    // However long it stands.
    assert_eq!(clock.now_ms(at(WALL + 2 * HOUR, HOUR), || PeerClockVerdict::Silent), WALL + 60_000 + HOUR - 300);

    // All were off for an hour, and their clocks agree.
    let mut clock = LogClock::new(at(WALL + HOUR, 0), WALL);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 100, 100), || median(3_000)), WALL + HOUR + 100);
    assert!(!clock.doubts_wall());
}

/// Three nodes were started after a power cut, the clock of one an hour ahead. The leader, whose own was right, never
/// had it confirmed: of the two others one always disagreed. So its log stayed behind by the time that all were down,
/// until that clock was set.
#[test]
fn a_new_start_believes_the_wall_when_one_of_two_peers_agrees_with_it() {
    let one_agrees = PeerClockVerdict::Median { low_us: 3_000, high_us: 3_600_000_000 };
    let mut clock = LogClock::new(at(WALL + 60_000, 0), WALL);
    assert_eq!(clock.now_ms(at(WALL + 60_100, 100), || PeerClockVerdict::Silent), WALL + 100);
    assert!(!clock.is_settled());
    assert_eq!(clock.now_ms(at(WALL + 60_200, 200), || one_agrees), WALL + 60_200);
    assert!(clock.is_settled());
    // From then on there is a time of its own that speaks against a jump.
    assert_eq!(clock.now_ms(at(WALL + 70_000, 300), || one_agrees), WALL + 60_300);
}

/// After a power cut only two nodes came back, and the clock of one was wrong. By the log, which was behind by the time
/// that all were down, executions were begun that were eight seconds older as soon as that clock was set.
#[test]
fn of_two_clocks_that_differ_a_new_start_takes_the_earlier_one_that_is_not_before_the_log() {
    const OFF: u64 = 8_000;
    let time = |own_ms: i64, other_ms: i64| {
        let wall = |ms: u64| at((WALL + OFF + ms).checked_add_signed(own_ms).unwrap(), ms);
        let ahead_us = i128::from(other_ms - own_ms) * 1000;
        let mut clock = LogClock::new(wall(0), WALL);
        let now_ms = clock.now_ms(wall(100), || PeerClockVerdict::Other { us: ahead_us });
        assert!(!clock.is_settled());
        now_ms - WALL - 100
    };
    const HOUR: i64 = 3_600_000;
    for wrong in [HOUR, -HOUR, 2_000] {
        assert_eq!((time(wrong, 0), time(0, wrong)), (OFF, OFF), "{wrong} ms");
    }
    assert_eq!((time(-2_000, 0), time(0, -2_000)), (OFF - 2_000, OFF - 2_000), "nothing says which one is right");
    assert_eq!(time(-HOUR, -2 * HOUR), 0, "both were set back");
    assert_eq!(time(HOUR, -OFF.cast_signed() - 1_000), 0, "the log may be a little ahead of the one that is right");
}

#[test]
fn of_three_clocks_a_new_start_takes_the_median_when_its_own_is_wrong() {
    let mut clock = LogClock::new(at(WALL + 1_000, 0), WALL);
    let others = PeerClockVerdict::Median { low_us: 7_000_000, high_us: 7_000_300 };
    assert_eq!(clock.now_ms(at(WALL + 1_100, 100), || others), WALL + 8_100);
    assert!(!clock.is_settled());
}

/// A group as node 1 has it.
fn group_of<const N: usize>(voters: [u64; N], peers: PeerClocks) -> GroupClock {
    let group = GroupClock::new(GroupId::new(7).unwrap(), NodeId(1), peers, WALL);
    group.set_voters(&BTreeSet::from(voters.map(NodeId)));
    group
}

/// Of six nodes three came back after a power cut. They were a majority of the shard's voters and served it, by a time
/// that was behind by as long as all were down, because three clocks of six are no majority.
#[test]
fn the_clocks_of_a_quorum_of_the_voters_are_enough() {
    let clock = SetClock::default();
    clock.set(WALL + 60_000, 0);
    let peers = PeerClocks::new(clock.clone());
    let [shard, learner] = [group_of([1, 2, 3], peers.clone()), group_of([2, 3, 4], peers.clone())];
    assert_eq!((shard.now_ms(), learner.now_ms()), (WALL, WALL));
    peers.record(NodeId(5), clock.read(), (WALL + 60_000) * 1000);
    assert_eq!((shard.now_ms(), learner.now_ms()), (WALL + 60_000, WALL), "two clocks: of three, and of four");
    peers.record(NodeId(6), clock.read(), (WALL + 60_000) * 1000);
    assert_eq!(learner.now_ms(), WALL + 60_000);
    // One that decides alone needs nobody; one that learns from a single voter is not alone.
    let peers = PeerClocks::new(clock);
    assert_eq!(group_of([1], peers.clone()).now_ms(), WALL + 60_000);
    assert_eq!(group_of([2], peers).now_ms(), WALL);
}

/// A node was replaced, and for half a minute its clock, which was an hour ahead, counted for the old one and the new.
#[test]
fn the_clock_of_a_node_that_is_gone_does_not_count() {
    let clock = SetClock::default();
    clock.set(WALL, 0);
    let peers = PeerClocks::new(clock.clone());
    for (node, wall) in [(2, WALL), (3, WALL + 3_600_000), (4, WALL + 3_600_000)] {
        peers.record(NodeId(node), clock.read(), wall * 1000);
    }
    assert_eq!(peers.judge(2).ahead_us(), Some(-3_600_000_000));
    peers.forget(NodeId(3));
    assert_eq!(peers.judge(2).ahead_us(), Some(0));
}

/// A sleep of two seconds ended after 1.7: it had begun by the time of a log that was behind, because nothing was
/// written while all nodes were down, and then the log followed the wall again.
#[test]
fn whoever_is_chosen_after_a_start_leads_once_others_agree_with_its_clock_or_after_a_while() {
    let (wall, clock) = (|ms: u64| WALL + 60_000 + ms, SetClock::default());
    clock.set(wall(0), 0);
    let begun = || {
        let peers = PeerClocks::new(clock.clone());
        let group = Arc::new(group_of([1, 2, 3], peers.clone()));
        (peers, group.clone(), ClockWait::new(group))
    };
    let (peers, group, mut settling) = begun();
    clock.set(wall(100), 100);
    assert!(!settling.is_over());
    clock.set(wall(200), 200);
    assert!(peers.record(NodeId(2), clock.read(), wall(200) * 1000));
    assert!(settling.is_over());
    assert_eq!(group.now_ms(), wall(200), "whatever begins now begins by the wall");

    // Nobody agrees: it goes on by the log, and does not wait again.
    clock.set(wall(0), 0);
    let (peers, group, mut settling) = begun();
    clock.set(wall(60_000), 60_000);
    assert!(!settling.is_over(), "counted from when it is chosen");
    peers.record(NodeId(2), clock.read(), wall(0) * 1000);
    clock.set(wall(64_999), 64_999);
    assert!(!settling.is_over());
    clock.set(wall(65_000), 65_000);
    assert!(settling.is_over());
    assert_eq!(group.now_ms(), WALL + 65_000);
}

#[test]
fn a_clock_is_off_where_the_median_of_all_is_far_from_it() {
    const HOUR: i128 = 3_600_000_000;
    let ahead = |low_us, high_us| PeerClockVerdict::Median { low_us, high_us }.ahead_us();
    assert_eq!((PeerClockVerdict::Alone.ahead_us(), PeerClockVerdict::Silent.ahead_us()), (None, None));
    assert_eq!(ahead(-HOUR, -HOUR), Some(3_600_000_000), "it is an hour ahead of both others");
    assert_eq!(ahead(0, HOUR), Some(0), "another one is an hour ahead");
    assert_eq!(ahead(-HOUR, HOUR), Some(0), "of three that all differ the middle one is right");
    assert_eq!(ahead(HOUR, 2 * HOUR), Some(-3_600_000_000));
    assert_eq!(ahead(-3_000, -2_000), Some(2_000));

    let mut clock = ClockSkew::default();
    for (us, off) in [(Some(500_000), false), (Some(-500_001), true), (Some(400_001), true), (Some(400_000), false)] {
        clock.measured(us);
        assert_eq!((clock.us(), clock.is_off()), (us, off));
    }
    clock.measured(Some(i64::MIN));
    assert!(clock.is_off());
    clock.measured(None);
    assert!(!clock.is_off(), "nobody says that it is");
}

#[test]
fn sleep_counts() {
    // The monotonic clock goes on while the machine sleeps, so there is no jump to doubt.
    let mut clock = begun(at(WALL, 0), 0);
    assert_eq!(clock.now_ms(at(WALL + 28_800_000, 28_800_000), || PeerClockVerdict::Alone), WALL + 28_800_000);
}

#[test]
fn what_was_applied_here_is_never_undercut() {
    let mut clock = begun(at(WALL, 0), 0);
    clock.observe(at(WALL, 0), WALL + 700);
    assert_eq!(clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone), WALL + 750);
    clock.observe(at(WALL + 100, 100), WALL + 10);
    assert_eq!(clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone), WALL + 750);
}

proptest! {
    #[test]
    fn it_never_goes_back_and_never_stands_still(
        steps in proptest::collection::vec((1_u64..100_000, -5_000_000_i64..5_000_000, 0_u64..2), 1..200)
    ) {
        let (mut monotonic, mut offset) = (0, 0_i64);
        let mut clock = begun(at(WALL, 0), 0);
        let mut last = clock.now_ms(at(WALL, 0), || PeerClockVerdict::Alone);
        for (elapsed, jump, jumps) in steps {
            monotonic += elapsed;
            offset += if jumps == 1 { jump } else { 0 };
            let wall = (WALL + monotonic).saturating_add_signed(offset);
            let now = clock.now_ms(at(wall, monotonic), || PeerClockVerdict::Alone);
            prop_assert!(now + 1 >= last + elapsed / 2, "{elapsed} ms moved it from {last} to {now}");
            last = now;
        }
    }

    #[test]
    fn once_the_wall_is_left_alone_the_log_comes_to_it(jump in -5_000_000_i64..5_000_000) {
        let mut clock = begun(at(WALL, 0), 0);
        clock.now_ms(at(WALL + 1000, 1000), || PeerClockVerdict::Alone);
        let standing = u64::try_from(JUMP_CONFIRM_AFTER.as_millis()).unwrap();
        let mut now = 0;
        let mut wall = 0;
        for second in 2..15_000_u64 {
            wall = (WALL + second * 1000).saturating_add_signed(jump);
            now = clock.now_ms(at(wall, second * 1000), || PeerClockVerdict::Alone);
            if now == wall && second * 1000 > standing { break; }
        }
        prop_assert!(now.abs_diff(wall) <= u64::try_from(JUMP_MAX.as_millis()).unwrap());
    }
}
