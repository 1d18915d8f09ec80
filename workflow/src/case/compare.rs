//! Compares the results of a case with its expectations.

use std::collections::BTreeMap;

use super::duration;
use super::file::{Case, Expect};
use super::report::{Difference, Report, TimelineEvent};
use super::script::MAIN;
use super::simulated_run::SimulatedRun;
use super::waiting::waiting_for;
use super::world::World;
use super::{built_in, invariant, ledger};
use crate::attributes::evolve_attributes;
use crate::event::working::{Event, Recorded};
use crate::state::RunStatus;
use crate::value::{Payload, Value};

/// Maximum number of similar lines shown for an unmet expectation.
const NEAREST_MAX: usize = 5;
/// Maximum characters of a value in a message.
const SHOWN_MAX: usize = 2_000;

/// Builds the report of `case` from its finished simulation.
pub(super) fn compare(case: &Case, mut world: World<'_>) -> Report {
    let expect = &case.expect;
    let id = expect.of.as_deref().unwrap_or_else(|| default_execution(case, &world));
    let mut differences = std::mem::take(&mut world.differences);
    let (mut events, mut simulated_ms) = (0, world.now_ms);
    let mut notes = world.mocks.notes();
    notes.extend(std::mem::take(&mut world.next_versions.notes));
    notes.extend(world.inline_name_notes());
    notes.extend(world.topics.notes());
    notes.append(&mut world.notes);
    let unsent = world.triggers.iter().map(|(index, _)| world.script[*index].name());
    notes.extend(unsent.map(|request| format!("{request} was not sent, because the event did not occur")));
    match world.newest(id) {
        Some(at) => {
            let simulated = &world.runs[at.0];
            events = simulated.history.len();
            simulated_ms = ended_at_ms(simulated).unwrap_or(simulated_ms);
            compare_end(expect, simulated, world.cut_short, &mut differences);
            compare_history(expect, simulated, &mut differences);
            if let (Some(expected), Some(runs)) = (expect.runs, world.executions.get(id))
                && runs.len() != expected
            {
                differences.push(Difference::new("runs", expected.to_string(), runs.len().to_string()));
            }
        }
        // Report nothing more: any further differences would only be consequences of the rejected start.
        None if world.start_refused => {
            let World { timeline, .. } = world;
            return Report { name: case.name.clone(), differences, notes, timeline, events, simulated_ms };
        }
        // Nothing to compare: every start was rejected, as expected.
        None if !expect.is_about_an_execution() => {}
        None => differences.push(Difference::new("the end", format!("an execution {id}"), "none")),
    }
    compare_lines(expect, &world.timeline, &mut differences);
    compare_calls(expect, &world, &mut differences);
    if case.has_properties() && !world.stopped {
        compare_properties(case, &world, &mut differences);
    }
    let World { timeline, .. } = world;
    Report { name: case.name.clone(), differences, notes, timeline, events, simulated_ms }
}

fn compare_properties(case: &Case, world: &World<'_>, differences: &mut Vec<Difference>) {
    let effects = ledger::effects(case, world);
    for broken in invariant::check(case, world, &effects) {
        differences.push(Difference::new(format!("invariant {:?}", broken.name), "true", broken.actual()));
    }
    if !case.checks.is_empty() {
        let found = built_in::check(world, &effects).into_iter();
        let found = found.filter(|violation| violation.is_error && case.checks.contains(&violation.check));
        differences.extend(
            found.map(|it| Difference::new(it.check.name(), "no violation", format!("a violation: {}", it.message))),
        );
    }
}

/// The execution that is checked without `of`: `x`, or else the first of `starts` that exists.
pub(super) fn default_execution<'c>(case: &'c Case, world: &World<'_>) -> &'c str {
    let mut ids = [MAIN].into_iter().chain(case.starts.iter().map(|start| start.id.as_str()));
    ids.find(|id| world.newest(id).is_some()).unwrap_or(MAIN)
}

/// Time of the run's terminal event. Stale results may be recorded after it.
fn ended_at_ms(simulated: &SimulatedRun) -> Option<u64> {
    let is_end = |event: &Event| {
        matches!(
            event,
            Event::WorkflowCompleted(_)
                | Event::WorkflowFailed(_)
                | Event::WorkflowCancelled(_)
                | Event::WorkflowTimedOut(_)
                | Event::WorkflowContinuedAsNew(_)
        )
    };
    let end = simulated.history.iter().rfind(|recorded| is_end(&recorded.event));
    end.filter(|_| simulated.run.state().is_over()).map(|recorded| recorded.timestamp_ms)
}

