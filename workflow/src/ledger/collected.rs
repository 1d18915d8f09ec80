//! The signals that a function's code has stored outside the block that took them. They survive a stop of that block.

use std::collections::{HashMap, HashSet};

use crate::event::Seq;
use crate::event::working::Event;
use crate::function::spec::{AddedKind, StepSpec};
use crate::key::{self, Key};

/// The `excerpt` with which a worker marks such a wait. A wait has no input, and so no other excerpt.
const COLLECTED: &str = "collected";

#[derive(Clone, Debug, Default)]
pub(super) struct CollectedSignals {
    waits: HashSet<Key>,
    /// For each of those waits, the event in which it took its signal.
    taken_at: HashMap<Key, Seq>,
    /// For each block, the event that added its last step with an effect.
    acted_at: HashMap<Key, Seq>,
}

impl CollectedSignals {
    pub(super) fn apply(&mut self, event: &Event, seq: Seq) {
        match event {
            Event::StepAdded(added) if !self.waits.is_empty() || added.spec.as_str().contains(COLLECTED) => {
                let Ok(spec) = serde_json::from_str::<StepSpec>(added.spec.as_str()) else { return };
                if spec.kind == AddedKind::Await && spec.excerpt == COLLECTED {
                    self.waits.insert(added.step.clone());
                } else if !spec.is_passive() {
                    self.acted_at.extend(key::chain(&added.step).skip(1).map(|block| (Key::from(block), seq)));
                }
            }
            Event::SignalConsumed(consumed) if self.waits.contains(&consumed.step) => {
                self.taken_at.insert(consumed.step.clone(), seq);
            }
            _ => {}
        }
    }

    /// True if the wait has collected its signal, and no block that was stopped has begun work since.
    pub(super) fn contains(&self, wait: &str, is_stopped: impl Fn(&str) -> bool) -> bool {
        let Some(taken_at) = self.taken_at.get(wait).filter(|_| !is_stopped(wait)) else { return false };
        !key::chain(wait).any(|block| is_stopped(block) && self.acted_at.get(block) > Some(taken_at))
    }
}
