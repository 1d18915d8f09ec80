//! `orbit schedule`, and delayed starts.

use std::fs::File;

use serde_json::Value;

use crate::fake::{Fake, refusal, run};
use crate::process::{NodeProcess, eventually};

const QUICK: &str = "{name: quick, version: 1.0.0, steps: [{id: a, sleep: 1ms}]}";
const SLOW: &str = "{name: slow, version: 1.0.0, steps: [{id: a, sleep: 1h}]}";

#[track_caller]
pub fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} in {text}");
    }
}

#[track_caller]
pub fn wait_for_output(node: &NodeProcess, command: &str, part: &str) -> String {
    eventually(part, || node.cli(command).ok().filter(|out| out.contains(part)))
}

#[test]
fn schedule_is_created_edited_run_and_deleted() {
    let node = NodeProcess::dev("");
    node.deploy(QUICK);
    let create =
        |cron: &str| run(node.client("schedule create n --workflow quick --timezone Asia/Tokyo --cron").arg(cron));
    let (out, err, code) = create("0 2 1 * MON");
    assert!(code == 0 && out.starts_with("n created\n") && err.starts_with("warning: n: "), "{out}{err}");
    assert_eq!(out.matches(" 02:00:00 +09:00\n").count(), 5, "{out}");
    assert_contains(&create("0 2 1 * MON").0, &["n unchanged"]);
    assert_contains(&create("@daily").1, &["SCHEDULE_CONFLICT", "orbit schedule update n"]);
    assert_contains(&node.cli("schedule update n --cron @daily").unwrap(), &["n updated", " 00:00:00 +09:00"]);
    assert_contains(&node.cli("schedule update n --jitter 1m --revision 1").unwrap_err(), &["SCHEDULE_CONFLICT"]);

    node.cli("schedule pause n").unwrap();
    assert_contains(&node.cli("schedule list").unwrap(), &["PAUSED", "(Asia/Tokyo)"]);
    assert_eq!(run(node.client("__complete").arg("orbit schedule show ")).0, "n\tquick\n");
    let id = node.cli("schedule trigger n -q").unwrap();
    wait_for_output(&node, &format!("show {id}"), "schedule  n\n");
    node.cli("start quick --id manual").unwrap();
    let backfill = "schedule backfill n --from 2026-01-02T00:00:00+09:00 --to 2026-01-04T00:00:00+09:00";
    assert_eq!(node.cli(backfill).unwrap(), "n: 2 occurrences queued\n");
    assert!(!wait_for_output(&node, "list --schedule n", "n:2026-01-02T15:00:00Z").contains("manual"));

    assert_contains(&node.cli("schedule resume n").unwrap(), &["n resumed", " 00:00:00 +09:00"]);
    assert_contains(&run(&mut node.client(backfill)).1, &["warning", "--keep-live"]);
    let kept = run(&mut node.client(&format!("{backfill} --keep-live")));
    assert!(kept.0 == "n: 2 occurrences queued\n" && !kept.1.contains("warning"), "{kept:?}");
    assert_eq!(node.cli("schedule delete n").unwrap(), "n deleted\n");
    assert_contains(&node.cli("schedule show n").unwrap_err(), &["SCHEDULE_NOT_FOUND"]);
}

#[test]
fn show_explains_delayed_starts_and_skipped_occurrences() {
    let node = NodeProcess::dev("");
    node.deploy(SLOW);
    node.cli("schedule create busy --workflow slow --interval 1s").unwrap();
    let at = jiff::Timestamp::now() + std::time::Duration::from_secs(86_400);
    let shown = at.strftime("%F %TZ").to_string();
    assert_eq!(
        node.cli(&format!("start slow --id a --at {at}")).unwrap(),
        format!("a created; it starts at {shown}\n")
    );
    assert_contains(&node.cli("show a").unwrap(), &[&format!("starts    {shown}")]);
    node.cli("start slow --id b --after 1h").unwrap();
    assert_contains(&node.cli("show b").unwrap(), &["\nstarts    "]);

    assert_contains(&wait_for_output(&node, "schedule show busy", "SKIPPED (overlap)"), &["running   busy:"]);
    node.cli("schedule pause busy").unwrap();
    assert_contains(&node.cli("cancel --filter schedule=busy --yes").unwrap(), &["1 done, 0 failed"]);
}

