//! The messages of explanations, problems and items, built only from fields that are already redacted.

use serde_json::Value;

/// The message of the object in the field `owner`, if its other fields say enough.
pub(super) fn describe(owner: &str, shown: &Value) -> Option<String> {
    match owner {
        "" => headline(shown),
        "wait" => Some(format!("It is {}.", wait(shown))),
        "problem" | "problems" | "open_items" | "closed_items" => {
            let (unit, task) = (part(" at step ", &shown["unit"]), part(", task ", &shown["task_name"]));
            Some(format!("{}{unit}{task}{}", words(&shown["kind"])?, part(", error ", &shown["error_code"])))
        }
        _ => None,
    }
}

fn headline(explanation: &Value) -> Option<String> {
    let (summary, unit) = (&explanation["summary"], &explanation["units"][0]);
    let status = match words(&summary["status"])? {
        status if ["running", "paused", "cancelled"].contains(&status.as_str()) => format!("is {status}"),
        status => status,
    };
    let error = part(" with ", &summary["error"]["code"]);
    let limit = part(", and waits for the limit ", &explanation["limit"]["name"]);
    let cause = match (unit["key"].as_str(), unit.get("wait")) {
        (Some(key), Some(reason)) => {
            format!("; step {key} is {}{}", wait(reason), part(", after the error ", &unit["error"]["code"]))
        }
        _ => part(" at step ", &unit["key"]),
    };
    Some(format!("The execution {status}{error}{limit}{cause}."))
}

fn wait(wait: &Value) -> String {
    let text = match wait["reason"].as_str().unwrap_or_default() {
        "suspended" => "suspended until an operator acts",
        "no_worker" => "waiting for a worker, but none is connected",
        "queued" => "waiting for a free worker",
        "running" => "running on a worker",
        "retry" => "waiting for its next attempt",
        "child" => "waiting for a child execution",
        "limit" => "waiting for a permit of the limit",
        "signal" => "waiting for the signal",
        "delivery" => "sending a signal",
        "deferred" => "waiting for a callback",
        "timer" => "sleeping",
        "paused" => "on hold",
        _ => "waiting",
    };
    let signals: Vec<_> = wait["signals"].as_array().into_iter().flatten().map(|name| part(" ", name)).collect();
    format!("{text}{}{}", signals.join(" or"), part(" ", &wait["limit"]["name"]))
}

fn words(constant: &Value) -> Option<String> {
    Some(constant.as_str()?.to_lowercase().replace('_', " "))
}

/// A text after its prefix, or nothing if it is absent.
fn part(prefix: &str, text: &Value) -> String {
    text.as_str().map(|text| format!("{prefix}{text}")).unwrap_or_default()
}
