//! The queue of nodes that may produce an event, in walk order.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::close::CloseProgress;
use super::position::{Node, WalkPosition};
use super::race::{decides_added_race, is_outcome};
use super::root::next_event_before_start;
use super::undo::UndoProgress;
use super::waiting::SignalMatcher;
use super::watching::WatchIndex;
use super::{Corrections, Next, Role, Walk, WalkResult};
use crate::decide::creation::NextDefinition;
use crate::decide::facts::Facts;
use crate::event::working::{Event, Recorded};
use crate::key::{self, COMPENSATE, DEADLINE, GRACE, Key};
use crate::state::delay::waits_to_start;
use crate::state::{Execution, Status};

/// The nodes of the step tree that the decider still has to visit. The queue is not stored, and is empty whenever no
/// rule applies.
#[derive(Debug, Default)]
pub(crate) struct WorkQueue {
    nodes: BTreeMap<WalkPosition, Node>,
    memo: Memo,
    visited: u64,
    corrections: Corrections,
}

/// The cost of deciding so far, as counts that do not depend on the machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DecisionCost {
    /// Nodes that were visited.
    pub visited: u64,
    /// Number of times that a waiting step was tested against a signal.
    pub asked: u64,
}

/// Cached results for closings and waits, which keep each event cheap. Rebuilt from the state when missing.
#[derive(Debug, Default)]
pub(crate) struct Memo {
    pub settling: HashMap<Key, CloseProgress>,
    pub undoing: HashMap<Key, UndoProgress>,
    pub waiting: SignalMatcher,
    pub watching: WatchIndex,
    /// Steps whose call a migration has changed. Unlike the caches, these come from the run's annotations.
    pub revised_steps: BTreeSet<String>,
}

impl WorkQueue {
    /// A queue of all open nodes. With `corrections`, a replay can select the behaviour of an earlier release.
    pub(crate) fn of_everything(facts: &Facts<'_>, corrections: Corrections) -> Self {
        let memo = Memo { waiting: SignalMatcher::new(corrections), ..Memo::default() };
        let mut work_queue = WorkQueue { memo, corrections, ..WorkQueue::default() };
        work_queue.add_everything(facts);
        work_queue
    }

    pub(crate) fn with_revised_steps(mut self, steps: BTreeSet<String>) -> Self {
        self.memo.revised_steps = steps;
        self
    }

    pub(crate) fn revised_steps(&self) -> &BTreeSet<String> {
        &self.memo.revised_steps
    }

    /// Returns the next event, or `None` if no rule applies. The caller must apply the event to the state and pass it
    /// to [`note`](Self::note).
    pub(crate) fn next(&mut self, facts: Facts<'_>) -> Option<Event> {
        self.next_with(facts, None)
    }

    pub(crate) fn next_with(&mut self, facts: Facts<'_>, next_definition: Option<&NextDefinition>) -> Option<Event> {
        let is_paused = facts.state.head.paused && !facts.state.head.force;
        if is_paused && facts.rules >= 3 && !facts.state.is_over() && !waits_to_start(facts.state) {
            return self.next_in_pause(facts);
        }
        if is_paused || facts.state.is_over() {
            self.nodes.clear();
            return None;
        }
        if waits_to_start(facts.state) {
            self.nodes.clear();
            return next_event_before_start(facts.state);
        }
        while let Some((place, node)) = self.nodes.first_key_value() {
            let (place, node) = (place.clone(), node.clone());
            self.visited += 1;
            let mut walk = Walk { facts, memo: &mut self.memo, corrections: self.corrections, next_definition };
            match walk.visit(&node) {
                Err(Next(event)) => return Some(*event),
                Ok(follow_up) => {
                    self.nodes.remove(&place);
                    if let Some(node) = follow_up {
                        self.add(&facts, node);
                    }
                }
            }
        }
        None
    }

    /// The next outcome of a race or a function's timer. Other events wait for the resume, which queues their nodes.
    fn next_in_pause(&mut self, facts: Facts<'_>) -> Option<Event> {
        while let Some((_, node)) = self.nodes.first_key_value() {
            let node = node.clone();
            let is_added = facts.is_in_added_race(&node) || facts.is_fired_step(&node);
            let event = (is_added || facts.is_in_race(&node)).then(|| self.decide_at(facts, &node)).flatten();
            if let Some(outcome) = event.filter(if is_added { decides_added_race } else { is_outcome }) {
                return Some(outcome);
            }
            self.nodes.pop_first();
        }
        None
    }

