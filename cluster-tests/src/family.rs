//! Checks that parents and children agree: each call has one child, and no child is orphaned (I23).

use std::collections::BTreeMap;

use serde_json::json;

use crate::{Event, Fault, Faults, History, runs};

/// Checks all parents and children in `histories`, which is indexed by [`runs::key`].
#[must_use]
pub fn check(histories: &BTreeMap<String, History>) -> Vec<Fault> {
    let mut found = Vec::new();
    for (key, history) in histories {
        let mut faults = Faults::of(key);
        for call in calls(history) {
            check_call(history, call, histories, &mut faults);
        }
        if let Some(parent) = history.events.first().map(|first| &first.0["parent"]).filter(|parent| !parent.is_null())
        {
            let run =
                runs::key(parent["execution_id"].as_str().unwrap_or_default(), parent["run"].as_u64().unwrap_or(1));
            let called = histories.get(&run).is_some_and(|of| {
                let child = json!(history.execution_id);
                calls(of).any(|call| call.0["child"]["id"] == child && call.0["step"] == parent["step"])
            });
            if !called {
                faults.add("I23", format!("its parent {parent} has not called it"));
            }
        }
        found.extend(faults.found());
    }
    found
}

/// The ids of all children that a history calls.
pub fn children(history: &History) -> impl Iterator<Item = &str> {
    calls(history).filter_map(|call| call.0["child"]["id"].as_str())
}

fn calls(history: &History) -> impl Iterator<Item = &Event> {
    history.of_kind("StepScheduled").filter(|event| !event.0["child"].is_null())
}

