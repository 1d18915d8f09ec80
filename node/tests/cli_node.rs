//! Commands and `orbit worker exec` against a real node, including across a restart.

use std::path::Path;
use std::process::Stdio;

use serde_json::Value;

use crate::fake::{Fake, Running, ok, orbit, run};
use crate::process::{NodeProcess, eventually};

const DOCUMENT: &str = "name: order
version: 1.0.0
tasks:
  pay.charge: {version: 1.0.0}
  ship.send: {version: 1.0.0}
steps:
  - {id: charge, task: pay.charge, input: {n: \"${input.n}\"}}
  - {id: ship, task: ship.send, input: {n: \"${input.n}\"}, after: [charge]}
result: \"${steps.ship.output}\"
";

/// Runs a command against `node`. Returns stdout, stderr and the exit code.
fn cli(node: &NodeProcess, arguments: &[&str]) -> (String, String, i32) {
    run(node.client("--retry-for 30s").args(arguments))
}

/// The worker's command. It logs each task, and `charge` blocks until the file `go` exists.
const SCRIPT: &str = r#"
echo "$ORBIT_UNIT $ORBIT_ATTEMPT $ORBIT_IDEMPOTENCY_KEY" >> ran
if [ "$ORBIT_UNIT" = charge ]; then while [ ! -e go ]; do sleep 0.05; done; fi
cat
"#;

#[test]
fn command_worker_survives_a_node_restart() {
    let mut node = NodeProcess::new();
    let home = node.dir.path().to_owned();
    node.write("order.yaml", DOCUMENT);
    node.start("dev", "");

    // Deploying is idempotent.
    let (out, err, code) = cli(&node, &["deploy", "order.yaml"]);
    assert_eq!((err.as_str(), code), ("", 0), "{out}");
    let (out, _, _) = cli(&node, &["deploy", "order.yaml"]);
    assert!(out.contains(" was there already\n"), "{out}");

    // Start a worker and an execution, and wait until the worker runs the first task.
    let mut worker = node.client("worker exec --task pay.charge --task ship.send@1.0.0 --worker-id w1 --");
    worker.args(["sh", "-c", SCRIPT]);
    let _worker = Running(worker.stdout(Stdio::null()).spawn().expect("it runs"));
    let (out, err, code) = cli(&node, &["start", "order", "--id", "o1", "--input", r#"{"n":9007199254740993}"#]);
    assert_eq!((out.as_str(), err.as_str(), code), ("o1 started\n", "", 0));
    eventually("a task", || std::fs::read_to_string(home.join("ran")).ok().filter(|ran| ran.ends_with('\n')));

    // Kill the node while the command runs, and let the command finish. The restarted node accepts the result.
    node.kill();
    node.write("go", "");
    node.start("dev", "");
    let (out, err, code) = cli(&node, &["watch", "o1"]);
    assert_eq!((err.as_str(), code), ("", 0), "{out}");
    assert!(out.ends_with("o1 COMPLETED: {\"n\":9007199254740993}\n"), "{out}");
    let ran = std::fs::read_to_string(home.join("ran")).expect("notes");
    assert_eq!(ran.lines().count(), 2, "each task ran once: {ran}");

    // A repeated start returns the same execution, and the history has survived.
    let again = ["start", "order", "--id", "o1", "--input", r#"{"n":9007199254740993}"#, "--wait"];
    let (out, _, code) = cli(&node, &again);
    assert!(code == 0 && out.starts_with("o1 is there already, run 1\n"), "{out}");
    let (out, _, code) = cli(&node, &["start", "order", "--id", "o1", "--input", "{}"]);
    assert_eq!((out.as_str(), code), ("", 1));
    let (out, _, code) = cli(&node, &["history", "o1", "--output", "json"]);
    let history: Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!((code, &history["definition"]["name"]), (0, &"order".into()));
    let (out, _, code) = cli(&node, &["list", "--status", "completed", "--workflow", "order"]);
    assert!(code == 0 && out.lines().count() == 2, "{out}");
    let (out, _, code) = cli(&node, &["workers"]);
    assert!(code == 0 && out.contains("w1") && out.contains("pay.charge@1.0.0 ship.send@1.0.0"), "{out}");
}

/// `orbit dev --nodes` stops its nodes by closing their stdin. A closed stdin must count as only one stop request,
/// because a second request stops the node immediately and cuts off waiting clients.
#[test]
fn node_stops_gracefully_when_stdin_closes() {
    let mut node = NodeProcess::new();
    let mut command = node.command("server", "--until-stdin-ends");
    node.start_command(command.stdin(Stdio::piped()));
    let (_, err, code) = cli(&node, &["init"]);
    assert_eq!((err.as_str(), code), ("", 0));
    node.close_stdin();
    node.wait_for_clean_exit();
    let log = node.log();
    assert!(log.contains("stopping") && !log.contains("stopped immediately"), "{log}");
}

#[test]
fn a_bench_measures_large_payloads_and_timer_storms() {
    let home = tempfile::tempdir().expect("a directory");
    let short = ["--chain", "1", "--shards", "2", "--time", "2s", "--warm-up", "0"];
    let (report, err, code) = bench_in(home.path(), &[&short[..], &["--payload-bytes", "100000"]].concat());
    assert_eq!((err.as_str(), code), ("", 0), "{report}");
    assert!(report["written_bytes_per_execution"].as_f64() > Some(200_000.0), "{report}");
    assert!(report["leader_changes"].is_u64(), "{report}");
    let (report, err, code) = bench_in(home.path(), &[&short[..], &["--timers", "300", "--within", "2s"]].concat());
    assert_eq!((err.as_str(), code, &report["timer_late_ms"]["count"]), ("", 0, &300.into()), "{report}");
    for name in ["execution_ms", "execution_before_ms", "sleep_late_ms"] {
        assert!(report[name]["count"].as_u64() > Some(0), "{name}: {report}");
    }
}

#[test]
fn a_bench_prefills_the_store_and_sends_distinct_payloads() {
    let node = NodeProcess::dev("");
    let json = |line: &str| {
        let (out, err, _) = run(&mut node.client(&format!("--address {} {line} -o json", node.http)));
        serde_json::from_str::<Value>(&out).unwrap_or_else(|_| panic!("{out}{err}"))
    };
    let load = "--chain 2 --callers 2 --rate 20 --executions 3 --warm-up 0 --payload-bytes 100";
    let report = json(&format!("bench {load} --prefill-open 7 --prefill-finished 5"));
    assert!(report["failures"] == 0 && report["executions"].as_u64() >= Some(3), "{report}");
    let list = |workflow: &str, status: &str| {
        let page = json(&format!("list --workflow {workflow} --status {status}"));
        page["executions"].as_array().unwrap_or_else(|| panic!("{page}")).clone()
    };
    assert_eq!((list("bench-open", "RUNNING").len(), list("bench-finished", "COMPLETED").len()), (7, 5));
    let mut payloads = std::collections::BTreeSet::new();
    for summary in &list("bench-chain-2-payload", "COMPLETED")[..3] {
        let state = json(&format!("describe {}", summary["execution_id"].as_str().expect("an id")));
        payloads.extend(["input", "output"].map(|name| state[name].to_string()));
    }
    assert_eq!(payloads.iter().map(String::len).collect::<Vec<_>>(), [100; 6], "{payloads:?}");
}

#[test]
fn a_bench_alternates_with_a_baseline_binary() {
    let home = tempfile::tempdir().expect("a directory");
    let short = "--chain 1 --shards 1 --executions 20 --warm-up 0 --settle --rounds 2 --baseline".split(' ');
    let (reports, err, code) = bench_in(home.path(), &short.chain([env!("CARGO_BIN_EXE_orbit")]).collect::<Vec<_>>());
    assert_eq!((err.as_str(), code), ("", 0), "{reports}");
    for (baseline, report) in [(&reports[0], &reports[1]), (&reports[2], &reports[3])] {
        let bytes = |report: &Value| report["settled_bytes_per_execution"].as_f64().expect("bytes");
        let ratio = report["baseline_ratios"]["settled"].as_f64().expect("a ratio");
        assert!((ratio - bytes(report) / bytes(baseline)).abs() < 1e-9, "{reports}");
    }
    for flag in ["--baseline", "--binary"] {
        let (_, err, code) = run(orbit(&["bench", "--data-dir", ".", flag, "./missing"]).current_dir(home.path()));
        assert!(code == 1 && err.contains("cannot run ./missing"), "{err}");
    }
}

fn bench_in(home: &Path, arguments: &[&str]) -> (Value, String, i32) {
    let all = [&["bench", "--data-dir", ".", "--output", "json", "--callers", "4"][..], arguments].concat();
    let (out, err, code) = run(orbit(&all).current_dir(home));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
    (report, err, code)
}

#[test]
fn a_bench_asks_a_running_node_for_its_grpc_port() {
    let node = NodeProcess::dev("");
    let (out, err, _) = run(&mut node.client(&format!("--address {} bench --timers 3 --within 1s -o json", node.http)));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
    assert_eq!(report["timer_late_ms"]["count"], 3, "{report}");

    let older = Fake::new(|_| ok("{}"));
    let (_, err, code) = older.orbit(&["bench", "--address", &older.address.to_string()]);
    assert!(code == 1 && err.contains("--grpc-address is needed"), "{err}");
}

#[test]
fn bench_starts_its_own_nodes_and_reports_kernel_counters() {
    let home = tempfile::tempdir().expect("a directory");
    let bench = |arguments: &[&str]| bench_in(home.path(), arguments);
    for hands in [&[][..], &["--poll"]] {
        let arguments = [&["--chain", "2", "--time", "5s", "--warm-up", "500ms"], hands].concat();
        let (report, err, code) = bench(&arguments);
        assert_eq!((err.as_str(), code), ("", 0), "{report}");
        assert_eq!(report["failures"], 0, "{report}");
        assert_ne!(report["server_pids"], serde_json::json!([report["load_pid"]]));
        for name in ["executions", "commits", "syncs", "nodes", "cores"] {
            assert!(report[name].as_u64().is_some_and(|count| count > 0), "{name}: {report}");
        }
        for name in ["execution_ms", "ready_to_worker_ms"] {
            let spread = &report[name];
            assert!(spread["count"].as_u64().is_some_and(|count| count > 0), "{name}: {report}");
            assert!(spread["p50"].as_f64() <= spread["max"].as_f64(), "{name}: {report}");
        }
    }
    let (report, err, code) = bench(&["--nodes", "1,3", "--shards", "4", "--chain", "2", "--time", "2s"]);
    assert_eq!((err.as_str(), code), ("", 0), "{report}");
    for (report, nodes) in report.as_array().expect("one for each").iter().zip([1, 3]) {
        assert_eq!(report["nodes"], nodes, "{report}");
        assert_eq!(report["server_pids"].as_array().map(Vec::len), Some(nodes), "{report}");
        let counts = ["executions", "commits"].map(|name| report[name].as_u64().unwrap_or_default());
        assert!(counts.iter().all(|count| *count > 0), "{report}");
        assert!(report["cpu_ms_per_execution"].as_f64().is_some_and(|time| time > 0.0), "{report}");
    }
    let (report, err, code) = bench(&["--timers", "20", "--within", "1s"]);
    assert_eq!((err.as_str(), code, &report["timer_late_ms"]["count"]), ("", 0, &20.into()), "{report}");
    let (report, err, code) = bench(&["--sleepers", "50"]);
    assert_eq!((err.as_str(), code), ("", 0), "{report}");
    assert!(report["rss_bytes"].as_u64().is_some_and(|bytes| bytes > 0), "{report}");
    assert_eq!(std::fs::read_dir(home.path()).expect("a directory").count(), 0, "nothing is left");
}
