//! `orbit show ID`: the state of an execution.

use std::collections::BTreeMap;

use orbit_client::inspection::RunNotes;
use orbit_client::responses::{ErrorSummary, State, Unit, UnitPage};
use orbit_client::{self as client, Call, Client};
use serde::Serialize;
use serde_json::value::RawValue;
use workflow::case;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, values};
use crate::cli::commands::worker::queues;
use crate::cli::output::json::members;
use crate::cli::output::{Output, OutputFormat, annotation, permit, table, time, wording};

mod explanation;
mod hints;

/// Show the state of an execution and its steps, and what it is waiting for.
#[derive(Debug, clap::Args)]
#[command(after_help = help::SHOW)]
pub(crate) struct Show {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// Run number; defaults to the latest.
    #[arg(long)]
    run: Option<u32>,
    /// Show all units whose keys have this prefix, and no others.
    #[arg(long, value_name = "PREFIX", conflicts_with = "all")]
    units: Option<String>,
    /// Show all units, even if they do not fit in one response.
    #[arg(long)]
    all: bool,
    /// Say why each unit waits, and summarise fan-outs; this is the default on a terminal.
    #[arg(long, conflicts_with_all = ["all", "units"])]
    explain: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Show {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "executions", &self.id]).query("run", self.run);
        let response = client.send(&call).await.map_err(Error::from);
        let response = if self.run.is_none() { response.map_err(Error::with_id_hint)? } else { response? };
        let format = self.remote.output;
        if self.units.is_none() && !self.all {
            let explains = self.explain || format == OutputFormat::Table && wording::is_for_terminal();
            if explains && self.print_explanation(client, &response.read()?, output).await? {
                return Ok(());
            }
            if format == OutputFormat::Table {
                let state: State = response.read()?;
                print(output, &self.notes(client, state.run).await, state);
                queues::note_missing_workers(client, &response.read()?, output).await;
            } else {
                self.remote.show_text(format, &response.text, output);
            }
            return Ok(());
        }
        let mut state: State = response.read()?;
        let units = self.all_units(client, state.run).await?;
        if format == OutputFormat::Table {
            let read = |(key, unit): (String, Box<RawValue>)| Ok((key, serde_json::from_str(unit.get())?));
            let units: serde_json::Result<_> = units.into_iter().map(read).collect();
            state.units = units.map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
            state.units_omitted = None;
            match self.units {
                Some(_) => print_units(output, state),
                None => print(output, &self.notes(client, state.run).await, state),
            }
            return Ok(());
        }
        let text = if self.all { with_units(&response.text, &units) } else { serde_json::to_string(&Units { units }) };
        let text = text.map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
        self.remote.show_text(format, &text, output);
        Ok(())
    }
}

/// The units of all pages, merged.
#[derive(Serialize)]
struct Units {
    units: BTreeMap<String, Box<RawValue>>,
}

impl Show {
    fn explanation_call(&self, run: u32) -> Call {
        Call::get(["v1", "executions", &self.id, "explanation"]).query("run", Some(run))
    }

    /// The notes of a run. A failure is ignored, because an older node cannot explain executions.
    async fn notes(&self, client: &Client, run: u32) -> RunNotes {
        client.once(&self.explanation_call(run)).await.and_then(|response| response.read()).unwrap_or_default()
    }

    /// Returns false, and prints no result, if the node is too old to explain executions.
    async fn print_explanation(&self, client: &Client, state: &State, output: &mut Output) -> Result<bool, Error> {
        let call = self.explanation_call(state.run);
        let is_table = self.remote.output == OutputFormat::Table;
        let response = match client.send(&call).await {
            Err(client::Error::Refused(refusal)) if is_table && refusal.code == "NOT_FOUND" => {
                if self.explain {
                    output.note("tip: this node cannot explain executions; upgrade it to use --explain");
                }
                return Ok(false);
            }
            response => response?,
        };
        let ui = if is_table { client.ui_url().await } else { None };
        let run = self.run.map(|run| format!("?run={run}")).unwrap_or_default();
        let link = ui.map(|ui| format!("{ui}#/executions/{}{run}", self.id));
        let notes: RunNotes = response.read()?;
        self.remote.show(&response, output, |output, found| explanation::print(output, state, &notes, found, link))?;
        Ok(true)
    }

