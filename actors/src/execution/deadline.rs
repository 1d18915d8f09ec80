//! Sends no forward work while a deadline around it has passed, even if its timer has not fired yet (decision 0326).
//!
//! | Work | Past a deadline of its own run | Past one that the run inherits |
//! |---|---|---|
//! | Task | The due timers fire in its place | The run pauses |
//! | Child or signal | It fails unsent, and the due timers fire first | The run has paused before deciding on it |
//!
//! A message carries its deadline, so the receiver refuses one that an outage has delayed.

use std::collections::BTreeSet;
use std::sync::Arc;

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Deadline, Message, SetDeadline};
use workflow::command::{Pause, Resume};
use workflow::internal::CollectTree;
use workflow::internal::working::{Event, Recorded, is_forward, not_sent};
use workflow::key::{self, DEADLINE, Key, ROOT};

use super::commit_batch::CommitBatch;
use super::loaded::LoadedRun;
use super::outage::timeout_started_ms;
use super::{ExecutionActorState, outbox};
use crate::context::Context;
use crate::format;
use crate::storage::table::TimerKind;
use crate::storage::{UnitRef, index};

/// A receiver accepts a message for this long after its deadline, because the sender's clock may be behind.
const CLOCK_SKEW_MS: u64 = 1_000;

fn due_ms(context: &Context, deadline: &Deadline) -> u64 {
    deadline.due_ms.saturating_add(context.pause.extension_ms(deadline.started_ms))
}

/// The resume of a restored cluster may extend a deadline, so none passes before it.
fn has_passed(context: &Context, deadline: Option<Deadline>, margin_ms: u64) -> bool {
    deadline.is_some_and(|it| {
        due_ms(context, &it).saturating_add(margin_ms) <= context.group.now_ms() && !context.pause.is_paused()
    })
}

impl LoadedRun {
    /// The earliest deadline around a unit, in this run or in its ancestors.
    fn deadline_of(&self, context: &Context, unit: &str) -> Option<Deadline> {
        let facts = self.run.facts(0);
        let own = facts.deadlines_around(unit).map(|(name, due_ms)| {
            let kind = if &*name == ROOT { TimerKind::Run } else { TimerKind::Timer };
            Deadline { due_ms, started_ms: timeout_started_ms(&self.run, kind, &name, due_ms).unwrap_or(u64::MAX) }
        });
        own.chain(self.notes.deadline.filter(|_| is_forward(unit))).min_by_key(|it| due_ms(context, it))
    }

    /// Gives a new child or signal its deadline. If that has passed, the run sends itself a failure instead.
    pub(super) fn attach_deadline(&self, context: &Context, message: &mut Message) {
        let Some(unit) = outbox::answer_to_request(message) else { return };
        let deadline = self.deadline_of(context, &unit.step);
        match &mut message.body {
            _ if has_passed(context, deadline, 0) || self.run.facts(0).has_expired(&unit.step) => {
                message.to.clone_from(&message.from);
                message.body = Some(Body::Answer(outbox::with_result(unit, Err(not_sent()))));
            }
            Some(Body::Start(start)) => start.deadline = deadline,
            Some(Body::Signal(signal)) => signal.deadline = deadline,
            _ => {}
        }
    }

    /// The messages for the earlier children whose deadline this commit may have changed.
    pub(super) fn changed_deadlines(&self, context: &Context, events: &[Recorded]) -> Vec<Message> {
        let state = self.run.state();
        let changed = events.iter().filter_map(|recorded| match &recorded.event {
            Event::TimerStarted(timer) => timer.step.strip_prefix(DEADLINE),
            Event::StepClosing(closing) if &*closing.step == ROOT => state.head.timeout_at_ms.map(|_| ROOT),
            _ => None,
        });
        // The notes hold migrations and the inherited deadline.
        let scopes = changed.chain(self.notes.is_changed.then_some(ROOT)).filter(|_| self.rows.is_some());
        let first_seq = events.first().map_or(u64::MAX, |first| first.seq);
        scopes.flat_map(|scope| self.deadlines_under(context, scope, first_seq)).collect()
    }