    /// The event that `node` produces by itself, wherever it is in the walk.
    pub(super) fn decide_at(&mut self, facts: Facts<'_>, node: &Node) -> Option<Event> {
        let mut walk = Walk { facts, memo: &mut self.memo, corrections: self.corrections, next_definition: None };
        walk.visit(node).err().map(|Next(event)| *event)
    }

    /// Like [`note`](Self::note), for a caller that uses only [`decide_at`](Self::decide_at).
    pub(super) fn note_without_queuing(&mut self, facts: &Facts<'_>, recorded: &Recorded) {
        self.note(facts, recorded);
        self.nodes.clear();
    }

    /// True if there is nothing left to visit.
    #[must_use]
    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The cost so far.
    #[must_use]
    pub(crate) fn work(&self) -> DecisionCost {
        DecisionCost { visited: self.visited, asked: self.memo.waiting.asked() }
    }

    /// Queues every node that `recorded` can affect. `facts` already includes the event.
    pub(crate) fn note(&mut self, facts: &Facts<'_>, recorded: &Recorded) {
        if waits_to_start(facts.state) {
            return self.add(facts, Node::Root);
        }
        self.memo.note(facts.state, &recorded.event);
        for wait in self.memo.waiting.note(facts, recorded) {
            self.add(facts, Node::of(&wait));
        }
        match &recorded.event {
            Event::WorkflowStarted(_) | Event::WorkflowResumed(_) | Event::WorkflowRedriven(_) => {
                self.memo.settling.clear();
                self.memo.undoing.clear();
                self.add_everything(facts);
            }
            Event::SignalReceived(_) | Event::CancelRequested(_) | Event::WorkflowTimeoutReached(_) => {
                self.add(facts, Node::Root);
            }
            Event::SignalReturned(e) => {
                self.add(facts, Node::Root);
                self.add_around(facts, &e.step);
            }
            Event::CompensationFailed(e) => self.add_undo(facts, &e.step),
            Event::HandlerStarted(e) => self.add_block(facts, &e.step),
            Event::HandlerFinished(_) => {
                self.add(facts, Node::Root);
                self.add(facts, Node::End);
            }
            event => self.note_step(facts, event),
        }
        if facts.definition.watches_elsewhere {
            self.add(facts, Node::Root);
            for watcher in self.memo.watching.note(facts, &recorded.event) {
                self.add(facts, Node::of(&watcher));
            }
        }
    }

    fn note_step(&mut self, facts: &Facts<'_>, event: &Event) {
        let Some(name) = event.step() else { return };
        let key = name.strip_prefix(DEADLINE).or_else(|| name.strip_prefix(GRACE)).unwrap_or(name);
        if let Some(undone) = key.strip_prefix(COMPENSATE) {
            return self.add_undo(facts, undone);
        }
        self.add_around(facts, key);
        match event {
            Event::StepClosing(_) if key.is_empty() => self.add_event_handlers(facts),
            Event::StepOpened(_) => {
                let path = facts.instance(key);
                self.add_block(facts, &path);
            }
            Event::StepSucceeded(_) | Event::StepSkipped(_) | Event::StepFailed(_) => self.add_dependents(facts, key),
            _ => {}
        }
    }

    /// Queues all open nodes. This is needed when a run starts or resumes, and when the queue has to be rebuilt.
    pub(crate) fn add_everything(&mut self, facts: &Facts<'_>) {
        self.memo.waiting.forget();
        self.memo.watching.forget();
        self.add_block(facts, "");
        self.add(facts, Node::End);
        for (handler, _) in facts.state.handlers.iter().filter(|(_, handler)| !handler.done) {
            self.add_block(facts, handler);
        }
        for (key, unit) in facts.state.units.unresolved() {
            match key.strip_prefix(COMPENSATE) {
                Some(undone) => self.add_undo(facts, undone),
                None if unit.status == Status::Open => self.add_block(facts, &facts.instance(key)),
                None => self.add(facts, Node::of(key)),
            }
        }
    }

