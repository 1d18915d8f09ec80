//! The rows of one run, read from the applied state of its shard.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::read::Reader;
use workflow::internal::working::{NewerTables, ReadRows, RowKind};
use workflow::internal::{Envelope, PayloadRef, RowDetail, note_cached};
use workflow::state::{Head, RowError, StoredRow};
use workflow::value::Payload;

use super::payloads::{self, PayloadCache};
use super::table;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Holds the first error that a row reader has encountered.
#[derive(Debug, Default)]
struct Failure(Mutex<Option<RowError>>);

impl Failure {
    fn set(&self, error: RowError) {
        lock(&self.0).get_or_insert(error);
    }

    fn get(&self) -> Option<RowError> {
        lock(&self.0).clone()
    }
}

/// A run with more bytes of history or of state than this is not prefetched.
const PREFETCH_BYTES_MAX: usize = 8 << 10;

type RowsByKey = BTreeMap<Vec<u8>, Vec<u8>>;

/// The state rows of a small run, read in one scan when a row other than the head is first needed. It does not follow
/// writes, so its owner must drop it before the run changes.
#[derive(Debug, Default)]
pub(crate) struct Prefetch(OnceLock<Option<RowsByKey>>);

impl Prefetch {
    pub(crate) fn keep_if_small(self: Arc<Self>, head: &Head) -> Option<Arc<Self>> {
        (head.history_bytes <= PREFETCH_BYTES_MAX as u64).then_some(self)
    }
}

/// Reads the rows of a run on demand, from the latest applied state.
pub(crate) struct RunRows {
    group: GroupHandle,
    id: Arc<str>,
    run: u32,
    detail: RowDetail,
    payloads: Mutex<PayloadCache>,
    prefetch: Weak<Prefetch>,
    failure: Failure,
}

impl RunRows {
    /// Creates a reader that all tables of the run share.
    pub(crate) fn shared(group: GroupHandle, id: Arc<str>, run: u32) -> Arc<dyn ReadRows> {
        Self::with_prefetch(group, id, run, RowDetail::Complete, Weak::new())
    }

    /// Like [`shared`](Self::shared), for a caller that uses no payloads.
    pub(crate) fn outline(group: GroupHandle, id: Arc<str>, run: u32) -> Arc<dyn ReadRows> {
        Self::with_prefetch(group, id, run, RowDetail::Outline, Weak::new())
    }

    /// Creates a reader that uses `prefetch` for as long as that exists.
    pub(crate) fn with_prefetch(
        group: GroupHandle,
        id: Arc<str>,
        run: u32,
        detail: RowDetail,
        prefetch: Weak<Prefetch>,
    ) -> Arc<dyn ReadRows> {
        Arc::new(Self { group, id, run, detail, payloads: Mutex::default(), prefetch, failure: Failure::default() })
    }

    /// Calls `read` with the prefetched rows, if there are any.
    fn prefetched<T>(&self, kind: RowKind, read: impl FnOnce(&RowsByKey) -> T) -> Option<T> {
        let prefetch = self.prefetch.upgrade()?;
        let rows = match kind {
            RowKind::Head => prefetch.0.get()?,
            _ => prefetch.0.get_or_init(|| self.read_if_small()),
        };
        rows.as_ref().map(read)
    }

    /// A read error is left for the read of the affected row to report.
    fn read_if_small(&self) -> Option<RowsByKey> {
        let range = table::run_states_of(&self.id, self.run);
        let (mut rows, mut bytes) = (BTreeMap::new(), 0);
        let visit = |key: &[u8], value: &[u8]| {
            bytes += key.len() + value.len();
            if bytes > PREFETCH_BYTES_MAX {
                return ControlFlow::Break(());
            }
            rows.insert(key.to_vec(), value.to_vec());
            ControlFlow::Continue(())
        };
        self.group.read(|reader| reader.scan(&range, visit)).ok()?;
        (bytes <= PREFETCH_BYTES_MAX).then_some(rows)
    }
}

impl fmt::Debug for RunRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RunRows").field("id", &self.id).field("run", &self.run).finish_non_exhaustive()
    }
}

