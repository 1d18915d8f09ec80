//! Text about a schedule that several commands print.

use orbit_client::responses::{Occurrence, Schedule};
use workflow::internal::Zone;

use crate::cli::output::Output;

/// The time zone in which times are shown. Falls back to UTC if a newer node names a zone that this binary lacks. The
/// output is still correct then, because every time is printed with its offset.
pub(super) fn zone(name: Option<&str>) -> Zone {
    name.and_then(|name| Zone::parse(name).ok()).unwrap_or_else(Zone::utc)
}

/// The cron expression with its zone, or the interval.
pub(super) fn timing(schedule: &Schedule) -> String {
    match &schedule.cron {
        Some(cron) => format!("{cron} ({})", schedule.timezone.as_deref().unwrap_or("UTC")),
        None => format!("every {}", schedule.interval.as_deref().unwrap_or_default()),
    }
}

pub(super) fn status(schedule: &Schedule) -> &'static str {
    if schedule.paused { "PAUSED" } else { "ACTIVE" }
}

/// The outcome with its reason, such as `SKIPPED (overlap)`.
pub(super) fn outcome(occurrence: &Occurrence) -> String {
    match &occurrence.reason {
        Some(reason) => format!("{} ({reason})", occurrence.outcome),
        None => occurrence.outcome.clone(),
    }
}

/// Prints the timing and the next times.
pub(super) fn print_times(output: &mut Output, schedule: &Schedule) {
    let zone = zone(schedule.timezone.as_deref());
    output.field("when", [timing(schedule)]);
    if schedule.paused {
        output.field("next", [format!("none until `orbit schedule resume {}`", schedule.schedule_id)]);
    }
    output.field("next", schedule.next_at_ms.iter().map(|at_ms| zone.display(*at_ms)));
}

/// Prints the result of a change. `verb` names the change if the response has no outcome of its own.
pub(super) fn print_change(output: &mut Output, schedule: &Schedule, verb: &str) {
    output.line(format_args!("{} {}", schedule.schedule_id, schedule.change.as_deref().unwrap_or(verb)));
    print_times(output, schedule);
}

pub(super) fn print_warnings(output: &mut Output, schedule: &Schedule) {
    output.warnings(&schedule.schedule_id, &schedule.warnings);
}
