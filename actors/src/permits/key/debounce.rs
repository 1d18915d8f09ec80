//! Debouncing: each new execution replaces the one that still waits, and waits for a quiet period itself.

use bytes::Bytes;
use orbit_wire::engine::PermitRow;

use super::{OpenKey, position};
use crate::error::Result;
use crate::storage::permits::{Role, since_ms};

impl OpenKey<'_> {
    /// Takes the new waiters, oldest first.
    pub(super) fn debounce(&mut self, new: Vec<Bytes>) -> Result<()> {
        for position in new {
            let created_ms = since_ms(&position);
            let is_overtaken = created_ms < since_ms(&self.state.debounced);
            let loser = if is_overtaken { position } else { std::mem::replace(&mut self.state.debounced, position) };
            match self.replace(Role::Waiter, &loser, None)? {
                Some(row) => self.respond(&row, Some(self.replaced_by(&row, &self.state.debounced)?)),
                None => self.state.burst_since_ms = created_ms,
            }
        }
        Ok(())
    }

    /// The future time until which the newest execution is held back.
    pub(super) fn held_until_ms(&self) -> Option<u64> {
        let record = &self.limit?.record;
        let quiet_ms = since_ms(&self.state.debounced).saturating_add(record.quiet_period_ms?);
        let latest_ms = record.max_delay_ms.map_or(u64::MAX, |ms| self.state.burst_since_ms.saturating_add(ms));
        Some(quiet_ms.min(latest_ms)).filter(|ms| *ms > self.now_ms && self.state.waiting > 0)
    }

    pub(super) fn is_held_back(&self, row: &PermitRow) -> bool {
        self.held_until_ms().is_some() && position(row) == self.state.debounced
    }
}
