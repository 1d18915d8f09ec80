//! `orbit cluster plan`, `transfer` and `--watch`, and `orbit leave`, against a fake server.

use crate::fake::{Answer, Fake, Seen, ok, refusal};

const PLAN: &str = concat!(
    r#"{"moves":[{"kind":"catch_up","nodes":[4],"entries_missing":1200,"percent":87},"#,
    r#"{"kind":"remove","nodes":[2]},{"shard":3,"kind":"stop_voting","nodes":[2],"#,
    r#""waits_for":"node 1 does not answer"},"#,
    r#"{"shard":3,"kind":"remove","nodes":[2]},{"shard":4,"kind":"finish_change","nodes":[1,4]}],"#,
    r#""held":[{"shard":5,"node":1,"remaining_ms":3540999}]}"#,
);
const DONE: &str = r#"{"moves":[],"held":[]}"#;
const REFUSED: &str = r#"{"without":2,"refused":"too few nodes answer","moves":[],"held":[]}"#;

/// The status of a two-node cluster. `more` holds additional JSON fields of the second node.
fn cluster(more: &str) -> String {
    let node = |id: u64, more: &str| {
        format!(
            r#"{{"id":{id},"name":"n{id}","address":"h:{id}","is_this":{},"leads":{},"joined_at_ms":1,"version":"1.0.0",
            "format":2,"condition":{{"disk":"ok","disk_used_ratio":0.1,"clock_off":false}}{more}}}"#,
            id == 1,
            3 - id
        )
    };
    format!(r#"{{"cluster":"c","format":2,"nodes":[{},{}]}}"#, node(1, ""), node(2, more))
}

#[test]
fn plan_prints_a_table_of_moves() {
    let server = Fake::new(|seen| match seen.path.as_str() {
        "/v1/cluster/plan" => ok(PLAN),
        "/v1/cluster/plan?without=2&lost=true" => ok(REFUSED),
        _ => ok(DONE),
    });
    let golden = "SHARD  NODE  MOVE                      PROGRESS                    WAITS FOR
above  4     catches up                1200 entries missing, 87 %
above  2     is removed
3      2     stops voting                                          node 1 does not answer
3      2     is removed
4      1, 4  vote, which is half done
node 1 keeps the leadership of shard 5 for 59m
";
    assert_eq!(server.orbit(&["cluster", "plan"]), (golden.to_owned(), String::new(), 0));
    let (out, _, code) = server.orbit(&["cluster", "plan", "--output", "json"]);
    assert_eq!((out.trim_end(), code), (PLAN, 0));
    let (out, err, code) = server.orbit(&["cluster", "plan", "--without", "2"]);
    let said = "error: INVALID_REQUEST: too few nodes answer; nothing was changed\n";
    assert_eq!((out.as_str(), err.as_str(), code), ("", said, 1));
    assert_eq!(server.orbit(&["cluster", "plan", "--without", "9"]).0, "nothing to do\n");
}

