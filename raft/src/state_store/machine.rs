//! Implements openraft's state machine trait.

use std::fmt;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use orbit_proto::store;
use tokio::sync::watch;

use super::barrier::Barriers;
use super::durable::DurableIndex;
use super::part::ApplyBatch;
use super::read::Reader;
use super::{Error, key};
use crate::btree;
use crate::clock::GroupClock;
use crate::consensus::{
    Committed, RaftEntry, RaftLogId, RaftMembership, RaftStoredMembership, Reply, Runtime, SnapshotMeta, Types,
    log_id_in, log_id_out, membership_in, membership_out,
};
use crate::disk::{Batch, FatalHook, FrozenRows, KeyRange, StateDisk};
use crate::failpoint::{self, Failpoint};
use crate::log_store::key::{decode, encode};
use crate::log_store::placeholder::EntryLoader;
use crate::member::MemberId;
use crate::telemetry::{Instruments, SPAN_TARGET};
use crate::types::{GroupId, LogId};

/// Approximate size limit of the entries applied in one batch.
const BATCH_BYTES: usize = 4 << 20;
/// Maximum number of entries applied in one batch.
const BATCH_ENTRIES: usize = 1024;

/// The state of one group.
pub(crate) struct StateMachine<D: StateDisk> {
    group: GroupId,
    disk: D,
    load_entry: EntryLoader,
    clock: Arc<GroupClock>,
    fatal: FatalHook,
    barriers: Arc<Barriers<D>>,
    durable: DurableIndex,
    applied: store::Applied,
    instruments: Instruments,
    dropped: watch::Sender<()>,
}

impl<D: StateDisk> fmt::Debug for StateMachine<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateMachine").field("group", &self.group).field("applied", &self.applied).finish()
    }
}

/// The content of a snapshot, without openraft's metadata.
pub(crate) struct SnapshotData<D: StateDisk> {
    applied: Box<store::Applied>,
    rows: SnapshotRows<D>,
}

enum SnapshotRows<D: StateDisk> {
    /// A point-in-time view. The image is built only when a follower needs it.
    Frozen(D::Frozen),
    /// A received image, complete and verified.
    Received(D::Body),
}

impl<D: StateDisk> fmt::Debug for SnapshotData<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotData").field("applied", &self.applied).finish_non_exhaustive()
    }
}

impl<D: StateDisk> SnapshotData<D> {
    /// Wraps a received, verified image and the applied state from its header.
    pub(crate) fn received(applied: store::Applied, body: D::Body) -> Self {
        SnapshotData { applied: Box::new(applied), rows: SnapshotRows::Received(body) }
    }

    /// Returns the applied state and the image, building the image if necessary.
    pub(crate) async fn into_body(self, group: GroupId) -> Result<(store::Applied, D::Body), Error> {
        let body = match self.rows {
            SnapshotRows::Frozen(rows) => {
                let from = encode(&self.applied.log_id.unwrap_or_default());
                rows.build((key::installed(group), from)).await?
            }
            SnapshotRows::Received(body) => body,
        };
        Ok((*self.applied, body))
    }
}

/// openraft's metadata for a snapshot at this applied state.
pub(crate) fn machine_meta(applied: &store::Applied) -> Result<SnapshotMeta, Error> {
    Ok(SnapshotMeta { last_log_id: applied.log_id.map(log_id_in), last_membership: stored_membership(applied)? })
}

async fn freeze<D: StateDisk>(group: GroupId, disk: &D) -> Result<RaftSnapshot<D>, Error> {
    let (head, rows) = disk.freeze(key::group(group), key::applied(group)).await?;
    let applied: store::Applied = head.map(|row| decode("applied", row)).transpose()?.unwrap_or_default();
    let meta = machine_meta(&applied)?;
    let rows = SnapshotRows::Frozen(rows);
    Ok(Snapshot { meta, snapshot: SnapshotData { applied: Box::new(applied), rows } })
}

type RaftSnapshot<D> = Snapshot<Committed, RaftMembership, SnapshotData<D>>;

