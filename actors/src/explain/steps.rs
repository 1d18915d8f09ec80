//! Counts the units of a run per step.

use std::collections::BTreeMap;

use orbit_wire::api as pb;
use prost::Message;
use workflow::event::Seq;
use workflow::internal::working::is_activation;
use workflow::key::{self, Key};
use workflow::state::{Status, Unit};

use super::Inspector;
use super::units::{SUMMARY_BYTES_MAX, finished_at_ms, urgency};
use crate::api::StatusWord;
use crate::error::Result;
use crate::storage::unit_step::step_of;

/// The totals of the units seen so far, by step.
#[derive(Default)]
pub(super) struct StepTotals(BTreeMap<String, Total>);

#[derive(Default)]
struct Total {
    /// Sequence number and time of the first event.
    first: (Seq, u64),
    finished_at_ms: Option<u64>,
    counts: BTreeMap<(u8, StatusWord), u64>,
    not_started: u64,
    repeated: bool,
    /// The units that stand for the whole step. A retried block or an event handler can have several.
    whole: Vec<Key>,
}

impl StepTotals {
    pub(super) fn add(&mut self, inspector: &Inspector<'_>, key: &Key, unit: &Unit) {
        // An activation matters to an operator only if it fails or waits for a worker.
        if is_activation(key) && matches!(unit.status, Status::Dispatched | Status::Succeeded | Status::Cancelled) {
            return;
        }
        let first = (unit.since, unit.started_at_ms);
        let new = || Total { first, finished_at_ms: Some(0), ..Total::default() };
        let total = self.0.entry(step_of(key)).or_insert_with(new);
        total.first = total.first.min(first);
        total.finished_at_ms = total.finished_at_ms.zip(finished_at_ms(unit)).map(|(one, other)| one.max(other));
        let (is_counted, is_numbered) = (inspector.is_counted(key), key.contains(['[', '#']));
        if is_counted {
            *total.counts.entry((urgency(unit.status), inspector.status(key, unit))).or_default() += 1;
        }
        if !is_numbered {
            total.whole.push(key.clone());
        }
        total.repeated |= is_numbered || !is_counted || total.whole.len() > 1;
        if let Some(fan_out) = &unit.fan_out {
            total.not_started += u64::from(fan_out.total.saturating_sub(fan_out.started)) + fan_out.holes.len() as u64;
        }
    }

    /// The steps in the order of their first events.
    pub(super) fn finish(self, inspector: &Inspector<'_>) -> Result<Vec<pb::StepSummary>> {
        let mut totals: Vec<_> = self.0.into_iter().collect();
        totals.sort_by_key(|(_, total)| total.first);
        let mut bytes = 0;
        let summary = |(step, total): (String, Total)| {
            let unit = match &total.whole[..] {
                [key] if bytes < SUMMARY_BYTES_MAX => Some(inspector.summary_at(key)?),
                _ => None,
            };
            bytes += unit.as_ref().map_or(0, Message::encoded_len);
            let counts = total.counts.into_iter();
            Ok(pb::StepSummary {
                step,
                counts: counts.map(|((_, status), count)| pb::StatusCount { status: status.into(), count }).collect(),
                not_started: total.not_started,
                repeated: total.repeated,
                unit,
                started_at_ms: total.first.1,
                finished_at_ms: total.finished_at_ms,
            })
        };
        totals.into_iter().map(summary).collect()
    }
}

impl Inspector<'_> {
    /// True if the unit is included in its step's counts. A `for` step counts its elements, a `repeat` step without
    /// `for` counts its iterations, and any other step counts all its units.
    pub(super) fn is_counted(&self, key: &str) -> bool {
        let segment = key::last_segment(key);
        match self.definition.step_named(segment.id).filter(|_| !key::is_undo(key)) {
            Some(step) if step.for_each.is_some() => segment.element.is_some() && segment.iteration.is_none(),
            Some(step) if step.repeat.is_some() => segment.iteration.is_some(),
            _ => true,
        }
    }
}
