//! Caches the registrations of polling workers in the metadata group.
//!
//! After every node has restarted, a heartbeat resumes a session but does not say which task versions the worker can
//! run. The cache supplies them. Without an entry, the worker's next poll gets `UNKNOWN_SESSION`, and it registers
//! again.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::{Part, Write};
use tokio::time::Instant;

use crate::api::Register;
use crate::error::Result;
use crate::failure::of_storage;
use crate::routing::{Router, wire};
use crate::storage::table;

/// Maximum time that a worker's registration waits for its cache entry to be stored. After that, the registration
/// succeeds even if the write has not finished.
const STORE_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum entries deleted per commit, which keeps the commit below the size limit of a log entry.
const DELETIONS_MAX: usize = 20_000;

impl Router {
    pub(crate) async fn store_registration(&self, session: &str, request: Register) {
        let row = table::encode(&wire::encode_register(Register { tokens: Vec::new(), ..request }));
        let voters = self.definitions.meta().status().voters;
        if !self.peers.health.is_read_only(&voters, Instant::now()) {
            let write = self.write_registrations(vec![table::put(table::registration(session), row)]);
            let _ = tokio::time::timeout(STORE_TIMEOUT, write).await;
        }
    }

    /// Restores the cached contracts of a session that a heartbeat has resumed.
    pub(crate) async fn restore_registration(&self, session: &str) -> Result<()> {
        if !self.dispatcher.lacks_contracts(session) {
            return Ok(());
        }
        let meta = self.definitions.meta();
        // Limit the wait: a heartbeat must not wait for an election, and the local replica usually has the row.
        let _ = tokio::time::timeout(STORE_TIMEOUT, self.peers.read_index(meta, None)).await;
        let row = meta.read(|reader| reader.get(&table::registration(session))).map_err(of_storage)?;
        let Some(row) = row else { return Ok(()) };
        let stored = wire::decode_register(table::decode("registrations", &row).map_err(of_storage)?);
        self.dispatcher.restore_contracts(session, stored, Instant::now())
    }

    /// Deletes the cached registrations of sessions that were unknown at the last call (`before`) and still are.
    /// Returns the sessions that are unknown now.
    pub(crate) async fn prune_registrations(&self, before: &BTreeSet<Vec<u8>>) -> Result<BTreeSet<Vec<u8>>> {
        let mut unknown = BTreeSet::new();
        let scanned = self.definitions.meta().read(|reader| {
            reader.scan(&KeyRange::prefix(&table::registration("")), |key, _| {
                if table::registration_session(key).and_then(|id| self.dispatcher.session_identity(id)).is_none() {
                    unknown.insert(key.to_vec());
                }
                ControlFlow::Continue(())
            })
        });
        scanned.map_err(of_storage)?;
        let deletions: Vec<_> = unknown.intersection(before).cloned().map(table::delete).collect();
        for chunk in deletions.chunks(DELETIONS_MAX) {
            self.write_registrations(chunk.to_vec()).await?;
        }
        Ok(unknown)
    }

    async fn write_registrations(&self, writes: Vec<Write>) -> Result<()> {
        let part = Part { kind: PartKind::Registration.into(), writes, ..Part::default() };
        self.peers.propose(self.definitions.meta(), "", vec![part]).await.map(drop)
    }
}
