//! The state of each request, and the items that follow from it.

use std::collections::{BTreeMap, HashMap};

use super::fold::{LedgerFold, Moment, Request, Undo};
use super::scopes::Stop;
use super::{EffectRow, EffectState, Handover, Item, ItemKind, Ledger, Receiver, Resolution};
use crate::key::{self, COMPENSATE, Key};

impl Request {
    /// The state according to its own results.
    fn own_state(&self) -> EffectState {
        if self.is_accepted || self.reported.is_some() {
            EffectState::InEffect
        } else if self.has_doubt || self.is_in_flight || self.has_left_work {
            EffectState::InDoubt
        } else if self.first_sent.is_some() {
            EffectState::Refused
        } else {
            EffectState::NotSent
        }
    }

    fn is_running_child(&self) -> bool {
        self.is_child() && self.is_in_flight
    }

    fn may_have_happened(&self) -> bool {
        matches!(self.own_state(), EffectState::InEffect | EffectState::InDoubt)
    }
}

impl LedgerFold {
    pub(super) fn add_effects(
        &self,
        ledger: &mut Ledger,
        handover: Option<&Handover>,
        has_compensation: &dyn Fn(&str) -> bool,
    ) {
        let last_handler_effect = self.last_failure_handler_effect();
        let owner = |unit: &str| handover.filter(|it| it.units.contains(unit)).map(|it| it.to.clone());
        // The compensations that did not succeed, each with the owner of all that it should have undone.
        let mut failed_undos: BTreeMap<Key, Option<String>> = BTreeMap::new();
        for request in &self.requests {
            let mut row = self.row(request, last_handler_effect);
            let item = self.item(request, &row, &mut ledger.is_pending);
            let abandoned = self.abandoned_undo(&row, has_compensation);
            let origin = handover.filter(|it| it.is_release && row.receiver == Receiver::Kept);
            row.owner = origin.map(|it| it.to.clone()).or_else(|| owner(&row.unit));
            if let Some(scope) = abandoned {
                row.state = EffectState::UndoFailed;
                let common = failed_undos.entry(scope).or_insert_with(|| row.owner.clone());
                common.take_if(|_| row.owner.is_none());
            }
            let resolution = row.owner.clone().map(Resolution::HandedOver);
            ledger.items.extend(item.map(|item| Item { resolution, ..item }));
            ledger.effects.push(row);
        }
        for (scope, _) in self.undos.iter().filter(|(_, undo)| self.has_failed(undo)) {
            failed_undos.entry(scope.clone()).or_insert_with(|| owner(scope));
        }
        for (scope, owner) in failed_undos {
            let (since, end) = match self.undos.get(&scope).and_then(|undo| undo.failure.as_ref()) {
                Some((at, code)) => (*at, format!("failed with {code}")),
                None if self.by_unit.get(&scope).is_some_and(|index| self.requests[*index].is_running_child()) => {
                    (self.last, "was abandoned by a forced cancel, and its child may have completed".to_owned())
                }
                None => (self.last, "was abandoned by a forced cancel".to_owned()),
            };
            let item = Item::new(ItemKind::FailedUndo, &scope, since, format!("The compensation of {scope} {end}"));
            ledger.items.push(Item { resolution: owner.map(Resolution::HandedOver), ..item });
        }
    }

    /// An end handler may be a refund, so its failure counts as a failed undo while other work is in force.
    pub(super) fn failed_handler_items(&self, ledger: &mut Ledger) -> Vec<Item> {
        let is_exposed = |row: &EffectRow| row.may_be_in_force && row.is_in_rollback && row.compensated_as.is_none();
        let handlers = self.failure_handlers[self.earlier_handlers..].iter();
        let failed = Vec::from_iter(handlers.filter_map(|handler| Some((handler, self.scopes.stop_of(handler)?))));
        ledger.is_pending |= !failed.is_empty() && !self.is_over();
        if failed.is_empty() || !self.is_over() || !ledger.effects.iter().any(is_exposed) {
            return Vec::new();
        }
        let item = |(handler, stop): (&Key, Stop)| {
            let message = format!("The handler {handler} did not succeed, and earlier work may still be in effect");
            Item::new(
                ItemKind::FailedUndo,
                handler,
                Moment { seq: stop.seq, is_note: false, at_ms: stop.at_ms },
                message,
            )
        };
        failed.into_iter().map(item).collect()
    }

    fn has_failed(&self, undo: &Undo) -> bool {
        !undo.is_done && (undo.failure.is_some() || self.is_over())
    }

    /// The innermost compensation that became due for a request. That of a block stands for all work inside it.
    fn undo_of(&self, request: &Request) -> Option<(&Key, &Undo)> {
        let undos = key::chain(&request.unit).filter_map(|scope| self.undos.get_key_value(scope));
        undos.filter(|_| !key::is_undo(&request.unit)).find(|(_, undo)| undo.due_seq > request.first_seq)
    }

    /// The time of a success that arrived after the compensation of `scope` was sent. The receiver may have seen the
    /// compensation first, when there was nothing to undo.
    fn success_after_undo(&self, request: &Request, scope: &str) -> Option<Moment> {
        let undo = self.by_unit.get(&*format!("{COMPENSATE}{scope}")).map(|index| &self.requests[*index])?;
        request.reported.filter(|reported| undo.first_sent.is_some_and(|sent| sent < *reported))
    }