fn compare_end(expect: &Expect, simulated: &SimulatedRun, cut_short: bool, differences: &mut Vec<Difference>) {
    let head = &simulated.run.state().head;
    let error = head.error.as_ref();
    let error_text = error.map(|error| match error.message.as_str() {
        "" => error.code.clone(),
        message => format!("{}: {message}", error.code),
    });
    let status = head.status.as_str();
    if let Some(expected) = expect.status.as_ref().filter(|expected| !status.eq_ignore_ascii_case(expected)) {
        let mut actual = error_text.as_ref().map_or(status.to_owned(), |error_text| format!("{status} ({error_text})"));
        let waiting = if head.status == RunStatus::Running { waiting_for(simulated, cut_short) } else { String::new() };
        if !waiting.is_empty() {
            actual = format!("{actual}, waiting for {waiting}");
        }
        differences.push(Difference::new("status", expected.to_lowercase(), actual));
    }
    if let Some(expected) = &expect.output {
        let output = head.output.as_ref().map_or(Value::Null, Payload::value);
        if output != *expected {
            differences.push(Difference::new("output", display_value(expected), display_value(&output)));
        }
    }
    if let Some(expected) = &expect.error
        && error.is_none_or(|error| error.code != *expected)
    {
        differences.push(Difference::new("error", expected.clone(), error_text.unwrap_or_else(|| "none".to_owned())));
    }
}

fn compare_history(expect: &Expect, simulated: &SimulatedRun, differences: &mut Vec<Difference>) {
    let last_ms = simulated.history.last().map_or(0, |recorded| recorded.timestamp_ms);
    if let Some(by) = expect.ends_by.filter(|by| last_ms > by.0) {
        differences.push(Difference::new("ends_by", format!("{} or earlier", duration(by.0)), duration(last_ms)));
    }
    if let Some(from) = expect.not_before.filter(|from| last_ms < from.0) {
        differences.push(Difference::new("not_before", format!("{} or later", duration(from.0)), duration(last_ms)));
    }
    if let Some(expected) = expect.events.filter(|expected| simulated.history.len() != *expected) {
        differences.push(Difference::new("events", expected.to_string(), simulated.history.len().to_string()));
    }
    if let Some(expected) = &expect.first_batches
        && simulated.first_batches.as_ref() != Some(expected)
    {
        let actual = format!("{:?}", simulated.first_batches.as_deref().unwrap_or_default());
        differences.push(Difference::new("first_batches", format!("{expected:?}"), actual));
    }
    compare_attributes(expect, simulated, differences);
    compare_events(expect, &simulated.history, differences);
}

fn compare_attributes(expect: &Expect, simulated: &SimulatedRun, differences: &mut Vec<Difference>) {
    let mut attributes = BTreeMap::new();
    simulated.history.iter().for_each(|recorded| evolve_attributes(&mut attributes, &recorded.event));
    for (name, expected) in &expect.attributes {
        let is_declared = attributes.contains_key(name) || simulated.run.definition().attributes.contains_key(name);
        let actual = attributes.remove(name).unwrap_or_default();
        if !is_declared {
            differences.push(Difference::new(format!("attribute {name}"), "its declaration", "none in the workflow"));
        } else if actual != *expected {
            differences.push(Difference::new(
                format!("attribute {name}"),
                display_value(expected),
                display_value(&actual),
            ));
        }
    }
}

fn compare_events(expect: &Expect, history: &[Recorded], differences: &mut Vec<Difference>) {
    if expect.events_like.is_empty() {
        return;
    }
    let mut values =
        history.iter().map(|recorded| (recorded, Value::from_json(&recorded.to_json()).unwrap_or_default()));
    for wanted in &expect.events_like {
        let is_match = |event: &Value| {
            wanted.iter().all(|(name, value)| event.get(name).map_or(value.is_null(), |field| field == value))
        };
        if values.any(|(_, event)| is_match(&event)) {
            continue;
        }
        let kind = wanted.get("type").and_then(Value::as_str).unwrap_or_default();
        let step = wanted.get("step").and_then(Value::as_str);
        let near = history.iter().filter(|recorded| {
            let event = &recorded.event;
            event.name() == kind && (step.is_none() || event.step().map(|key| &**key) == step)
        });
        let actual = near.take(NEAREST_MAX).map(Recorded::to_json).collect::<Vec<_>>().join(" · ");
        let expected = wanted.iter().map(|(name, value)| format!("{name}: {value}")).collect::<Vec<_>>().join(", ");
        let actual = if actual.is_empty() {
            "none, in this order".to_owned()
        } else {
            format!("none, in this order; there is {actual}")
        };
        differences.push(Difference::new("events_like", format!("{{{expected}}}"), actual));
        return;
    }
}

