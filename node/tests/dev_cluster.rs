//! The output of `orbit dev` at start-up, with one node and with several.

use std::fs::File;
use std::net::TcpListener;
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};

use crate::fake::run;
use crate::process::{Guard, NodeProcess, eventually, free_address};

/// Runs `orbit dev` until it logs `awaited`, and returns its stdout and stderr as a terminal would show them.
fn transcript(node: &NodeProcess, settings: &str, awaited: &str) -> String {
    let file = File::create(node.dir.path().join("log")).unwrap();
    let mut process =
        Guard(node.command("dev", settings).stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap());
    node.wait_for_log(awaited);
    kill_process(Pid::from_child(&process.0), Signal::TERM).unwrap();
    assert!(eventually("the exit", || process.0.try_wait().unwrap()).success());
    node.log()
}

#[test]
fn dev_prints_its_addresses_and_the_suggested_command_before_any_log_line() {
    for (settings, first_line) in [("", "Orbit runs, with its data"), ("--nodes=2", "Orbit runs with 2 nodes")] {
        let node = NodeProcess::new();
        let hooks = free_address();
        let text = transcript(&node, &format!("--webhooks-listen={hooks} {settings}"), "this node leads the shard");
        assert!(text.contains(&format!("  http://{hooks}/hooks/\n")), "{text}");
        assert!(text.starts_with(first_line), "{text}");
        let next = format!("Next, in another terminal: orbit --address http://{} deploy FILE\n", node.http);
        assert!(text.find(&next).expect(&text) < text.find(" INFO ").unwrap(), "{text}");
        assert!(text.contains(&format!("Web UI: http://{}/ui/\n", node.http)), "{text}");
    }
}

#[test]
fn new_cluster_reports_readiness_and_omits_expected_warnings() {
    let text = transcript(&NodeProcess::new(), "--nodes=3", "the cluster is ready: orbit-1 is process ");
    assert!(text.contains(", orbit-3 is process "), "{text}");
    assert!(!text.contains("a seed is unreachable"), "{text}");
    assert!(!text.contains("the peer refused: this node is stopping"), "{text}");
}

fn assert_refused(node: &NodeProcess, command: &mut Command, code: i32, message: &str) {
    let (out, err, actual) = run(command);
    assert_eq!((out.as_str(), actual), ("", code), "{err}");
    assert!(err.starts_with(message) && err.lines().count() == 1, "{err}");
    assert!(!node.dir.path().join(".orbit").exists());
}

#[test]
fn overlapping_ports_are_refused_before_a_node_starts() {
    let node = NodeProcess::new();
    let port = node.http.port() + 20;
    let message =
        format!("error: INVALID_USAGE: grpc.listen of orbit-1 and http.listen of orbit-3 would both use port {port};");
    for host in [node.http.ip().to_string(), "0.0.0.0".to_owned()] {
        assert_refused(&node, &mut node.command("dev", &format!("--nodes=3 --grpc-listen={host}:{port}")), 2, &message);
    }
}

#[test]
fn a_port_in_use_is_refused_before_a_node_starts() {
    let node = NodeProcess::new();
    let taken = TcpListener::bind((node.peer.ip(), node.peer.port() + 20)).unwrap();
    let message = format!("error: CANNOT_LISTEN: peer.listen {}", taken.local_addr().unwrap());
    assert_refused(&node, &mut node.command("dev", "--nodes=3"), 1, &message);
}