#[test]
fn apply_is_idempotent_and_keeps_large_integers() {
    let node = NodeProcess::dev("");
    node.deploy(QUICK);
    let source = "\u{feff}---\r\n---\r\nschedule_id: a\r\nworkflow: quick\r\ncron: 0 2 * * *\r\n\
                  input: {n: 9007199254740993}\r\n---\r\n{schedule_id: b, workflow: quick, interval: 1d}\r\n---\r\n";
    node.write("s.yaml", source);
    assert_eq!(node.cli("schedule apply -f s.yaml").unwrap(), "a created\nb created\n");
    assert_contains(&node.cli("schedule show a").unwrap(), &["9007199254740993"]);
    let edited = File::open(node.write("s.yaml", source.replace("1d", "2d"))).unwrap();
    assert_eq!(run(node.client("schedule apply -f -").stdin(edited)).0, "a unchanged\nb updated\n");

    let list = r#"[{"schedule_id": "c", "workflow": "absent", "interval": "1d"},
        {"schedule_id": "d", "workflow": "quick", "interval": "1d"}]"#;
    node.write("s.json", list);
    assert_contains(&node.cli("schedule apply s.json").unwrap_err(), &["WORKFLOW_NOT_FOUND: c: ", "d created"]);
    let page: Value = serde_json::from_str(&node.cli("schedule list --all --limit 1 -o json").unwrap()).unwrap();
    assert_eq!(page["schedules"].as_array().unwrap().len(), 3);
}

#[test]
fn apply_sends_nothing_if_any_schedule_is_invalid() {
    let (server, dir) = (Fake::new(|_| None), tempfile::tempdir().unwrap());
    let valid = "{schedule_id: a, workflow: w, interval: 1h}";
    for (second, expected) in [
        (valid, "already used in s.yaml, schedule 1"),
        ("{schedule_id: b, workflow: w, crom: '@daily'}", "unknown field `crom`"),
        ("{schedule_id: b, workflow: w, cron: '61 * * * *'}", "minute"),
        ("{schedule_id: b, workflow: w, interval: 1h, jitter: soon}", "`jitter` must be a duration"),
        ("{schedule_id: b, interval: 1h}", "`workflow` is required"),
        ("text", "expected an object"),
    ] {
        std::fs::write(dir.path().join("s.yaml"), format!("{valid}\n---\n{second}\n")).unwrap();
        let (out, err, code) = run(server.command(&["schedule", "apply", "-f", "s.yaml"]).current_dir(&dir));
        assert_eq!((out.as_str(), code), ("", 1), "{err}");
        assert_contains(&err, &["INVALID_SCHEDULE: s.yaml, schedule 2: ", expected]);
    }
    assert!(server.seen().is_empty());
}

#[test]
fn preview_prints_local_times_without_a_node() {
    let server = Fake::new(|_| None);
    let mut command = server.command(&["schedule", "preview", "--cron", "30 2 * * *", "--timezone", "Europe/Berlin"]);
    let (out, err, _) = run(command.args(["--after", "2026-03-27T12:00:00Z", "--count", "2"]));
    assert_eq!(out, "Sat 2026-03-28 02:30:00 +01:00\nSun 2026-03-29 03:00:00 +02:00\n", "{err}");
    assert_eq!(server.orbit(&["schedule", "preview"]).2, 2);
    assert!(server.seen().is_empty());
}

#[test]
fn trigger_with_an_unknown_outcome_is_not_retried() {
    let server = Fake::new(|_| refusal(504, "OUTCOME_UNKNOWN", "the leader changed"));
    let (_, err, code) = server.orbit(&["schedule", "trigger", "n"]);
    assert_contains(&err, &["orbit schedule show n"]);
    assert_eq!((code, server.seen().len()), (3, 1));
}
