//! Log time under clock jumps, skew and restarts.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proptest::prelude::*;

use crate::clock::peers::PeerClocks;
use crate::clock::{
    Clock, ClockSkew, ClockWait, GroupClock, JUMP_CONFIRM_AFTER, JUMP_MAX, LogClock, PeerClockVerdict, Reading,
};
use crate::member::MemberId;
use crate::types::{GroupId, NodeId};

/// A time in 2023, in milliseconds since 1970.
const WALL: u64 = 1_700_000_000_000;

fn at(wall_ms: u64, monotonic_ms: u64) -> Reading {
    Reading { wall: Duration::from_millis(wall_ms), monotonic: Duration::from_millis(monotonic_ms) }
}

/// A log clock that already trusts its wall clock, because it started without peers.
fn begun(now: Reading, last_ms: u64) -> LogClock {
    let mut clock = LogClock::new(now, last_ms);
    clock.now_ms(now, || PeerClockVerdict::Alone);
    clock
}

#[test]
fn log_time_follows_the_wall_clock() {
    let mut clock = begun(at(WALL, 10), 0);
    assert_eq!(clock.now_ms(at(WALL + 5, 15), || PeerClockVerdict::Alone), WALL + 5);
    assert_eq!(clock.now_ms(at(WALL + 1000, 1010), || PeerClockVerdict::Alone), WALL + 1000);
}

#[test]
fn log_time_runs_at_half_speed_while_ahead_of_the_wall_clock() {
    let mut clock = begun(at(WALL, 0), WALL + 1000);
    assert_eq!(clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone), WALL + 1050);
    assert_eq!(clock.now_ms(at(WALL + 1000, 1000), || PeerClockVerdict::Alone), WALL + 1500);
    assert_eq!(clock.now_ms(at(WALL + 2000, 2000), || PeerClockVerdict::Alone), WALL + 2000);
    assert_eq!(clock.now_ms(at(WALL + 2100, 2100), || PeerClockVerdict::Alone), WALL + 2100);
}

