//! Validates the settings in a request and normalizes them, so that equivalent requests compare equal.

use bytes::Bytes;
use orbit_wire::api as pb;
use orbit_wire::engine::{Overlap, ScheduleSettings, ScheduleTiming};
use workflow::expression::text::parse_duration_ms;
use workflow::internal::Zone;
use workflow::value::Payload;

use super::timing::Timing;
use super::{Schedule, invalid};
use crate::error::{Code, Error, Result};
use crate::id::is_id;

/// Leaves room for `:2026-01-31T12:00:00.000Z` in an execution id of 200 characters.
const ID_MAX: usize = 175;
const INPUT_BYTES_MAX: usize = 256 << 10;
const DURATION_MAX_DAYS: u64 = 36_500;

pub(super) const OVERLAP_POLICIES: [(&str, Overlap); 4] = [
    ("skip", Overlap::Skip),
    ("buffer_one", Overlap::BufferOne),
    ("allow", Overlap::Allow),
    ("cancel_running", Overlap::CancelRunning),
];

pub(crate) fn check_id(id: &str) -> Result<()> {
    if id.len() <= ID_MAX && is_id(id) {
        return Ok(());
    }
    let rule = format!("a schedule id must have 1 to {ID_MAX} characters of A-Z a-z 0-9 - _ . : and not only dots");
    Err(invalid(rule + &workflow::internal::invalid_character(id)))
}

/// The valid settings and input that a request asks for.
#[derive(Clone, Debug)]
pub(crate) struct Desired {
    pub(crate) settings: ScheduleSettings,
    pub(crate) input: Bytes,
}

impl Desired {
    /// Reads a complete set of settings. An empty string counts as absent.
    pub(crate) fn parse(request: &pb::CreateScheduleRequest) -> Result<Self> {
        if request.input.len() > INPUT_BYTES_MAX {
            let message = format!("the input of a schedule can have {INPUT_BYTES_MAX} bytes; pass a reference instead");
            return Err(Error::new(Code::PayloadTooLarge, message));
        }
        if request.priority == Some(0) {
            return Err(invalid("`priority` must be from 1 (highest) to 5"));
        }
        let settings = ScheduleSettings {
            workflow: request.workflow.clone(),
            version: given(&request.version).map(str::to_owned),
            timing: Some(timing(&request.cron, &request.timezone, &request.interval)?),
            overlap: given(&request.overlap).map_or(Ok(Overlap::Skip), overlap)?.into(),
            catch_up_window_ms: duration_ms("catch_up_window", &request.catch_up_window)?,
            jitter_ms: duration_ms("jitter", &request.jitter)?,
            paused: request.paused.unwrap_or(false),
            fairness_key: given(&request.fairness_key).map(str::to_owned),
            priority: request.priority.map(|priority| priority.min(5)),
        };
        let input = if request.input.is_empty() { Bytes::from_static(b"{}") } else { request.input.clone() };
        Ok(Self { settings, input })
    }

    /// The settings of `schedule` with the fields that `patch` has.
    pub(crate) fn patched(schedule: &Schedule, patch: pb::UpdateScheduleRequest) -> Result<Self> {
        let mut old = schedule.view();
        if given(&patch.interval).is_some() {
            (old.cron, old.timezone) = (None, None);
        }
        if given(&patch.cron).is_some() {
            old.interval = None;
        }
        Self::parse(&pb::CreateScheduleRequest {
            schedule_id: patch.schedule_id,
            workflow: patch.workflow.unwrap_or(old.workflow),
            version: patch.version.or(old.version),
            input: if patch.input.is_empty() { old.input } else { patch.input },
            cron: patch.cron.or(old.cron),
            timezone: patch.timezone.or(old.timezone),
            interval: patch.interval.or(old.interval),
            overlap: patch.overlap.or(Some(old.overlap)),
            catch_up_window: patch.catch_up_window.or(old.catch_up_window),
            jitter: patch.jitter.or(old.jitter),
            paused: patch.paused.or(Some(old.paused)),
            fairness_key: patch.fairness_key.or(old.fairness_key),
            priority: patch.priority.or(old.priority),
            replace: true,
        })
    }

    /// True if `schedule` already has these settings.
    pub(crate) fn is_met_by(&self, schedule: &Schedule) -> bool {
        self.settings == schedule.settings && is_same_json(&self.input, &schedule.input)
    }

    /// True if `schedule` already starts this workflow and version with this input.
    pub(crate) fn has_start_of(&self, schedule: &Schedule) -> bool {
        (&self.settings.workflow, &self.settings.version) == (&schedule.settings.workflow, &schedule.settings.version)
            && is_same_json(&self.input, &schedule.input)
    }
}

pub(crate) fn payload(input: &[u8]) -> Result<Payload> {
    let text = std::str::from_utf8(input).map_err(|_| invalid("`input` is not UTF-8"))?;
    Payload::parse(text).map_err(|error| invalid(format!("`input` is not valid JSON: {error}")))
}

/// Compares inputs regardless of spacing and key order. Parsing may round long numbers, so their digits must match too.
fn is_same_json(one: &[u8], other: &[u8]) -> bool {
    fn canonical(json: &[u8]) -> Option<(String, Vec<&[u8]>)> {
        let numbers = json.split(|byte| !byte.is_ascii_digit() && *byte != b'.');
        Some((payload(json).ok()?.value().to_json(), numbers.filter(|digits| digits.len() > 15).collect()))
    }
    one == other || canonical(one) == canonical(other)
}

fn given(text: &Option<String>) -> Option<&str> {
    text.as_deref().filter(|text| !text.is_empty())
}

pub(super) fn timing(
    cron: &Option<String>,
    timezone: &Option<String>,
    interval: &Option<String>,
) -> Result<ScheduleTiming> {
    let timing = match (given(cron), given(timezone), duration_ms("interval", interval)?) {
        (Some(cron), timezone, None) => ScheduleTiming {
            cron: cron.trim_ascii().to_owned(),
            timezone: timezone.map_or_else(|| Ok(Zone::utc()), Zone::parse).map_err(invalid)?.name().to_owned(),
            interval_ms: 0,
        },
        (None, None, Some(interval_ms)) if interval_ms > 0 && interval_ms % 1_000 == 0 => {
            ScheduleTiming { interval_ms, ..ScheduleTiming::default() }
        }
        (None, None, Some(_)) => return Err(invalid("`interval` must be a whole number of seconds, and at least 1s")),
        (None, Some(_), Some(_)) => return Err(invalid("an interval has no time zone; use `cron` for local times")),
        (Some(_), _, Some(_)) | (None, _, None) => return Err(invalid("give exactly one of `cron` and `interval`")),
    };
    Timing::parse(Some(&timing))?;
    Ok(timing)
}

fn overlap(text: &str) -> Result<Overlap> {
    let known = OVERLAP_POLICIES.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
    let names = OVERLAP_POLICIES.map(|(name, _)| name).join(", ");
    known.map(|(_, policy)| policy).ok_or_else(|| invalid(format!("`overlap` is {text:?}; expected one of {names}")))
}

fn duration_ms(field: &str, text: &Option<String>) -> Result<Option<u64>> {
    let Some(text) = given(text) else { return Ok(None) };
    let ms = if text == "0" { Some(0) } else { parse_duration_ms(text) };
    ms.filter(|ms| *ms <= DURATION_MAX_DAYS * 86_400_000).map(Some).ok_or_else(|| {
        invalid(format!("`{field}` is {text:?}; expected a duration such as 90s or 1h30m, up to {DURATION_MAX_DAYS}d"))
    })
}
