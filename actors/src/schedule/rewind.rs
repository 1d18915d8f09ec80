//! Sets a schedule back after shard time has been reset.

use super::Schedule;

impl Schedule {
    /// Forgets that occurrences after `now_ms` were handled or queued, so that they fire at their real times.
    pub(crate) fn rewind(&mut self, now_ms: u64) {
        let state = &mut self.state;
        for time_ms in [
            &mut state.timing_since_ms,
            &mut state.handled_until_ms,
            &mut state.backlog_due_ms,
            &mut state.last_trigger_ms,
        ] {
            *time_ms = now_ms.min(*time_ms);
        }
        state.buffered_at_ms.take_if(|at_ms| *at_ms > now_ms);
        state.backlog.retain(|period| period.from_ms <= now_ms);
        state.backlog.iter_mut().for_each(|period| period.to_ms = period.to_ms.min(now_ms + 1));
        if state.next.is_none_or(|next| next.at_ms > now_ms) {
            self.state.next = self.next_after(now_ms);
        }
    }
}