    /// The deadline of each running child in `scope` whose unit is older than the event `before` and is not stopped.
    pub(super) fn deadlines_under(&self, context: &Context, scope: &str, before: u64) -> Vec<Message> {
        let state = self.run.state();
        if state.is_over() || context.formats.current() < format::DEADLINES {
            return Vec::new();
        }
        // The run's deadline also covers its event handlers, which are not under the root.
        let handlers = (scope == ROOT).then(|| state.units.unresolved()).into_iter().flatten();
        let handlers = handlers.filter(|(key, _)| key::is_handler(key) && is_forward(key));
        let units = state.units.unresolved_under(scope).chain(handlers).filter(|(_, unit)| unit.since < before);
        // A run that closes without a failure lets its event handlers finish.
        let is_draining = state.closing(ROOT).is_some_and(|it| !it.reason.is_bad());
        let may_go_on = |key: &Key| {
            key::chain(key).all(|at| state.closing(at).is_none() || at == ROOT && is_draining && key::is_handler(key))
        };
        let children = outbox::children(units).filter(|(key, _)| may_go_on(key));
        let message = |(key, child): (&Key, &str)| {
            let body =
                Body::SetDeadline(SetDeadline { step: key.to_string(), deadline: self.deadline_of(context, key) });
            Message { to: child.to_owned(), from: self.run.execution_id().to_owned(), body: Some(body) }
        };
        children.map(message).collect()
    }

    /// Replaces the inherited deadline, and ends a hold without resuming the run. Returns true if there was one.
    pub(super) fn set_deadline(&mut self, deadline: Option<Deadline>) -> bool {
        self.notes.is_changed |= self.notes.deadline != deadline || self.notes.is_held_by_deadline;
        self.notes.deadline = deadline;
        std::mem::take(&mut self.notes.is_held_by_deadline)
    }
}

impl ExecutionActorState {
    pub(super) fn is_past_deadline(&self, unit: &str) -> bool {
        has_passed(&self.context, self.loaded.as_ref().and_then(|it| it.deadline_of(&self.context, unit)), 0)
    }

    /// Answers a child's start or a signal that has arrived after its deadline. Returns false for any other message.
    pub(super) fn refuse_if_late(&self, message: &Message, commit: &mut CommitBatch) -> bool {
        let deadline = match &message.body {
            Some(Body::Start(start)) => start.deadline,
            Some(Body::Signal(signal)) => signal.deadline,
            _ => None,
        };
        let unit = has_passed(&self.context, deadline, CLOCK_SKEW_MS).then(|| outbox::answer_to_request(message));
        let refusal = unit.flatten().map(|unit| outbox::with_result(unit, Err(not_sent())));
        refusal.map(|refusal| self.answer(&message.from, refusal, commit)).is_some()
    }

    /// Acts on a deadline that has passed, without waiting for the timer loop, which may have a backlog. The timers
    /// fire in order, because an earlier one can still end the step in time.
    pub(super) fn enforce_deadline(&mut self, commit: &mut CommitBatch) {
        self.hold_if_overdue(commit);
        let (now_ms, Some(loaded)) = (self.context.group.now_ms(), &self.loaded) else { return };
        let root = UnitRef { execution_id: Arc::clone(&self.id), run: loaded.number, unit: Key::root() };
        let timers = index::timers_of_run(loaded.run.state(), &root).into_iter();
        let timers = timers.map(|timer| (self.extended_due_ms(&timer), timer));
        for (_, timer) in timers.filter(|(due_ms, _)| *due_ms <= now_ms).collect_tree::<BTreeSet<_>>() {
            if self.must_proceed() || !commit.has_room() || commit.claims.is_full() {
                break;
            }
            self.fire_timer(commit, &timer);
        }
    }

    /// True if the run has only forward work, and may do none of it.
    pub(super) fn must_wait_for_parent(&self) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| {
            has_passed(&self.context, loaded.notes.deadline, 0) && loaded.run.facts(0).has_only_forward_work()
        })
    }

    /// Pauses a child whose inherited deadline has passed. Only its parent knows what must follow.
    pub(super) fn hold_if_overdue(&mut self, commit: &mut CommitBatch) {
        let is_overdue = self.loaded.as_ref().is_some_and(|it| has_passed(&self.context, it.notes.deadline, 0));
        if is_overdue && !self.is_paused() {
            let paused = self.apply_command(commit, self.context.group.now_ms(), Pause);
            self.set_held(paused.is_ok());
            paused.into_iter().for_each(|((), events)| commit.extend(events));
        }
    }

    /// Notes whether a pause ends with the deadline, or only at an operator's request.
    pub(super) fn set_held(&mut self, is_held: bool) {
        if let Some(LoadedRun { notes, .. }) = &mut self.loaded {
            notes.is_changed |= std::mem::replace(&mut notes.is_held_by_deadline, is_held) != is_held;
        }
    }

    pub(super) fn receive_deadline(&mut self, deadline: Option<Deadline>, commit: &mut CommitBatch) {
        let was_held = self.loaded.as_mut().is_some_and(|loaded| loaded.set_deadline(deadline));
        if has_passed(&self.context, deadline, 0) {
            self.set_held(was_held);
        } else if was_held {
            // A run accepts every resume.
            let _ = self.command(commit, Resume);
        }
    }
}
