//! Durable functions: blocks whose steps a worker adds at run time (L17).
//!
//! ```text
//! main                   the function's block
//! main.@2                an activation: the task that runs the code
//! main.pay@1             an added step
//! main.poll@1#7.get@1    a step in iteration 7 of an added `repeat`
//! ```
//!
//! Every key inside a function has an `@` in its last segment, so it never names a step of the document.
//!
//! This module has those keys and, in `spec`, the settings of the steps that a worker adds. Each layer has its part:
//!
//! - `definition/function.rs`: what a document declares
//! - `state/function.rs`: the folded state; `state/journal.rs`: what a worker reads of it
//! - `state/result_order.rs` and `command/release.rs`: the order in which the code gets signals and other results
//! - `decide/function.rs`: the rules; `command/update_function.rs`: the worker's command

use crate::event::working::{Event, StepAdded};
use crate::key::{self, Key};

pub(crate) mod spec;

/// Replaces the contract version in the queue of an inline step.
pub(crate) const INLINE: &str = "inline";

/// The error code of a step that the code has cancelled.
pub(crate) const STEP_CANCELLED: &str = "STEP_CANCELLED";

/// The path of the function that contains `key`. A compensation or timer keeps its prefix.
#[must_use]
pub fn function_of(key: &str) -> Option<&str> {
    // The first segment may be an event handler, which has an `@` too.
    let first_end = key.find('.')?;
    let mark = first_end + key[first_end..].find('@')?;
    Some(key::parent(&key[..mark]))
}

/// True for the task that runs a function's code.
#[must_use]
pub fn is_activation(key: &str) -> bool {
    key.rsplit_once('.').is_some_and(|(_, last)| last.starts_with('@'))
}

/// True for a step that a worker has added, and for its iterations.
pub(crate) fn is_added(key: &str) -> bool {
    function_of(key).is_some() && !is_activation(key) && !key::is_undo(key)
}

/// True for a step that an SDK has added for itself. Its instance is neither a number nor a user's key.
pub(crate) fn is_internal(step: &str) -> bool {
    let instance = key::last_segment(step).id.split_once('@').map_or("", |(_, instance)| instance);
    instance.starts_with(|first: char| first.is_ascii_lowercase() && first != 'k')
}

/// The wait whose signal the code has received, but may not have handled, if this step of an SDK reports one.
pub(crate) fn unhandled_wait(added: &StepAdded) -> Option<Key> {
    let is_report = name_of(&added.step) == "unhandled_signal" && is_internal(&added.step);
    let input = added.input.as_ref().filter(|_| is_report)?;
    serde_json::from_str::<String>(input.as_str()).ok().map(Key::from)
}

/// True for the events with which an entry can take back a result that the code has not seen.
pub(crate) fn is_discard(event: &Event) -> bool {
    match event {
        Event::StepFailed(failed) => failed.error.code == STEP_CANCELLED && is_added(&failed.step),
        event => matches!(event, Event::SignalReturned(_)),
    }
}

/// True if one entry can write both events, with no decision between them.
pub(crate) fn continues_entry(event: &Event, next: &Event) -> bool {
    if matches!(event, Event::ResultReleased(_)) {
        return matches!(next, Event::StepAttemptUncertain(restart) if is_activation(&restart.step));
    }
    is_discard(event)
        && match next {
            Event::StepAdded(_) => true,
            Event::StepClosing(closing) => is_added(&closing.step),
            Event::StepSucceeded(_) | Event::StepAttemptFailed(_) => next.step().is_some_and(|it| is_activation(it)),
            next => is_discard(next),
        }
}

pub(crate) fn activation_key(function: &str, number: u32) -> Key {
    Key::from(format!("{function}.@{number}"))
}

/// The name of a unit in reports: its step's id or name or, for an activation, the id of its function's step.
pub(crate) fn step_name(key: &str) -> &str {
    match function_of(key) {
        Some(function) if is_activation(key) => key::last_segment(function).id,
        Some(_) => name_of(key),
        None => key::last_segment(key).id,
    }
}

/// `main.ship@2` → `ship`.
pub(crate) fn name_of(unit: &str) -> &str {
    key::last_segment(unit).id.split('@').next().unwrap_or_default()
}
