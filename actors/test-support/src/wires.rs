//! Connections between in-process nodes, with fault injection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use orbit_raft::PeerAddress;
use orbit_raft::network::{Error, GrpcTransport, Pipe, Transport};
use orbit_wire::node::{Question, question, workers};
use orbit_wire::peer::{AppendRequest, Frame, FrameBatch, FrameKind, SnapshotChunk, SnapshotReply};
use prost::Message;
use tokio::sync::{mpsc, watch};

use crate::clock::is_paused;
use crate::counting;
use crate::environment::in_memory_links;

/// The network faults of a cluster. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct Wires(Arc<State>);

#[derive(Debug, Default)]
struct State {
    /// The calls about workers since they were last taken.
    list_delay: Mutex<Option<Duration>>,
    worker_calls: Mutex<Vec<workers::What>>,
    /// Node ids by listen address.
    nodes: Mutex<BTreeMap<String, u64>>,
    cut: watch::Sender<BTreeSet<(u64, u64)>>,
    /// The groups that have lost entries so far. `None` unless entries are being dropped.
    lost: watch::Sender<Option<BTreeSet<u32>>>,
    /// The delay of each health probe.
    probe_delay: Mutex<Option<Duration>>,
    /// The kinds of request that each connection has carried.
    traffic: Mutex<Vec<BTreeSet<&'static str>>>,
    forwarded_reads: AtomicUsize,
    metadata_reads: AtomicUsize,
}

fn has_entries(frame: &Frame) -> bool {
    AppendRequest::decode(frame.body.clone()).is_ok_and(|append| !append.entries.is_empty())
}

fn kind_of(frame: &Frame) -> &'static str {
    let call = || Question::decode(frame.body.clone()).ok()?.what;
    match frame.kind() {
        FrameKind::Append if has_entries(frame) => "entries",
        FrameKind::Vote | FrameKind::PreVote => "vote",
        FrameKind::Call if matches!(call(), Some(question::What::Standing(_))) => "probe",
        _ => "other",
    }
}

fn is_forwarded_read(frame: &Frame) -> bool {
    let call = || Question::decode(frame.body.clone()).ok()?.what;
    frame.kind() == FrameKind::Call && matches!(call(), Some(question::What::ReadShards(_)))
}

fn is_metadata_read(frame: &Frame) -> bool {
    let call = || Question::decode(frame.body.clone()).ok()?.what;
    frame.kind() == FrameKind::Call && matches!(call(), Some(question::What::ReadIndex(read)) if read.group == 0)
}

fn is_token_list(frame: &Frame) -> bool {
    matches!(worker_call(frame), Some(workers::What::Heartbeat(_)))
}

fn worker_call(frame: &Frame) -> Option<workers::What> {
    let body = (frame.kind() == FrameKind::Call).then(|| frame.body.clone())?;
    let question::What::Workers(call) = Question::decode(body).ok()?.what? else { return None };
    call.what
}

impl State {
    fn arrives(&self, frame: &Frame) -> bool {
        if self.lost.borrow().is_none() || frame.kind != i32::from(FrameKind::Append) {
            return true;
        }
        let entries = has_entries(frame);
        if entries {
            self.lost.send_modify(|lost| _ = lost.as_mut().is_some_and(|groups| groups.insert(frame.group)));
        }
        !entries
    }
}

impl Wires {
    /// Registers the listen address of a node.
    pub fn listens(&self, node: u64, address: &str) {
        self.0.nodes.lock().unwrap().insert(address.to_owned(), node);
    }

    /// The transport of a node.
    pub fn of(&self, node: u64) -> Wire {
        Wire { node, wires: self.clone() }
    }

    /// Partitions two nodes and breaks their open connections.
    pub fn cut(&self, a: u64, b: u64) {
        self.0.cut.send_modify(|cut| {
            cut.insert((a.min(b), a.max(b)));
        });
    }

    /// Heals all faults.
    pub fn heal(&self) {
        self.0.lost.send_replace(None);
        self.0.cut.send_modify(BTreeSet::clear);
        *self.0.probe_delay.lock().unwrap() = None;
    }

    /// Delays health probes until [`heal`](Self::heal). Other messages overtake them.
    pub fn delay_probes(&self, delay: Duration) {
        *self.0.probe_delay.lock().unwrap() = Some(delay);
    }

    /// Delays the token lists that are sent from now on.
    pub fn delay_token_lists(&self, delay: Option<Duration>) {
        *self.0.list_delay.lock().unwrap() = delay;
    }

    /// Drops log entries until [`heal`](Self::heal). All other messages arrive, so leaders keep their leadership.
    pub fn lose_entries(&self) {
        self.0.lost.send_replace(Some(BTreeSet::new()));
    }