impl<D: StateDisk> StateMachine<D> {
    /// Loads the state machine of a group. Its rows must already be durable.
    pub(crate) fn load(
        group: GroupId,
        disk: D,
        load_entry: EntryLoader,
        clock: Arc<GroupClock>,
        fatal: FatalHook,
    ) -> Result<Self, Error> {
        let applied = disk.read(|view| Reader::new(group, view).record())?;
        note_voters(&clock, &applied);
        let durable = DurableIndex::default();
        durable.reached(applied.log_id.map(log_id_in));
        let (instruments, barriers, dropped) = (Instruments::default(), Arc::default(), watch::Sender::new(()));
        Ok(StateMachine { group, disk, load_entry, clock, fatal, barriers, durable, applied, instruments, dropped })
    }

    pub(crate) fn with_instruments(self, instruments: Instruments) -> Self {
        Self { instruments, ..self }
    }

    /// A channel that closes when the state machine is dropped, after its last write.
    pub(crate) fn dropped(&self) -> watch::Receiver<()> {
        self.dropped.subscribe()
    }

    /// A shared handle to the durable index.
    pub(crate) fn durable(&self) -> DurableIndex {
        self.durable.clone()
    }

    /// The barriers that this group is watching for.
    pub(crate) fn barriers(&self) -> Arc<Barriers<D>> {
        Arc::clone(&self.barriers)
    }

    /// Applies entries in one write batch, which is split after each entry that contains a watched barrier.
    async fn write_rounds(&mut self, mut entries: Vec<RaftEntry>) -> Result<Vec<Reply>, Error> {
        let mut replies = Vec::with_capacity(entries.len());
        while let Some((place, barrier)) = self.first_barrier(&entries) {
            let rest = entries.split_off(place + 1);
            replies.extend(self.write_round(std::mem::replace(&mut entries, rest))?);
            self.barriers.hold(&barrier, &self.disk, self.group, self.applied.log_id.map(LogId::from)).await;
        }
        if !entries.is_empty() {
            replies.extend(self.write_round(entries)?);
        }
        Ok(replies)
    }

    fn first_barrier(&self, entries: &[RaftEntry]) -> Option<(usize, Bytes)> {
        let barrier = |entry: &RaftEntry| match &entry.payload {
            EntryPayload::Normal(proposal) => self.barriers.in_entry(&proposal.0),
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
        };
        entries.iter().enumerate().find_map(|(place, entry)| Some((place, barrier(entry)?)))
    }

    fn write_round(&mut self, entries: Vec<RaftEntry>) -> Result<Vec<Reply>, Error> {
        let (start, group) = (tokio::time::Instant::now(), i64::from(self.group.get()));
        let span = || tracing::debug_span!(target: SPAN_TARGET, parent: None, "apply", orbit.raft.group = group);
        let _span = self.instruments.sample().then(span);
        let disk = self.disk.clone();
        let mut round = ApplyBatch::new(self.group, &disk);
        let mut applied = self.applied.clone();
        let mut replies = Vec::with_capacity(entries.len());
        for entry in entries {
            let log_id = log_id_out(&entry.log_id);
            applied.log_id = Some(log_id);
            let mut reply = Reply::default();
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(proposal) => reply = round.apply(log_id.index, proposal.0)?,
                EntryPayload::Membership(membership) => {
                    applied.membership = Some(membership_out(&membership));
                    applied.membership_log_id = Some(log_id);
                }
            }
            applied.time_ms = applied.time_ms.max(reply.time_ms);
            replies.push(reply);
        }
        let mut batch = round.into_batch();
        batch.put(key::applied(self.group), encode(&applied));
        self.disk.write_replayable(batch)?;
        self.clock.observe(applied.time_ms);
        if applied.membership_log_id != self.applied.membership_log_id {
            note_voters(&self.clock, &applied);
        }
        self.applied = applied;
        self.instruments.apply.record(start.elapsed().as_secs_f64(), &[]);
        Ok(replies)
    }

    async fn install(&mut self, meta: &SnapshotMeta, data: SnapshotData<D>) -> Result<(), Error> {
        let (_, body) = data.into_body(self.group).await?;
        self.disk.install(key::group(self.group), body).await?;
        if failpoint::is_active(Failpoint::TableNotInSnapshot) {
            // Inject the bug by deleting table 13, which holds the deduplication records of signals.
            let [from, to] = [13, 14].map(|table| key::full(self.group, &[table]));
            let mut batch = Batch::default();
            batch.delete_range(KeyRange { from, to });
            self.disk.write(batch)?;
        }
        let applied = self.disk.read(|view| Reader::new(self.group, view).record())?;
        if machine_meta(&applied)? != *meta {
            return Err(Error::WrongSnapshot(format!("found {applied:?}, expected {meta}")));
        }
        self.durable.reached(meta.last_log_id);
        self.clock.observe(applied.time_ms);
        note_voters(&self.clock, &applied);
        self.applied = applied;
        Ok(())
    }

    /// Calls the fatal hook, because the state must not be read after a failed write.
    fn fail(&self, error: Error) -> io::Error {
        self.fatal.raise(format_args!("the state of group {} could not be written: {error}", self.group));
        error.into()
    }
}

