//! A throwaway `orbit dev` process.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs, io};

use serde::Deserialize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{Client, Error, Worker};

const START_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Default, Deserialize)]
struct Addresses {
    grpc: String,
    http: String,
    health: String,
}

#[derive(Debug)]
struct Directory(PathBuf);

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// A node on free loopback ports, for testing workflows with real handlers. Dropping it kills it and deletes its data.
#[derive(Debug)]
pub struct DevNode {
    addresses: Addresses,
    process: Child,
    stop: CancellationToken,
    workers: JoinSet<Result<(), Error>>,
    directory: Directory,
}

impl DevNode {
    /// Starts the program that `ORBIT_BIN` names, or else `orbit` on the `PATH`, and waits until it is ready.
    pub async fn start() -> Result<Self, Error> {
        Self::start_with(env::var_os("ORBIT_BIN").unwrap_or_else(|| "orbit".into()), &[]).await
    }

    /// Starts this program, with additional flags for `orbit dev`.
    pub async fn start_with(program: impl AsRef<OsStr>, flags: &[&str]) -> Result<Self, Error> {
        let program = program.as_ref();
        let mut node = Self::spawn(program, flags).map_err(|error| {
            Error::Setup(format!("cannot start {}: {error}; install orbit or set ORBIT_BIN", program.display()))
        })?;
        let ready = timeout(START_TIMEOUT, node.until_ready()).await;
        let Err(problem) = ready.unwrap_or_else(|_| Err("was not ready in time".into())) else { return Ok(node) };
        let output = fs::read(node.directory.0.join("output.log")).unwrap_or_default();
        let end = String::from_utf8_lossy(&output[output.len().saturating_sub(4096)..]);
        Err(Error::Setup(format!("orbit dev {problem}:\n{end}")))
    }

    fn spawn(program: &OsStr, flags: &[&str]) -> io::Result<Self> {
        let path = env::temp_dir().join(format!("orbit-dev-{}", Uuid::now_v7()));
        fs::create_dir(&path)?;
        let directory = Directory(path);
        let output = fs::File::create(directory.0.join("output.log"))?;
        let is_setting = |name: &OsStr| ["ORBIT_", "OTEL_"].iter().any(|s| name.to_string_lossy().starts_with(s));
        let process = Command::new(program)
            .args(["dev", "--data-dir"])
            .arg(directory.0.join("data"))
            .args(flags)
            .env_clear()
            .envs(env::vars_os().filter(|(name, _)| !is_setting(name)))
            .env("ORBIT_CLUSTER_SHARDS", "1")
            .envs(["HTTP", "GRPC", "PEER", "HEALTH"].map(|name| (format!("ORBIT_{name}_LISTEN"), "127.0.0.1:0")))
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output)
            .spawn()?;
        let (stop, workers) = (CancellationToken::new(), JoinSet::new());
        Ok(Self { addresses: Addresses::default(), process, stop, workers, directory })
    }

    async fn until_ready(&mut self) -> Result<(), String> {
        loop {
            if let Ok(Some(status)) = self.process.try_wait() {
                return Err(format!("ended with {status}"));
            }
            if self.is_ready().await.unwrap_or(false) {
                return Ok(());
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn is_ready(&mut self) -> io::Result<bool> {
        self.addresses = serde_json::from_slice(&fs::read(self.directory.0.join("data/addresses.json"))?)?;
        let mut socket = TcpStream::connect(&self.addresses.health).await?;
        socket.write_all(b"GET /readyz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await?;
        let mut status = [0; 12];
        socket.read_exact(&mut status).await?;
        Ok(status.ends_with(b" 200"))
    }

    /// The gRPC address, for [`Worker::new`] and [`Client::new`].
    pub fn address(&self) -> &str {
        &self.addresses.grpc
    }

    /// The address of the HTTP API.
    pub fn http_address(&self) -> &str {
        &self.addresses.http
    }

    /// A client without TLS or a token.
    pub fn client(&self) -> Result<Client, Error> {
        Client::new(self.address())
    }

    /// Runs a worker in the background until the node stops. Create it with [`address`](Self::address).
    pub fn run(&mut self, worker: Worker) {
        let work = worker.grace(Duration::ZERO).run_until(self.stop.clone().cancelled_owned());
        self.workers.spawn(async { work.await.inspect_err(|error| tracing::error!(%error, "the worker failed")) });
    }

    /// Stops the workers and then the node. Returns the first error of a worker.
    pub async fn stop(mut self) -> Result<(), Error> {
        self.stop.cancel();
        std::mem::take(&mut self.workers).join_all().await.into_iter().collect()
    }
}

impl Drop for DevNode {
    fn drop(&mut self) {
        self.stop.cancel();
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