/// A node cannot be removed without a quorum.
#[test]
fn cluster_command_advises_removing_an_unreachable_node_only_if_a_quorum_remains() {
    let said = |answers: [bool; 3]| {
        let node = |(at, answers): (usize, &bool)| {
            format!(
                r#"{{"id":{0},"name":"n{0}","address":"h:{0}","is_this":false,"leads":0,"answers":{answers},
                "joined_at_ms":1,"version":"1.0.0","format":2}}"#,
                at + 1
            )
        };
        let nodes = answers.iter().enumerate().map(node).collect::<Vec<_>>().join(",");
        Fake::new(move |_| ok(&format!(r#"{{"cluster":"c","format":2,"nodes":[{nodes}]}}"#))).orbit(&["cluster"]).1
    };
    assert_eq!(said([true; 3]), "");
    assert!(said([true, false, true]).contains("node 2 (n2) is unreachable"));
    assert!(said([true, false, true]).contains("if it is permanently lost: orbit leave --node 2 --lost"));
    let too_few = said([true, false, false]);
    assert!(too_few.starts_with("2 of 3 nodes are unreachable") && !too_few.contains("orbit leave"), "{too_few}");
}

#[test]
fn cluster_command_advises_no_recovery_for_a_node_behind_a_broken_link() {
    let server = Fake::new(|seen| match seen.path.as_str() {
        "/v1/health" => Some((503, r#"{"status":"cut_off","broken_links":[2]}"#.to_owned())),
        _ => ok(&cluster(r#","answers":false"#)),
    });
    let advice = server.orbit(&["cluster"]).1;
    assert_eq!(advice, "node 2 (n2) is running, but this node cannot reach it; repair the network\n");
}

#[test]
fn transfer_prints_the_new_leader_and_the_hold_time() {
    let server = Fake::new(|seen| match seen.body.as_str() {
        r#"{"hold_ms":3600000,"shard":3,"to":2}"# => ok(r#"{"shard":3,"from":1,"to":2,"hold_ms":3600000}"#),
        r#"{"hold_ms":0,"to":2}"# => ok(r#"{"from":2,"to":2,"hold_ms":0}"#),
        _ => refusal(400, "INVALID_REQUEST", "node 9 does not vote on shard 3; nodes [1, 2, 3] do"),
    });
    let (out, err, code) = server.orbit(&["cluster", "transfer", "--shard", "3", "--to", "2"]);
    assert_eq!((out.as_str(), code), ("node 2 leads shard 3 (before: node 1), and keeps it for 1h\n", 0), "{err}");
    let (out, err, _) = server.orbit(&["cluster", "transfer", "--above", "--to", "2", "--hold", "0"]);
    assert!(out.starts_with("node 2 leads the group above the shards"), "{out}{err}");
    let (_, err, code) = server.orbit(&["cluster", "transfer", "--shard", "3", "--to", "9"]);
    assert!(code == 1 && err.contains("nodes [1, 2, 3] do"), "{err}");
    for wrong in [&["--to", "2"][..], &["--shard", "1", "--above", "--to", "2"], &["--shard", "1"]] {
        assert_eq!(server.orbit(&[&["cluster", "transfer"], wrong].concat()).2, 2, "{wrong:?}");
    }
    assert_eq!(server.seen().len(), 3, "what is wrong is not sent");
}

#[test]
fn leave_dry_run_prints_the_plan_and_changes_nothing() {
    let server = Fake::new(|seen| match seen.path.as_str() {
        "/v1/cluster/plan?without=2" => {
            ok(r#"{"without":2,"moves":[{"shard":1,"kind":"remove","nodes":[2]}],"held":[]}"#)
        }
        "/v1/cluster/plan?without=2&lost=true" => ok(REFUSED),
        _ => refusal(404, "NOT_FOUND", "there is no node 9; `orbit cluster` lists them"),
    });
    let golden = "without node 2:\nSHARD  NODE  MOVE\n1      2     is removed\n";
    assert_eq!(server.orbit(&["leave", "--node", "2", "--dry-run"]), (golden.to_owned(), String::new(), 0));
    let (out, err, code) = server.orbit(&["leave", "--node", "2", "--lost", "--dry-run", "--output", "json"]);
    assert_eq!((out.trim_end(), code), (REFUSED, 1), "{err}");
    assert_eq!(server.orbit(&["leave", "--node", "9", "--dry-run"]).2, 1);
    assert!(server.seen().iter().all(|seen| seen.method == "GET"));
}

fn leaving(seen: &Seen) -> Answer {
    match (seen.path.as_str(), seen.before) {
        ("/v1/cluster/leave", 0) => refusal(429, "OVERLOADED", "node 2 is leaving; repeat the call"),
        ("/v1/cluster/leave", 1) => refusal(429, "OVERLOADED", "node 2 is leaving; repeat the call"),
        ("/v1/cluster/leave", _) => ok(&cluster("")),
        ("/v1/cluster/plan", 0) => ok(PLAN),
        _ => ok(DONE),
    }
}

#[test]
fn leave_reports_progress_and_retries_until_done() {
    let server = Fake::new(leaving);
    let (out, err, code) = server.orbit(&["leave", "--node", "2", "--retry-for", "0"]);
    let said = "node 2 is leaving, but is still a member of 1 shard and the metadata group; shard 3 is blocked: node \
                1 is unreachable\nnode 2 has been removed; stop it now, and delete its data before it is started \
                again\n";
    assert_eq!((err.as_str(), code), (said, 0), "{out}");
    assert!(out.contains("n1 (this one)"), "{out}");
    assert_eq!(server.seen_at("/v1/cluster/leave").len(), 3);
    let (_, err, code) = Fake::new(leaving).orbit(&["leave", "--node", "2", "--retry-for", "0", "--timeout", "0"]);
    assert!(code == 1 && err.contains("repeat the call"), "{err}");
}

#[test]
fn cluster_watch_prints_changes() {
    let server = || {
        Fake::new(|seen| match (seen.path.as_str(), seen.before) {
            ("/v1/cluster", 0) => ok(&cluster(r#","leaving":true"#)),
            ("/v1/cluster", 1) => ok(&cluster(r#","leaving":true"#).replace(r#""leads":2"#, r#""leads":3"#)),
            ("/v1/cluster", 2) => ok(&cluster("").replace(r#""id":2"#, r#""id":4"#)),
            ("/v1/cluster/plan", 0 | 1) => ok(PLAN),
            ("/v1/cluster/plan", _) => ok(DONE),
            _ => refusal(500, "INTERNAL", "enough"),
        })
    };
    let (out, err, code) = server().orbit(&["cluster", "--watch", "--retry-for", "0"]);
    let golden = "node 1 n1: leads 2 shards
node 2 n2: leads 1 shard, leaving
the group above the shards: node 4 catches up: 1200 entries missing, 87 %
the group above the shards: node 2 is removed
shard 3: node 2 stops voting; waits: node 1 does not answer
shard 3: node 2 is removed
shard 4: nodes 1, 4 vote, which is half done
node 1 n1: leads 3 shards
node 1 n1: leads 2 shards
node 4 n2: leads 1 shard
nothing to do
node 2 is gone
";
    assert_eq!((out.as_str(), code), (golden, 1), "{err}");
    let (out, _, _) = server().orbit(&["cluster", "--watch", "--retry-for", "0", "--output", "json"]);
    let values = serde_json::Deserializer::from_str(&out).into_iter::<serde_json::Value>();
    let values: Vec<_> = values.collect::<Result<_, _>>().expect("JSON");
    assert_eq!((values.len(), values[2]["plan"]["moves"].as_array().map(Vec::len)), (4, Some(0)));
    assert_eq!(values[3]["error"]["message"], "enough", "what ended it");
}