    fn last_failure_handler_effect(&self) -> Option<Moment> {
        let is_in_handler =
            |request: &&Request| self.failure_handlers.iter().any(|it| key::is_under(&request.unit, it));
        // A child that failed may have done its work all the same.
        let has_effect = |request: &&Request| request.may_have_happened() || request.is_child();
        self.requests.iter().filter(is_in_handler).filter(has_effect).filter_map(|request| request.first_sent).max()
    }

    fn row(&self, request: &Request, last_handler_effect: Option<Moment>) -> EffectRow {
        let undo = self.undo_of(request).filter(|_| request.may_have_happened());
        let is_undone =
            undo.is_some_and(|(scope, undo)| undo.is_done && self.success_after_undo(request, scope).is_none());
        let may_be_in_force = request.may_have_happened() && !is_undone;
        let handler = key::segments(&request.unit).next().filter(|top| key::is_handler(top));
        let is_main_work = handler.is_none() && !key::is_undo(&request.unit);
        let state = match undo {
            _ if is_undone => EffectState::Undone,
            Some((_, undo)) if self.has_failed(undo) => EffectState::UndoFailed,
            None if may_be_in_force && is_main_work && request.first_sent < last_handler_effect => {
                EffectState::PossiblyUndone
            }
            _ => request.own_state(),
        };
        EffectRow {
            unit: request.unit.clone(),
            idempotency_key: request.idempotency_key.clone(),
            receiver: request.receiver.clone(),
            state,
            may_be_in_force,
            is_in_rollback: is_main_work || handler.is_some_and(|handler| self.scopes.is_open(handler)),
            is_resolved_by_hand: request.is_resolved_by_hand,
            compensated_as: undo.map(|(scope, _)| scope.clone()),
            owner: None,
            updated_at_ms: request.last.at_ms,
        }
    }

    /// The doubt or the late success of a request. A compensation that fails is an item of the work that it undoes.
    fn item(&self, request: &Request, row: &EffectRow, is_pending: &mut bool) -> Option<Item> {
        let unit = &request.unit;
        let undo = row.compensated_as.as_ref().and_then(|scope| Some((scope, self.undos.get(scope)?)));
        // If the compensation has failed, their order does not matter, and the doubt stays.
        let working_undo = undo.filter(|(_, undo)| !self.has_failed(undo));
        if let Some(reported) = working_undo.and_then(|(scope, _)| self.success_after_undo(request, scope)) {
            let message = format!("Step {unit} succeeded after its compensation was sent");
            return Some(Item::new(ItemKind::LateSuccess, unit, reported, message));
        }
        // A forced cancel leaves units in flight. A child among them reports its own items.
        let is_left = self.is_over() && (!request.is_running_child() || request.has_doubt);
        *is_pending |= request.has_left_work && request.ended.is_none() && !self.is_over();
        let ended = request.ended.or(is_left.then_some(self.last))?;
        if request.is_accepted || !row.may_be_in_force || key::is_undo(unit) {
            return None;
        }
        let may_be_undone = match undo {
            Some((_, undo)) => !self.has_failed(undo),
            None => !self.is_over() && key::chain(unit).any(|scope| self.scopes.is_closing(scope)),
        };
        *is_pending |= may_be_undone;
        let verb = if request.reported.is_some() { "took effect too late" } else { "may have taken effect" };
        let since = request.reported.map_or(ended, |reported| reported.max(ended));
        let message = format!("Step {unit} {verb}, and was not undone");
        (!may_be_undone).then(|| Item::new(ItemKind::Doubt, unit, since, message))
    }

    /// The unit or block whose compensation an ordinary cancel would have run for this request. A running child
    /// counts too, because it may complete before the cancel reaches it.
    fn abandoned_undo(&self, row: &EffectRow, has_compensation: &dyn Fn(&str) -> bool) -> Option<Key> {
        let is_abandoned = self.is_forced && self.is_over() && self.has_started;
        is_abandoned.then(|| row.pending_compensation(has_compensation)).flatten()
    }
}

impl EffectRow {
    /// The unit or block whose compensation would undo this effect if the run failed now.
    #[must_use]
    pub fn pending_compensation(&self, has_compensation: &dyn Fn(&str) -> bool) -> Option<Key> {
        let is_exposed = self.may_be_in_force && self.is_in_rollback && self.compensated_as.is_none();
        key::chain(&self.unit).filter(|_| is_exposed).find(|scope| has_compensation(scope)).map(Key::from)
    }

    /// True if a compensation became due for it, or an end handler may have undone it.
    #[must_use]
    pub fn may_be_undone(&self) -> bool {
        self.compensated_as.is_some() || self.state == EffectState::PossiblyUndone
    }

    /// The ids of the children that it has started.
    #[must_use]
    pub fn children(&self) -> &[String] {
        self.receiver.children()
    }
}

impl Ledger {
    /// Gives the rows that another execution owns their state. An item that was handed over takes its rows with it.
    pub(super) fn show_handovers(&mut self) {
        let owners = self.items.iter().filter_map(|item| match &item.resolution {
            Some(Resolution::HandedOver(owner)) if item.signal.is_none() && !item.unit.is_empty() => {
                Some((&*item.unit, owner))
            }
            _ => None,
        });
        let owners: HashMap<&str, &String> = owners.collect();
        for row in self.effects.iter_mut().filter(|row| row.may_be_in_force) {
            let of_item =
                || key::chain(&row.unit).find_map(|scope| owners.get(scope)).map(|owner| String::clone(owner));
            row.owner = row.owner.take().or_else(of_item);
            if row.owner.is_some() {
                row.state = EffectState::HandedOver;
            }
        }
    }
}
