//! Checks `uniqueItems` by sorting the items. With hashing, a payload with many collisions could take quadratic time.

use std::cmp::Ordering;

use serde_json::{Number, Value as Json};

use super::budget::text_steps;

/// Returns whether all items differ, and the cost in budget steps. The cost is at most the size of the items times the
/// logarithm of their number.
pub(super) fn are_unique(items: &[Json]) -> (bool, usize) {
    let (mut sorted, mut steps) = (items.iter().collect::<Vec<_>>(), 0);
    sorted.sort_unstable_by(|left, right| compare(left, right, &mut 0));
    let unique = sorted.windows(2).all(|pair| compare(pair[0], pair[1], &mut steps).is_ne());
    // Estimate the sort's cost from the cost of comparing neighbouring items. Counting the sort's real comparisons
    // would not be deterministic, because they depend on the Rust version.
    let rounds = items.len().max(2).ilog2() as usize;
    let walked = if unique { steps } else { items.iter().map(super::assertions::steps_to_walk).sum() };
    (unique, (items.len() + walked) * rounds / 2)
}

/// Compares two values in a total order. They compare as equal exactly when JSON Schema considers them equal.
pub(super) fn compare(left: &Json, right: &Json, steps: &mut usize) -> Ordering {
    *steps += 1;
    match (left, right) {
        (Json::Bool(left), Json::Bool(right)) => left.cmp(right),
        (Json::Number(left), Json::Number(right)) => compare_numbers(left, right),
        (Json::String(left), Json::String(right)) => compare_texts(left, right, steps),
        (Json::Array(left), Json::Array(right)) => left
            .len()
            .cmp(&right.len())
            .then_with(|| first_difference(left.iter().zip(right).map(|(left, right)| compare(left, right, steps)))),
        (Json::Object(left), Json::Object(right)) => left.len().cmp(&right.len()).then_with(|| {
            first_difference(left.iter().zip(right).map(|((left_name, left), (right_name, right))| {
                compare_texts(left_name, right_name, steps).then_with(|| compare(left, right, steps))
            }))
        }),
        _ => rank(left).cmp(&rank(right)),
    }
}

fn first_difference(mut orderings: impl Iterator<Item = Ordering>) -> Ordering {
    orderings.find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}

fn compare_texts(left: &str, right: &str, steps: &mut usize) -> Ordering {
    *steps += text_steps(left).min(text_steps(right)) - 1;
    left.cmp(right)
}

/// Compares two numbers as doubles first. Integers that round to the same double are then compared exactly.
fn compare_numbers(left: &Number, right: &Number) -> Ordering {
    // Adding zero turns -0 into 0.
    let rounded = |number: &Number| number.as_f64().unwrap_or_default() + 0.0;
    let exact = |number: &Number| number.as_i128().unwrap_or_else(|| rounded(number) as i128);
    rounded(left).total_cmp(&rounded(right)).then_with(|| exact(left).cmp(&exact(right)))
}

fn rank(value: &Json) -> u8 {
    match value {
        Json::Null => 0,
        Json::Bool(_) => 1,
        Json::Number(_) => 2,
        Json::String(_) => 3,
        Json::Array(_) => 4,
        Json::Object(_) => 5,
    }
}