    /// Fetches all pages of the execution's units. The pages are read at different times, so they are not a consistent
    /// snapshot.
    async fn all_units(&self, client: &Client, run: u32) -> Result<BTreeMap<String, Box<RawValue>>, Error> {
        let (mut all, mut cursor) = (BTreeMap::new(), None::<String>);
        loop {
            let call = Call::get(["v1", "executions", &self.id, "units"])
                // Request a fixed run, because a new run may have started since the previous page.
                .query("run", Some(run))
                .query("prefix", self.units.as_ref())
                .query("cursor", cursor.as_ref());
            let page: UnitPage = client.send(&call).await?.read()?;
            all.extend(page.units);
            match page.next_cursor {
                Some(next) => cursor = Some(next),
                None => return Ok(all),
            }
        }
    }
}

/// Replaces the truncated `units` field in an execution's JSON state with the full list. The other fields are kept byte
/// for byte.
fn with_units(state: &str, units: &BTreeMap<String, Box<RawValue>>) -> serde_json::Result<String> {
    let units = serde_json::value::to_raw_value(units)?;
    let members: Vec<_> = members(state)?
        .into_iter()
        .filter(|(name, _)| name != "units_omitted")
        .map(|(name, value)| {
            let value = if name == "units" { &*units } else { value };
            Ok(format!("{}:{}", serde_json::to_string(&name)?, value.get()))
        })
        .collect::<serde_json::Result<_>>()?;
    Ok(format!("{{{}}}", members.join(",")))
}

fn print(output: &mut Output, notes: &RunNotes, state: State) {
    print_title(output, &state);
    print_facts(output, &state, notes, usize::MAX);
    if !state.waiting_for.is_empty() {
        let describe = |entry: &String| {
            entry.rsplit_once(' ').map_or_else(|| entry.clone(), |(key, status)| wording::open_unit(key, status))
        };
        output
            .line(format_args!("waits for {}", state.waiting_for.iter().map(describe).collect::<Vec<_>>().join(", ")));
    }
    print_attention(output, &state);
    hints::print(output, &state.workflow, notes);
    permit::print_waits(output, notes.limit_waits());
    output.line("");
    print_units(output, state);
}

fn print_title(output: &mut Output, State { execution_id, run, status, .. }: &State) {
    let run = if *run == 1 { String::new() } else { format!(" run {run}") };
    output.line(format_args!("{execution_id}{run}: {status}"));
}

/// Prints times, the error and payloads. A payload is cut after `payload_max` characters.
fn print_facts(output: &mut Output, state: &State, notes: &RunNotes, payload_max: usize) {
    let (created_at_ms, State { workflow, version, .. }) = (state.created_at_ms, state);
    output.line(format_args!("workflow  {workflow} {version}"));
    output.line(format_args!("created   {}", time::seconds(created_at_ms)));
    for annotation in &notes.annotations {
        if let Some((label, details)) = annotation::describe(annotation) {
            output.line(format_args!("{label:<9} {} {details}", time::seconds(annotation.timestamp_ms)));
        }
    }
    if let Some(version) = &notes.next_version {
        output.line(format_args!("next run  {workflow} {version}"));
    }
    if let Some(schedule_id) = &state.schedule_id {
        output.line(format_args!("schedule  {schedule_id}"));
    }
    if let Some(start_at_ms) = state.start_at_ms {
        output.line(format_args!("starts    {}", time::seconds(start_at_ms)));
    }
    if let Some(finished_at_ms) = state.finished_at_ms {
        let took = case::duration(finished_at_ms.saturating_sub(created_at_ms));
        output.line(format_args!("finished  {} after {took}", time::seconds(finished_at_ms)));
    }
    if let Some(trace_id) = &state.trace_id {
        output.line(format_args!("trace     {trace_id}"));
    }
    if let Some(ErrorSummary { code, message }) = &state.error {
        output.line(format_args!("error     {code} {}", wording::error_message(code, message)));
    }
    for (what, value) in [("input", &state.input), ("output", &state.output)] {
        let Some(json) = value.as_deref().map(RawValue::get) else { continue };
        if json.chars().count() > payload_max {
            output.line(format_args!("{what:<9} {} (--all shows the rest)", table::cut(json, payload_max)));
        } else {
            output.labelled_json(format_args!("{what:<9}"), json);
        }
    }
    for what in &state.omitted {
        output.line(format_args!("{what:<9} too large to be shown here"));
    }
    note_leftovers(output, notes);
}

/// Says what a finished execution has left to others. Piped stdout is stable, so this goes to stderr.
fn note_leftovers(output: &mut Output, notes: &RunNotes) {
    if let Some(until_ms) = notes.retained_until_ms {
        output.note(format_args!("this execution is retained until {}", time::seconds(until_ms)));
    }
    if let Some(id) = &notes.superseded_by {
        output.note(format_args!("warning: this execution is superseded by {id}"));
    }
    if !notes.uncertain_effects.is_empty() {
        let (keys, omitted) = (notes.uncertain_effects.join(", "), notes.uncertain_effects_omitted);
        let more = if omitted > 0 { format!(" and {omitted} more") } else { String::new() };
        output.note(format_args!("warning: this work may have taken effect, and was not undone: {keys}{more}"));
    }
}

