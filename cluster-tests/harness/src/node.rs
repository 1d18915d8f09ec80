//! A node: its process, disk, configuration and network namespace.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use rustix::process::Signal;
use tokio::runtime;
use tokio::time::{Instant, interval, timeout};

use crate::{Addresses, Config, Disk, Error, Launch, MountedDisk, Namespace, Process, lock};

/// Time limit for a node to become ready.
const START_TIME_MAX: Duration = Duration::from_secs(60);
/// Polling interval for readiness.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Length of the log excerpt in an error.
const LOG_SHOWN_BYTES: usize = 3_000;

/// The time at which a node process last exited, by node address. All worlds use the same addresses, so the key also
/// includes the id of the world's Tokio runtime.
static LAST_EXITS: LazyLock<Mutex<HashMap<(runtime::Id, String), Instant>>> = LazyLock::new(Mutex::default);

fn in_this_world(address: &str) -> (runtime::Id, String) {
    (runtime::Handle::current().id(), address.to_owned())
}

/// True if the process at this HTTP address exited after `since`. A request to such a process can hang, because the
/// kernel sends only one reset per connection and a busy machine may drop it.
pub(crate) fn has_ended_since(address: &str, since: Instant) -> bool {
    lock(&LAST_EXITS).get(&in_this_world(address)).is_some_and(|ended| *ended > since)
}

/// The disk and configuration of a node.
#[derive(Debug, Clone, Default)]
pub struct NodeOptions {
    disk: Disk,
    config: Config,
}

impl NodeOptions {
    /// Creates the default options: the disk is a plain folder, and the configuration sets only the name, data
    /// directory and addresses.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the disk.
    #[must_use]
    pub fn disk(mut self, disk: Disk) -> Self {
        self.disk = disk;
        self
    }

    /// Sets additional configuration. It is merged over the defaults for `node.name`, `data_dir` and the listen
    /// addresses (ports 7400 to 7403).
    #[must_use]
    pub fn config(mut self, config: Config) -> Self {
        self.config = config;
        self
    }
}

/// A node in a world. Clones refer to the same node.
#[derive(Debug, Clone)]
pub struct Node(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    name: String,
    address: Ipv4Addr,
    namespace: Arc<Namespace>,
    dir: PathBuf,
    /// The folder of the world.
    world: PathBuf,
    /// The node's disk. `None` after the world has been dropped.
    disk: Mutex<Option<MountedDisk>>,
    config: Mutex<Config>,
    running: Mutex<Running>,
}

#[derive(Debug, Default)]
struct Running {
    process: Option<Arc<Process>>,
    /// The command line of the last start, which `restart` reuses.
    launch: Option<Launch>,
}

impl Node {
    pub(crate) fn new(
        name: &str,
        options: &NodeOptions,
        world: &Path,
        (namespace, address): (Arc<Namespace>, Ipv4Addr),
    ) -> Result<Self, Error> {
        let dir = world.join(name);
        let disk = MountedDisk::new(dir.join("disk"), options.disk)?;
        let mut own = Config::new().with("node.name", name);
        own.set("data_dir", disk.data().to_string_lossy().into_owned());
        for (surface, port) in [("http", 7400), ("grpc", 7401), ("peer", 7402), ("health", 7403)] {
            own.set(&format!("{surface}.listen"), format!("{address}:{port}"));
        }
        Ok(Self(Arc::new(Inner {
            name: name.to_owned(),
            address,
            namespace,
            dir,
            world: world.to_owned(),
            disk: Mutex::new(Some(disk)),
            config: Mutex::new(own.and(&options.config)),
            running: Mutex::default(),
        })))
    }

    /// The node's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// The node's IP address in the world's network.
    #[must_use]
    pub fn address(&self) -> Ipv4Addr {
        self.0.address
    }

    /// The node's configured listen addresses.
    #[must_use]
    pub fn addresses(&self) -> Addresses {
        let config = lock(&self.0.config);
        let at = |surface: &str| config.text(&format!("{surface}.listen")).unwrap_or_default().to_owned();
        Addresses { http: at("http"), grpc: at("grpc"), peer: at("peer"), health: at("health") }
    }

