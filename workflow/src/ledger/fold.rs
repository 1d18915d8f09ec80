//! Collects from a history what its ledger needs.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::collected::CollectedSignals;
use super::scopes::Scopes;
use super::signals::{is_redelivery, repeated_item};
use super::stored_notes;
use super::{Handover, Item, ItemKind, Ledger, Note, Receiver, Resolution};
use crate::decide::facts::Facts;
use crate::definition::extras::LoadedDefinition;
use crate::event::working::{Event, Recorded, StepScheduled};
use crate::event::{RedriveAction, ResultKind, Seq, TaskError};
use crate::function::{is_activation, unhandled_wait};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::limit_cancel::is_by_limit;
use crate::state::RowError;
use crate::state::RunStatus;
use crate::state::rows::ReadRows;
use crate::state::run_state::RunState;

/// The place of an event or a note in a run. A note follows the event with its `seq`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    pub(super) seq: Seq,
    pub(super) is_note: bool,
    pub(super) at_ms: u64,
}

impl Moment {
    pub(super) fn revision(self) -> u64 {
        2 * self.seq + u64::from(self.is_note)
    }
}

/// The events of one idempotency key.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) unit: Key,
    pub(super) idempotency_key: String,
    pub(super) receiver: Receiver,
    pub(super) first_seq: Seq,
    pub(super) last: Moment,
    pub(super) first_sent: Option<Moment>,
    pub(super) is_in_flight: bool,
    /// An attempt has ended with an unknown outcome.
    pub(super) has_doubt: bool,
    /// The last attempt was a child that failed, and left work that its step would have compensated.
    pub(super) has_left_work: bool,
    /// The first success that its receiver reported, even if that came too late for the run.
    pub(super) reported: Option<Moment>,
    /// The run has taken it as a success.
    pub(super) is_accepted: bool,
    pub(super) is_resolved_by_hand: bool,
    pub(super) ended: Option<Moment>,
}

/// A compensation that became due.
#[derive(Clone, Debug)]
pub(super) struct Undo {
    pub(super) due_seq: Seq,
    pub(super) is_done: bool,
    /// The time and the error code of its failure.
    pub(super) failure: Option<(Moment, String)>,
}

#[derive(Clone, Debug)]
pub(super) struct Signal {
    pub(super) name: String,
    pub(super) received_at_ms: u64,
    pub(super) receiver: Option<Key>,
    pub(super) is_redelivery: bool,
    /// True if it arrived while the run was ending, for a function in an end handler.
    pub(super) is_for_end_handler: bool,
}

/// The fold of one run. Apply its events in order, then [`finish`](Self::finish) it.
#[derive(Clone, Debug, Default)]
pub struct LedgerFold {
    pub(super) requests: Vec<Request>,
    /// The index of each unit's newest request.
    pub(super) by_unit: HashMap<Key, usize>,
    /// The index of each request of an event handler, by its key. A signal that is delivered again repeats the key.
    by_handler_key: HashMap<String, usize>,
    /// The index of the request of each dispatch, by its sequence number.
    by_dispatch: HashMap<Seq, usize>,
    /// The children whose start was refused.
    refused_children: HashSet<String>,
    pub(super) undos: BTreeMap<Key, Undo>,
    pub(super) signals: BTreeMap<Seq, Signal>,
    pub(super) collected: CollectedSignals,
    /// The place of the next signal that would be carried from the last run. Those directly follow the first event.
    pub(super) next_carried: Option<Seq>,
    /// The last signal that a lost cluster may have had too.
    pub(super) last_repeated_signal: Option<Moment>,
    /// The waits whose signals an SDK has reported as unhandled.
    pub(super) unhandled: HashMap<Key, Moment>,
    /// True if a function of the run awaits signals, under rules 3.
    pub(super) has_listening_function: bool,
    pub(super) scopes: Scopes,
    /// The end handlers that were started after a failure, a cancel or a timeout.
    pub(super) failure_handlers: Vec<Key>,
    /// The number of those that ran before the last redrive of the whole run.
    pub(super) earlier_handlers: usize,
    pub(super) has_started: bool,
    pub(super) is_forced: bool,
    pub(super) is_cancelled_by_limit: bool,
    is_rerun: bool,
    pub(super) status: RunStatus,
    pub(super) last: Moment,
}