fn print_attention(output: &mut Output, state: &State) {
    let execution_id = &state.execution_id;
    if let Some(ErrorSummary { message, .. }) = &state.internal_error {
        output.line(format_args!("attention {message}"));
    } else if state.attention == 1 {
        output.line(format_args!("attention {}", wording::one_unit_suspended(hints::operand(execution_id))));
    } else if state.attention > 1 {
        output.line(format_args!(
            "attention {}",
            wording::units_suspended(state.attention, hints::operand(execution_id))
        ));
    }
}

/// Prints failed and suspended units first, then open ones, then the rest, each in scheduling order.
fn print_units(output: &mut Output, state: State) {
    let mut units: Vec<_> = state.units.into_iter().collect();
    units.sort_by_cached_key(|(key, unit)| {
        let began_ms = unit.scheduled_at_ms.or(unit.finished_at_ms).unwrap_or(u64::MAX);
        (urgency(&unit.status), began_ms, natural_sort_key(key))
    });
    let rows = units.into_iter().map(|(key, unit)| row(key, unit, state.created_at_ms)).collect();
    let headings = ["UNIT", "STATUS", "ATTEMPT", "WORKER", "SINCE START", "DEADLINE", "ERROR"];
    table::print(output, &headings, rows, &wording::no_units());
    if let Some(omitted) = state.units_omitted {
        let id = &state.execution_id;
        output.line(format_args!("and {omitted} more units: `orbit show {id} --all`, or --units PREFIX"));
    }
}

fn urgency(status: &str) -> u8 {
    match status {
        "FAILED" | "SUSPENDED" => 0,
        "SUCCEEDED" | "SKIPPED" | "CANCELLED" => 2,
        _ => 1,
    }
}

/// A sort key that puts `ship[2]` before `ship[10]`, by padding numbers with zeros.
fn natural_sort_key(key: &str) -> String {
    let (mut sorted, mut digits) = (String::new(), String::new());
    for letter in key.chars().chain(['\0']) {
        if letter.is_ascii_digit() {
            digits.push(letter);
            continue;
        }
        if !digits.is_empty() {
            sorted.push_str(&format!("{digits:0>20}"));
            digits.clear();
        }
        sorted.push(letter);
    }
    sorted
}

fn row(key: String, unit: Unit, created_at_ms: u64) -> Vec<String> {
    let after = |ms: u64| format!("+{}", case::duration(ms.saturating_sub(created_at_ms)));
    let when = match (unit.finished_at_ms, unit.wake_at_ms) {
        (Some(finished), _) => after(finished),
        (None, Some(wake)) => format!("until {}", after(wake)),
        (None, None) => unit.scheduled_at_ms.map(after).unwrap_or_default(),
    };
    // Show the deadline only for a unit that has not finished.
    let deadline = unit.deadline_ms.filter(|_| unit.finished_at_ms.is_none()).map(after).unwrap_or_default();
    let attempt = if unit.attempt > 1 { unit.attempt.to_string() } else { String::new() };
    let describe = |ErrorSummary { code, message }| format!("{code} {}", wording::error_message(&code, &message));
    let error = unit.error.map(describe).unwrap_or_default();
    vec![key, unit.status, attempt, unit.worker_id.unwrap_or_default(), when, deadline, error]
}

#[cfg(test)]
mod tests {
    use super::{natural_sort_key, with_units};

    #[test]
    fn unit_keys_sort_numerically() {
        let mut keys = ["ship[10]", "ship[2]", "a", "ship[2].x10", "ship[2].x9"];
        keys.sort_by_cached_key(|key| natural_sort_key(key));
        assert_eq!(keys, ["a", "ship[2]", "ship[2].x9", "ship[2].x10", "ship[10]"]);
    }

    #[test]
    fn full_unit_list_replaces_the_truncated_one() {
        let units = serde_json::from_str(r#"{"a":{"x":1.10}}"#).expect("units");
        let text = with_units(r#"{"n": 9007199254740993, "units": {}, "units_omitted": 1, "z": [1]}"#, &units);
        assert_eq!(text.expect("a state"), r#"{"n":9007199254740993,"units":{"a":{"x":1.10}},"z":[1]}"#);
    }
}