fn check_call(parent: &History, call: &Event, histories: &BTreeMap<String, History>, faults: &mut Faults<'_>) {
    let id = call.0["child"]["id"].as_str().unwrap_or_default();
    let of_call = |event: &&Event| event.step() == call.step() && event.attempt() == call.attempt();
    let mut outcome = parent.events.iter().filter(|event| event.seq() > call.seq()).filter(of_call);
    // Find the event that ends the call. A step that is past its deadline still waits for its child, but ignores the
    // child's result and records `StepAttemptUncertain`.
    let closes = parent.of_kind("StepClosing").any(|event| event.step() == call.step());
    let outcome = outcome.find(|event| match event.kind() {
        "StepSucceeded" | "StepAttemptFailed" => true,
        "StepAttemptUncertain" => closes,
        _ => false,
    });
    // A child may continue as new, so use the end of its last run, which is what its parent sees.
    let end = runs::end(histories, id);
    // A finished parent must not leave a running child.
    if parent.end().is_some() && end.is_none() && histories.contains_key(id) {
        faults.add("I23", format!("{} is over, and its child {id} is not", parent.execution_id));
    }
    let Some(outcome) = outcome else {
        if parent.end().is_some() && !parent.is_forced() {
            faults.add("I23", format!("{} is over and did not wait for its child {id}", parent.execution_id));
        }
        return;
    };
    // A call that reaches no shard before a deadline around it fails, and creates no child.
    let is_unsent = outcome.0["error"]["code"] == "DEADLINE_EXCEEDED" && outcome.0["unknown"] == false;
    match end {
        None if is_unsent && !histories.contains_key(id) => {}
        None => faults.add("I23", format!("{} was told of an end of {id} that is not there", call.step())),
        Some(_) if outcome.kind() == "StepAttemptUncertain" => {}
        Some(end) => {
            let good = end.kind() == "WorkflowCompleted";
            if good != (outcome.kind() == "StepSucceeded") || (good && end.0["output"] != outcome.0["output"]) {
                faults.add("I23", format!("{id} ended with {}, and {} was told {}", end.0, call.step(), outcome.0));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::history::written::{broken, history};

    fn family() -> BTreeMap<String, History> {
        let none = Value::Null;
        let parent = history(&[
            ("WorkflowCreated", "", none.clone()),
            ("StepScheduled", "sub", json!({"attempt": 1, "child": {"id": "p.sub"}})),
            ("StepSucceeded", "sub", json!({"attempt": 1, "output": 7})),
            ("WorkflowCompleted", "", none),
        ]);
        let child = history(&[
            ("WorkflowCreated", "", json!({"parent": {"execution_id": "p", "step": "sub"}})),
            ("WorkflowCompleted", "", json!({"output": 7})),
        ]);
        let named = |id: &str, history: History| (id.to_owned(), History { execution_id: id.to_owned(), ..history });
        BTreeMap::from([named("p", parent), named("p.sub", child)])
    }

    #[test]
    fn matching_parent_and_child_histories_are_valid() {
        assert_eq!(check(&family()), []);
        assert_eq!(children(&family()["p"]).collect::<Vec<_>>(), ["p.sub"]);
    }

    #[test]
    fn orphaned_child_is_detected() {
        let mut left_behind = family();
        left_behind.get_mut("p.sub").unwrap().events.pop();
        left_behind.get_mut("p").unwrap().events.remove(2);
        assert_eq!(broken(&check(&left_behind)), ["I23", "I23"]);
        // A parent that did not wait for its child is a violation, even if the child finished shortly afterwards.
        let mut not_waited_for = family();
        not_waited_for.get_mut("p").unwrap().events[2].0["type"] = json!("StepCancelled");
        assert_eq!(broken(&check(&not_waited_for)), ["I23"]);
        let forced = json!({"type": "CancelRequested", "seq": 2, "force": true});
        not_waited_for.get_mut("p").unwrap().events.insert(2, Event(forced));
        assert_eq!(check(&not_waited_for), []);
        let mut uncalled = family();
        uncalled.get_mut("p").unwrap().events.drain(1..3);
        assert_eq!(broken(&check(&uncalled)), ["I23"]);
    }

    #[test]
    fn call_that_a_deadline_overtakes_has_no_child() {
        let mut unsent = family();
        unsent.get_mut("p").unwrap().events[2].0 = json!({"type": "StepAttemptFailed", "step": "sub", "attempt": 1,
            "seq": 3, "unknown": false, "error": {"code": "DEADLINE_EXCEEDED"}});
        assert_eq!(broken(&check(&unsent)), ["I23"], "the child completed");
        unsent.remove("p.sub");
        assert_eq!(check(&unsent), []);
        unsent.get_mut("p").unwrap().events[2].0["error"]["code"] = json!("CHILD_FAILED");
        assert_eq!(broken(&check(&unsent)), ["I23"]);
    }

    #[test]
    fn child_that_completes_after_the_step_deadline_is_valid() {
        let mut late = family();
        let events = &mut late.get_mut("p").unwrap().events;
        events[2].0 = json!({"type": "StepAttemptUncertain", "step": "sub", "attempt": 1, "seq": 4});
        assert_eq!(broken(&check(&late)), ["I23"], "the step was never closed");
        let events = &mut late.get_mut("p").unwrap().events;
        events.insert(2, Event(json!({"type": "StepClosing", "step": "sub", "reason": "deadline", "seq": 3})));
        assert_eq!(check(&late), []);
        late.remove("p.sub");
        assert_eq!(broken(&check(&late)), ["I23"]);
    }

    #[test]
    fn each_run_has_its_own_children() {
        let mut family = family();
        let second = history(&[
            ("WorkflowCreated", "", Value::Null),
            ("StepScheduled", "sub", json!({"attempt": 1, "child": {"id": "p.sub:r2"}})),
            ("StepSucceeded", "sub", json!({"attempt": 1, "output": 7})),
            ("WorkflowCompleted", "", Value::Null),
        ]);
        family.insert("p#2".to_owned(), History { execution_id: "p".to_owned(), run: 2, ..second });
        let mut child = family["p.sub"].clone();
        child.execution_id = "p.sub:r2".to_owned();
        child.events[0].0["parent"]["run"] = json!(2);
        family.insert("p.sub:r2".to_owned(), child.clone());
        assert_eq!(check(&family), []);
        child.events[0].0["parent"]["run"] = json!(1);
        family.insert("p.sub:r2".to_owned(), child);
        assert_eq!(broken(&check(&family)), ["I23"]);
    }

    #[test]
    fn step_result_that_differs_from_the_child_is_detected() {
        let mut other = family();
        other.get_mut("p").unwrap().events[2].0["output"] = json!(8);
        assert_eq!(broken(&check(&other)), ["I23"]);
        let mut early = family();
        early.remove("p.sub");
        assert_eq!(broken(&check(&early)), ["I23"]);
    }
}
