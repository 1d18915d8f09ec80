//! The `orbit dev` process: startup, output, startup errors and shutdown.

use std::net::TcpListener;

use rustix::process::Signal;
use serde_json::Value;

use crate::fake::run;
use crate::process::NodeProcess;
use crate::support::Ask;

const ANY_PORTS: &str =
    "--http-listen=127.0.0.1:0 --grpc-listen=127.0.0.1:0 --peer-listen=127.0.0.1:0 --health-listen=127.0.0.1:0";

/// Starts `orbit dev`, and returns its banner.
fn start(node: &mut NodeProcess, settings: &str) -> String {
    let command = node.command("dev", settings);
    node.start_with_banner(command)
}

/// Runs an `orbit dev` that must fail to start, and returns its exit code and stderr.
fn refused(node: &NodeProcess, settings: &str) -> (i32, String) {
    let (_, error, code) = run(&mut node.command("dev", settings));
    (code, error)
}

fn addresses(node: &NodeProcess) -> Value {
    serde_json::from_slice(&std::fs::read(node.dir.path().join(".orbit/addresses.json")).unwrap()).unwrap()
}

fn get(address: &Value, path: &str) -> (u16, String) {
    let response = Ask::new("GET", path).send(address.as_str().unwrap().parse().unwrap());
    (response.status, response.text().to_owned())
}

#[test]
fn dev_prints_its_addresses_and_stops_cleanly() {
    let mut node = NodeProcess::new();
    for signal in [Signal::TERM, Signal::INT] {
        let mut command = node.command("dev", ANY_PORTS);
        // Leave all other settings at their defaults.
        command.env_clear();
        let banner = node.start_with_banner(command);
        let at = addresses(&node);
        for (surface, scheme) in [("http", "http://"), ("grpc", "http://"), ("health", "http://")] {
            let address = at[surface].as_str().unwrap();
            assert!(banner.contains(&format!("{scheme}{address}")), "{surface}: {banner}");
            assert!(!address.ends_with(":0"), "a real port");
        }
        assert!(banner.contains("No credential is asked for: only this machine reaches it."), "{banner}");
        let (status, health) = get(&at["http"], "/v1/health");
        assert!(status == 200 && health.contains("\"status\":\"ok\""), "{health}");
        for path in ["/startupz", "/livez", "/readyz"] {
            assert_eq!(get(&at["health"], path), (200, "ok\n".to_owned()), "{path}");
        }
        let (status, metrics) = get(&at["health"], "/metrics");
        assert!(status == 200 && metrics.contains("orbit_ready 1"), "{metrics}");
        assert_eq!(get(&at["health"], "/v1/health").0, 404, "only probes are there");

        node.signal(signal);
        node.wait_for_clean_exit();
        let error = node.log();
        assert!(error.contains("authentication is off"), "{error}");
        assert!(!error.contains("in time"), "it stopped by itself: {error}");
    }
}

#[test]
fn second_node_on_the_same_data_is_refused() {
    let mut node = NodeProcess::new();
    start(&mut node, "");
    let before = addresses(&node);
    let (code, error) = refused(&node, ANY_PORTS);
    assert!(code == 1 && error.contains("error: DATA_NOT_OPENED: ") && error.contains("in use"), "{error}");
    assert_eq!(addresses(&node), before);
    node.stop();
}

#[test]
fn foreign_or_damaged_data_is_refused_with_a_one_line_error() {
    let mut node = NodeProcess::new();
    let foreign = node.dir.path().join("photos");
    std::fs::create_dir(&foreign).unwrap();
    std::fs::write(foreign.join("a.jpg"), "x").unwrap();
    let (code, error) = refused(&node, "--data-dir=photos");
    assert!(code == 1 && error.starts_with("error: DATA_NOT_OPENED: ") && error.lines().count() == 1, "{error}");
    let entries: Vec<_> = std::fs::read_dir(&foreign).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(entries, ["a.jpg"], "nothing was put there");

    start(&mut node, "");
    node.stop();
    let identity = node.dir.path().join(".orbit/IDENTITY");
    let mut bytes = std::fs::read(&identity).unwrap();
    bytes[12] ^= 1;
    std::fs::write(&identity, &bytes).unwrap();
    let (code, error) = refused(&node, ANY_PORTS);
    assert!(code == 1 && error.contains("IDENTITY is damaged") && error.lines().count() == 1, "{error}");
    assert_eq!(std::fs::read(&identity).unwrap(), bytes, "it was not repaired");
}

#[test]
fn non_loopback_address_needs_insecure_listen() {
    let mut node = NodeProcess::new();
    for surface in ["http", "grpc", "health"] {
        let flag = format!("--{surface}-listen=0.0.0.0:0");
        let (code, error) = refused(&node, &flag);
        assert!(code == 1 && error.contains("NOT_LOOPBACK") && error.contains("--insecure-listen"), "{error}");
        let banner = start(&mut node, &format!("{flag} --insecure-listen"));
        assert_eq!(banner.contains("anyone who can connect"), surface != "health", "{banner}");
        node.stop();
        let error = node.log();
        assert!(error.contains("anyone who can reach this address"), "{error}");
    }
    let (code, error) = refused(&node, "--peer-listen=0.0.0.0:0 --insecure-listen");
    assert!(code == 1 && error.contains("NOT_LOOPBACK"), "{error}");
}

/// Without an advertised address, the node would join as `0.0.0.0:7402`, where no peer can reach it.
#[test]
fn wildcard_peer_address_needs_an_advertised_address() {
    let node = NodeProcess::new();
    let (_, error, code) = run(&mut node.command("server", "--insecure-listen --peer-listen=0.0.0.0:0"));
    assert!(code == 1 && error.contains("NOT_ADVERTISED") && error.contains("set peer.advertise"), "{error}");
    assert_eq!(std::fs::read_dir(node.dir.path()).unwrap().count(), 0, "nothing is left behind");
}

#[test]
fn invalid_configuration_is_a_usage_error() {
    let node = NodeProcess::new();
    node.write("orbit.toml", "[http]\nlisen = \"127.0.0.1:0\"\n");
    let (code, error) = refused(&node, "--config=orbit.toml");
    assert!(code == 2 && error.contains("did you mean `http.listen`?"), "{error}");
    let (code, error) = refused(&node, "--http-listen=nowhere");
    assert!(code == 2 && error.contains("--http-listen"), "{error}");
    let (code, error) = refused(&node, "ORBIT_CLUSTER_SHARDS=none");
    assert!(code == 2 && error.contains("ORBIT_CLUSTER_SHARDS"), "{error}");
    let (code, error) = refused(&node, "--config=nowhere.toml");
    assert!(code == 2 && error.contains("nowhere.toml"), "{error}");
    assert!(!node.dir.path().join(".orbit").exists(), "nothing was created");
}

#[test]
fn startup_error_names_the_address_that_is_in_use() {
    let node = NodeProcess::new();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let (code, error) = refused(&node, &format!("--http-listen={address}"));
    assert!(code == 1 && error.contains("CANNOT_LISTEN") && error.contains(&address), "{error}");
    assert!(!node.dir.path().join(".orbit").exists(), "nothing was created");
}

#[test]
fn the_log_can_be_json() {
    let mut node = NodeProcess::new();
    start(&mut node, "ORBIT_LOG_FORMAT=json");
    node.stop();
    let log = node.log();
    for line in log.lines() {
        let line: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(line["level"].is_string() && line["message"].is_string(), "{line}");
    }
}
