//! Details printed beside an event: reason, worker or time.
//!
//! The details are kept separate from the event's own text. Workflow test cases compare against that text, so it cannot
//! change.

use workflow::case;
use workflow::event::TaskError;
use workflow::internal::working::{Event, Recorded, function_of};

use super::wording;

/// Reason, message, worker or time of an event; empty when there is none.
pub(crate) fn details(recorded: &Recorded) -> String {
    let until = |at_ms: u64| format!("in {}", case::duration(at_ms.saturating_sub(recorded.timestamp_ms)));
    match &recorded.event {
        Event::WorkflowCreated(e) => format!("{} {}", e.workflow, e.version),
        Event::StepAdded(e) => {
            let spec: serde_json::Value = serde_json::from_str(e.spec.as_str()).unwrap_or_default();
            let words = ["kind", "target", "source"].into_iter().filter_map(|field| spec[field].as_str());
            let label = spec["label"].as_str().map(|label| format!("; key {label:?}"));
            words.collect::<Vec<_>>().join(" ") + &label.unwrap_or_default()
        }
        Event::StepDispatched(e) => match e.deadline_ms {
            Some(deadline_ms) => format!("{}, times out {}", wording::dispatched_to(&e.worker_id), until(deadline_ms)),
            None => wording::dispatched_to(&e.worker_id),
        },
        Event::StepAttemptFailed(e) if !e.error.retryable => both("not retryable", &e.error.message),
        Event::StepAttemptFailed(e) => e.error.message.clone(),
        Event::StepSucceeded(e) if let Some(update) = &e.attributes => format!("sets {update}"),
        Event::StepSucceeded(e) => e.reply_to.as_ref().map(|to| format!("reply to {to}")).unwrap_or_default(),
        Event::WorkflowRedriven(e) if e.input.is_some() => "with a corrected input".to_owned(),
        Event::ItemCorrected(e) if e.item.is_none() => "removed from the list".to_owned(),
        Event::StepFailed(e) => message(&e.error),
        Event::StepSuspended(e) => message(&e.error),
        Event::CompensationFailed(e) => e.error.message.clone(),
        Event::WorkflowFailed(e) => message(&e.error),
        Event::StepClosing(e) => e.error.as_ref().map(failed).unwrap_or_default(),
        Event::HandlerFinished(e) => e.error.as_ref().map(message).unwrap_or_default(),
        Event::HandlerStarted(e) => e.failure.as_ref().map_or_else(String::new, |failure| {
            let code = failure.code.as_deref().unwrap_or_default();
            let text = both(code, &wording::error_message(code, failure.message.as_deref().unwrap_or_default()));
            both(failure.reason.as_str(), &text)
        }),
        Event::RetryScheduled(e) => format!("in {}", case::duration(e.delay_ms)),
        Event::TimerStarted(e) => until(e.fire_at_ms),
        Event::StepSkipped(e) if function_of(&e.step).is_some() => "the run had passed this new step".to_owned(),
        Event::StepSkipped(e) => wording::skipped(e.reason.as_str()),
        Event::CancelRequested(e) => e.reason.clone(),
        Event::CompensationStarted(e) => e.reason.as_str().to_owned(),
        Event::SignalReceived(e) => e.dedup_id.as_ref().map(|id| format!("dedup_id {id}")).unwrap_or_default(),
        _ => String::new(),
    }
}

fn failed(error: &TaskError) -> String {
    both(&error.code, &message(error))
}

fn message(error: &TaskError) -> String {
    wording::error_message(&error.code, &error.message)
}

/// Joins two texts as `first: second`. If one is empty, returns only the other.
fn both(first: &str, second: &str) -> String {
    let gap = if first.is_empty() || second.is_empty() { "" } else { ": " };
    format!("{first}{gap}{second}")
}

#[cfg(test)]
mod tests {
    use workflow::internal::working::Recorded;

    use super::details;

    #[test]
    fn details_show_the_reason_worker_or_delay() {
        for (fields, expected) in [
            (r#""CancelRequested","reason":"typo","force":false"#, "typo"),
            (r#""RetryScheduled","step":"a","next_attempt":2,"delay_ms":1500,"fire_at_ms":2500"#, "in 1s500ms"),
            (r#""StepAttemptFailed","step":"a","attempt":1,"unknown":false,"error":{"code":"E","message":"no"}"#, "no"),
            (
                r#""StepAttemptFailed","step":"a","attempt":1,"unknown":false,"error":{"code":"E","retryable":false}"#,
                "not retryable",
            ),
            (r#""StepClosing","step":"","reason":"failed","error":{"code":"E","message":"no"}"#, "E: no"),
            (
                r#""StepDispatched","step":"a","attempt":1,"token":"t","worker_id":"w1","worker_session":"s",
                "deadline_ms":31000"#,
                "to w1, times out in 30s",
            ),
            (r#""HandlerStarted","step":"on:exit","failure":{"reason":"cancelled"}"#, "cancelled"),
            (r#""StepSkipped","step":"a","reason":"when""#, "because of its when"),
            (r#""TimerStarted","step":"a","fire_at_ms":61000"#, "in 1m"),
            (r#""WorkflowStarted""#, ""),
        ] {
            let text = format!(r#"{{"seq":1,"timestamp_ms":1000,"type":{fields}}}"#);
            assert_eq!(details(&Recorded::from_json(&text).expect("an event")), expected, "{text}");
        }
    }
}
