//! Checks that the records of a reader of the change feed agree with the histories (I60).

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::{Event, Fault, Faults, History};

/// `changes` must have everything from before the first of these runs began until after their last event.
/// Changes of other executions are only checked for repeats.
#[must_use]
pub fn check<'a>(changes: &[Value], runs: impl IntoIterator<Item = &'a History>) -> Vec<Fault> {
    let mut found = Vec::new();
    let mut ids = BTreeSet::new();
    let mut by_run = BTreeMap::<_, Vec<&Value>>::new();
    let mut newest_runs = BTreeMap::new();
    for change in changes {
        let id = change["execution_id"].as_str().unwrap_or_default();
        let mut faults = Faults::of(id);
        if !ids.insert(change["id"].as_str()) {
            faults.add("I60", format!("the feed repeats {change}"));
        }
        if change["status"].is_string() {
            let created_at_ms = number(change, "created_at_ms");
            let run = number(change, "run");
            if newest_runs.insert((id, created_at_ms), run) > Some(run) {
                faults.add("I60", format!("{change} follows a change of a later run"));
            }
            by_run.entry((id, created_at_ms, run)).or_default().push(change);
        }
        found.extend(faults.found());
    }
    for history in runs {
        let Some(first) = history.events.first() else { continue };
        let created_at_ms = first.0["first_created_at_ms"].as_u64().unwrap_or(first.at_ms());
        let key = (history.execution_id.as_str(), created_at_ms, history.run);
        found.extend(check_run(by_run.get(&key).map_or(&[], Vec::as_slice), history));
    }
    found
}

fn number(change: &Value, field: &str) -> u64 {
    change[field].as_u64().unwrap_or_default()
}

fn check_run(changes: &[&Value], history: &History) -> Vec<Fault> {
    let mut faults = Faults::of(&history.execution_id);
    let statuses = statuses(&history.events);
    if !changes.is_sorted_by_key(|change| number(change, "seq")) {
        faults.add("I60", format!("the changes of run {} are out of order: {changes:?}", history.run));
    }
    for change in changes {
        let expected = statuses.get(number(change, "seq") as usize).copied();
        if change["status"].as_str() != expected {
            faults.add("I60", format!("the feed has {change}, but the status at that event is {expected:?}"));
        }
    }
    for end in history.events.iter().filter(|event| event.is_terminal()) {
        let records = changes.iter().filter(|change| change["kind"] == "status" && change["seq"] == end.seq()).count();
        if records != 1 {
            faults.add("I60", format!("event {} ends run {}, and has {records} changes", end.seq(), history.run));
        }
    }
    let last = changes.last().and_then(|change| change["status"].as_str());
    if last != statuses.last().copied() {
        faults.add("I60", format!("the feed leaves run {} {last:?}, but it is {:?}", history.run, statuses.last()));
    }
    faults.found()
}

/// The status of a run after each event, by its number.
fn statuses(events: &[Event]) -> Vec<&'static str> {
    let mut statuses = vec!["RUNNING"];
    for event in events {
        let before = statuses[statuses.len() - 1];
        statuses.push(match (event.kind(), before) {
            ("WorkflowCompleted", _) => "COMPLETED",
            ("WorkflowFailed", _) => "FAILED",
            ("WorkflowCancelled", _) => "CANCELLED",
            ("WorkflowTimedOut", _) => "TIMED_OUT",
            ("WorkflowContinuedAsNew", _) => "CONTINUED",
            ("WorkflowPaused", _) => "PAUSED",
            ("WorkflowResumed" | "CancelRequested" | "WorkflowTimeoutReached", "PAUSED") => "RUNNING",
            ("WorkflowRedriven", "FAILED" | "TIMED_OUT" | "CANCELLED") => "RUNNING",
            _ => before,
        });
    }
    statuses
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::written::history;

    #[test]
    fn missing_repeated_reordered_and_wrong_changes_are_detected() {
        let kinds = ["WorkflowCreated", "WorkflowFailed", "WorkflowRedriven", "WorkflowFailed"];
        let run = history(&kinds.map(|kind| (kind, "", Value::Null)));
        let is_valid = |changes: &[(u64, &str)]| {
            let change = |(seq, status): &(u64, &str)| {
                json!({"id": format!("{seq}"), "kind": "status", "execution_id": run.execution_id, "run": 1, "seq": seq,
                    "created_at_ms": run.events[0].at_ms(), "status": status})
            };
            check(&Vec::from_iter(changes.iter().map(change)), [&run]).is_empty()
        };
        assert!(is_valid(&[(1, "RUNNING"), (2, "FAILED"), (3, "RUNNING"), (4, "FAILED")]));
        assert!(is_valid(&[(2, "FAILED"), (4, "FAILED")]));
        assert!(!is_valid(&[(1, "RUNNING"), (4, "FAILED")]));
        assert!(!is_valid(&[(1, "RUNNING"), (1, "RUNNING"), (2, "FAILED"), (4, "FAILED")]));
        assert!(!is_valid(&[(4, "FAILED"), (2, "FAILED")]));
        assert!(!is_valid(&[(2, "FAILED"), (3, "FAILED"), (4, "FAILED")]));
    }
}
