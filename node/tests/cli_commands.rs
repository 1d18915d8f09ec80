//! Commands that act on one execution, against a fake server.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::fake::{Fake, ok, refusal, run};
use crate::process::NodeProcess;

const PAUSED: &str = concat!(
    r#"{"execution_id":"e1","run":1,"workflow":"w","version":"1.0.0","status":"PAUSED","attention":0,"#,
    r#""created_at_ms":0,"units":{},"waiting_for":[]}"#
);

/// The response to an accepted signal. `more` holds additional JSON fields.
fn accepted(more: &str) -> String {
    format!(r#"{{"execution_id":"e1","run":1,"signal":"tell","accepted":true,"seq":12{more}}}"#)
}

#[test]
fn signal_sends_its_payload_unchanged() {
    let server = Fake::new(|_| ok(&accepted("")));
    let payload = r#"{ "n": 9007199254740993 }"#;
    let (out, err, code) = server.orbit(&["signal", "e1", "tell", payload, "--dedup-id", "a b"]);
    assert_eq!((out.as_str(), err.as_str(), code), ("e1 has tell as event 12\n", "", 0));
    let (out, _, _) = server.orbit(&["signal", "e1", "tell", "--output", "json"]);
    assert_eq!(out.trim_end(), accepted(""));
    let seen = server.seen();
    assert_eq!(
        (seen[0].path.as_str(), seen[0].body.as_str()),
        ("/v1/executions/e1/signals/tell?dedup_id=a+b", payload)
    );
    assert_eq!((seen[0].media_type.as_str(), seen[1].body.as_str()), ("application/json", ""));
    assert_eq!(server.orbit(&["signal", "e1", "tell", "{"]).2, 2);
    assert_eq!(server.orbit(&["signal", "e1", "tell", "--start-input", "{}"]).2, 2, "an input of nothing");
}

#[test]
fn signal_with_a_lost_response_is_retried_with_the_same_dedup_id() {
    let server = Fake::new(|seen| if seen.before == 0 { None } else { ok(&accepted("")) });
    let (_, err, code) = server.orbit(&["signal", "e1", "tell"]);
    assert_eq!((err.as_str(), code), ("", 0));
    let seen = server.seen();
    assert!(seen.len() == 2 && seen[0].path == seen[1].path && seen[0].path.contains("?dedup_id="), "{seen:?}");
    let server = Fake::new(|_| refusal(503, "OUTCOME_UNKNOWN", "the leader was lost"));
    let (_, err, code) = server.orbit(&["signal", "e1", "tell", "--dedup-id", "d", "--retry-for", "100ms"]);
    let expected = "error: OUTCOME_UNKNOWN: the leader was lost; the request may have been applied: \
                retrying with --dedup-id d is safe\n";
    assert_eq!((err.as_str(), code), (expected, 3));
}

#[test]
fn signal_can_start_its_execution() {
    let server = Fake::new(|_| Some((201, accepted(r#","created":true"#))));
    let start = ["--start-workflow", "w", "--start-version", "1.0.0", "--start-input", r#"{"a":1.10}"#];
    let arguments = [&["signal", "e1", "tell", "7", "--dedup-id", "d"][..], &start].concat();
    let (out, err, code) = server.orbit(&arguments);
    assert_eq!((out.as_str(), err.as_str(), code), ("e1 started, has tell as event 12\n", "", 0));
    let seen = &server.seen()[0];
    assert_eq!(seen.path, "/v1/executions/e1/signals/tell:start");
    let body = r#"{"workflow":"w","version":"1.0.0","input":{"a":1.10},"payload":7,"dedup_id":"d"}"#;
    assert_eq!(seen.body, body);
}

#[test]
fn signal_payload_errors_are_printed_with_their_path() {
    let server = Fake::new(|_| {
        let faults = r#"[{"path":"/n","message":"is no integer"}]"#;
        let error = format!(r#"{{"code":"INVALID_SIGNAL","message":"bad","details":{{"faults":{faults}}}}}"#);
        Some((400, format!(r#"{{"error":{error}}}"#)))
    });
    let (_, err, code) = server.orbit(&["signal", "e1", "tell"]);
    assert_eq!((err.as_str(), code), ("payload: /n: is no integer\nerror: INVALID_SIGNAL: bad\n", 1));
}

#[test]
fn query_prints_its_value_and_can_wait_for_a_non_null_value() {
    let tries = AtomicUsize::new(0);
    let answer = |value: &str| ok(&format!(r#"{{"execution_id":"e1","query":"q","value":{value}}}"#));
    let server = Fake::new(move |_| answer("[1.10,9007199254740993]"));
    assert_eq!(server.orbit(&["query", "e1", "q"]), ("[1.10,9007199254740993]\n".into(), String::new(), 0));
    assert_eq!(server.seen()[0].path, "/v1/executions/e1/queries/q");
    // The first response is an early null, as a node sends when it shuts down. The CLI must keep waiting.
    let server = Fake::new(move |_| answer(if tries.fetch_add(1, Ordering::Relaxed) == 0 { "null" } else { "2" }));
    assert_eq!(server.orbit(&["query", "e1", "q", "--wait", "1m"]), ("2\n".into(), String::new(), 0));
    let server = Fake::new(move |_| answer("null"));
    assert_eq!(server.orbit(&["query", "e1", "q"]), ("null\n".into(), String::new(), 0));
    let (out, err, code) = server.orbit(&["query", "e1", "q", "--wait", "120ms"]);
    assert!(
        out == "null\n" && code == 1 && err.starts_with("error: STILL_NULL: q of e1 was still null after 120ms"),
        "{err}"
    );
    assert!(server.seen()[1].path.contains("?wait_ms="), "{:?}", server.seen());
}

#[test]
fn query_follow_prints_each_change_until_the_execution_finishes() {
    let (tries, script) = (AtomicUsize::new(0), [("1", false), ("1", false), ("null", false), ("null", true)]);
    let server = Fake::new(move |_| {
        let (value, finished) = script[tries.fetch_add(1, Ordering::Relaxed)];
        ok(&format!(r#"{{"value":{value},"digest":"d{value}","finished":{finished}}}"#))
    });
    assert_eq!(server.orbit(&["query", "e1", "q", "--follow"]), ("1\nnull\n".into(), String::new(), 0));
    let requests = server.seen();
    let digests: Vec<_> = requests.iter().map(|seen| seen.path.split_once("changed_from=").unwrap().1).collect();
    assert_eq!(digests, ["", "d1", "d1", "dnull"]);
}

#[test]
fn oversized_query_value_is_an_error() {
    let server = Fake::new(|_| ok(r#"{"execution_id":"e1","query":"q","omitted":["value"]}"#));
    let (out, err, code) = server.orbit(&["query", "e1", "q", "--wait", "1m"]);
    assert!(out.is_empty() && code == 1 && err.starts_with("error: TOO_LARGE: q of e1 exceeds the 3 MiB"), "{err}");
}

#[test]
fn pause_with_a_lost_response_is_retried() {
    let server = Fake::new(|seen| if seen.before == 0 { None } else { ok(PAUSED) });
    let (out, err, code) = server.orbit(&["pause", "e1"]);
    assert_eq!((out.as_str(), err.as_str(), code), ("e1 PAUSED; `orbit resume e1` lets it go on\n", "", 0));
    let server = Fake::new(|_| ok(&PAUSED.replace("PAUSED", "RUNNING")));
    assert_eq!(server.orbit(&["resume", "e1"]), ("e1 RUNNING\n".into(), String::new(), 0));
}

#[test]
fn redrive_with_a_lost_response_is_not_retried() {
    let server = Fake::new(|_| None);
    let (_, err, code) = server.orbit(&["redrive", "e1"]);
    assert!(code == 3 && err.contains("OUTCOME_UNKNOWN") && err.contains("WorkflowRedriven"), "{err}");
    assert_eq!((server.seen().len(), server.seen()[0].body.as_str()), (1, r#"{"action":"retry"}"#));
    let server = Fake::new(|_| ok(&PAUSED.replace("PAUSED", "RUNNING")));
    let resolve = ["redrive", "e1", "--step", "a", "--step", "b[1]", "--action", "resolve", "--value", "1.10"];
    let (out, err, code) = server.orbit(&resolve);
    assert_eq!((out.as_str(), err.as_str(), code), ("e1 RUNNING, goes on; `orbit watch e1` shows how\n", "", 0));
    assert_eq!(server.seen()[0].body, r#"{"steps":["a","b[1]"],"action":"resolve","output":1.10}"#);
    assert_eq!(server.orbit(&["redrive", "e1", "--action", "skip"]).2, 2);
}

#[test]
fn invalid_id_or_name_is_rejected_before_any_request() {
    let server = Fake::new(|_| ok("{}"));
    for id in ["..", "", "a/b", "a?b"] {
        for command in
            [&["signal", id, "n"][..], &["query", id, "n"], &["pause", id], &["resume", id], &["redrive", id]]
        {
            assert_eq!(server.orbit(command).2, 2, "{command:?}");
        }
    }
    for name in ["", "..", "."] {
        assert_eq!(server.orbit(&["signal", "e1", name]).2 + server.orbit(&["query", "e1", name]).2, 4, "{name:?}");
    }
    assert!(server.seen().is_empty());
}

#[test]
fn mistyped_workflow_name_gets_a_suggestion() {
    let server = Fake::new(|seen| match seen.method.as_str() {
        "GET" => ok(r#"{"workflows":[{"name":"expenses","version":"1.0.0","definition_hash":"sha256:1"}]}"#),
        _ => refusal(404, "WORKFLOW_NOT_FOUND", "there is no such workflow"),
    });
    let (_, err, code) = server.orbit(&["signal", "e1", "tell", "--start-workflow", "expences"]);
    let expected = "error: WORKFLOW_NOT_FOUND: there is no such workflow (did you mean `expenses`?)\n";
    assert_eq!((err.as_str(), code), (expected, 1));
}

#[test]
fn redrive_that_fails_again_names_the_reason_and_the_pinned_version() {
    let node = NodeProcess::dev("");
    node.deploy("name: w\nversion: 1.0.0\nsteps: [{id: a, compute: \"1 / input.n\"}]\n");
    node.cli(r#"start w --id e1 --input {"n":0} --wait"#).unwrap_err();
    node.deploy("name: w\nversion: 1.0.1\nsteps: [{id: a, compute: \"1\"}]\n");
    let (out, err, code) = run(&mut node.client("redrive e1"));
    assert_eq!((out.as_str(), code), ("e1 FAILED\n", 0), "{err}");
    assert!(err.starts_with("e1 failed again with EXPRESSION_ERROR: "), "{err}");
    assert!(err.contains("\ne1 is pinned to w 1.0.0, so "), "{err}");
    let (_, err, code) = run(&mut node.client("redrive e1 --step a --action resolve --value 1"));
    assert_eq!((err.as_str(), code), ("", 0));
}

#[test]
fn redrive_names_only_the_retried_units_that_are_suspended_again() {
    let unit = r#"{"status":"SUSPENDED","attempt":1,"error":{"code":"E","message":"no"}}"#;
    let state = PAUSED.replace(r#""units":{}"#, &format!(r#""units":{{"a":{unit},"b":{unit}}}"#));
    let server = Fake::new(move |_| ok(&state));
    let (_, err, _) = server.orbit(&["redrive", "e1", "--step", "b"]);
    assert!(err.starts_with("b failed again with E: no\ne1 is pinned to w 1.0.0"), "{err}");
    assert_eq!(server.orbit(&["redrive", "e1", "--step", "c"]).1, "");
    assert_eq!(server.orbit(&["redrive", "e1", "--action", "fail"]).1, "");
}

#[test]
fn delete_by_id_accepts_the_yes_flag() {
    let server = Fake::new(|_| Some((204, String::new())));
    assert_eq!(server.orbit(&["delete", "e1", "--yes"]), ("e1 deleted\n".into(), String::new(), 0));
    assert_eq!(server.orbit(&["delete", "--yes"]).2, 2);
}
