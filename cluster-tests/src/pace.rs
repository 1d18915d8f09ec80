//! Time in a history goes no faster than for those who wait for its end, or a timer would be early (I18).
//!
//! [`timer`](crate::timer) judges by the times in the history. If those are wrong it finds nothing.

use std::collections::BTreeMap;

use crate::operation::Operation;
use crate::{Fault, Faults, History};

/// How much more time may have passed in a history, ms: the time of a shard follows a wall clock that is 500 ms ahead
/// without asking anybody, and may do so once more when another node leads. Two nodes that have just started cannot
/// tell whose clock is right if one is two seconds off, as simulations have it.
const EARLY_MAX_MS: u64 = 3_000;

/// How an execution that is over may stand.
const OVER: [&str; 4] = ["COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT"];

/// What callers wrote down, against the times in the histories of what they started.
#[must_use]
pub fn check(operations: &[Operation], histories: &BTreeMap<String, History>) -> Vec<Fault> {
    let mut asked: BTreeMap<&str, u64> = BTreeMap::new();
    let mut over: BTreeMap<&str, u64> = BTreeMap::new();
    for operation in operations {
        if operation.name == "start" {
            let first = asked.entry(&operation.key).or_insert(u64::MAX);
            *first = operation.call_ns.min(*first);
        }
        let status = operation.output["status"].as_str().filter(|status| OVER.contains(status));
        if let (Some(_), Some(return_ns)) = (status, operation.return_ns) {
            let first = over.entry(&operation.key).or_insert(u64::MAX);
            *first = return_ns.min(*first);
        }
    }
    let mut found = Vec::new();
    for history in histories.values() {
        let id = &*history.execution_id;
        let (Some(asked), Some(over)) = (asked.get(id), over.get(id)) else { continue };
        let lasted_ms = over.saturating_sub(*asked) / 1_000_000;
        let [first, .., last] = &*history.events else { continue };
        let says_ms = last.at_ms().saturating_sub(first.at_ms());
        if lasted_ms + EARLY_MAX_MS < says_ms {
            let mut faults = Faults::of(id);
            faults.add("I18", format!("its history spans {says_ms} ms, but it took {lasted_ms}"));
            found.extend(faults.found());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::written::{broken, history};
    use crate::operation;

    /// An execution whose history says that it took five seconds, and was over after so long.
    fn found(lasted_ms: u64) -> Vec<&'static str> {
        let operation = |name: &str, call_ms: u64, return_ms: u64, output: serde_json::Value| {
            let (call_ns, return_ns) = (call_ms * 1_000_000, return_ms * 1_000_000);
            let operation = json!({"process": 0, "name": name, "key": "x", "input": {}, "call_ns": call_ns,
                "return_ns": return_ns, "outcome": "answered", "status": 200, "output": output});
            format!("{operation}\n")
        };
        let text = [
            operation("start", 100, 110, json!({"status": "RUNNING"})),
            operation("wait", 110, 100 + lasted_ms, json!({"status": "COMPLETED"})),
        ];
        let events = [
            ("WorkflowCreated", "", json!({"timestamp_ms": 5_000})),
            ("WorkflowCompleted", "", json!({"timestamp_ms": 10_000})),
        ];
        let histories = [("x".to_owned(), history(&events))].into();
        broken(&check(&operation::read(&text.concat()).unwrap(), &histories))
    }

    #[test]
    fn time_that_has_passed_is_good() {
        assert_eq!(found(5_010), [""; 0]);
        assert_eq!(found(2_100), [""; 0], "a clock may be a little off");
    }

    #[test]
    fn time_that_has_not_passed_is_found() {
        assert_eq!(found(1_900), ["I18"]);
    }
}
