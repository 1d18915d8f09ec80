//! `orbit dev --nodes N`: a test cluster on one machine. Each node is a separate process, so killing one is a real
//! failure. A node that exits is restarted.

use std::io::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use futures::future::join_all;
use orbit_client::{Call, Client, Credentials, Idempotency};
use orbit_server::config::Flags;
use orbit_server::internal::log::deferred;
use orbit_server::internal::{NodeConfig, Signals};
use orbit_server::server;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::dev::finish_banner;
use crate::cli::Error;
use crate::cli::output::{Output, wording};

/// Port offset between consecutive nodes.
const PORTS_APART: u16 = 10;
/// Delay before a node that exited is restarted.
const RESTART_DELAY: Duration = Duration::from_secs(2);
/// Timeout for bootstrapping the cluster.
const INIT_WAIT: Duration = Duration::from_secs(30);
/// Interval between checks whether the cluster is ready.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The nodes of a cluster on one machine.
pub(crate) struct DevCluster {
    program: PathBuf,
    data_dir: PathBuf,
    all: Vec<Node>,
}

struct Node {
    name: String,
    http: SocketAddr,
    /// Each listen address, with the prefix of its configuration key, such as `http`.
    listeners: Vec<(&'static str, SocketAddr)>,
    arguments: Vec<String>,
    /// True if no node had a data directory at startup.
    is_new_cluster: bool,
}

impl DevCluster {
    pub(crate) fn new(
        config: &NodeConfig,
        file: Option<&Path>,
        flags: &Flags,
        insecure_listen: bool,
        count: u16,
    ) -> Result<Self, Error> {
        let program = std::env::current_exe().map_err(Error::Runtime)?;
        let nodes = (0..count).map(|number| Node::new(config, file, flags, insecure_listen, (number, count)));
        let cluster = Self { program, data_dir: config.data_dir.clone(), all: nodes.collect::<Result<_, _>>()? };
        cluster.check_ports()?;
        Ok(cluster)
    }

    /// Checks that every node's ports are free. A node that cannot listen would exit and be restarted forever.
    fn check_ports(&self) -> Result<(), Error> {
        let listeners = self.all.iter().flat_map(|node| node.listeners.iter().map(|(key, at)| (&node.name, *key, *at)));
        let listeners: Vec<_> = listeners.collect();
        for (index, (node, key, address)) in listeners.iter().enumerate() {
            if let Some((other_node, other_key, _)) = listeners[..index].iter().find(|other| overlap(other.2, *address))
            {
                return Err(Error::Usage(format!(
                    "{other_key}.listen of {other_node} and {key}.listen of {node} would both use port {}; each node \
                     adds {PORTS_APART} to the ports of the previous one, so choose ports that do not overlap",
                    address.port()
                )));
            }
        }
        for (_, key, address) in listeners {
            TcpListener::bind(address).map_err(|source| server::Error::Listen { key, address, source })?;
        }
        Ok(())
    }

    /// Runs the nodes until a shutdown is requested.
    pub(crate) async fn run(
        self,
        config: &NodeConfig,
        watched: Option<&Path>,
        output: &mut Output,
    ) -> Result<(), Error> {
        let mut signals = Signals::listen(false).map_err(Error::Runtime)?;
        let stop = CancellationToken::new();
        let (process, pids) = watch::channel(vec![0; self.all.len()]);
        let running =
            self.all.iter().enumerate().map(|(place, node)| node.supervise(&self.program, place, &process, &stop));
        let running = join_all(running);
        tokio::pin!(running);
        let made = tokio::select! {
            made = self.all[0].init() => Some(made),
            _ = &mut running => None,
            () = signals.stop() => None,
        };
        if matches!(made, Some(Ok(()))) {
            self.print_banner(config, watched, output, &pids.borrow());
            let announce = async {
                self.log_when_ready(&pids).await;
                std::future::pending::<()>().await;
            };
            tokio::select! { _ = &mut running => {} () = signals.stop() => {} () = announce => {} }
        }
        deferred::release();
        tracing::info!("stopping all nodes");
        stop.cancel();
        running.await;
        made.unwrap_or(Ok(()))
    }

    fn print_banner(&self, config: &NodeConfig, watched: Option<&Path>, output: &mut Output, pids: &[u32]) {
        output.line(wording::dev_cluster_running(self.all.len(), self.data_dir.display()));
        for (node, pid) in self.all.iter().zip(pids) {
            let hooks = node.listeners.iter().find(|(key, _)| *key == "webhooks");
            let hooks = hooks.map(|(_, address)| format!("  http://{address}/hooks/")).unwrap_or_default();
            output.line(format_args!("  {}  http://{}  process {pid}{hooks}", node.name, node.http));
        }
        output.line(wording::dev_cluster_advice());
        finish_banner(config, self.all[0].http, watched, output);
    }