fn unreadable(error: impl fmt::Display) -> RowError {
    RowError::Unreadable(error.to_string())
}

impl ReadRows for RunRows {
    fn get(&self, kind: RowKind, key: &[u8]) -> Result<Option<Vec<u8>>, RowError> {
        let key = table::run_state(&self.id, self.run, kind, key);
        let row = match self.prefetched(kind, |rows| rows.get(&key).cloned()) {
            Some(row) => row,
            None => self.group.read(|reader| reader.get(&key)).map_err(unreadable)?.map(Vec::from),
        };
        Ok(row.inspect(|row| note_cached(row.len())))
    }

    fn scan(&self, kind: RowKind, prefix: &[u8]) -> Result<Vec<StoredRow>, RowError> {
        let mut rows = Vec::new();
        self.visit(kind, prefix, &mut |key, value| rows.push((key.to_vec(), value.to_vec())))?;
        Ok(rows)
    }

    fn visit(&self, kind: RowKind, prefix: &[u8], visitor: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), RowError> {
        let range = KeyRange::prefix(&table::run_state(&self.id, self.run, kind, prefix));
        let skip = table::run_state_prefix_len(&self.id);
        let mut visit = |key: &[u8], value: &[u8]| {
            note_cached(value.len());
            visitor(&key[skip..], value);
            ControlFlow::Continue(())
        };
        let bounds = (Bound::Included(&range.from[..]), Bound::Excluded(&range.to[..]));
        match self.prefetched(kind, |rows| rows.range::<[u8], _>(bounds).try_for_each(|(key, row)| visit(key, row))) {
            Some(_) => Ok(()),
            None => self.group.read(|reader| reader.scan(&range, visit)).map_err(unreadable),
        }
    }

    fn detail(&self) -> RowDetail {
        self.detail
    }

    fn payload(&self, reference: &PayloadRef) -> Result<Payload, RowError> {
        self.group.read(|reader| lock(&self.payloads).read(reader, (&self.id, self.run), reference))
    }

    fn fail(&self, error: RowError) {
        self.failure.set(error);
    }

    fn failure(&self) -> Option<RowError> {
        self.failure.get()
    }
}

type RowMap = BTreeMap<(RowKind, Vec<u8>), Vec<u8>>;

/// An in-memory copy of some rows of a run. Rows can be added until their table is first read.
#[derive(Debug)]
pub(crate) struct RowSubset {
    detail: RowDetail,
    rows: Mutex<RowMap>,
    payloads: Mutex<BTreeMap<PayloadRef, Result<Payload, RowError>>>,
    failure: Failure,
}

/// The released row kinds that are derived from the history.
const FOLDED: [RowKind; 10] = [
    RowKind::Head,
    RowKind::Unit,
    RowKind::Item,
    RowKind::Timer,
    RowKind::Closing,
    RowKind::UndoList,
    RowKind::Undo,
    RowKind::Handler,
    RowKind::HandOver,
    RowKind::Signal,
];

impl RowSubset {
    /// Reads all state rows of a run, with their payloads.
    pub(crate) fn whole_state(
        reader: &Reader<'_>,
        id: &str,
        run: u32,
    ) -> Result<Arc<dyn ReadRows>, orbit_raft::state_store::Error> {
        let rows = Self::new(RowDetail::Complete);
        for kind in
            FOLDED.iter().chain(NewerTables::KINDS).copied().chain([RowKind::HandlerIdentity, RowKind::LedgerNote])
        {
            rows.load_many(reader, id, run, kind, &[], None, usize::MAX, usize::MAX)?;
        }
        Ok(Arc::new(rows))
    }

    /// For [`RowDetail::Complete`], all rows of the head's kind must be loaded.
    pub(crate) fn new(detail: RowDetail) -> Self {
        Self { detail, rows: Mutex::default(), payloads: Mutex::default(), failure: Failure::default() }
    }

