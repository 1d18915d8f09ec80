//! Summaries, searches and payloads of units.

use bytes::Bytes;
use orbit_wire::api as pb;
use prost::Message;
use workflow::event::TaskError;
use workflow::internal::working::awaits;
use workflow::state::{Status, Unit, Work};
use workflow::value::Payload;

use super::{Inspector, text};
use crate::api::StatusWord;
use crate::error::{Code, Error, Result};
use crate::storage::read::ANSWER_BYTES_MAX;
use crate::storage::read::state::unit_status_name;
use crate::storage::unit_step::step_of;

/// Maximum protobuf size of the summaries in one response. Their JSON is larger.
pub(super) const SUMMARY_BYTES_MAX: usize = ANSWER_BYTES_MAX / 3;

impl Inspector<'_> {
    /// A page of the units that match.
    pub(crate) fn search(&self, request: &pb::SearchUnitsRequest) -> Result<pb::SearchUnitsResponse> {
        let in_step =
            |key: &str| request.step.as_ref().is_none_or(|step| step_of(key) == *step && self.is_counted(key));
        let mut matches = Vec::new();
        self.run.visit_units(request.prefix(), in_step, |key, unit| {
            if request.status.as_ref().is_none_or(|status| status.eq_ignore_ascii_case(self.status(&key, &unit))) {
                matches.push((if request.chronological { 0 } else { urgency(unit.status) }, unit.since, key));
            }
        })?;
        matches.sort_unstable();
        let (mut units, mut bytes) = (Vec::new(), 0);
        for (_, _, key) in matches.iter().skip(request.offset() as usize).take(request.limit() as usize) {
            let unit = self.summary_at(key)?;
            bytes += unit.encoded_len();
            units.push(unit);
            if bytes > SUMMARY_BYTES_MAX {
                break;
            }
        }
        Ok(pb::SearchUnitsResponse { units, total: matches.len() as u64 })
    }

    /// A unit with the payloads that fit into a response, or with `only` one of them.
    pub(crate) fn unit(&self, key: &str, only: Option<&str>) -> Result<pb::Unit> {
        let unit = self.run.with_payloads(key, self.load(key)?)?;
        let mut summary = self.unit_summary(key, &unit)?;
        let mut room = ANSWER_BYTES_MAX;
        if let (Some(shown), Some(error), None) = (&mut summary.error, &unit.error, only) {
            let bytes = serde_json::to_string(&error.message).map_or(usize::MAX, |json| json.len());
            if let Some(left) = room.checked_sub(bytes) {
                (room, shown.message) = (left, error.message.clone());
            }
        }
        let mut omitted = Vec::new();
        let mut take = |name: &str, payload: Option<&Payload>| {
            let payload = payload.filter(|_| only.is_none_or(|only| only == name))?;
            omitted.extend((payload.len() > room).then(|| name.to_owned()));
            room = room.checked_sub(payload.len())?;
            Some(Bytes::copy_from_slice(payload.as_str().as_bytes()))
        };
        Ok(pb::Unit {
            summary: Some(summary),
            error_details: take("error_details", error_of(&unit).and_then(|error| error.details.as_ref())),
            heartbeat_details: take("heartbeat_details", self.run.heartbeat_details(key)?.as_ref()),
            output: take("output", unit.output.as_ref()),
            input: take("input", unit.input.as_ref()),
            idempotency_key: unit.idempotency_key,
            omitted,
        })
    }

    pub(super) fn status(&self, key: &str, unit: &Unit) -> StatusWord {
        if unit.status == Status::Open && awaits(&self.definition, key, unit) {
            "WAITING"
        } else {
            unit_status_name(unit, self.run.is_closing(key, unit))
        }
    }

    pub(super) fn summary_at(&self, key: &str) -> Result<pb::UnitSummary> {
        self.unit_summary(key, &self.load(key)?)
    }

    fn load(&self, key: &str) -> Result<Unit> {
        self.run.unit(key)?.ok_or_else(|| {
            let (id, run, key) = (&self.summary.execution_id, self.summary.run, text::shorten(key));
            let message = format!("run {run} of {id} has no unit {key:?}; the key is wrong, or it has not started");
            Error::new(Code::NotFound, message)
        })
    }

    fn unit_summary(&self, key: &str, unit: &Unit) -> Result<pb::UnitSummary> {
        let (task_name, child_execution_id) = match &unit.work {
            Some(Work::Task(queue)) => (Some(queue.task.clone()), None),
            Some(Work::Child(child)) => (None, Some(child.id.clone())),
            Some(Work::Signal(_)) | None => (None, None),
        };
        let shortened =
            |error: &TaskError| pb::Error { code: error.code.clone(), message: text::shorten(&error.message) };
        Ok(pb::UnitSummary {
            key: key.to_owned(),
            step: step_of(key),
            status: self.status(key, unit).to_owned(),
            attempt: unit.attempt,
            first_seq: unit.since,
            started_at_ms: unit.started_at_ms,
            dispatched_at_ms: was_dispatched(unit).then_some(unit.at_ms),
            finished_at_ms: finished_at_ms(unit),
            error: error_of(unit).map(shortened),
            handled: unit.handled,
            outcome_unknown: unit.unknown,
            task_name,
            worker_id: self.worker(unit)?,
            child_execution_id,
            wait: self.wait(key, unit)?,
            label: self.run.label(key)?,
        })
    }

    pub(super) fn worker(&self, unit: &Unit) -> Result<Option<String>> {
        unit.token.map_or(Ok(None), |seq| self.run.worker(seq))
    }
}

/// Sorts failed and suspended units first, then unresolved ones.
pub(super) fn urgency(status: Status) -> u8 {
    match status {
        Status::Failed | Status::Suspended => 0,
        _ => 1 + u8::from(status.is_resolved()),
    }
}

/// The end time of a resolved unit. A failed compensation stores no end time, so the start of its last attempt is used
/// instead.
pub(super) fn finished_at_ms(unit: &Unit) -> Option<u64> {
    unit.is_resolved().then(|| unit.finished_at_ms.unwrap_or(unit.at_ms.max(unit.started_at_ms)))
}

/// The unit's error, unless a later success has made it obsolete.
fn error_of(unit: &Unit) -> Option<&TaskError> {
    unit.error.as_ref().filter(|_| unit.status != Status::Succeeded)
}

/// True if `at_ms` is the time of a dispatch, and not the time at which the attempt was scheduled.
fn was_dispatched(unit: &Unit) -> bool {
    let left_queue = unit.unknown || unit.at_ms > unit.queued_at_ms;
    unit.is_task()
        && match (unit.status, unit.error.as_ref().map(|error| error.code.as_str())) {
            (Status::Dispatched, _) => true,
            (Status::Scheduled | Status::Uncertain, _) => false,
            (Status::Cancelled, _) | (_, Some("QUEUE_TIMEOUT" | "DEADLINE_EXCEEDED")) => left_queue,
            _ => true,
        }
}