fn compare_lines(expect: &Expect, timeline: &[TimelineEvent], differences: &mut Vec<Difference>) {
    let ours = |moment: &&TimelineEvent| expect.of_lines.as_ref().is_none_or(|id| *id == moment.execution_id);
    let lines: Vec<&TimelineEvent> = timeline.iter().filter(ours).collect();
    let mut from = 0;
    for wanted in &expect.includes {
        match lines[from..].iter().position(|moment| line_matches(&moment.line, wanted)) {
            Some(at) => from += at + 1,
            None => {
                let earlier = lines[..from].iter().any(|moment| line_matches(&moment.line, wanted));
                let actual =
                    if earlier { "only earlier than what stands before it in the list" } else { "no such line" };
                let difference = Difference::new("includes", format!("{wanted:?}, in this order"), actual);
                differences.push(difference.near(nearest(&lines, from, wanted)));
                break;
            }
        }
    }
    for unwanted in &expect.excludes {
        let found: Vec<_> = lines.iter().filter(|moment| line_matches(&moment.line, unwanted)).collect();
        if !found.is_empty() {
            let near = found.iter().take(NEAREST_MAX).map(|moment| (**moment).clone()).collect();
            let actual = format!("{} times", found.len());
            differences.push(Difference::new("excludes", format!("never {unwanted:?}"), actual).near(near));
        }
    }
    for (wanted, expected) in &expect.count {
        let actual = lines.iter().filter(|moment| line_matches(&moment.line, wanted)).count();
        if actual != *expected {
            let near = nearest(&lines, 0, wanted);
            let what = format!("count of {wanted:?}");
            differences.push(Difference::new(what, expected.to_string(), actual.to_string()).near(near));
        }
    }
}

/// True if `wanted` equals the whole line or its leading words.
pub(super) fn line_matches(line: &str, wanted: &str) -> bool {
    line.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
}

/// The lines most similar to `wanted` by event type and step, starting at `from`. Falls back to the last lines.
fn nearest(lines: &[&TimelineEvent], from: usize, wanted: &str) -> Vec<TimelineEvent> {
    let mut words = wanted.split(' ');
    let (kind, step) = (words.next().unwrap_or_default(), words.next());
    let likeness = |line: &str| {
        let mut words = line.split(' ');
        let same_kind = words.next() == Some(kind);
        let same_step = step.is_some() && words.next() == step;
        usize::from(same_kind) + usize::from(same_step)
    };
    let best = lines.iter().map(|moment| likeness(&moment.line)).max().unwrap_or_default();
    if best == 0 {
        return lines.iter().rev().take(NEAREST_MAX).rev().map(|moment| (*moment).clone()).collect();
    }
    let (before, after) = lines.split_at(from.min(lines.len()));
    let alike = after.iter().chain(before).filter(|moment| likeness(&moment.line) == best);
    alike.take(NEAREST_MAX).map(|moment| (*moment).clone()).collect()
}

fn compare_calls(expect: &Expect, world: &World<'_>, differences: &mut Vec<Difference>) {
    let calls = |task: &str| world.calls.get(task).map_or(&[][..], Vec::as_slice);
    for (task, expected) in &expect.calls {
        let actual = calls(task).len();
        if actual != *expected {
            differences.push(Difference::new(format!("calls of {task}"), expected.to_string(), actual.to_string()));
        }
    }
    for (task, expected) in &expect.inputs {
        let actual = calls(task);
        if actual != expected.as_slice() {
            let (expected, actual) = (Value::from(expected.clone()), Value::list(actual.iter().cloned()));
            differences.push(Difference::new(
                format!("inputs of {task}"),
                display_value(&expected),
                display_value(&actual),
            ));
        }
    }
}

fn display_value(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