    /// The node's folder, which holds `log`, `orbit.toml` and `disk/data`.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.0.dir
    }

    /// The node's network namespace, for `nsenter` and for sockets that a test opens as this node.
    #[must_use]
    pub fn namespace(&self) -> &Namespace {
        &self.0.namespace
    }

    /// Changes the node's configuration. The change takes effect at the next start.
    pub fn configure(&self, change: impl FnOnce(&mut Config)) {
        change(&mut lock(&self.0.config));
    }

    /// Runs `work` on the node's disk, for example to fill or free it. See also [`wipe`](Self::wipe).
    ///
    /// # Errors
    ///
    /// `work` fails, or the world has been dropped.
    pub fn disk<T>(&self, work: impl FnOnce(&MountedDisk) -> Result<T, Error>) -> Result<T, Error> {
        work(lock(&self.0.disk).as_ref().ok_or_else(|| self.state("is of a world that is gone"))?)
    }

    /// Starts the node's process without waiting for readiness.
    ///
    /// # Errors
    ///
    /// Fails if the node is already running, or if its process cannot be started.
    pub fn start(&self, launch: &Launch) -> Result<(), Error> {
        let mut running = lock(&self.0.running);
        if running.process.as_ref().is_some_and(|process| process.status().is_none()) {
            return Err(self.state("runs already"));
        }
        self.disk(|_| Ok(()))?;
        let config = self.0.dir.join("orbit.toml");
        let text = lock(&self.0.config).to_string();
        std::fs::write(&config, text).map_err(Error::file("writing", &config))?;
        let mut whole = launch.clone();
        if launch.takes_config {
            whole = whole.arg("--config").arg(&config);
        }
        let log = self.0.dir.join("log");
        let process = Process::spawn(&self.0.namespace, &whole, &log, &self.0.world)?;
        *running = Running { process: Some(Arc::new(process)), launch: Some(launch.clone()) };
        Ok(())
    }

    /// Waits until `/readyz` returns 200. Use it only within [`World::run`](crate::World::run), because it connects
    /// from the clients' namespace.
    ///
    /// # Errors
    ///
    /// The process exits, or is not ready within a minute.
    pub async fn ready(&self) -> Result<(), Error> {
        let process = self.process()?;
        let url = format!("http://{}/readyz", self.addresses().health);
        let http = crate::http_builder().timeout(Duration::from_secs(2)).build();
        let http = http.map_err(|error| self.not_ready(error.to_string()))?;
        let answers = async {
            let mut ask = interval(POLL_INTERVAL);
            loop {
                ask.tick().await;
                let answer = http.get(&url).send().await;
                if answer.is_ok_and(|answer| answer.status() == 200) {
                    return;
                }
            }
        };
        tokio::select! {
            answered = timeout(START_TIME_MAX, answers) => {
                answered.map_err(|_| self.not_ready(format!("{url} does not answer 200 within {START_TIME_MAX:?}")))
            }
            ended = process.ended() => Err(self.not_ready(format!("it ended, {}", ended?))),
        }
    }

    /// Starts the node with its last command line, and waits until it is ready.
    ///
    /// # Errors
    ///
    /// Fails if the node is already running, was never started, or does not become ready.
    pub async fn restart(&self) -> Result<(), Error> {
        let launch = lock(&self.0.running).launch.clone();
        self.start(&launch.ok_or_else(|| self.state("was never started"))?)?;
        self.ready().await
    }

    /// Sends SIGKILL and waits for the exit. If the process had already exited, returns that earlier status.
    ///
    /// # Errors
    ///
    /// Fails if the node was never started.
    pub async fn kill(&self) -> Result<ExitStatus, Error> {
        let process = self.process()?;
        process.signal(Signal::KILL)?;
        self.ended().await
    }

    /// Pauses the node with SIGSTOP and waits until it has stopped. Its connections stay open but unresponsive.
    ///
    /// # Errors
    ///
    /// Fails if the node was never started.
    pub fn stop(&self) -> Result<(), Error> {
        self.process()?.stop()
    }

    /// Resumes the node with SIGCONT.
    ///
    /// # Errors
    ///
    /// Fails if the node was never started.
    pub fn go_on(&self) -> Result<(), Error> {
        self.process()?.signal(Signal::CONT)
    }

    /// Sends SIGTERM and waits for the exit, without a time limit.
    ///
    /// # Errors
    ///
    /// Fails if the node was never started.
    pub async fn terminate(&self) -> Result<ExitStatus, Error> {
        let process = self.process()?;
        process.signal(Signal::TERM)?;
        self.ended().await
    }

    /// Waits until the node's process exits.
    ///
    /// # Errors
    ///
    /// Fails if the node was never started.
    pub async fn ended(&self) -> Result<ExitStatus, Error> {
        let status = self.process()?.ended().await?;
        lock(&LAST_EXITS).insert(in_this_world(&self.addresses().http), Instant::now());
        Ok(status)
    }

    /// The process that was started last.
    ///
    /// # Errors
    ///
    /// Fails if the node was never started.
    pub fn process(&self) -> Result<Arc<Process>, Error> {
        lock(&self.0.running).process.clone().ok_or_else(|| self.state("was never started"))
    }

    /// Deletes the node's data directory.
    ///
    /// # Errors
    ///
    /// Fails if the node is still running.
    pub fn wipe(&self) -> Result<(), Error> {
        let running = lock(&self.0.running);
        if running.process.as_ref().is_some_and(|process| process.status().is_none()) {
            return Err(self.state("runs, and would write on; kill it first"));
        }
        self.disk(MountedDisk::wipe)
    }

    /// The node's log output from all starts. Empty before the first start.
    #[must_use]
    pub fn log(&self) -> String {
        std::fs::read(self.0.dir.join("log")).map_or_else(|_| String::new(), |log| String::from_utf8_lossy(&log).into())
    }

    /// Kills the node's process and unmounts its disk. The node is unusable afterwards.
    pub(crate) fn close(&self) {
        let process = lock(&self.0.running).process.take();
        if let Some(process) = &process {
            // Ignore a failure: the next `World` kills any process that is left over.
            let _ = process.signal(Signal::KILL);
        }
        drop(process);
        drop(lock(&self.0.disk).take());
    }

    fn state(&self, why: &'static str) -> Error {
        Error::State { node: self.0.name.clone(), why }
    }

    fn not_ready(&self, why: String) -> Error {
        let log = self.log();
        let start = log.ceil_char_boundary(log.len().saturating_sub(LOG_SHOWN_BYTES));
        Error::NotReady { node: self.0.name.clone(), why, log: log[start..].to_owned() }
    }
}
