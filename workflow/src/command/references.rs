//! Rows and batch sizes of a run that stores its large payloads by reference.

use super::CommandContext;
use crate::command::run::Run;
use crate::event::working::Event;
use crate::state::envelope::{HasPayloads, INLINE_BYTES_MAX};
use crate::state::rows::RowChange;
use crate::value::Payload;

/// The first use of a large payload counts half its size towards a batch, because it is stored once. An inline payload
/// is stored twice, in its event and in a row.
const FIRST_USE_DIVISOR: usize = 2;
/// Further uses of a payload store nothing, but count a fraction of its size to bound a batch's time and memory.
const FURTHER_USE_DIVISOR: usize = 16;

impl Run {
    /// Sizes all further batches for [`take_changes_with_references`](Self::take_changes_with_references).
    pub fn use_references(&mut self) {
        self.uses_references = true;
    }

    /// True after [`use_references`](Self::use_references).
    #[must_use]
    pub fn uses_references(&self) -> bool {
        self.uses_references
    }

    /// Like [`take_changes`](Self::take_changes), but the rows refer to their large payloads. Those are added to
    /// `large`, and must be stored no later than the rows. Heartbeat details stay inline, because they are overwritten.
    pub fn take_changes_with_references(&mut self, large: &mut Vec<Payload>) -> Vec<RowChange> {
        let changes = self.state.take_changes_with_references(self.input_row, &mut self.consumed_rows, large);
        self.with_side_rows(changes)
    }

    /// True if a wait has added to its list of signals since the run was loaded. Each load reads that whole list.
    #[must_use]
    pub fn collects_signals(&self) -> bool {
        self.consumed_rows.has_written()
    }
}

impl CommandContext<'_> {
    /// The size that an event counts towards [`BATCH_BYTES_MAX`](super::BATCH_BYTES_MAX).
    pub(super) fn batch_bytes(&mut self, event: &mut Event) -> usize {
        let weight = event.weight();
        // Child and signal steps count in full, because their input is also copied into a message.
        if !self.run.uses_references || matches!(event, Event::StepScheduled(event) if event.queue.is_none()) {
            return weight;
        }
        let (mut logical, mut counted) = (0, 0);
        event.visit_payloads(&mut |payload| {
            if payload.len() > INLINE_BYTES_MAX {
                let is_new = self.large_payloads.insert(payload.sha256());
                logical += payload.len();
                counted += payload.len() / if is_new { FIRST_USE_DIVISOR } else { FURTHER_USE_DIVISOR };
            }
        });
        weight.saturating_sub(logical) + counted
    }
}
