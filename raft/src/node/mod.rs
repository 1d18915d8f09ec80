//! A Raft node: many groups that share one log database, one state database and the peer links.
//!
//! - `options`: further arguments of its start;
//! - `replica`: creates and deletes its replicas;
//! - `heartbeat`: one timer for the heartbeats of all groups.

mod heartbeat;
pub(crate) mod options;
mod replica;

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

use openraft::AsyncRuntime;
use orbit_proto::peer::Hello;
use tokio::sync::watch;

use self::options::NodeOptions;
use self::replica::ReplicaLocks;
use crate::clock::GroupClock;
use crate::clock::peers::PeerClocks;
use crate::consensus::log_id_in;
use crate::disk::{Disk, FatalHook, StateDisk};
use crate::environment::Raft;
use crate::format_gate::{FormatGate, FormatGateCell};
use crate::group::{Group, Inner, failure};
use crate::identity::Identity;
use crate::leadership::watch_leadership;
use crate::log_retention::{ArchivePin, LogRetention};
use crate::log_store::{Log, check};
use crate::member::MemberId;
use crate::network::{
    AwaitedCommits, CallHandler, Caller, Clients, Handshake, LearnerThrottle, MemberAddresses, NodeTransport, PROTOCOL,
    PeerIdentities, PeerServer, Peers, SendPermits, ServedReplica, SnapshotTransfers, StoredPeerIdentities,
};
use crate::propose::Proposer;
use crate::read_index::Reads;
use crate::registry::ReplicaRecord;
use crate::runtime::spawn_boxed;
use crate::settings::Settings;
use crate::state_store::read::Reader;
use crate::state_store::{self, StateMachine};
use crate::telemetry::Instruments;
use crate::types::{GroupId, NodeId, PeerAddress};

pub use crate::environment::Environment;
pub use crate::error::Error;

/// Time limit for closing the databases after the groups have stopped.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between calls of [`Disk::reclaim_space`].
const RECLAIM_INTERVAL: Duration = Duration::from_secs(30);

/// The components needed to start a node.
#[derive(Debug)]
pub struct Parts<E: Environment> {
    /// The node's identity.
    pub identity: Identity,
    /// Raft settings.
    pub settings: Settings,
    /// The log database.
    pub log: E::LogDisk,
    /// The state database.
    pub state: E::StateDisk,
    /// The transport to the peers.
    pub transport: E::Transport,
    /// The source of time.
    pub clock: E::Clock,
    /// Called after a storage failure.
    pub fatal: FatalHook,
}

/// The node has stopped, but its databases are still open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the node has stopped, but something still holds its databases open")]
pub struct StillOpen;

type Groups<E> = Mutex<BTreeMap<GroupId, Group<E>>>;

impl<E: Environment> MemberAddresses for Groups<E> {
    fn address_of(&self, node: NodeId) -> Option<PeerAddress> {
        self.lock().unwrap_or_else(PoisonError::into_inner).values().find_map(|group| group.address_of(node))
    }
}

/// A node: its groups share one log writer and the links to the peers.
pub struct RaftNode<E: Environment> {
    identity: Identity,
    settings: Settings,
    log: Log<E::LogDisk>,
    state: E::StateDisk,
    peers: Arc<Peers<E::Transport>>,
    server: Arc<PeerServer<E>>,
    clocks: PeerClocks,
    gate: FormatGateCell,
    archive_pin: OnceLock<ArchivePin>,
    metadata_group: OnceLock<GroupId>,
    stale: watch::Sender<Option<String>>,
    fatal: FatalHook,
    groups: Arc<Groups<E>>,
    locks: ReplicaLocks,
    permits: SendPermits,
    flush_lock: Arc<tokio::sync::Mutex<()>>,
    writer_ended: watch::Receiver<()>,
    instruments: Instruments,
}

impl<E: Environment> fmt::Debug for RaftNode<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftNode").field("identity", &self.identity).finish_non_exhaustive()
    }
}

impl<E: Environment> RaftNode<E> {
    /// Starts a node without groups.
    pub async fn start(parts: Parts<E>) -> Result<Self, Error> {
        Self::start_with(parts, NodeOptions::default()).await
    }

