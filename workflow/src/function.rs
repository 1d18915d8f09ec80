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
//! - `contract`: what a document declares; `spec`: what a worker adds
//! - `rows`: the folded state; `update`: the worker's commands; `journal`: what it reads
//!
//! The rules are in `decide/function.rs`.

use crate::definition::Definition;
use crate::event::Queue;
use crate::key::{self, Key};
use crate::state::{Unit, Work};

pub(crate) mod contract;
pub(crate) mod journal;
pub(crate) mod rows;
pub(crate) mod spec;
#[cfg(test)]
mod tests;
pub(crate) mod update;

/// Follows a function's name in the task name of its activations. No task of a document can have such a name.
pub const ACTIVATION_SUFFIX: &str = "()";

/// Replaces the contract version in the queue of an inline step.
pub(crate) const INLINE: &str = "inline";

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

pub(crate) fn activation_key(function: &str, number: u32) -> Key {
    Key::from(format!("{function}.@{number}"))
}

/// True for a task that only the holder of its function's activation can take.
#[must_use]
pub fn is_inline(unit: &Unit) -> bool {
    matches!(&unit.work, Some(Work::Task(Queue { version: Some(version), .. })) if version == INLINE)
}

/// The signal that an added step waits for. The unit has its name as input, so readers need no other row.
#[must_use]
pub fn awaited_signal(unit: &Unit) -> Option<&str> {
    Some(unit.input.as_ref().filter(|_| unit.opened)?.as_str().trim_matches('"'))
}

/// Like [`Definition::awaits`], but also for added steps.
#[must_use]
pub fn awaits(definition: &Definition, key: &str, unit: &Unit) -> bool {
    awaited_signal(unit).is_some() || definition.awaits(key)
}

/// The name of a unit in reports: its step's id or name or, for an activation, the id of its function's step.
pub(crate) fn step_name(key: &str) -> &str {
    match function_of(key) {
        Some(function) if is_activation(key) => key::last_segment(function).id,
        Some(_) => rows::name_of(key),
        None => key::last_segment(key).id,
    }
}
