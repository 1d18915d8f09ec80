//! The position of a node in the decider's walk of the unit tree.

use crate::decide::facts::Facts;
use crate::key::{self, Key};

/// A part of the execution tree that may produce an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Node {
    /// The root block, before its steps.
    Root,
    /// A step, or an element of a `for`. The node also covers the unit's iterations and block instances.
    Unit(Key),
    /// A running event handler, before its steps.
    EventHandler(Key),
    /// The end of the run and its handlers.
    End,
}

/// A node's sort key in traversal order. Each segment of the unit's key contributes its index in the block, its element
/// index plus one, its iteration and its attempt. A parent therefore sorts before its children.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WalkPosition(Vec<u64>);

/// The sort position of event handlers, which are visited after all steps of the root block.
const EVENT_HANDLERS: u64 = u64::MAX - 1;

/// The sort position of the end of the run, which is visited last.
const END: u64 = u64::MAX;

impl Node {
    /// The node responsible for `key`, which names a unit, block instance, iteration, closing or timer owner.
    pub(crate) fn of(key: &str) -> Self {
        if key.is_empty() {
            return Self::Root;
        }
        if key::is_handler_path(key) {
            let is_event = key.starts_with("on:event:");
            return if is_event { Self::EventHandler(Key::from(key)) } else { Self::End };
        }
        Self::Unit(Key::from(key::element_of(key)))
    }

    /// The node's position, or `None` if the definition has no such step.
    pub(crate) fn place(&self, facts: &Facts<'_>) -> Option<WalkPosition> {
        Some(WalkPosition(match self {
            Self::Root => Vec::new(),
            Self::End => vec![END],
            Self::EventHandler(handler) => vec![EVENT_HANDLERS, signal_seq(handler)],
            Self::Unit(unit) => unit_place(unit, facts)?,
        }))
    }
}

fn unit_place(unit: &str, facts: &Facts<'_>) -> Option<Vec<u64>> {
    let mut place = Vec::with_capacity(16);
    let mut next = 0;
    for text in unit.split('.') {
        let path = &unit[..next + text.len()];
        next = path.len() + 1;
        if text.is_empty() {
            continue;
        }
        if key::is_handler(text) {
            if text.starts_with("on:event:") {
                place.extend([EVENT_HANDLERS, signal_seq(text)]);
            } else {
                place.push(END);
            }
            continue;
        }
        let segment = key::Segment::parse(text);
        let step = facts.step(path)?;
        let element = segment.element.map_or(0, |element| u64::from(element) + 1);
        let iteration = u64::from(segment.iteration.unwrap_or(0));
        place.extend([u64::from(step.position), element, iteration, u64::from(segment.attempt.unwrap_or(0))]);
    }
    Some(place)
}

/// The sequence number of the signal that started an event handler. Event handlers are visited in this order.
fn signal_seq(handler: &str) -> u64 {
    handler.rsplit_once('@').and_then(|(_, seq)| seq.parse().ok()).unwrap_or(0)
}