    fn add(&mut self, facts: &Facts<'_>, node: Node) {
        if let Some(place) = node.place(facts) {
            self.nodes.insert(place, node);
        }
    }

    /// Queues the node of `key` and its ancestors.
    fn add_around(&mut self, facts: &Facts<'_>, key: &str) {
        for at in key::chain(key) {
            self.add(facts, Node::of(at));
        }
    }

    /// Queues an opened block and its steps.
    fn add_block(&mut self, facts: &Facts<'_>, path: &str) {
        self.add(facts, Node::of(path));
        let is_instance = path.is_empty() || key::is_handler_path(path) || facts.role(path) == Role::Steps;
        let Some(block) = facts.block_at(path).filter(|_| is_instance) else { return };
        if block.steps.is_empty() && facts.function(path).is_some() {
            let unstarted = facts.tables.added_to(path).filter(|key| facts.unit(key).is_none());
            unstarted.for_each(|key| self.add(facts, Node::Unit(key)));
        }
        for step in &block.steps {
            self.add(facts, Node::Unit(key::join(path, &facts.definition.step(*step).id)));
        }
    }

    /// Queues the dependants of the step at `key`.
    fn add_dependents(&mut self, facts: &Facts<'_>, key: &str) {
        let Some(step) = facts.step(key) else { return };
        if key::step_of(key).len() == key.len() {
            for dependent in &step.dependents {
                let dependent = key::join(key::parent(key), &facts.definition.step(*dependent).id);
                if facts.is_kept_dependent(&dependent) {
                    return self.add_everything(facts);
                }
                self.add(facts, Node::Unit(dependent));
            }
        }
    }

    /// Queues the closing block or step that is compensating the unit `undone`, and that block's ancestors.
    fn add_undo(&mut self, facts: &Facts<'_>, undone: &str) {
        if let Some(undo) = facts.state.undos.get(undone) {
            self.add_around(facts, &undo.closing);
        }
    }

    fn add_event_handlers(&mut self, facts: &Facts<'_>) {
        for (handler, _) in facts.state.handlers.iter().filter(|(_, handler)| !handler.done) {
            self.add(facts, Node::of(handler));
        }
    }
}

impl Facts<'_> {
    /// The next event, found by a full walk over all open nodes. It is slow, but needs no existing queue.
    #[must_use]
    pub fn next_event(self) -> Option<Event> {
        WorkQueue::of_everything(&self, Corrections::Applied).next(self)
    }
}

impl Memo {
    fn note(&mut self, state: &Execution, event: &Event) {
        if self.settling.is_empty() && self.undoing.is_empty() {
            return;
        }
        if let Event::TimerFired(e) = event
            && e.step.starts_with(GRACE)
        {
            self.settling.values_mut().for_each(CloseProgress::touch_all);
        }
        let Some(step) = event.step() else { return };
        let undone = match event {
            Event::CompensationFailed(e) => Some(&*e.step),
            _ => step.strip_prefix(COMPENSATE),
        };
        if let Some(undone) = undone {
            let Some(closing) = state.undos.get(undone).map(|undo| undo.closing.clone()) else { return };
            if let Some(undoing) = self.undoing.get_mut(&closing) {
                undoing.touch(undone);
            }
            for at in key::chain(&closing) {
                if let Some(settling) = self.settling.get_mut(at) {
                    settling.touch_undo(&closing);
                }
            }
            return;
        }
        if let Event::CompensationStarted(e) = event {
            self.undoing.remove(&*e.step);
        }
        for at in key::chain(step) {
            if let Some(settling) = self.settling.get_mut(at) {
                settling.touch(step);
            }
        }
    }
}

impl Walk<'_> {
    /// Visits `node`, which may produce an event or name the next node to visit.
    fn visit(&mut self, node: &Node) -> WalkResult<Option<Node>> {
        match node {
            Node::Root => self.visit_root(),
            Node::Unit(key) => self.visit_unit(key),
            Node::EventHandler(handler) => self.visit_event_handler(handler).map(|()| None),
            Node::End => self.visit_end().map(|()| None),
        }
    }
}
