//! The `orbit` binary as a child process, with its log in a file.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{Ask, PATIENCE};

/// Polls another process until `check` yields a value.
#[allow(clippy::disallowed_methods, reason = "it blocks only the test's own thread")]
#[track_caller]
pub fn eventually<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let start = std::time::Instant::now();
    loop {
        if let Some(value) = check() {
            return value;
        }
        assert!(start.elapsed() < PATIENCE, "timed out waiting for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A loopback address that is unique to this test process, so that no other test can take a node's ports during a
/// restart.
pub fn own_ip() -> Ipv4Addr {
    Ipv4Addr::from_bits(0x7f80_0000 + std::process::id())
}

pub fn free_address() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(21_000);
    (own_ip(), NEXT.fetch_add(1, Ordering::Relaxed)).into()
}

pub fn orbit() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_orbit"));
    command.env_clear().envs(std::env::var("PATH").map(|path| ("PATH", path))).stdin(Stdio::null());
    command.envs(std::env::var("ORBIT_PLANT").map(|failpoint| ("ORBIT_PLANT", failpoint)));
    command
}

/// The standard output of a command, or all its output if it fails.
pub fn run(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr) + &text(output.stdout)) }
}

/// Kills the process when dropped.
pub struct Guard(pub Child);

impl Drop for Guard {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

pub struct NodeProcess {
    process: Option<Guard>,
    pub dir: TempDir,
    pub http: SocketAddr,
    pub grpc: SocketAddr,
    pub peer: SocketAddr,
    pub health: SocketAddr,
}

impl NodeProcess {
    pub fn new() -> Self {
        let [http, grpc, peer, health] = [(); 4].map(|()| free_address());
        Self { process: None, dir: tempfile::tempdir().unwrap(), http, grpc, peer, health }
    }

    /// A ready `orbit dev`.
    pub fn dev(settings: &str) -> Self {
        let mut node = Self::new();
        node.start("dev", settings);
        node.wait_until_ready();
        node
    }

    /// A ready cluster of three nodes without credentials.
    pub fn cluster(settings: &str) -> [Self; 3] {
        let mut nodes = [(); 3].map(|()| Self::new());
        let seed = nodes[0].peer;
        nodes.iter_mut().for_each(|node| node.start("server", &format!("--cluster-seeds={seed} {settings}")));
        eventually("the cluster", || nodes[0].cli("init").ok());
        nodes.iter().for_each(Self::wait_until_ready);
        eventually("three voters", || nodes[0].cli("cluster plan").ok().filter(|plan| plan == "nothing to do\n"));
        nodes
    }

    /// Builds the command that starts this node. `settings` is a space-separated list of `--flag=value` and
    /// `VARIABLE=value` items.
    pub fn command(&self, mode: &str, settings: &str) -> Command {
        let mut command = orbit();
        command.current_dir(&self.dir).arg(mode).env("ORBIT_CLUSTER_SHARDS", "2");
        command.env("ORBIT_NODE_NAME", format!("n{}", self.peer.port()));
        for (name, address) in [("HTTP", self.http), ("GRPC", self.grpc), ("PEER", self.peer), ("HEALTH", self.health)]
        {
            command.env(format!("ORBIT_{name}_LISTEN"), address.to_string());
        }
        let (flags, variables): (Vec<_>, Vec<_>) = settings.split_whitespace().partition(|word| word.starts_with('-'));
        command.args(flags).envs(variables.iter().map(|word| word.split_once('=').unwrap()));
        command
    }

    /// Starts the node's process, and returns once it is listening.
    pub fn start(&mut self, mode: &str, settings: &str) {
        let mut command = self.command(mode, settings);
        self.start_command(&mut command);
    }

    /// Like `start`, for a command from `command` that the test has changed.
    pub fn start_command(&mut self, command: &mut Command) {
        let log = File::options().create(true).append(true).open(self.dir.path().join("log")).unwrap();
        let mut process = Guard(command.stdout(Stdio::null()).stderr(log).spawn().unwrap());
        eventually("the node to listen", || {
            assert!(process.0.try_wait().unwrap().is_none(), "the node exited");
            TcpStream::connect(self.health).ok()
        });
        self.process = Some(process);
    }

    /// Starts an `orbit dev` command with an empty log, and returns its banner. The command may use any addresses.
    pub fn start_with_banner(&mut self, mut command: Command) -> String {
        let (banner, log) = (self.dir.path().join("banner"), self.dir.path().join("log"));
        command.stdout(File::create(&banner).unwrap()).stderr(File::create(log).unwrap());
        let process = self.process.insert(Guard(command.spawn().unwrap()));
        eventually("the banner", || {
            assert!(process.0.try_wait().unwrap().is_none(), "the node exited");
            std::fs::read_to_string(&banner).ok().filter(|text| text.contains("Ctrl-C"))
        })
    }

    pub fn wait_until_ready(&self) {
        eventually("readiness", || (Ask::new("GET", "/readyz").send(self.health).status == 200).then_some(()));
    }

    pub fn kill(&mut self) {
        self.process = None;
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process.as_ref().unwrap().0), signal).unwrap();
    }

    pub fn stop(&mut self) {
        self.signal(Signal::TERM);
        self.wait_for_clean_exit();
    }

    /// Closes the node's stdin, which must be a pipe.
    pub fn close_stdin(&mut self) {
        drop(self.process.as_mut().unwrap().0.stdin.take().unwrap());
    }

    /// Waits for the process to end, and asserts that its exit code is 0.
    pub fn wait_for_clean_exit(&mut self) {
        let mut process = self.process.take().unwrap();
        assert!(eventually("the node to stop", || process.0.try_wait().unwrap()).success());
    }

    /// Replaces a file in the node's working directory atomically.
    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let (new, path) = (self.dir.path().join("new"), self.dir.path().join(name));
        std::fs::write(&new, text).and_then(|()| std::fs::rename(&new, &path)).unwrap();
        path
    }

    pub fn client(&self, arguments: &str) -> Command {
        let mut command = orbit();
        command.current_dir(&self.dir).env("ORBIT_ADDRESS", self.http.to_string()).args(arguments.split_whitespace());
        command
    }

    pub fn cli(&self, arguments: &str) -> Result<String, String> {
        run(&mut self.client(arguments))
    }

    pub fn deploy(&self, source: &str) {
        self.write("workflow.yaml", source);
        self.cli("deploy workflow.yaml --retry-for 60s").unwrap();
    }

    /// Sends a request, retrying while there is no leader. Asserts that it succeeds, and returns the response body.
    pub fn ok(&self, request: Ask) -> Value {
        let response =
            eventually("a leader", || Some(request.send(self.http)).filter(|response| response.status < 503));
        assert!(response.status < 300, "{}", response.text());
        serde_json::from_slice(&response.body).unwrap_or_default()
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }

    #[track_caller]
    pub fn wait_for_log(&self, text: &str) -> String {
        eventually(text, || self.log().lines().find(|line| line.contains(text)).map(str::to_owned))
    }

    /// The most memory that the process has had resident.
    pub fn peak_mib(&self) -> u64 {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", self.process.as_ref().unwrap().0.id())).unwrap();
        status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).unwrap().parse::<u64>().unwrap() >> 10
    }

    pub fn metrics(&self) -> String {
        Ask::new("GET", "/metrics").send(self.health).text().to_owned()
    }

    pub fn metric(&self, series: &str) -> Option<f64> {
        self.metrics().lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.log();
            eprintln!("log of {}:\n{}", self.http, &log[log.floor_char_boundary(log.len().saturating_sub(1_500))..]);
        }
    }
}