    /// Waits until the cluster is ready, and logs that. The message repeats the process ids, because the banner has
    /// scrolled away by then.
    async fn log_when_ready(&self, pids: &watch::Receiver<Vec<u32>>) {
        while !matches!(self.is_ready().await, Ok(true)) {
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
        let pids = pids.borrow().clone();
        let processes: Vec<_> =
            self.all.iter().zip(pids).map(|(node, pid)| format!("{} is process {pid}", node.name)).collect();
        tracing::info!("the cluster is ready: {}", processes.join(", "));
    }

    /// True if all nodes are reachable and no replica or leadership moves are pending.
    async fn is_ready(&self) -> Result<bool, Error> {
        let client = self.all[0].client()?;
        let cluster: Value = client.send(&Call::get(["v1", "cluster"])).await?.read()?;
        let plan: Value = client.send(&Call::get(["v1", "cluster", "plan"])).await?.read()?;
        let nodes = cluster["nodes"].as_array().into_iter().flatten();
        let reachable = nodes.filter(|node| node["answers"].as_bool() == Some(true)).count();
        Ok(reachable >= self.all.len() && plan["moves"].as_array().is_some_and(Vec::is_empty))
    }
}

impl Node {
    fn new(
        config: &NodeConfig,
        file: Option<&Path>,
        flags: &Flags,
        insecure_listen: bool,
        (number, count): (u16, u16),
    ) -> Result<Self, Error> {
        let name = node_name(number);
        let is_new_cluster = (0..count).all(|other| !config.data_dir.join(node_name(other)).exists());
        let ports = [
            ("http", config.http_listen),
            ("grpc", config.grpc_listen),
            ("peer", config.peer_listen),
            ("health", config.health_listen),
        ];
        let ports = ports.into_iter().chain(config.webhooks_listen.map(|address| ("webhooks", address)));
        let listeners = ports.map(|(key, address)| Ok((key, at(address, number)?)));
        let listeners = listeners.collect::<Result<Vec<_>, Error>>()?;
        let mut arguments = vec!["server".to_owned(), "--until-stdin-ends".to_owned()];
        arguments.extend(file.map(|file| format!("--config={}", file.display())));
        arguments.extend(insecure_listen.then(|| "--insecure-listen".to_owned()));
        arguments.extend(flags.arguments());
        arguments.extend(
            ["--http-task-enabled=true".to_owned()].into_iter().filter(|_| config.http_task_enabled == Some(true)),
        );
        arguments.push(format!("--node-name={name}"));
        arguments.push(format!("--data-dir={}", config.data_dir.join(&name).display()));
        arguments.extend(listeners.iter().map(|(key, address)| format!("--{key}-listen={address}")));
        if config.peer_advertise.is_some() {
            arguments.push(format!("--peer-advertise={}", peer_address(config, number)?));
        }
        let seeds = (0..count).map(|other| peer_address(config, other));
        arguments.push(format!("--cluster-seeds={}", seeds.collect::<Result<Vec<_>, Error>>()?.join(",")));
        // Keep the last value of each flag, so that the per-node flags override those given for all nodes.
        let arguments = keep_last_flags(arguments);
        Ok(Self { name, http: at(config.http_listen, number)?, listeners, arguments, is_new_cluster })
    }

    /// Runs the node and restarts it until shutdown.
    async fn supervise(&self, program: &Path, place: usize, pids: &watch::Sender<Vec<u32>>, stop: &CancellationToken) {
        while !stop.is_cancelled() {
            match self.spawn(program) {
                Ok(mut child) => {
                    let process = child.id().unwrap_or(0);
                    if pids.borrow()[place] != 0 {
                        tracing::info!(node = self.name, process, "restarted a node");
                    }
                    pids.send_modify(|pids| pids[place] = process);
                    self.wait_for_exit(&mut child, stop).await;
                }
                Err(error) => tracing::error!(node = self.name, %error, "failed to start a node"),
            }
            tokio::select! { () = tokio::time::sleep(RESTART_DELAY) => {} () = stop.cancelled() => {} }
        }
    }

    fn spawn(&self, program: &Path) -> std::io::Result<Child> {
        let mut command = Command::new(program);
        command.args(&self.arguments).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        // Use a separate process group, so that only the supervisor gets Ctrl-C. It then stops the nodes.
        command.process_group(0).kill_on_drop(true).spawn()
    }

