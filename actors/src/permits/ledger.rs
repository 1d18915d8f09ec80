//! Builds one commit for the limit keys that a shard owns, from new requests, due keys and changed limits.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use orbit_raft::Part;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{LimitKey, LimitTotals, Message, PermitOwnerState, PermitRequest};

use super::key::{OpenKey, Outcome};
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::limit::Catalog;
use crate::storage::table::{self, MessageNumber};
use crate::storage::{part_if, permits};

/// Maximum number of due keys that one commit opens. The same maximum applies separately to keys whose limit has
/// changed.
const KEYS_MAX: usize = 128;
/// Once a commit has granted this many permits, it grants at most one permit for each further key.
const GRANTS_MAX: u64 = 256;

/// The owner's progress, cached between commits to save reads. The default value is always valid.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    /// The value of [`PermitOwnerState::commits`] for which the other fields are valid.
    commits: u64,
    /// No key is due before this time.
    pub(crate) due_ms: u64,
    /// The revision of the limits that has been applied to all keys.
    pub(crate) revision: u64,
}

/// The creation time of the newest waiter, by limit id and key.
pub(crate) type NewestWaiters = BTreeMap<(u64, String), u64>;

pub(crate) struct LedgerCommit {
    /// `None` if nothing has changed.
    pub(crate) part: Option<Part>,
    /// The progress once the part is applied.
    pub(crate) progress: Progress,
    /// The limit name and outcome of each response.
    pub(crate) outcomes: Vec<(String, Outcome)>,
    /// The keys that need a barrier.
    pub(crate) unordered: NewestWaiters,
}

pub(crate) struct Ledger<'a> {
    reader: &'a Reader<'a>,
    catalog: &'a Catalog,
    /// The cluster format.
    format: u32,
    now_ms: u64,
    stored: Option<PermitOwnerState>,
    progress: Progress,
    keys: BTreeMap<(u64, String), OpenKey<'a>>,
    /// The stored and the new totals of each limit id.
    totals: BTreeMap<u64, (Option<LimitTotals>, LimitTotals)>,
    watermarks: BTreeMap<Vec<u8>, MessageNumber>,
}

impl<'a> Ledger<'a> {
    /// The revision that the catalog must have at least, so that an earlier leader's changes are not undone.
    pub(crate) fn revision(reader: &Reader<'_>) -> Result<u64> {
        Ok(table::get::<PermitOwnerState>(reader, "permits", &permits::owner_key())?.unwrap_or_default().revision)
    }

    pub(crate) fn open(
        reader: &'a Reader<'a>,
        catalog: &'a Catalog,
        format: u32,
        now_ms: u64,
        progress: Progress,
    ) -> Result<Self> {
        let stored: Option<PermitOwnerState> = table::get(reader, "permits", &permits::owner_key())?;
        let commits = stored.unwrap_or_default().commits;
        let progress = if progress.commits == commits { progress } else { Progress { commits, ..Progress::default() } };
        let (keys, totals, watermarks) = Default::default();
        Ok(Self { reader, catalog, format, now_ms, stored, progress, keys, totals, watermarks })
    }

    /// Handles a message, unless it is a duplicate.
    pub(crate) fn receive(&mut self, source: ShardId, number: MessageNumber, message: &Message) -> Result<()> {
        let Some(Body::PermitRequest(request)) = &message.body else { return Err(of_storage("not a permit request")) };
        let inbox = table::inbox(&message.to, source);
        let last = match self.watermarks.get(&inbox) {
            Some(last) => Some(*last),
            None => table::watermark(self.reader, &inbox)?,
        };
        if last.is_some_and(|last| number <= last) {
            return Ok(());
        }
        self.watermarks.insert(inbox, number);
        self.handle(request)
    }

    pub(crate) fn handle(&mut self, request: &PermitRequest) -> Result<()> {
        let format = self.format;
        self.key(request.key.clone().unwrap_or_default())?.handle(request, format)
    }

    /// Records that these keys have received the requests of all older executions.
    pub(crate) fn pass_barrier(&mut self, ordered: NewestWaiters) -> Result<()> {
        for ((limit_id, key), newest_ms) in ordered {
            self.key(LimitKey { limit_id, key })?.order_until(newest_ms);
        }
        Ok(())
    }

