//! The decisions that a paused run still makes (L10). The outcome of a race depends on the order of its results, which
//! the state forgets. So a race is decided as they arrive. Nothing is started, stopped or compensated until the resume.

use super::facts::Facts;
use super::position::Node;
use crate::event::CloseReason;
use crate::event::working::Event;
use crate::function::spec::AddedKind;
use crate::key::{self, ROOT};

impl Facts<'_> {
    /// True if the node is a race of a function, or a direct step of one.
    pub(super) fn is_in_added_race(&self, node: &Node) -> bool {
        let Node::Unit(path) = node else { return false };
        let is_race = |at: &str| self.tables.added_kind(at) == Some(AddedKind::Race);
        key::chain(path).take(2).any(is_race)
    }

    /// True if the node is a sleep or wait of a function, and its timer has fired.
    pub(super) fn is_fired_step(&self, node: &Node) -> bool {
        matches!(node, Node::Unit(path) if self.state.timer_fired(path) && self.is_timed_step(path))
    }

    /// True if the node is a block or `for` with `done_when`, or lies inside one.
    pub(super) fn is_in_race(&self, node: &Node) -> bool {
        let path = match node {
            Node::Root => ROOT,
            Node::Unit(path) | Node::EventHandler(path) => path,
            Node::End => return false,
        };
        key::chain(path).any(|at| {
            let for_each = self.step(at).and_then(|step| step.for_each.as_ref());
            for_each.is_some_and(|it| it.done_when.is_some())
                || self.block_at(at).is_some_and(|it| it.done_when.is_some())
        })
    }
}

/// True for an event that only records how a step or block has turned out.
pub(super) fn is_outcome(event: &Event) -> bool {
    match event {
        Event::StepSucceeded(_) | Event::StepFailed(_) | Event::StepSkipped(_) => true,
        Event::StepClosing(closing) => matches!(closing.reason, CloseReason::Done | CloseReason::Failed),
        _ => false,
    }
}

/// Like [`is_outcome`], but a wait also takes its signal, after the timers that were due before it.
pub(super) fn decides_added_race(event: &Event) -> bool {
    is_outcome(event) || matches!(event, Event::SignalConsumed(_) | Event::TimerFired(_))
}
