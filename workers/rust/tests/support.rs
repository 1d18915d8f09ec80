//! A node process and the test workflows.

use std::path::{Path, PathBuf};
use std::time::Duration;

use orbit_sdk::testing::DevNode;
use orbit_sdk::{Client, Connection};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::{Child, Command};

const WORKFLOWS: &str = r#"
name: one
version: 1.0.0
tasks: {test.run: {version: 1.0.0}}
steps: [{id: work, task: test.run, input: "${input}"}]
result: "${steps.work.output}"
---
name: waiting
version: 1.0.0
signals: {paid: {}}
queries: {given: input.n}
steps: [{id: paid, await: {signal: paid}}]
result: "${steps.paid.output}"
"#;

pub fn binary() -> PathBuf {
    let built = Path::new(env!("CARGO_BIN_EXE_orbit-sdk-checkout")).with_file_name("orbit");
    let binary = std::env::var_os("ORBIT_BIN").map_or(built, PathBuf::from);
    assert!(binary.is_file(), "{} is missing: test with --workspace, or set ORBIT_BIN", binary.display());
    binary.canonicalize().unwrap()
}

pub async fn dev_node() -> DevNode {
    DevNode::start_with(binary(), &[]).await.unwrap()
}

pub fn orbit(directory: &TempDir) -> Command {
    let mut command = Command::new(binary());
    command.current_dir(directory).env_clear().kill_on_drop(true);
    command
}

pub struct Node {
    pub address: String,
    _process: Child,
    _directory: TempDir,
}

impl Node {
    pub async fn start(flags: &str) -> Self {
        Self::start_in(TempDir::new().unwrap(), flags).await
    }

    pub async fn start_in(directory: TempDir, flags: &str) -> Self {
        let mut process = orbit(&directory)
            .args(["dev", "--data-dir=data", "--cluster-shards=1", "--log-level=error"])
            .args(["http", "grpc", "peer", "health"].map(|listener| format!("--{listener}-listen=127.0.0.1:0")))
            .args(flags.split_whitespace())
            .spawn()
            .unwrap();
        let file = directory.path().join("data/addresses.json");
        while !file.exists() {
            let exit = tokio::time::timeout(Duration::from_millis(20), process.wait()).await;
            assert!(exit.is_err(), "the node exited: {exit:?}");
        }
        let addresses: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        Self { address: addresses["grpc"].as_str().unwrap().into(), _process: process, _directory: directory }
    }
}

/// A client that has deployed the test workflows.
pub async fn connect(connection: impl Into<Connection>) -> Client {
    let client = Client::new(connection).unwrap().retry_for(Duration::from_secs(120));
    client.deploy(WORKFLOWS).await.unwrap();
    client
}
