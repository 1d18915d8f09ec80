//! The terminal output of `orbit show`: the reason for the status, and one row per step.

use orbit_client::inspection::{Explanation, RunNotes, StepSummary};
use orbit_client::responses::State;
use workflow::case;

use super::{hints, print_attention, print_facts, print_title};
use crate::cli::commands::execution::units;
use crate::cli::output::{Output, permit, table, wording};

/// Maximum length of the input and the output, in characters.
const PAYLOAD_MAX: usize = 500;
/// Maximum units listed below the steps.
const UNITS_MAX: usize = 10;

pub(super) fn print(
    output: &mut Output,
    state: &State,
    notes: &RunNotes,
    explanation: Explanation,
    link: Option<String>,
) {
    let Explanation { message, mut units, units_omitted, root_cause, steps, parent_execution_id, as_of_ms } =
        explanation;
    print_title(output, state);
    output.line(wording::explanation(&message));
    if let Some(cause) = root_cause {
        output.line(format_args!("In {}: {}", cause.execution_id, wording::explanation(&cause.message)));
    }
    output.line("");
    print_facts(output, state, notes, PAYLOAD_MAX);
    if let Some(parent) = parent_execution_id {
        output.line(format_args!("parent    {parent}"));
    }
    print_attention(output, state);
    if let Some(link) = link {
        output.line(format_args!("web UI    {link}"));
    }
    hints::print(output, &state.workflow, notes);
    permit::print_waits(output, notes.limit_waits());
    output.line("");
    let rows = steps.iter().map(|step| row(step, state.finished_at_ms.unwrap_or(as_of_ms))).collect();
    table::print(output, &["STEP", "STATUS", "DURATION", "DETAILS"], rows, "No steps have started.");
    // List only the units that have no row above.
    units.retain(|unit| steps.iter().filter_map(|step| step.unit.as_ref()).all(|shown| shown.key != unit.key));
    if units.is_empty() {
        return;
    }
    let (shown, rest) = units.split_at(units.len().min(UNITS_MAX));
    output.line("");
    units::print_table(output, shown);
    let more = units_omitted + rest.len() as u64;
    if more > 0 {
        let run = if state.run == 1 { String::new() } else { format!(" --run {}", state.run) };
        output.line(format_args!("and {more} more: `orbit units {}{run}`", state.execution_id));
    }
}

fn row(step: &StepSummary, now_ms: u64) -> Vec<String> {
    let mut counts = Vec::new();
    for entry in step.counts.iter().filter(|_| step.repeated) {
        let status = if entry.status == "RETRY_WAIT" { "retrying".to_owned() } else { entry.status.to_lowercase() };
        counts.push(format!("{} {status}", entry.count));
    }
    counts.extend((step.not_started > 0).then(|| format!("{} not started", step.not_started)));
    let mut details = vec![counts.join(", "), step.unit.as_ref().map(units::details).unwrap_or_default()];
    details.retain(|part| !part.is_empty());
    let status = match (&step.unit, &step.counts[..]) {
        (Some(unit), _) => &unit.status,
        (None, [all]) => &all.status,
        (None, _) => "mixed",
    };
    let ms = step.finished_at_ms.unwrap_or(now_ms).saturating_sub(step.started_at_ms);
    let duration = case::duration(if ms < 1_000 { ms } else { ms - ms % 1_000 });
    vec![step.step.clone(), status.to_owned(), duration, details.join("; ")]
}
