//! Shortens the list of an event until a log entry can hold it. Each element gets a row whose key repeats the
//! execution's id, so the rows can be a hundred times larger than the list.
//!
//! The formulas are part of the language. They are exact for small elements and never too high, so they divide no event
//! that was ever stored whole.

use super::EVENT_BYTES_MAX;
use crate::key::Key;
use crate::size_limit::SizeLimit;
use crate::state::envelope::INLINE_BYTES_MAX;
use crate::value::Payload;

/// Size of a row's key, apart from the execution's id and the unit.
const KEY_BYTES: usize = 11;
/// Size of a text's length in a row.
const LENGTH_BYTES: usize = 8;

/// Shortens the items of a `StepFanOut`, which begin at the element `first`.
pub(super) fn fit_items(id: &str, step: &str, first: usize, items: &mut Vec<Payload>) {
    halve(items, 0, |index, item| {
        let name_bytes = id.len() + step.len() + "[0]".len() + (first + index).max(1).ilog10() as usize;
        let bytes = if item.len() <= INLINE_BYTES_MAX { item.len() } else { 0 };
        field(bytes) + row(name_bytes, LENGTH_BYTES + bytes)
    });
}

/// Shortens the steps of a `CompensationStarted`. One row lists them after the `earlier` ones. Returns true if any were
/// left out.
pub(super) fn fit_compensations(id: &str, top: &str, earlier: &[Key], steps: &mut Vec<Key>) -> bool {
    let (count, listed) = (steps.len(), |step: &Key| LENGTH_BYTES + step.len());
    halve(steps, earlier.iter().map(listed).sum(), |_, step| {
        field(step.len()) + listed(step) + row(id.len() + step.len(), LENGTH_BYTES + top.len() + 1)
    });
    steps.len() < count
}

fn halve<T>(list: &mut Vec<T>, other_bytes: usize, bytes_of: impl Fn(usize, &T) -> usize) {
    let total = |list: &[T]| other_bytes + list.iter().enumerate().map(|(at, one)| bytes_of(at, one)).sum::<usize>();
    while list.len() > 1 && SizeLimit::EventList.is_exceeded(total(list) as u64, EVENT_BYTES_MAX as u64) {
        list.truncate(list.len() / 2);
    }
}

/// Size of the write of a row, whose value begins with a version byte.
fn row(name_bytes: usize, value_bytes: usize) -> usize {
    field(field(field(KEY_BYTES + name_bytes) + field(1 + value_bytes)))
}

/// Size of a protobuf field, with its tag and length.
fn field(bytes: usize) -> usize {
    bytes + if bytes < 128 { 2 } else { 3 }
}