impl LedgerFold {
    /// The fold of these events.
    #[must_use]
    pub fn of(history: &[Recorded]) -> Self {
        let mut fold = Self::default();
        history.iter().for_each(|recorded| fold.apply(recorded));
        fold
    }

    /// Takes the next event. It needs no large payloads.
    pub fn apply(&mut self, recorded: &Recorded) {
        self.last = Moment { seq: recorded.seq, is_note: false, at_ms: recorded.timestamp_ms };
        match &recorded.event {
            Event::StepScheduled(event) if !is_activation(&event.step) => self.schedule(event),
            event => self.apply_to_request(event),
        }
        self.apply_to_run(&recorded.event);
        self.collected.apply(&recorded.event, recorded.seq);
        self.scopes.apply(&recorded.event, recorded.seq, recorded.timestamp_ms);
    }

    /// Notes that the run is a rerun, which its history does not show.
    pub fn set_rerun(&mut self) {
        self.is_rerun = true;
    }

    /// Takes an event that a command would write next.
    pub(crate) fn assume(&mut self, event: Event) {
        self.apply(&Recorded { seq: self.last.seq + 1, timestamp_ms: self.last.at_ms, event });
    }

    fn schedule(&mut self, event: &StepScheduled) {
        let is_same = |index: &usize| self.requests[*index].idempotency_key == event.idempotency_key;
        let index = self.by_unit.get(&event.step).copied().filter(is_same).unwrap_or_else(|| self.add_unit(event));
        let request = &mut self.requests[index];
        request.last = self.last;
        request.has_left_work = false;
        if let (Receiver::Children(ids), Some(child)) = (&mut request.receiver, &event.child)
            && ids.last() != Some(&child.id)
        {
            ids.push(child.id.clone());
        }
        if event.child.is_some() || event.signal.is_some() {
            request.send(self.last);
        }
    }

    /// Returns the index of the unit's request.
    fn add_unit(&mut self, event: &StepScheduled) -> usize {
        let mut index = self.requests.len();
        if key::is_handler(&event.step) {
            index = *self.by_handler_key.entry(event.idempotency_key.clone()).or_insert(index);
        }
        match self.requests.get_mut(index) {
            Some(earlier) => (earlier.unit, earlier.ended) = (event.step.clone(), None),
            None => self.requests.push(Request::new(event, self.last)),
        }
        self.by_unit.insert(event.step.clone(), index);
        index
    }

    fn apply_to_request(&mut self, event: &Event) {
        let Some(&index) = event.step().and_then(|unit| self.by_unit.get(unit)) else { return };
        let request = &mut self.requests[index];
        match event {
            Event::StepDispatched(_) => {
                self.by_dispatch.insert(self.last.seq, index);
                request.send(self.last);
            }
            Event::StepAttemptFailed(event) => {
                request.is_in_flight = false;
                request.has_doubt |= event.unknown;
                request.has_left_work = request.is_child() && event.error.has_left_work();
                self.refused_children.extend(request.refused_child(&event.error));
            }
            Event::StepAttemptUncertain(_) => {
                request.is_in_flight = false;
                request.has_doubt = true;
            }
            Event::StaleResultIgnored(event) if event.outcome == ResultKind::Success => request.report(self.last),
            // With `on_deadline: continue`, a step succeeds without a result.
            Event::StepSucceeded(event) if request.is_resolved_by_hand || !self.scopes.is_closing(&event.step) => {
                request.accept(self.last);
            }
            Event::StepSucceeded(_) | Event::StepFailed(_) | Event::StepCancelled(_) => request.give_up(self.last),
            _ => return,
        }
        request.last = self.last;
    }

