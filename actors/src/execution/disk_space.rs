//! Holds a decision that spans several commits while the disks lack space (decision 0421).
//!
//! ```text
//!   disks       held                                        still handled
//!   full        a run that continues as new without a wait  removals, pauses and all cancels
//!   critical    every such decision                         removals and forced cancels
//! ```
//!
//! No input waits behind a held decision, because it would keep a permit of the shard, which a deletion may need.

use super::commit_batch::CommitBatch;
use super::{ExecutionActorState, Input, Request};
use crate::failure;

impl ExecutionActorState {
    /// True if the actor must wait for disk space. It then looks again periodically.
    pub(super) fn is_blocked(&mut self) -> bool {
        let (was_blocked, is_read_only) = (self.blocked, self.must_proceed() && self.context.is_read_only());
        self.blocked = is_read_only || self.is_looping_on_full_disk();
        if !self.blocked {
            return false;
        }
        if !was_blocked {
            let run = self.loaded.as_ref().map(|loaded| loaded.number);
            tracing::warn!(execution = %self.id, run, "an execution waits for disk space; free some or cancel it");
            self.retry_later(vec![Input::Proceed]);
        }
        if !is_read_only && self.cancel_in_messages(&mut CommitBatch::default()).is_some() {
            return false;
        }
        let passes =
            |input: &Input| input.is_removal() || input.is_forced_cancel() || (!is_read_only && input.is_interrupt());
        let error = if is_read_only { failure::read_only() } else { failure::disk_full() };
        let mut retries = Vec::new();
        for envelope in self.queue.take_all(|input| !passes(input)) {
            self.handled += 1;
            match &envelope.input {
                // Reset the timeout although the heartbeat is rejected: the worker is alive.
                Input::Request(Request::TaskHeartbeat { token, .. }) => {
                    self.context.heartbeats.reset(token, self.context.group.now_ms());
                }
                // The next look was scheduled above.
                Input::Proceed if !was_blocked => {}
                input => retries.extend(input.for_retry()),
            }
            envelope.reject(error.clone());
        }
        self.retry_later(retries);
        !self.queue.starts_with(passes)
    }

    fn is_looping_on_full_disk(&self) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| loaded.begun) && self.must_proceed() && self.context.is_disk_full()
    }
}