    /// Like [`RaftNode::start`], with options. Only Orbit's own crates use this.
    #[doc(hidden)]
    pub async fn start_with(
        parts: Parts<E>,
        NodeOptions { instruments, connector }: NodeOptions,
    ) -> Result<Self, Error> {
        let Parts { identity, settings, log, state, transport, clock, fatal } = parts;
        settings.consensus()?;
        // Sync the state before opening any group. After a restart, all applied state counts as a snapshot, even if the
        // previous process never synced it.
        state.make_durable().await?;
        let (log, writer) = Log::open_with(log, fatal.clone(), instruments.clone());
        let (ended, writer_ended) = watch::channel(());
        let run = async move {
            writer.await;
            drop(ended);
        };
        E::run_writer(run).map_err(Error::Writer)?;
        let hello = Hello {
            protocol: PROTOCOL,
            cluster: identity.cluster.as_bytes().to_vec().into(),
            node_id: identity.node.0,
            incarnation: identity.incarnation.as_bytes().to_vec().into(),
            target_node_id: 0,
            format: settings.knows.format,
            rules: settings.knows.rules.clone(),
            version: settings.knows.version.clone(),
            starts: settings.start.number,
            process: settings.start.process.as_bytes().to_vec().into(),
            processes_before: settings.start.before.iter().map(|process| process.as_bytes().to_vec().into()).collect(),
        };
        let (clocks, gate) = (PeerClocks::new(clock), FormatGateCell::default());
        let identities: Arc<dyn PeerIdentities> = Arc::new(StoredPeerIdentities::load(state.clone())?);
        let stale = watch::Sender::new(None);
        let handshake = Handshake {
            hello: hello.clone(),
            identities: Arc::downgrade(&identities),
            gate: gate.clone(),
            clocks: clocks.clone(),
            stale: stale.clone(),
        };
        let transport = connector.map_or(NodeTransport::Environment(transport), NodeTransport::Connector);
        let peers = Arc::new(Peers::new(transport, handshake));
        // The server owns the peer identities, which keep the state database open. It drops them when the node stops.
        let server = Arc::new(PeerServer::new(hello, state.clone(), identities, gate.clone(), clocks.clone()));
        let groups = Arc::default();
        spawn_boxed::<E::Runtime>(heartbeat::beat::<E>(Arc::downgrade(&groups), settings.heartbeat));
        spawn_boxed::<E::Runtime>(reclaim_space::<E>(Arc::downgrade(&groups)));
        let node = RaftNode {
            identity,
            settings,
            log,
            state,
            peers,
            server,
            clocks,
            gate,
            archive_pin: OnceLock::new(),
            metadata_group: OnceLock::new(),
            stale,
            fatal,
            groups,
            writer_ended,
            instruments,
            locks: ReplicaLocks::default(),
            permits: SendPermits::default(),
            flush_lock: Arc::default(),
        };
        node.finish_deletions().await?;
        Ok(node)
    }

    /// The instruments that this node was started with.
    #[doc(hidden)]
    pub fn instruments(&self) -> &Instruments {
        &self.instruments
    }

    /// This node's identity.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The server for peer requests, which the caller attaches to a listener.
    pub fn peer_server(&self) -> Arc<PeerServer<E>> {
        Arc::clone(&self.server)
    }

    /// Sets the handler for calls from other nodes.
    pub fn set_call_handler(&self, answers: Arc<dyn CallHandler>) {
        self.server.set_call_handler(answers);
    }

    /// Sets the gate that checks proposals and peers. Call it once, before opening any group.
    pub fn set_format_gate(&self, gate: Arc<dyn FormatGate>) {
        self.gate.set(gate);
    }

    /// Makes groups keep the entries that a backup has not archived yet. Call it once, before opening any group.
    #[doc(hidden)]
    pub fn set_archive_pin(&self, pin: ArchivePin) {
        self.archive_pin.get_or_init(|| pin);
    }

    /// Names the group that holds the cluster's metadata. Call it once, before opening that group. Its followers learn
    /// of commits at once, because they read it without ReadIndex. Its log is not compressed, so that any version can
    /// read the cluster format from it.
    #[doc(hidden)]
    pub fn set_metadata_group(&self, id: GroupId) {
        self.metadata_group.get_or_init(|| id);
    }

    /// Watches for a peer's report that this node's data is stale. The value is the reason. After such a report, the
    /// node must stop.
    pub fn stale(&self) -> watch::Receiver<Option<String>> {
        self.stale.subscribe()
    }

