//! Cancels new executions that have waited for longer than the limit's `queue_timeout`.

use std::ops::ControlFlow;

use orbit_raft::disk::KeyRange;
use orbit_wire::engine::PermitRow;
use workflow::internal::working::LimitCancel;

use super::{OpenKey, position, since_ms};
use crate::error::Result;
use crate::failure::of_storage;
use crate::limit::rate::duration_text;
use crate::storage::permits::{self, Role};
use crate::storage::table;

/// The priority that is served last.
const LOWEST_PRIORITY: u32 = 5;

impl OpenKey<'_> {
    /// No waiter times out before this time.
    pub(super) fn expiry_ms(&self) -> Option<u64> {
        self.state.oldest_unstarted_ms.checked_add(self.limit?.record.queue_timeout_ms?)
    }

    /// Cancels up to `count` waiters. One that only a barrier keeps from its permit does not time out.
    pub(super) fn expire(&mut self, count: usize) -> Result<()> {
        let Some(timeout_ms) = self.limit.and_then(|limit| limit.record.queue_timeout_ms) else { return Ok(()) };
        if self.state.waiting == 0 || self.expiry_ms().is_none_or(|ms| ms > self.now_ms) {
            return Ok(());
        }
        let cutoff_ms = self.now_ms.saturating_sub(timeout_ms);
        let rows = self.oldest_unstarted(cutoff_ms, count)?;
        let is_expired = |row: &&PermitRow| since_ms(row) <= cutoff_ms && self.is_ordered(since_ms(row));
        let (expired, others) = rows.split_at(rows.iter().take(count).take_while(is_expired).count());
        self.state.oldest_unstarted_ms = others.first().map_or(u64::MAX, since_ms);
        for row in expired {
            self.replace(Role::Waiter, &position(row), None)?;
            let reason = LimitCancel::TimedOut { limit: &self.name(), queue_timeout: &duration_text(timeout_ms) };
            self.respond(row, Some(reason.to_string()));
        }
        Ok(())
    }

    /// Of each priority, up to `count` unstarted waiters until `cutoff_ms` and the one after them. Oldest first.
    fn oldest_unstarted(&self, cutoff_ms: u64, count: usize) -> Result<Vec<PermitRow>> {
        let all = permits::permits_from(Role::Waiter, &self.key, &[]);
        let edited = self.edits.range(all.from..all.to).filter_map(|(_, edit)| edit.row.clone());
        let mut rows: Vec<_> = edited.filter(|row| row.is_unstarted).collect();
        for priority in 0..=LOWEST_PRIORITY {
            let at = |priority, ms: u64| {
                let position = [&permits::lane_start(priority, None)[..], &ms.to_be_bytes()].concat();
                permits::permit_key(Role::Waiter, &self.key, &position)
            };
            let range = KeyRange { from: at(priority, self.state.oldest_unstarted_ms), to: at(priority + 1, 0) };
            let enough = rows.len() + count;
            let scanned = self.reader.scan(&range, |key, row| {
                let row = table::decode::<PermitRow>("permits", row).ok();
                let row = row.filter(|row| row.is_unstarted && !self.edits.contains_key(key));
                let is_last = row.as_ref().is_some_and(|row| since_ms(row) > cutoff_ms || rows.len() >= enough);
                rows.extend(row);
                if is_last { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            });
            scanned.map_err(of_storage)?;
        }
        rows.sort_by_key(since_ms);
        Ok(rows)
    }
}
