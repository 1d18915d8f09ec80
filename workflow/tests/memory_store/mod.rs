//! An in-memory row store for one run.

use std::collections::BTreeMap;
use std::sync::Mutex;

use workflow::command::Run;
use workflow::internal::PayloadRef;
use workflow::state::{ReadRows, RowChange, RowError, RowKind, StoredRow};
use workflow::value::Payload;

/// Rows by kind and key.
type Rows = BTreeMap<(RowKind, Vec<u8>), Vec<u8>>;

/// The stored rows, a read counter and the first error.
#[derive(Debug, Default)]
pub struct MemoryStore {
    rows: Mutex<Rows>,
    payloads: Mutex<BTreeMap<PayloadRef, Payload>>,
    reads: Mutex<u64>,
    failure: Mutex<Option<RowError>>,
}

impl MemoryStore {
    /// Applies row changes.
    pub fn apply(&self, changes: Vec<RowChange>) {
        let mut rows = self.rows.lock().unwrap();
        for RowChange { kind, key, value } in changes {
            match value {
                Some(value) => rows.insert((kind, key), value),
                None => rows.remove(&(kind, key)),
            };
        }
    }

    /// Stores the changed rows of a run, and the payloads that they refer to. Returns those payloads.
    #[allow(dead_code)]
    pub fn apply_with_references(&self, run: &mut Run) -> Vec<Payload> {
        let mut large = Vec::new();
        self.apply(run.take_changes_with_references(&mut large));
        self.payloads.lock().unwrap().extend(large.iter().map(|payload| (PayloadRef::of(payload), payload.clone())));
        large
    }

    /// Rows read since the last call, including scanned rows.
    #[allow(dead_code)] // not every test counts reads
    pub fn take_reads(&self) -> u64 {
        std::mem::take(&mut self.reads.lock().unwrap())
    }

    /// Every row.
    #[allow(dead_code)]
    pub fn rows(&self) -> Rows {
        self.rows.lock().unwrap().clone()
    }
}

impl ReadRows for MemoryStore {
    fn get(&self, kind: RowKind, key: &[u8]) -> Result<Option<Vec<u8>>, RowError> {
        *self.reads.lock().unwrap() += 1;
        Ok(self.rows.lock().unwrap().get(&(kind, key.to_vec())).cloned())
    }

    fn scan(&self, kind: RowKind, prefix: &[u8]) -> Result<Vec<StoredRow>, RowError> {
        let rows = self.rows.lock().unwrap();
        let found = rows.iter().filter(|((of, key), _)| *of == kind && key.starts_with(prefix));
        let found: Vec<_> = found.map(|((_, key), value)| (key.clone(), value.clone())).collect();
        *self.reads.lock().unwrap() += found.len() as u64;
        Ok(found)
    }

    fn payload(&self, reference: &PayloadRef) -> Result<Payload, RowError> {
        Ok(self.payloads.lock().unwrap()[reference].clone())
    }

    fn fail(&self, error: RowError) {
        self.failure.lock().unwrap().get_or_insert(error);
    }

    fn failure(&self) -> Option<RowError> {
        self.failure.lock().unwrap().clone()
    }
}
