//! Each flag reaches the request that carries it out, and a flag without effect causes a warning.

use std::process::Stdio;
use std::sync::{Mutex, mpsc};

use serde_json::{Value, json};

use crate::fake::{Fake, Running, Seen, ok, refusal, run};
use crate::process::{NodeProcess, eventually};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn refusing() -> Fake {
    Fake::new(|_| refusal(400, "INVALID_REQUEST", "refused"))
}

/// The first request of a command.
#[track_caller]
fn first_request(server: &Fake, line: &str) -> Seen {
    let before = server.seen().len();
    let (_, err, _) = server.orbit(&words(line));
    server.seen().get(before).unwrap_or_else(|| panic!("{line}: {err}")).clone()
}

#[test]
fn flags_become_query_parameters() {
    let server = refusing();
    for (line, expected) in [
        ("list --workflow w --version 2.0.0 --problem no_worker", "version=2.0.0 problem=no_worker"),
        ("list --error-code E --parent p --id-prefix a", "error_code=E parent=p id_prefix=a"),
        ("list --oldest-first --explain", "oldest_first=true explain=true"),
        ("problems --workflow w --failed-since 1970-01-01T00:00:02Z", "workflow=w failed_since_ms=2000"),
        ("steps w --version 2.0.0", "/v1/workflows/w/2.0.0/steps"),
        ("batches --limit 3 --cursor c", "limit=3 cursor=c"),
        ("history e --from 5 --run 2", "from=5 run=2"),
        ("history e --follow --run 2", "run=2"),
        ("watch e --run 2", "run=2"),
        ("units e --run 2 --step s --prefix p --chronological", "run=2 step=s prefix=p chronological=true"),
        ("units e --offset 4 --limit 3", "offset=4 limit=3"),
        ("signals w --limit 3", "limit=3"),
        ("schedule list --workflow w --limit 3 --cursor c", "workflow=w limit=3 cursor=c"),
        ("webhook list --workflow w", "workflow=w"),
        ("webhook deliveries h --limit 3", "limit=3"),
    ] {
        let path = first_request(&server, line).path;
        let parts: Vec<_> = path.split(['?', '&']).collect();
        assert!(words(expected).iter().all(|part| parts.contains(part)), "{line}: {path}");
    }
}

/// True if `actual` has every member of `expected`, at any depth.
fn includes(actual: &Value, expected: &Value) -> bool {
    match expected.as_object() {
        Some(members) => members.iter().all(|(name, member)| includes(&actual[name], member)),
        None => actual == expected,
    }
}

#[test]
fn flags_become_fields_of_the_request() {
    let server = refusing();
    let schedule = "schedule create s --workflow w --interval 1h --version 2.0.0 --input [1] --overlap allow \
                    --catch-up-window 5m --jitter 9s --priority 2 --paused";
    let of_schedule = json!({"version": "2.0.0", "input": [1], "overlap": "allow", "catch_up_window": "5m",
        "jitter": "9s", "priority": 2, "paused": true});
    let webhook = "webhook create h --workflow w --version 2.0.0 --signal go --key body.k --payload body.p \
                   --filter body.f --dedup-id body.d --ttl 2s --scheme hmac --hmac-header x-mac \
                   --hmac-algorithm sha512 --hmac-encoding base64 --hmac-timestamp-header x-time";
    let of_webhook = json!({"version": "2.0.0", "signal": "go", "key": "body.k", "payload": "body.p",
        "filter": "body.f", "dedup_id": "body.d", "ttl_ms": 2_000,
        "hmac": {"algorithm": "sha512", "encoding": "base64", "timestamp_header": "x-time"}});
    for (line, expected) in [
        ("start w --priority 1", json!({"priority": 1})),
        ("migrate e --to 2.0.0 --drop-compensations", json!({"drop_compensations": true})),
        ("redrive e --version 2.0.0 --drop-compensations", json!({"drop_compensations": true})),
        (schedule, of_schedule),
        ("schedule update s --workflow other --jitter=", json!({"workflow": "other", "jitter": ""})),
        (webhook, json!({"settings": of_webhook})),
        ("backup prune --target offsite --yes", json!({"target": "offsite"})),
    ] {
        let body = first_request(&server, line).body;
        assert!(includes(&serde_json::from_str(&body).unwrap(), &expected), "{line}: {body}");
    }
}

