//! `orbit start` against a fake server.

use std::io::Write;
use std::process::Stdio;

use crate::cli_client::{DONE, FAILED, starts_and_ends};
use crate::fake::{Fake, ok, refusal, run};

#[test]
fn start_sends_its_input_unchanged() {
    let server = Fake::new(starts_and_ends(DONE));
    let (out, err, code) = server.orbit(&[
        "start",
        "w",
        "--id",
        "e1",
        "--version",
        "1.0.0",
        "--input",
        r#"{"n": 9007199254740993, "f": 1.10}"#,
    ]);
    assert_eq!((out.as_str(), err.as_str(), code), ("e1 started\n", "", 0));
    let request = &server.seen()[0];
    assert_eq!(
        request.body,
        r#"{"workflow":"w","version":"1.0.0","input":{"n": 9007199254740993, "f": 1.10},"execution_id":"e1"}"#
    );
    assert_eq!((request.media_type.as_str(), request.authorization.as_str()), ("application/json", ""));
}

#[test]
fn start_reads_input_from_a_file_or_stdin() {
    let server = Fake::new(starts_and_ends(DONE));
    let place = tempfile::tempdir().expect("a directory");
    std::fs::write(place.path().join("in.json"), "{\"a\":1}\n").expect("a file");
    let (_, err, code) = run(server.command(&["start", "w", "--input", "@in.json"]).current_dir(place.path()));
    assert_eq!((err.as_str(), code), ("", 0));
    let mut command = server.command(&["start", "w", "--input", "@-"]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().expect("it runs");
    child.stdin.take().expect("stdin").write_all(b"{\"b\":2}").expect("read");
    assert!(child.wait().expect("an end").success());
    assert!(server.seen()[0].body.contains(r#""input":{"a":1},"#), "{:?}", server.seen());
    assert!(server.seen()[1].body.contains(r#""input":{"b":2},"#), "{:?}", server.seen());
    let (_, err, code) = server.orbit(&["start", "w", "--input", "{"]);
    assert_eq!(code, 2);
    assert!(err.starts_with("error: INVALID_JSON: invalid value from the command line"), "{err}");
    let (_, err, code) = server.orbit(&["start", "w", "--input", "@nowhere.json"]);
    assert_eq!((err.as_str(), code), ("error: FILE_NOT_FOUND: nowhere.json does not exist; check the path\n", 2));
}

#[test]
fn start_wait_prints_the_result() {
    let server = Fake::new(starts_and_ends(DONE));
    let (out, err, code) = server.orbit(&["start", "w", "--wait"]);
    assert_eq!((err.as_str(), code), ("", 0));
    assert_eq!(out, "e1 started\ne1 COMPLETED: [1.10,9007199254740993]\n");
}

#[test]
fn start_wait_states_the_age_of_a_repeat_and_accepts_its_refusal() {
    let server = Fake::new(|seen| match seen.before {
        0 => refusal(503, "NO_LEADER", "no leader"),
        1 => None,
        _ => refusal(404, "NOT_FOUND", "it may have expired"),
    });
    let (_, err, code) = server.orbit(&["start", "w", "--wait"]);
    assert_eq!((err.as_str(), code), ("error: NOT_FOUND: it may have expired\n", 1));
    let has_age: Vec<_> = server.seen().iter().map(|seen| seen.retry_age_ms.is_some()).collect();
    assert_eq!(has_age, [false, false, true]);
}

#[test]
fn start_wait_says_that_the_execution_continues_if_the_wait_fails() {
    for (answer, status) in [(None, 3), (refusal(403, "FORBIDDEN", "may not read"), 1)] {
        let is_refused = answer.is_some();
        let started = r#"{"execution_id":"e1","run":1,"created":true}"#;
        let server = Fake::new(move |seen| if seen.method == "POST" { ok(started) } else { answer.clone() });
        let (out, err, code) = server.orbit(&["start", "w", "--wait", "--output", "json", "--retry-for", "0"]);
        assert!(err.ends_with("e1 has started and continues: follow it with `orbit watch e1`\n"), "{err}");
        assert_eq!((err.contains("try again"), out.contains("FORBIDDEN"), code), (false, is_refused, status));
    }
}

#[test]
fn start_wait_needs_one_request_and_falls_back_on_an_older_node() {
    let server = Fake::new(|_| ok(&format!(r#"{{"execution_id":"e1","run":1,"created":true,"state":{DONE}}}"#)));
    let (current, is_current) = (starts_and_ends(DONE), |body: &str| !body.contains("wait_ms"));
    let older = Fake::new(move |seen| match is_current(&seen.body) {
        true => current(seen),
        false => refusal(400, "INVALID_REQUEST", "unknown field `wait_ms`"),
    });
    for (server, requests) in [(server, 1), (older, 3)] {
        assert_eq!(server.orbit(&["start", "w", "--wait"]).0, "e1 started\ne1 COMPLETED: [1.10,9007199254740993]\n");
        assert_eq!(server.seen().len(), requests);
    }
}

#[test]
fn start_wait_exits_with_1_if_the_execution_fails() {
    let server = Fake::new(starts_and_ends(FAILED));
    let (out, err, code) = server.orbit(&["start", "w", "--id", "e1", "--wait", "--output", "json"]);
    assert_eq!((out.trim_end(), code), (FAILED, 1));
    assert_eq!(
        err,
        "error: NOT_COMPLETED: e1 ended as FAILED with NO_STOCK: none left; `orbit history e1` shows what happened\n"
    );
}