    fn apply_to_run(&mut self, event: &Event) {
        match event {
            Event::WorkflowCreated(event) if event.run > 1 => self.next_carried = Some(self.last.seq + 1),
            Event::WorkflowStarted(_) => self.has_started = true,
            Event::StepScheduled(event) => self.has_listening_function |= event.orders_results == Some(true),
            Event::CancelRequested(event) => {
                self.is_forced |= event.force;
                self.is_cancelled_by_limit |= is_by_limit(&event.reason);
            }
            Event::WorkflowCompleted(_) => self.status = RunStatus::Completed,
            Event::WorkflowFailed(_) => self.status = RunStatus::Failed,
            Event::WorkflowCancelled(_) => self.status = RunStatus::Cancelled,
            Event::WorkflowTimedOut(_) => self.status = RunStatus::TimedOut,
            Event::WorkflowContinuedAsNew(_) => self.status = RunStatus::Continued,
            Event::WorkflowRedriven(event) => self.redrive(&event.steps, event.action),
            Event::SignalReceived(event) => {
                let signal = Signal {
                    name: event.signal.clone(),
                    received_at_ms: self.last.at_ms,
                    receiver: None,
                    is_redelivery: is_redelivery(event.dedup_id.as_deref()),
                    is_for_end_handler: self.scopes.is_closing(ROOT),
                };
                if self.next_carried == Some(self.last.seq) {
                    self.next_carried = Some(self.last.seq + 1);
                } else if event.arrived_at_ms.is_some() {
                    self.last_repeated_signal = Some(self.last);
                }
                self.signals.insert(self.last.seq, signal);
            }
            Event::SignalConsumed(event) => self.take_signal(Some(event.signal_seq), &event.step),
            Event::SignalReturned(event) => {
                self.signals.entry(event.signal_seq).and_modify(|signal| signal.receiver = None);
            }
            Event::StepAdded(event) => self.unhandled.extend(unhandled_wait(event).map(|wait| (wait, self.last))),
            Event::HandlerStarted(event) => {
                self.take_signal(key::signal_of_handler(&event.step), &event.step);
                self.failure_handlers.extend(event.failure.as_ref().map(|_| event.step.clone()));
            }
            event => self.apply_to_undos(event),
        }
    }

    fn apply_to_undos(&mut self, event: &Event) {
        match event {
            Event::CompensationStarted(event) => {
                let undo = Undo { due_seq: self.last.seq, is_done: false, failure: None };
                self.undos.extend(event.steps.iter().map(|step| (step.clone(), undo.clone())));
            }
            Event::CompensationFailed(event) => {
                if let Some(undo) = self.undos.get_mut(&event.step) {
                    undo.failure = Some((self.last, event.error.code.clone()));
                }
            }
            Event::StepSucceeded(event) => {
                if let Some(undo) = event.step.strip_prefix(COMPENSATE).and_then(|step| self.undos.get_mut(step)) {
                    undo.is_done = true;
                }
            }
            _ => {}
        }
    }

    fn redrive(&mut self, steps: &[Key], action: RedriveAction) {
        if std::mem::take(&mut self.status) != RunStatus::Running {
            self.scopes.reopen_run();
            self.earlier_handlers = self.failure_handlers.len();
        }
        for index in steps.iter().filter_map(|step| self.by_unit.get(step)) {
            self.requests[*index].ended = None;
            self.requests[*index].is_resolved_by_hand = action == RedriveAction::Resolve;
        }
    }

    fn take_signal(&mut self, seq: Option<Seq>, receiver: &Key) {
        if let Some(signal) = seq.and_then(|seq| self.signals.get_mut(&seq)) {
            signal.receiver = Some(receiver.clone());
        }
    }

    /// The id of every child that a unit has asked for, under any of its idempotency keys, oldest first.
    pub(crate) fn children(&self) -> impl Iterator<Item = (&Key, &String)> {
        self.requests.iter().flat_map(|request| request.receiver.children().iter().map(|id| (&request.unit, id)))
    }

    pub(crate) fn was_refused(&self, child: &str) -> bool {
        self.refused_children.contains(child)
    }

    pub(super) fn is_over(&self) -> bool {
        self.status != RunStatus::Running
    }

