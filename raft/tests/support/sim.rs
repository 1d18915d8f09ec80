//! The simulated environment: a network, clocks and disks that are deterministic for a seed.
//!
//! It serves nodes on turmoil's network, and those of `linked`. Each environment compiles all of Raft again, so add a
//! fault here instead of another environment.
#![allow(dead_code, clippy::unwrap_used, clippy::expect_used)]

use std::cell::Cell;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use openraft_rt::deterministic_rng::DeterministicRng;
use orbit_raft::clock::{Clock, Reading};
use orbit_raft::disk::FatalHook;
use orbit_raft::network::{StreamTransport, serve_stream};
use orbit_raft::{Environment, Group, Parts, PeerAddress, RaftNode, Settings};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use turmoil::net::{TcpListener, TcpStream};

use crate::faulty_disk::FaultyDisk;
use crate::support::{self, GROUP, identity};

pub type Runtime = DeterministicRng<orbit_raft::PlainRuntime>;
pub type Connecting = BoxFuture<'static, io::Result<Box<dyn Stream>>>;
pub type Connect = Box<dyn Fn(PeerAddress) -> Connecting + Send + Sync>;

/// A connection to another node.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

thread_local! {
    /// Blocking jobs, such as compactions, never finish if they begin while this is set.
    pub static IS_BLOCKING_POOL_STUCK: Cell<bool> = const { Cell::new(false) };
}

pub const NODES: [&str; 3] = ["n1", "n2", "n3"];
pub const PORT: u16 = 7000;

/// The environment of a simulated node.
#[derive(Debug)]
pub struct Simulated;

impl Environment for Simulated {
    type Runtime = Runtime;
    type LogDisk = FaultyDisk;
    type StateDisk = FaultyDisk;
    type Transport = StreamTransport<Runtime, Connect>;
    type Clock = SimClock;

    fn run_writer(writer: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        drop(<Runtime as openraft_rt::AsyncRuntime>::spawn(writer));
        Ok(())
    }

    async fn spawn_blocking<R: Send + 'static>(job: impl FnOnce() -> R + Send + 'static) -> Option<R> {
        if IS_BLOCKING_POOL_STUCK.get() { std::future::pending().await } else { Some(job()) }
    }
}

/// Simulated time, with an adjustable wall clock offset.
#[derive(Debug, Clone, Default)]
pub struct SimClock {
    ahead_ms: Arc<AtomicU64>,
    /// The origin on tokio's paused clock. Without one, the time is turmoil's.
    origin: Option<Instant>,
}

impl SimClock {
    pub fn ahead(ms: u64) -> SimClock {
        SimClock { ahead_ms: Arc::new(ms.into()), origin: None }
    }

    /// Follows the paused clock of the current runtime.
    pub fn paused() -> SimClock {
        SimClock { ahead_ms: Arc::default(), origin: Some(Instant::now()) }
    }

    pub fn jump(&self, ms: u64) {
        self.ahead_ms.fetch_add(ms, Ordering::Relaxed);
    }
}

impl Clock for SimClock {
    fn read(&self) -> Reading {
        let monotonic = self.origin.map(|origin| origin.elapsed()).or_else(turmoil::sim_elapsed).unwrap_or_default();
        let ahead = Duration::from_millis(self.ahead_ms.load(Ordering::Relaxed));
        Reading { monotonic, wall: Duration::from_secs(1_700_000_000) + ahead + monotonic }
    }
}

#[derive(Clone)]
pub struct Disks {
    pub log: FaultyDisk,
    pub state: FaultyDisk,
}

impl Default for Disks {
    fn default() -> Self {
        Disks { log: FaultyDisk::default(), state: FaultyDisk { is_instant: true, ..FaultyDisk::default() } }
    }
}

fn connect(address: PeerAddress) -> Connecting {
    Box::pin(async move { Ok(Box::new(TcpStream::connect((address.0.as_str(), PORT)).await?) as _) })
}

/// The network of one run.
pub fn network(seed: u64) -> turmoil::Sim<'static> {
    turmoil::Builder::new()
        .rng_seed(seed)
        .simulation_duration(Duration::from_secs(3600))
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(8))
        .tcp_capacity(65_536)
        .build()
}

/// Starts a node and its group. The first node initializes the group with all three members.
pub async fn start(
    index: usize,
    disks: Disks,
    clock: SimClock,
    settings: Settings,
    fatal: FatalHook,
) -> Result<(RaftNode<Simulated>, Group<Simulated>), Box<dyn std::error::Error>> {
    let parts = Parts::<Simulated> {
        identity: identity(index as u64 + 1),
        settings,
        log: disks.log,
        state: disks.state,
        transport: StreamTransport::new(Box::new(connect)),
        clock,
        fatal,
    };
    let node = RaftNode::start(parts).await?;
    let group = node.open_group(GROUP).await?;
    if index == 0 && !group.is_initialized().await? {
        let addresses = (1..).zip(NODES.map(str::to_owned)).collect();
        group.initialize(support::members(&addresses)).await?;
    }
    Ok((node, group))
}

/// Serves peer connections until the node crashes.
pub async fn serve(node: &RaftNode<Simulated>) -> turmoil::Result {
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        drop(<Runtime as openraft_rt::AsyncRuntime>::spawn(serve_stream(node.peer_server(), stream)));
    }
}