#[test]
fn small_jump_is_followed_immediately() {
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
fn large_jump_without_peers_is_followed_after_a_minute() {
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
fn large_jump_with_peers_is_followed_only_when_their_median_confirms_it() {
    const HOUR: i64 = 3_600_000;
    let off = |low_ms: i64, high_ms: i64| PeerClockVerdict::Median {
        low_us: i128::from(low_ms) * 1000,
        high_us: i128::from(high_ms) * 1000,
    };
    for jump in [HOUR, -HOUR] {
        let jumped = |ms: u64| at((WALL + ms).checked_add_signed(jump).unwrap(), ms);
        let mut clock = begun(at(WALL, 0), 0);
        // The jump is never trusted while the peers have the old time or do not reply.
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

/// The leader's clock is corrected by three seconds while one of its two peers is an hour slow. Log time must not stay
/// three seconds behind because that peer always disagrees.
#[test]
fn one_wrong_peer_clock_does_not_block_a_correction_forever() {
    let one_agrees = PeerClockVerdict::Median { low_us: -3_600_000_000, high_us: 0 };
    let mut clock = begun(at(WALL - 3_000, 0), 0);
    let right = |second: u64| at(WALL + second * 1000, second * 1000);
    for second in 1..=60 {
        assert_eq!(clock.now_ms(right(second), || one_agrees), WALL + second * 1000 - 3_000, "it may jump back");
    }
    assert_eq!(clock.now_ms(right(61), || one_agrees), WALL + 61_000);
}

#[test]
fn peers_are_not_consulted_without_a_jump() {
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
fn peer_verdict_uses_measurements_from_before_the_jump() {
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
    // A slow reply is too imprecise to count, and all measurements expire after 30 seconds.
    peers.record(NodeId(5), at(WALL, 600), WALL * 1000);
    assert_eq!(verdict(4), PeerClockVerdict::Median { low_us: -3_599_993_000, high_us: -3_599_993_000 });
    clock.set(WALL + 40_000, 41_000);
    assert_eq!(verdict(4), PeerClockVerdict::Silent);
}

#[test]
fn reverted_jump_has_no_effect() {
    let mut clock = begun(at(WALL, 0), 0);
    assert_eq!(clock.now_ms(at(WALL + 3_600_000, 1000), || PeerClockVerdict::Alone), WALL + 1000);
    assert_eq!(clock.now_ms(at(WALL + 59_000, 59_000), || PeerClockVerdict::Alone), WALL + 59_000);
    // A second jump restarts the one-minute wait.
    assert_eq!(clock.now_ms(at(WALL + 3_660_000, 60_000), || PeerClockVerdict::Alone), WALL + 60_000);
    assert_eq!(clock.now_ms(at(WALL + 3_719_000, 119_000), || PeerClockVerdict::Alone), WALL + 119_000);
    assert!(clock.doubts_wall());
}

#[test]
fn wall_clock_that_keeps_jumping_is_never_trusted() {
    let mut clock = begun(at(WALL, 0), 0);
    for second in 1..300 {
        assert_eq!(
            clock.now_ms(at(WALL + second * 10_000, second * 1000), || PeerClockVerdict::Alone),
            WALL + second * 1000
        );
    }
}

#[test]
fn restart_without_peers_trusts_the_wall_clock() {
    let mut clock = LogClock::new(at(WALL + 3_600_000, 7), WALL);
    assert_eq!(clock.now_ms(at(WALL + 3_600_001, 8), || PeerClockVerdict::Alone), WALL + 3_600_001);
}

#[test]
fn restart_with_peers_continues_from_the_log_until_they_confirm_the_wall_clock() {
    const HOUR: u64 = 3_600_000;
    let median = |us: i128| PeerClockVerdict::Median { low_us: us, high_us: us };
    // This node's clock is an hour ahead of its peers'.
    let mut clock = LogClock::new(at(WALL + HOUR, 0), WALL);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 100, 100), || PeerClockVerdict::Silent), WALL + 100);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 200, 200), || median(-3_600_000_000)), WALL + 200);
    // The node continues from the time of the entries that another leader has written meanwhile.
    clock.observe(at(WALL + HOUR + 300, 300), WALL + 60_000);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 400, 400), || PeerClockVerdict::Silent), WALL + 60_100);
    // Waiting does not confirm the clock, however much time passes.
    assert_eq!(clock.now_ms(at(WALL + 2 * HOUR, HOUR), || PeerClockVerdict::Silent), WALL + 60_000 + HOUR - 300);

    // All nodes were down for an hour, and their clocks agree.
    let mut clock = LogClock::new(at(WALL + HOUR, 0), WALL);
    assert_eq!(clock.now_ms(at(WALL + HOUR + 100, 100), || median(3_000)), WALL + HOUR + 100);
    assert!(!clock.doubts_wall());
}

/// Three nodes restart after a power cut, one with a clock that is an hour ahead. That peer must not prevent the
/// confirmation of the leader's correct clock, or log time would lag by the length of the outage.
#[test]
fn restart_trusts_the_wall_clock_when_one_of_two_peers_agrees() {
    let one_agrees = PeerClockVerdict::Median { low_us: 3_000, high_us: 3_600_000_000 };
    let mut clock = LogClock::new(at(WALL + 60_000, 0), WALL);
    assert_eq!(clock.now_ms(at(WALL + 60_100, 100), || PeerClockVerdict::Silent), WALL + 100);
    assert!(!clock.is_settled());
    assert_eq!(clock.now_ms(at(WALL + 60_200, 200), || one_agrees), WALL + 60_200);
    assert!(clock.is_settled());
    // The clock now has a trusted reading, so the agreement of a single peer no longer confirms a jump immediately.
    assert_eq!(clock.now_ms(at(WALL + 70_000, 300), || one_agrees), WALL + 60_300);
}