/// Passes the current voters to the clock, which needs their number.
fn note_voters(clock: &GroupClock, applied: &store::Applied) {
    let sets = applied.membership.iter().flat_map(|membership| &membership.voters);
    clock.set_voters(&btree::collect(sets.flat_map(|set| &set.node_ids).copied().map(MemberId)));
}

fn stored_membership(applied: &store::Applied) -> Result<RaftStoredMembership, Error> {
    let membership = applied.membership.clone().map(membership_in).transpose()?.unwrap_or_default();
    Ok(RaftStoredMembership::new(applied.membership_log_id.map(log_id_in), membership))
}

impl<RT: Runtime, D: StateDisk> RaftStateMachine<Types<RT>> for StateMachine<D> {
    type SnapshotData = SnapshotData<D>;
    type SnapshotBuilder = Builder<D>;

    async fn applied_state(&mut self) -> Result<(Option<RaftLogId>, RaftStoredMembership), io::Error> {
        Ok((self.applied.log_id.map(log_id_in), stored_membership(&self.applied)?))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Types<RT>>, io::Error>> + Unpin + OptionalSend,
    {
        loop {
            let (mut round, mut responders, mut size_bytes) = (Vec::new(), Vec::new(), 0);
            while round.len() < BATCH_ENTRIES && size_bytes < BATCH_BYTES {
                let Some(next) = entries.next().await else { break };
                let (entry, responder) = next?;
                let entry = (self.load_entry)(entry)?;
                size_bytes += crate::consensus::entry_bytes(&entry);
                round.push(entry);
                responders.push(responder);
            }
            if round.is_empty() {
                return Ok(());
            }
            let replies = self.write_rounds(round).await.map_err(|error| self.fail(error))?;
            for (responder, reply) in responders.into_iter().zip(replies) {
                if let Some(responder) = responder {
                    responder.send(reply);
                }
            }
        }
    }

    async fn get_snapshot_builder(&mut self) -> Builder<D> {
        Builder { group: self.group, disk: self.disk.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, data: SnapshotData<D>) -> Result<(), io::Error> {
        self.install(meta, data).await.map_err(|error| self.fail(error))
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot<D>>, io::Error> {
        // No separate snapshot is stored. Return a point-in-time view of the state, which does not block writers.
        let snapshot = freeze(self.group, &self.disk).await?;
        Ok(Some(snapshot).filter(|snapshot| snapshot.meta != SnapshotMeta::default()))
    }
}

/// A snapshot only records an index. `log_retention` makes the state durable before it purges the log, and the image is
/// built when a follower needs it.
pub(crate) struct Builder<D> {
    group: GroupId,
    disk: D,
}

impl<RT: Runtime, D: StateDisk> RaftSnapshotBuilder<Types<RT>> for Builder<D> {
    type SnapshotData = SnapshotData<D>;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot<D>, io::Error> {
        Ok(freeze(self.group, &self.disk).await?)
    }
}