    /// Reads a group's stored state, even before the group is opened. This sends nothing to peers and writes nothing.
    pub fn read<R>(&self, group: GroupId, reader: impl FnOnce(&Reader<'_>) -> R) -> R {
        self.state.read(|view| reader(&Reader::new(group, view)))
    }

    /// A handle for calling other nodes.
    pub fn caller(&self) -> Caller<E> {
        Caller { peers: Arc::downgrade(&self.peers), members: Arc::<Groups<E>>::downgrade(&self.groups) }
    }

    /// Measurements of the peers' clocks.
    pub fn peer_clocks(&self) -> PeerClocks {
        self.clocks.clone()
    }

    /// Opens a group, which starts participating in Raft immediately. A new group waits for its initial membership.
    pub async fn open_group(&self, id: GroupId) -> Result<Group<E>, Error> {
        let generation = match self.replica_record(id)? {
            Some(ReplicaRecord::Active(generation) | ReplicaRecord::Deleted(generation)) => generation,
            None => 0,
        };
        self.open_replica(id, generation).await
    }

    /// Starts Raft for a registered replica. The caller holds the group's lock.
    async fn start_group(&self, id: GroupId, member: MemberId, generation: u32) -> Result<Group<E>, Error> {
        let (log, is_metadata) = (self.log.group(id)?, self.metadata_group.get() == Some(&id));
        let log = if is_metadata { log } else { log.with_gate(self.gate.clone()) };
        let (record, installed) = self.state.read(|view| {
            let reader = Reader::new(id, view);
            Ok::<_, state_store::Error>((reader.record()?, reader.installed()?))
        })?;
        check(id, &log, record.log_id.map(log_id_in), installed.map(log_id_in))?;
        let clock = Arc::new(GroupClock::new(id, member, self.clocks.clone(), record.time_ms));
        let machine =
            StateMachine::load(id, self.state.clone(), log.entry_loader(), Arc::clone(&clock), self.fatal.clone())?;
        let machine = machine.with_instruments(self.instruments.clone());
        let (barriers, durable, machine_dropped) = (machine.barriers(), machine.durable(), machine.dropped());
        let (transfers, throttle) = (Arc::<SnapshotTransfers>::default(), Arc::<LearnerThrottle>::default());
        let pin = self.archive_pin.get().cloned();
        let retention = LogRetention::<E>::new(log.clone(), Arc::clone(&transfers), pin, self.settings.clone());
        let awaited = AwaitedCommits::default();
        let clients = Clients {
            group: id,
            me: member,
            throttle: Arc::clone(&throttle),
            peers: Arc::clone(&self.peers),
            transfers: Arc::clone(&transfers),
            permits: Arc::clone(if is_metadata { &self.permits.metadata } else { &self.permits.shards }),
            awaited: (!is_metadata).then(|| awaited.clone()),
            _disk: PhantomData,
        };
        let raft = Raft::<E>::new(member, Arc::new(self.settings.consensus()?), clients, log.clone(), machine).await;
        let raft = raft.map_err(|e| Error::Group { group: id, reason: e.to_string() })?;
        throttle.watch::<E>(&raft);
        self.server.add(ServedReplica { group: id, member, is_metadata, raft: raft.clone() });
        let leadership = watch_leadership::<E>(&raft, Arc::clone(&clock));
        let proposer = Proposer {
            raft: raft.clone(),
            clock: Arc::clone(&clock),
            leadership: leadership.clone(),
            settings: self.settings.clone(),
            group: id,
            gate: self.gate.clone(),
        };
        let group = Group::new(Inner {
            id,
            member,
            generation,
            deleted: AtomicBool::new(false),
            fatal: self.fatal.clone(),
            flush_lock: Arc::clone(&self.flush_lock),
            machine_dropped,
            log,
            state: self.state.clone(),
            barriers,
            durable,
            transfers,
            clock,
            proposals: proposer.start(),
            reads: Reads::start(raft.clone()),
            instruments: self.instruments.clone(),
            leadership,
            deadline: self.settings.deadline,
            transfer_time: self.settings.election_max,
            candidacy: Mutex::default(),
            throttle,
            awaited,
            raft,
        });
        retention.start(&group);
        failure::watch_failure(&group, self.fatal.clone());
        self.groups.lock().unwrap_or_else(PoisonError::into_inner).insert(id, group.clone());
        Ok(group)
    }

    /// Cuts an open replica off from peers, heartbeats and readers, so that it can be deleted.
    fn detach(&self, id: GroupId) -> Option<Group<E>> {
        let group = self.groups.lock().unwrap_or_else(PoisonError::into_inner).remove(&id)?;
        group.inner().deleted.store(true, Ordering::SeqCst);
        self.server.remove(id);
        Some(group)
    }

    /// The group with this id, if it is open.
    pub fn group(&self, id: GroupId) -> Option<Group<E>> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner).get(&id).cloned()
    }

    /// Stops all groups, and returns once the log is written and both databases are closed. Memberships are unchanged.
    ///
    /// Drop every [`Group`] and disk handle of this node first, because they keep the databases open. After
    /// [`StillOpen`], exit with [`end_process`](crate::disk::end_process), because a normal exit may abort.
    pub async fn shutdown(self) -> Result<(), StillOpen> {
        self.server.close();
        let groups = std::mem::take(&mut *self.groups.lock().unwrap_or_else(PoisonError::into_inner));
        for group in groups.values() {
            group.stop().await;
        }
        drop(groups);
        let (log_closed, state_closed) = (self.log.closed(), self.state.closed());
        let mut writer_ended = self.writer_ended.clone();
        drop(self);
        let closed = async {
            // Wait until the log writer exits and drops its sender.
            let _ = writer_ended.changed().await;
            log_closed.await;
            state_closed.await;
        };
        E::Runtime::timeout(CLOSE_TIMEOUT, closed).await.map_err(|_| StillOpen)
    }
}

/// Reclaims space in both databases until the groups are dropped.
async fn reclaim_space<E: Environment>(groups: Weak<Groups<E>>) {
    loop {
        E::Runtime::sleep(RECLAIM_INTERVAL).await;
        let Some(groups) = groups.upgrade() else { return };
        // Take the databases from a group, so that this task does not keep them open while it sleeps.
        let Some(group) = groups.lock().unwrap_or_else(PoisonError::into_inner).values().next().cloned() else {
            continue;
        };
        let (log, state) = (group.inner().log.disk().clone(), group.inner().state.clone());
        E::spawn_blocking(move || {
            log.reclaim_space();
            state.reclaim_space();
        })
        .await;
    }
}