    /// The ledger after the events so far. `has_compensation` is called only after a forced cancel.
    #[must_use]
    pub fn finish(
        mut self,
        notes: &[Note],
        handover: Option<&Handover>,
        has_compensation: &dyn Fn(&str) -> bool,
    ) -> Ledger {
        let mut closed = HashMap::new();
        for note in notes {
            match note {
                Note::Closed { item, revision, resolution } => drop(closed.insert((&**item, *revision), resolution)),
                &Note::LateSuccess { dispatch, after, at_ms } => {
                    if let Some(index) = self.by_dispatch.get(&dispatch) {
                        self.requests[*index].report(Moment { seq: after, is_note: true, at_ms });
                    }
                }
            }
        }
        let mut ledger = Ledger::default();
        self.add_effects(&mut ledger, handover, has_compensation);
        self.add_signals(&mut ledger);
        ledger.items.extend(self.last_repeated_signal.map(repeated_item));
        let resolution = handover.map(|handover| Resolution::HandedOver(handover.to.clone()));
        let of_run = Vec::from_iter(self.failed_handler_items(&mut ledger).into_iter().chain(self.outcome_item()));
        ledger.items.extend(of_run.into_iter().map(|item| Item { resolution: resolution.clone(), ..item }));
        for item in &mut ledger.items {
            let noted = closed.get(&(&*item.name(), item.revision)).map(|resolution| Resolution::clone(resolution));
            item.resolution = noted.or(item.resolution.take());
        }
        ledger.items.sort_by_key(|item| item.revision);
        ledger.show_handovers();
        ledger
    }

    /// Like [`finish`](Self::finish), with the notes and the added steps in `rows`. Only a run that was cancelled by
    /// force needs its `definition`.
    ///
    /// # Errors
    /// A row cannot be read.
    pub fn finish_stored(
        self,
        rows: &Arc<dyn ReadRows>,
        handover: Option<&Handover>,
        definition: Option<&LoadedDefinition>,
    ) -> Result<Ledger, RowError> {
        let state = RunState::asleep(rows)?.unwrap_or_default();
        let has_compensation =
            |scope: &str| definition.is_some_and(|it| Facts::new(it, &state, "", 0).compensation(scope).is_some());
        Ok(self.finish(&stored_notes(rows)?, handover, &has_compensation))
    }

    fn outcome_item(&self) -> Option<Item> {
        let (kind, message) = match self.status {
            RunStatus::Failed => (ItemKind::Failure, "The run failed"),
            RunStatus::TimedOut => (ItemKind::Failure, "The run timed out"),
            RunStatus::Cancelled if self.is_rerun => {
                (ItemKind::CancelledRerun, "The rerun was cancelled before it finished the work of its origin")
            }
            _ => return None,
        };
        Some(Item::new(kind, &Key::root(), self.last, message.to_owned()))
    }
}

impl Request {
    fn new(event: &StepScheduled, at: Moment) -> Self {
        let receiver = match (&event.queue, &event.child, &event.signal) {
            (Some(queue), ..) => Receiver::Task(queue.task.clone()),
            (_, Some(_), _) => Receiver::Children(Vec::new()),
            (.., Some(signal)) => Receiver::Signal(signal.execution.clone()),
            _ => Receiver::Kept,
        };
        Self {
            unit: event.step.clone(),
            idempotency_key: event.idempotency_key.clone(),
            first_seq: at.seq,
            last: at,
            first_sent: (receiver == Receiver::Kept).then_some(at),
            receiver,
            is_in_flight: false,
            has_doubt: false,
            has_left_work: false,
            reported: None,
            is_accepted: false,
            is_resolved_by_hand: false,
            ended: None,
        }
    }

    pub(super) fn is_child(&self) -> bool {
        matches!(self.receiver, Receiver::Children(_))
    }

    /// The newest child, if `error` says that it never started.
    fn refused_child(&self, error: &TaskError) -> Option<String> {
        self.receiver.children().last().filter(|id| error.is_refusal_by(id)).cloned()
    }

    fn send(&mut self, at: Moment) {
        self.first_sent.get_or_insert(at);
        self.is_in_flight = true;
    }

    fn report(&mut self, at: Moment) {
        self.reported = Some(self.reported.map_or(at, |first| first.min(at)));
        self.last = self.last.max(at);
    }

    fn accept(&mut self, at: Moment) {
        if !self.is_resolved_by_hand {
            self.report(at);
        }
        self.is_in_flight = false;
        self.is_accepted = true;
        self.ended = Some(at);
    }

    fn give_up(&mut self, at: Moment) {
        self.has_doubt |= std::mem::take(&mut self.is_in_flight);
        self.ended = Some(at);
    }
}

impl Item {
    pub(super) fn new(kind: ItemKind, unit: &Key, since: Moment, message: String) -> Self {
        Self {
            kind,
            unit: unit.clone(),
            scope: unit.clone(),
            signal: None,
            message,
            since_ms: since.at_ms,
            revision: since.revision(),
            resolution: None,
        }
    }
}