    fn key(&mut self, key: LimitKey) -> Result<&mut OpenKey<'a>> {
        Ok(match self.keys.entry((key.limit_id, key.key.clone())) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(entry) => entry.insert(OpenKey::open(self.reader, self.catalog, key, self.now_ms)?),
        })
    }

    fn limit_revision(&self, limit_id: u64) -> u64 {
        self.catalog.by_id(limit_id).map_or(0, |limit| limit.record.revision)
    }

    fn totals(&mut self, limit_id: u64) -> Result<&mut LimitTotals> {
        let new = LimitTotals { revision: self.limit_revision(limit_id), ..LimitTotals::default() };
        let (_, totals) = match self.totals.entry(limit_id) {
            Entry::Occupied(read) => read.into_mut(),
            Entry::Vacant(entry) => {
                let stored = table::get(self.reader, "permits", &permits::totals_key(limit_id))?;
                entry.insert((stored.clone(), stored.unwrap_or(new)))
            }
        };
        Ok(totals)
    }

    fn open_due_keys(&mut self) -> Result<()> {
        if self.progress.due_ms > self.now_ms {
            return Ok(());
        }
        let range = permits::due_from(std::mem::replace(&mut self.progress.due_ms, u64::MAX));
        let rows = self.reader.range(&range, KEYS_MAX + 1).map_err(of_storage)?;
        for (index, (due_ms, key)) in rows.iter().filter_map(|(key, _)| permits::due_parts(key)).enumerate() {
            if due_ms > self.now_ms || index == KEYS_MAX {
                self.progress.due_ms = due_ms;
                break;
            }
            self.key(key)?;
        }
        Ok(())
    }

    /// Opens the next keys of a limit that has changed. Small limits come first, so that a large one cannot delay them.
    fn open_changed_keys(&mut self) -> Result<()> {
        if self.progress.revision == self.catalog.revision {
            return Ok(());
        }
        let mut changed = Vec::new();
        let rows = self.reader.range(&permits::all_totals(), usize::MAX).map_err(of_storage)?;
        for limit_id in rows.iter().filter_map(|(key, _)| permits::totals_parts(key)) {
            let (revision, totals) = (self.limit_revision(limit_id), self.totals(limit_id)?);
            if totals.revision != revision {
                (totals.revision, totals.next_key) = (revision, Some(String::new()));
            }
            changed.extend(totals.next_key.clone().map(|key| (totals.keys, limit_id, key)));
        }
        let Some((_, limit_id, key)) = changed.into_iter().min() else {
            self.progress.revision = self.catalog.revision;
            return Ok(());
        };
        let range = KeyRange { from: permits::state_key(&LimitKey { limit_id, key }), ..permits::states_of(limit_id) };
        let rows = self.reader.range(&range, KEYS_MAX + 1).map_err(of_storage)?;
        let mut keys = rows.iter().filter_map(|(key, _)| permits::state_parts(key));
        keys.by_ref().take(KEYS_MAX).try_for_each(|key| self.key(key).map(drop))?;
        self.totals(limit_id)?.next_key = keys.next().map(|next| next.key);
        Ok(())
    }

    /// Grants the permits that are free, and builds the commit.
    pub(crate) fn finish(mut self) -> Result<LedgerCommit> {
        self.open_due_keys()?;
        self.open_changed_keys()?;
        let (mut writes, mut outcomes, mut grants) = (Vec::new(), Vec::new(), 0);
        let mut unordered = NewestWaiters::new();
        for ((limit_id, name), mut key) in std::mem::take(&mut self.keys) {
            key.settle(GRANTS_MAX.saturating_sub(grants).max(1))?;
            key.add_writes(&mut writes);
            unordered.extend(key.needs_barrier().then_some(((limit_id, name), key.state.newest_ms)));
            grants += key.responses.len() as u64;
            outcomes.extend(key.responses.iter().filter_map(|(_, outcome)| Some((key.limit?.name.clone(), *outcome))));
            self.progress.due_ms = self.progress.due_ms.min(key.state.due_ms.unwrap_or(u64::MAX));
            let totals = self.totals(limit_id)?;
            totals.keys = (totals.keys + u64::from(!key.is_idle())).saturating_sub(key.stored.is_some().into());
            let before = key.stored.unwrap_or_default();
            totals.held = (totals.held + key.state.held).saturating_sub(before.held);
            totals.waiting = (totals.waiting + key.state.waiting).saturating_sub(before.waiting);
        }
        for (limit_id, (stored, totals)) in self.totals {
            let totals = (totals.keys > 0).then_some(totals);
            if totals != stored {
                writes.push(table::put_or_delete(permits::totals_key(limit_id), totals.as_ref()));
            }
        }
        writes.extend(self.watermarks.into_iter().map(|(inbox, number)| table::put_watermark(inbox, number)));
        let part = (!writes.is_empty()).then(|| {
            self.progress.commits += 1;
            let state = PermitOwnerState { commits: self.progress.commits, revision: self.catalog.revision };
            writes.push(table::put(permits::owner_key(), table::encode(&state)));
            part_if(PartKind::Limit, permits::owner_key(), self.stored.as_ref().map(table::encode), writes)
        });
        Ok(LedgerCommit { part, progress: self.progress, outcomes, unordered })
    }
}
