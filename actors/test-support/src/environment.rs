//! The environment of test nodes, and their start.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use orbit_raft::disk::{Disk, FatalHook, MemoryDisk, RocksDisk};
use orbit_raft::internal::NodeHandle;
use orbit_raft::network::{GrpcPeerService, PeerServer, StreamTransport, Transport, serve_stream};
use orbit_raft::{
    CoalescingRuntime, Environment, Identity, Parts, PeerAddress, Production, RaftNode, Settings, Storage,
};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::TcpListenerStream;

use crate::clock::{WrongClock, is_paused};
use crate::counting::CountingDisk;
use crate::disk::Backend;
use crate::wires::Wire;

type TestDisk<M> = Backend<RocksDisk, M>;

#[derive(Debug)]
struct TestEnvironment;

impl Environment for TestEnvironment {
    type Runtime = CoalescingRuntime;
    type LogDisk = TestDisk<MemoryDisk>;
    type StateDisk = TestDisk<CountingDisk>;
    type Transport = Wire;
    type Clock = WrongClock;

    fn run_writer(writer: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        if !is_paused() {
            return Production::run_writer(writer);
        }
        tokio::spawn(writer);
        Ok(())
    }

    async fn spawn_blocking<R: Send + 'static>(job: impl FnOnce() -> R + Send + 'static) -> Option<R> {
        if is_paused() { Some(job()) } else { Production::spawn_blocking(job).await }
    }
}

// A test with a paused clock runs on one thread.
thread_local! {
    static DISKS: RefCell<BTreeMap<PathBuf, (Identity, MemoryDisk, CountingDisk)>> = RefCell::default();
    static SERVERS: RefCell<BTreeMap<String, Weak<PeerServer<TestEnvironment>>>> = RefCell::default();
}

/// Connects to the nodes of a test whose clock is paused.
pub(crate) fn in_memory_links() -> impl Transport {
    StreamTransport::<CoalescingRuntime, _>::new(|address: PeerAddress| {
        let server = SERVERS.with_borrow(|servers| servers.get(&address.0)?.upgrade());
        ready(server.ok_or(io::Error::from(io::ErrorKind::ConnectionRefused)).map(|server| {
            let (near, far) = tokio::io::duplex(1 << 20);
            tokio::spawn(serve_stream(server, far));
            near
        }))
    })
}

/// The arguments for starting the Raft node under an engine.
#[derive(Debug, Default)]
pub struct RaftLaunch {
    pub path: PathBuf,
    /// The identity of the node if it has no data yet.
    pub identity: Option<Identity>,
    pub settings: Settings,
    pub clock: WrongClock,
    pub wire: Wire,
    /// The peer port, and the signal to close it.
    pub listener: Option<(TcpListener, oneshot::Receiver<()>)>,
}

/// A running Raft node without groups.
#[allow(missing_debug_implementations, reason = "it holds a future")]
pub struct StartedRaft {
    pub node: NodeHandle,
    /// The state database, if that is RocksDB.
    pub state: Option<RocksDisk>,
    /// The task that serves the peer port.
    pub server: Option<JoinHandle<()>>,
    /// Resolves once both databases are closed.
    pub closed: BoxFuture<'static, ()>,
}

impl RaftLaunch {
    /// Starts the node. This function is neither generic nor `async`, so Raft is compiled here instead of in the tests.
    #[inline(never)]
    pub fn start(self) -> BoxFuture<'static, StartedRaft> {
        Box::pin(async move {
            let (identity, log, state) = self.open_disks();
            let closed = futures::future::join(log.closed(), state.closed()).map(drop).boxed();
            let rocks = if let Backend::Rocks(rocks) = &state { Some(rocks.clone()) } else { None };
            let Self { settings, clock, wire: transport, listener, .. } = self;
            let parts = Parts { identity, settings, log, state, transport, clock, fatal: FatalHook::exit() };
            let node = RaftNode::<TestEnvironment>::start(parts).await.unwrap();
            let serve = if is_paused() { serve_in_memory } else { serve_grpc };
            let server = listener.map(|(listener, stopped)| tokio::spawn(serve(node.peer_server(), listener, stopped)));
            StartedRaft { node: Box::new(node), state: rocks, server, closed }
        })
    }

    fn open_disks(&self) -> (Identity, TestDisk<MemoryDisk>, TestDisk<CountingDisk>) {
        if is_paused() {
            let new = || (self.identity.unwrap(), MemoryDisk::default(), CountingDisk::default());
            let (identity, log, state) =
                DISKS.with_borrow_mut(|disks| disks.entry(self.path.clone()).or_insert_with(new).clone());
            return (identity, Backend::Memory(log), Backend::Memory(state));
        }
        let Storage { identity, log, state } = Storage::open_or_create(&self.path, || self.identity.unwrap()).unwrap();
        (identity, Backend::Rocks(log), Backend::Rocks(state))
    }
}

fn serve_in_memory(
    server: Arc<PeerServer<TestEnvironment>>,
    listener: TcpListener,
    stopped: oneshot::Receiver<()>,
) -> BoxFuture<'static, ()> {
    let address = listener.local_addr().unwrap().to_string();
    SERVERS.with_borrow_mut(|servers| servers.insert(address.clone(), Arc::downgrade(&server)));
    // Keep the port meanwhile, so that no other node gets the same address.
    stopped.map(move |_| drop((listener, SERVERS.with_borrow_mut(|servers| servers.remove(&address))))).boxed()
}

fn serve_grpc(
    server: Arc<PeerServer<TestEnvironment>>,
    listener: TcpListener,
    stopped: oneshot::Receiver<()>,
) -> BoxFuture<'static, ()> {
    let router = tonic::transport::Server::builder().tcp_nodelay(true).add_service(GrpcPeerService::service(server));
    let serve = router.serve_with_incoming(TcpListenerStream::new(listener));
    // Drop the server when told to stop. That cuts its connections, as the end of a process would.
    Box::pin(async move {
        tokio::select! { biased; _ = stopped => {} served = serve => served.unwrap() }
    })
}
