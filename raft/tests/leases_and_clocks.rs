//! Lease expiry and clock jumps on simulated nodes.

use crate::sim::NODES;
use crate::stepped::Run;
use crate::support::get;

#[test]
fn proposal_during_an_expired_lease_commits_in_the_same_term() {
    for seed in 1..=5 {
        let mut run = Run::new(seed);
        let (leader, term) = run.elect();
        run.propose(leader, "before");
        run.step(200);
        assert!(matches!(run.outcome("before"), Some(Ok(_))), "seed {seed}");

        // Isolate the leader for longer than its lease, but not long enough for an election.
        for peer in (0..3).filter(|peer| *peer != leader) {
            run.sim.hold(NODES[leader], NODES[peer]);
        }
        run.step(660);
        run.propose(leader, "within");
        run.step(40);
        assert_eq!(run.outcome("within"), None, "seed {seed}: nobody could have confirmed it");
        for peer in (0..3).filter(|peer| *peer != leader) {
            run.sim.release(NODES[leader], NODES[peer]);
        }
        run.step(2000);
        let applied = run.outcome("within").expect("an outcome").unwrap_or_else(|e| panic!("seed {seed}: {e}"));
        assert_eq!((applied.log_id.term, run.leader()), (term.0, Some((leader, term))), "seed {seed}");
        assert_eq!(get(&run.group(leader), "within").as_deref(), Some("within"));
    }
}

#[test]
fn log_time_follows_a_leader_clock_jump_only_after_the_peer_clocks_jump_too() {
    const HOUR_MS: u64 = 3_600_000;
    let mut run = Run::new(1);
    let (leader, _) = run.elect();
    let begin = run.time_ms(leader, "begin");
    run.clocks[leader].jump(HOUR_MS);
    run.step(15_000);
    let alone = run.time_ms(leader, "alone");
    assert!((begin + 15_000..begin + 17_000).contains(&alone), "{begin}, then {alone}");
    for peer in (0..3).filter(|peer| *peer != leader) {
        run.clocks[peer].jump(HOUR_MS);
    }
    run.step(6_000);
    let together = run.time_ms(leader, "together");
    assert!((alone + HOUR_MS..alone + HOUR_MS + 10_000).contains(&together), "{alone}, then {together}");
}