    /// Loads the head, and the input if it has a row of its own.
    pub(crate) fn load_head(
        &self,
        reader: &Reader<'_>,
        id: &str,
        run: u32,
    ) -> Result<(), orbit_raft::state_store::Error> {
        self.load_one(reader, id, run, RowKind::Head, &[])?;
        let input = lock(&self.rows).get(&(RowKind::Head, Vec::new())).and_then(|head| Head::input_key(head));
        match input.filter(|_| self.detail != RowDetail::Outline) {
            Some(key) => self.load_one(reader, id, run, RowKind::Head, key),
            None => Ok(()),
        }
    }

    pub(crate) fn load_one(
        &self,
        reader: &Reader<'_>,
        id: &str,
        run: u32,
        kind: RowKind,
        key: &[u8],
    ) -> Result<(), orbit_raft::state_store::Error> {
        if let Some(value) = reader.get(&table::run_state(id, run, kind, key))? {
            self.load_payloads(reader, id, run, &value)?;
            lock(&self.rows).insert((kind, key.to_vec()), value.into());
        }
        Ok(())
    }

    /// Loads rows of one kind with keys that start with `prefix` and follow `after`, up to `limit` rows or `bytes_max`
    /// bytes, including the payloads that are loaded. Returns true if there are more.
    #[allow(clippy::too_many_arguments)] // The arguments select the rows, the starting key and the limits.
    pub(crate) fn load_many(
        &self,
        reader: &Reader<'_>,
        id: &str,
        run: u32,
        kind: RowKind,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<bool, orbit_raft::state_store::Error> {
        let mut range = KeyRange::prefix(&table::run_state(id, run, kind, prefix));
        if let Some(after) = after {
            let mut from = table::run_state(id, run, kind, after);
            from.push(0);
            range.from = from.max(range.from);
        }
        if range.from >= range.to {
            return Ok(false);
        }
        let skip = table::run_state_prefix_len(id);
        let (mut rows, mut bytes, mut more) = (Vec::new(), 0, false);
        reader.scan(&range, |key, value| {
            if rows.len() >= limit || bytes >= bytes_max {
                more = true;
                return ControlFlow::Break(());
            }
            bytes += if self.detail == RowDetail::Outline { value.len() } else { payloads::logical_bytes(value) };
            rows.push(((kind, key[skip..].to_vec()), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        rows.iter().try_for_each(|(_, row)| self.load_payloads(reader, id, run, row))?;
        lock(&self.rows).extend(rows);
        Ok(more)
    }

    /// Loads the payloads that a row refers to. Damage is reported when the row is decoded.
    fn load_payloads(
        &self,
        reader: &Reader<'_>,
        id: &str,
        run: u32,
        row: &[u8],
    ) -> Result<(), orbit_raft::state_store::Error> {
        let envelope = Envelope::open(row).ok().filter(|_| self.detail != RowDetail::Outline);
        for reference in envelope.iter().flat_map(Envelope::references) {
            if let Entry::Vacant(entry) = lock(&self.payloads).entry(reference) {
                let row = reader.get(&payloads::key(id, run, &reference.sha256))?;
                entry.insert(payloads::decode(&reference, row.as_deref()));
            }
        }
        Ok(())
    }
}

impl ReadRows for RowSubset {
    fn get(&self, kind: RowKind, key: &[u8]) -> Result<Option<Vec<u8>>, RowError> {
        Ok(lock(&self.rows).get(&(kind, key.to_vec())).cloned())
    }

    fn scan(&self, kind: RowKind, prefix: &[u8]) -> Result<Vec<StoredRow>, RowError> {
        let (all, from) = (lock(&self.rows), (kind, prefix.to_vec()));
        let rows = all.range(from..).take_while(|((k, key), _)| *k == kind && key.starts_with(prefix));
        Ok(rows.map(|((_, key), value)| (key.clone(), value.clone())).collect())
    }

    fn detail(&self) -> RowDetail {
        self.detail
    }

    fn payload(&self, reference: &PayloadRef) -> Result<Payload, RowError> {
        lock(&self.payloads).get(reference).cloned().unwrap_or_else(|| payloads::decode(reference, None))
    }

    fn fail(&self, error: RowError) {
        self.failure.set(error);
    }

    fn failure(&self) -> Option<RowError> {
        self.failure.get()
    }
}