#[test]
fn worker_registers_with_its_runtime() {
    let server = refusing();
    let mut command = server.command(&words("worker exec --task t@1.0.0 --runtime python -- cat"));
    let _worker = Running(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let registration = eventually("the registration", || server.seen_at("/v1/workers/register").pop());
    assert_eq!(serde_json::from_str::<Value>(&registration.body).unwrap()["runtime"], "python");
}

#[test]
fn probe_asks_for_the_path_of_its_kind() {
    let server = Fake::new(|_| ok("ok"));
    for (kind, path) in [("startup", "/startupz"), ("live", "/livez"), ("ready", "/readyz")] {
        assert_eq!(first_request(&server, &format!("probe {kind} --address {}", server.address)).path, path);
    }
}

#[test]
fn token_file_gives_its_first_line_unless_there_is_a_token() {
    let (server, home) = (refusing(), NodeProcess::new());
    let line = format!("list --token-file {}", home.write("token", "first\nsecond\n").display());
    assert_eq!(first_request(&server, &line).authorization, "Bearer first");
    assert_eq!(first_request(&server, &format!("{line} --token given")).authorization, "Bearer given");
    assert!(!server.orbit(&words(&line)).1.contains("warning"));
    let (_, err, _) = run(server.command(&words(&line)).env("ORBIT_TOKEN", "inherited"));
    assert!(err.contains("warning: --token-file has no effect"), "{err}");
    assert_eq!(server.seen().pop().unwrap().authorization, "Bearer inherited");
}

#[test]
fn admin_check_gives_up_after_its_timeout() {
    let (release, held) = mpsc::channel::<()>();
    let held = Mutex::new(held);
    let server = Fake::new(move |_| held.lock().unwrap().recv().ok().and(None));
    let (_, err, code) = server.orbit(&words("admin check --shard 0 --timeout 50ms --retry-for 0s"));
    drop(release);
    assert!(code != 0 && err.contains("is incomplete"), "{err}");
}

#[test]
fn flag_without_effect_causes_a_warning() {
    let server = refusing();
    // The missing binary ends a benchmark at once.
    for (line, ignored) in [
        ("signal --filter status=running go --start-input {} --yes", "--start-input"),
        ("signal e go --dry-run --start-version 2.0.0", "--start-version"),
        ("signal e go --ttl 1h --start-input {}", "--ttl"),
        ("units e --step s --only output", "--only"),
        ("bench --binary missing --server-pid 1", "--server-pid"),
        ("bench --binary missing --grpc-address localhost:1", "--grpc-address"),
        ("bench --binary missing --sleepers 9 --within 1s", "--within"),
        ("bench --binary missing --rate 5 --setup-time 1s", "--setup-time"),
    ] {
        let (_, err, _) = server.orbit(&words(line));
        assert!(err.contains(&format!("warning: {ignored} has no effect without")), "{line}: {err}");
    }
    for line in
        ["signal e go --start-workflow w --start-input {}", "signal w go --key k --ttl 1h", "units e a --only input"]
    {
        assert!(!server.orbit(&words(line)).1.contains("warning"), "{line}");
    }
}

#[test]
fn watch_warns_that_polling_shows_no_heartbeats() {
    let server = Fake::new(|seen| match seen.path.contains("/history?from=1") {
        true => ok(r#"{"execution_id": "e", "run": 1, "events": []}"#),
        false => refusal(404, "NOT_FOUND", "no such route"),
    });
    for (line, warns) in [("watch e --heartbeats", true), ("watch e", false)] {
        let (_, err, _) = server.orbit(&words(line));
        assert_eq!(err.contains("heartbeats are not shown"), warns, "{err}");
    }
}

#[test]
fn notes_and_warnings_of_cases_go_to_stderr_and_fail_nothing() {
    let (server, home) = (refusing(), NodeProcess::new());
    home.write(
        "w.yaml",
        "{name: w, version: 1.0.0, signals: {s: {}}, steps: [{id: a, await: {signal: s, on_timeout: fail}}]}",
    );
    home.write("w.test.yaml", "- {name: late, until: 1m, cancel: 2m, expect: {status: running}}");
    let in_home = |line: &str| run(server.command(&words(line)).current_dir(&home.dir));
    let note = "w.yaml:1:80: note: /steps/0/await/on_timeout: `on_timeout` has no effect";
    let (out, err, code) = in_home("check --deny-warnings w.yaml");
    assert!(code == 0 && err.starts_with(note) && !out.contains("note"), "{out}{err}");
    let report: Value = serde_json::from_str(&in_home("check -o json w.yaml").0).unwrap();
    assert_eq!(report["documents"][0]["notes"][0]["path"], "/steps/0/await/on_timeout");
    assert!(in_home("deploy --deny-warnings w.yaml").1.starts_with(note));
    assert_eq!(server.seen_at("/v1/workflows").len(), 1);
    let (out, err, code) = in_home("test w.yaml");
    assert!(
        code == 0 && err.starts_with("warning: w.test.yaml: late: cancel at 2m") && !out.contains("until"),
        "{out}{err}"
    );
}

#[test]
fn bench_follows_its_workload_flags() {
    let node = NodeProcess::dev("");
    let bench = |line: &str| run(&mut node.client(&format!("bench --address {} -o json {line}", node.http)));
    let pid = std::process::id();
    let (out, err, _) = bench(&format!(
        "--fan-out 3 --slots 7 --poll --rate 50 --callers 2 --executions 2 --warm-up 0s --server-pid {pid}"
    ));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
    assert_eq!(report["what"], "fan-out of 3, 50 starts per second, 2 callers, 7 slots over polls");
    assert_eq!(report["server_pids"], json!([pid]));
}

#[test]
fn bench_measures_each_variant() {
    let line = "bench --variants plain,limit --shards 1 --callers 1 --executions 1 --warm-up 0s --data-dir . -o json";
    let home = NodeProcess::new();
    let (out, err, _) = run(&mut home.client(line));
    let reports: Vec<Value> = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
    let has_limit: Vec<_> = reports.iter().map(|report| report["what"].as_str().unwrap().contains("limit")).collect();
    assert_eq!(has_limit, [false, true], "{out}");
}

#[test]
fn a_table_works_with_a_node_that_does_not_know_partial_reports() {
    let server = Fake::new(|seen| match seen.path.contains("partial") {
        true => refusal(400, "INVALID_REQUEST", "unknown query parameter `partial`"),
        false => ok(r#"{"batches": []}"#),
    });
    assert_eq!(server.orbit(&["batches"]).2, 0);
    assert_eq!(server.seen().len(), 2);
}