    /// The kinds of request that each connection has carried.
    pub fn traffic(&self) -> Vec<BTreeSet<&'static str>> {
        self.0.traffic.lock().unwrap().clone()
    }

    /// The number of reads that nodes have sent to each other.
    pub fn forwarded_reads(&self) -> usize {
        self.0.forwarded_reads.load(Ordering::Relaxed)
    }

    /// The number of ReadIndex calls to the metadata leader.
    pub fn metadata_reads(&self) -> usize {
        self.0.metadata_reads.load(Ordering::Relaxed)
    }

    /// Takes the calls about workers that nodes have sent.
    pub fn take_worker_calls(&self) -> Vec<workers::What> {
        std::mem::take(&mut self.0.worker_calls.lock().unwrap())
    }

    /// Waits until entries of this many groups have been dropped.
    pub async fn have_lost(&self, groups: usize) {
        let lost = |lost: &Option<BTreeSet<u32>>| lost.as_ref().is_some_and(|lost| lost.len() >= groups);
        self.0.lost.subscribe().wait_for(lost).await.unwrap();
    }
}

/// A node's transport, subject to the injected faults.
#[derive(Clone, Debug, Default)]
pub struct Wire {
    node: u64,
    wires: Wires,
}

impl Wire {
    /// Completes once the link to an address is cut.
    fn cut(&self, to: &PeerAddress) -> impl Future<Output = ()> + Send + 'static {
        let (node, mut cut) = (self.node, self.wires.0.cut.subscribe());
        let other = self.wires.0.nodes.lock().unwrap().get(&to.0).copied();
        async move {
            let Some(other) = other else { return std::future::pending().await };
            let between = (node.min(other), node.max(other));
            if cut.wait_for(|cut| cut.contains(&between)).await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    async fn unless_cut<T>(&self, to: &PeerAddress, way: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        tokio::select! {
            biased;
            () = self.cut(to) => Err(Error::Unreachable { address: to.clone(), reason: "the wire is cut".to_owned() }),
            reached = way => reached,
        }
    }
}

impl Transport for Wire {
    async fn connect(&self, address: &PeerAddress) -> Result<Pipe, Error> {
        let Pipe { outgoing: wire, incoming } = match is_paused() {
            true => self.unless_cut(address, in_memory_links().connect(address)).await,
            false => self.unless_cut(address, GrpcTransport.connect(address)).await,
        }?;
        let (outgoing, mut sent) = mpsc::channel::<FrameBatch>(1);
        let state = Arc::clone(&self.wires.0);
        let number = {
            let mut traffic = state.traffic.lock().unwrap();
            traffic.push(BTreeSet::new());
            traffic.len() - 1
        };
        tokio::spawn(async move {
            while let Some(mut batch) = sent.recv().await {
                state.traffic.lock().unwrap()[number].extend(batch.frames.iter().map(kind_of));
                counting::add(|counts| &mut counts.messages);
                for _ in batch.frames.iter().filter(|frame| kind_of(frame) == "entries") {
                    counting::add(|counts| &mut counts.appends);
                }
                let reads = batch.frames.iter().filter(|frame| is_forwarded_read(frame)).count();
                state.forwarded_reads.fetch_add(reads, Ordering::Relaxed);
                let reads = batch.frames.iter().filter(|frame| is_metadata_read(frame)).count();
                state.metadata_reads.fetch_add(reads, Ordering::Relaxed);
                state.worker_calls.lock().unwrap().extend(batch.frames.iter().filter_map(worker_call));
                batch.frames.retain(|frame| state.arrives(frame));
                let is_probe: fn(&Frame) -> bool = |frame| kind_of(frame) == "probe";
                for (delay, is_delayed) in [(&state.probe_delay, is_probe), (&state.list_delay, is_token_list)] {
                    let Some(delay) = *delay.lock().unwrap() else { continue };
                    let frames = batch.frames.extract_if(.., |frame| is_delayed(frame)).collect();
                    let wire = wire.clone();
                    tokio::spawn(async move {
                        tokio::time::sleep(delay).await;
                        wire.send(FrameBatch { frames }).await
                    });
                }
                if wire.send(batch).await.is_err() {
                    return;
                }
            }
        });
        Ok(Pipe { outgoing, incoming: incoming.take_until(Box::pin(self.cut(address))).boxed() })
    }

    async fn send_snapshot(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
    ) -> Result<SnapshotReply, Error> {
        match is_paused() {
            true => self.unless_cut(address, in_memory_links().send_snapshot(address, chunks)).await,
            false => self.unless_cut(address, GrpcTransport.send_snapshot(address, chunks)).await,
        }
    }

    async fn introduce(&self, address: &PeerAddress, question: Bytes) -> Result<Bytes, Error> {
        match is_paused() {
            true => self.unless_cut(address, in_memory_links().introduce(address, question)).await,
            false => self.unless_cut(address, GrpcTransport.introduce(address, question)).await,
        }
    }
}