    async fn wait_for_exit(&self, child: &mut Child, stop: &CancellationToken) {
        let log = child.stderr.take().map(BufReader::new);
        // Take stdin out of the child. Otherwise `Child::wait` would close it, which stops the node.
        let mut input = child.stdin.take();
        let relayed = async {
            let Some(log) = log else { return };
            let mut lines = log.lines();
            while let Ok(Some(line)) = lines.next_line().await {
                if is_supervisor_noise(&line, self.is_new_cluster, stop) {
                    continue;
                }
                // Ignore a write error, because a closed stderr must not stop the nodes.
                let _ = deferred::Writer.write_all(labelled(&self.name, &line).as_bytes());
            }
        };
        let ended = async {
            tokio::select! {
                ended = child.wait() => match ended {
                    Ok(status) => {
                        // Print the deferred log now, because it shows why the node exited.
                        deferred::release();
                        tracing::warn!(node = self.name, %status, "a node exited; restarting it");
                    }
                    Err(error) => tracing::warn!(node = self.name, %error, "failed to wait for a node process"),
                },
                () = stop.cancelled() => {
                    // Close the node's stdin, which tells it to stop.
                    drop(input.take());
                    let _ = child.wait().await;
                }
            }
        };
        tokio::join!(relayed, ended);
    }

    /// Bootstraps a cluster on this node, unless it already belongs to one.
    async fn init(&self) -> Result<(), Error> {
        let client = self.client()?;
        let call = Call::post(["v1", "cluster", "init"], Idempotency::Idempotent).json(&serde_json::json!({}));
        client.send(&call).await?;
        Ok(())
    }

    fn client(&self) -> Result<Client, Error> {
        Ok(Client::new(&format!("http://{}", self.http), &Credentials::default(), INIT_WAIT)?)
    }
}

fn node_name(number: u16) -> String {
    format!("orbit-{}", number + 1)
}

/// A node's log line with the node's name. A JSON line stays JSON; it may have a `node` field of its own.
fn labelled(name: &str, line: &str) -> String {
    match line.strip_prefix("{\"") {
        Some(rest) => format!("{{\"dev_node\":\"{name}\",\"{rest}\n"),
        None => format!("{name} {line}\n"),
    }
}

/// The address at which the other nodes reach node `number`. An advertised port moves like the one that it stands for.
fn peer_address(config: &NodeConfig, number: u16) -> Result<String, Error> {
    let advertised = config.peer_advertise.as_deref().and_then(|address| address.rsplit_once(':'));
    match advertised.and_then(|(host, port)| Some((host, port.parse().ok()?))) {
        Some((host, port)) => {
            Ok(format!("{host}:{}", at(SocketAddr::new(config.peer_listen.ip(), port), number)?.port()))
        }
        None => Ok(at(config.peer_listen, number)?.to_string()),
    }
}

/// True if a node's log line is caused only by the supervisor starting or stopping nodes.
///
/// In a new cluster, each node contacts its seeds before they have started. That warning is safe to hide: no seed can
/// belong to another cluster, and the supervisor itself reports any node that exits.
fn is_supervisor_noise(line: &str, is_new_cluster: bool, stop: &CancellationToken) -> bool {
    (is_new_cluster && (line.contains("a seed is unreachable") || line.contains("waiting for `orbit init`")))
        || (line.contains("peer handshake failed") && line.contains("this node is starting"))
        || (stop.is_cancelled() && line.contains("the peer refused: this node is stopping"))
}

fn at(address: SocketAddr, number: u16) -> Result<SocketAddr, Error> {
    let port = address.port().checked_add(number * PORTS_APART).filter(|_| address.port() != 0);
    let port = port.ok_or_else(|| {
        Error::Usage("--nodes requires fixed ports, so that restarted nodes can find each other".to_owned())
    })?;
    Ok(SocketAddr::new(address.ip(), port))
}

/// True if two listeners cannot both be bound.
fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    // A wildcard address conflicts with every address that it covers. The IPv6 wildcard `::` also covers IPv4.
    let covers = |any: SocketAddr, other: SocketAddr| any.ip().is_unspecified() && (any.is_ipv6() || other.is_ipv4());
    one.port() == other.port() && (one.ip() == other.ip() || covers(one, other) || covers(other, one))
}

/// Keeps the last value of each repeated flag.
fn keep_last_flags(arguments: Vec<String>) -> Vec<String> {
    let flag = |argument: &String| argument.split_once('=').map(|(flag, _)| flag.to_owned());
    let flags: Vec<_> = arguments.iter().map(flag).collect();
    let later = |place: usize| flags[place].is_some() && flags[place + 1..].contains(&flags[place]);
    let kept = (0..arguments.len()).filter(|place| !later(*place)).map(|place| arguments[place].clone());
    kept.collect()
}
