//! Makes the state of a group durable, so that its log can be purged.

use orbit_proto::store;

use super::{Group, MembershipError};
use crate::consensus::log_id_in;
use crate::disk::StateDisk;
use crate::environment::Environment;
use crate::log_store::key::decode;
use crate::phase::{self, Phase};
use crate::state_store::read::Reader;
use crate::state_store::{self, key};

impl<E: Environment> Group<E> {
    /// Makes the applied entries before index `end` durable. All groups share the state's memtable, so this
    /// forces a flush only if no earlier one has included them.
    pub(crate) async fn make_durable(&self, end: u64) -> Result<(), MembershipError> {
        self.flush_if_needed(end).await.map_err(|error| {
            self.inner().fatal.raise(format_args!("the state could not be synced: {error}"));
            MembershipError::Stopped
        })
    }

    async fn flush_if_needed(&self, end: u64) -> Result<(), state_store::Error> {
        let inner = self.inner();
        let _only_flush = inner.flush_lock.lock().await;
        if let Some(row) = inner.state.get_durable(&key::applied(inner.id))? {
            inner.durable.reached(decode::<store::Applied>("applied", row)?.log_id.map(log_id_in));
        }
        if inner.durable.next() >= end {
            return Ok(());
        }
        let _during = phase::enter(Phase::Snapshot(inner.id));
        let applied = inner.state.read(|view| Reader::new(inner.id, view).record())?;
        inner.state.make_durable().await?;
        inner.durable.reached(applied.log_id.map(log_id_in));
        Ok(())
    }
}