/// Only two nodes return after a power cut, one with a wrong clock. The log lags by the eight-second outage, so
/// executions started at log time would suddenly age eight seconds when the wrong clock is corrected.
#[test]
fn restart_with_two_differing_clocks_uses_the_earlier_clock_unless_it_is_behind_log_time() {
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
fn restart_with_a_wrong_clock_uses_the_median_of_three() {
    let mut clock = LogClock::new(at(WALL + 1_000, 0), WALL);
    let others = PeerClockVerdict::Median { low_us: 7_000_000, high_us: 7_000_300 };
    assert_eq!(clock.now_ms(at(WALL + 1_100, 100), || others), WALL + 8_100);
    assert!(!clock.is_settled());
}

/// The clock of a group on node 1.
fn group_of<const N: usize>(voters: [u64; N], peers: PeerClocks) -> GroupClock {
    let group = GroupClock::new(GroupId::new(7).unwrap(), MemberId(1), peers, WALL);
    group.set_voters(&BTreeSet::from(voters.map(MemberId)));
    group
}

/// Three of six nodes return after a power cut. They are a quorum of the shard's voters and serve it, so their clocks
/// must be enough to confirm the time, although they are not a majority of all nodes.
#[test]
fn quorum_of_voter_clocks_confirms_the_time() {
    let clock = SetClock::default();
    clock.set(WALL + 60_000, 0);
    let peers = PeerClocks::new(clock.clone());
    let [shard, learner] = [group_of([1, 2, 3], peers.clone()), group_of([2, 3, 4], peers.clone())];
    assert_eq!((shard.now_ms(), learner.now_ms()), (WALL, WALL));
    peers.record(NodeId(5), clock.read(), (WALL + 60_000) * 1000);
    assert_eq!((shard.now_ms(), learner.now_ms()), (WALL + 60_000, WALL), "two clocks: of three, and of four");
    peers.record(NodeId(6), clock.read(), (WALL + 60_000) * 1000);
    assert_eq!(learner.now_ms(), WALL + 60_000);
    // A sole voter needs no confirmation, but a learner of a sole voter does.
    let peers = PeerClocks::new(clock);
    assert_eq!(group_of([1], peers.clone()).now_ms(), WALL + 60_000);
    assert_eq!(group_of([2], peers).now_ms(), WALL);
}

/// The clock of a replaced node, here an hour ahead, must not count under both its old and its new id.
#[test]
fn removed_node_does_not_count_towards_the_median() {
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

/// After a full outage, log time lags the wall clock. A sleep started before the clock is confirmed would end early
/// when log time catches up.
#[test]
fn restarted_leader_waits_for_clock_confirmation_or_a_timeout() {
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

    // No peer agrees: after the timeout, the leader continues from the log's time.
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
fn clock_counts_as_skewed_when_far_from_the_peers_median() {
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
fn system_suspend_does_not_count_as_a_clock_jump() {
    // The monotonic clock also advances during suspend.
    let mut clock = begun(at(WALL, 0), 0);
    assert_eq!(clock.now_ms(at(WALL + 28_800_000, 28_800_000), || PeerClockVerdict::Alone), WALL + 28_800_000);
}

#[test]
fn log_time_is_never_before_an_applied_entry() {
    let mut clock = begun(at(WALL, 0), 0);
    clock.observe(at(WALL, 0), WALL + 700);
    assert_eq!(clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone), WALL + 750);
    clock.observe(at(WALL + 100, 100), WALL + 10);
    assert_eq!(clock.now_ms(at(WALL + 100, 100), || PeerClockVerdict::Alone), WALL + 750);
}

proptest! {
    #[test]
    fn log_time_never_decreases_or_stops(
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
    fn log_time_converges_on_a_steady_wall_clock(jump in -5_000_000_i64..5_000_000) {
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
