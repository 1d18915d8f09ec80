//! The properties that every run must have at rest. None of them knows a feature of the language.

use std::collections::{BTreeMap, BTreeSet};

use workflow::internal::ledger::{EffectState, ItemKind};
use workflow::internal::working::{Event, Run};
use workflow::internal::{Observation, ObservedAction, ObservedCall, ObservedRun};
use workflow::key;
use workflow::state::{RunStatus, Status};
use workflow::value::Value;

use super::bank::{Bank, Payment, text};
use super::timing;

pub(super) type Verdict = Result<(), String>;

pub(super) struct Judge<'o> {
    pub(super) seen: &'o Observation<'o>,
    pub(super) bank: Bank<'o>,
    pub(super) twin: Option<&'o Observation<'o>>,
    /// For each input, the payments of a run that has it from the start.
    pub(super) fresh: &'o [(Value, BTreeSet<String>)],
}

pub(super) fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise()) }
}

impl<'o> Judge<'o> {
    pub(super) fn verdicts(&self) -> [(&'static str, Verdict); 11] {
        [
            ("Once", self.once()),
            ("Distinct", self.distinct()),
            ("Accounted for", self.effects_are_accounted_for()),
            ("Accounted for (signals)", self.signals_are_accounted_for()),
            ("Live", self.live()),
            ("Ledger", self.ledger_agrees()),
            ("Ledger (marks)", self.items_are_marked()),
            ("Preview", self.previews_hold()),
            ("Authorised", self.authorised()),
            ("Deadline", self.deadlines_hold()),
            ("Neutral", self.twin.map_or(Ok(()), |twin| timing::is_neutral(self.seen, twin))),
        ]
    }

    /// The run and the unit of a call, then those of each execution above it.
    fn callers(&self, call: &'o ObservedCall<'o>) -> Vec<(&'o ObservedRun<'o>, &'o str)> {
        let parent = |(run, _): &(&'o ObservedRun<'o>, &'o str)| {
            let link = run.run.state().head.parent.as_ref()?;
            let is_it = |it: &&ObservedRun<'_>| {
                let head = &it.run.state().head;
                (it.run.execution_id(), head.first_created_at_ms, head.run)
                    == (&link.execution_id, link.created_at_ms, link.run)
            };
            Some((self.seen.runs.iter().find(is_it)?, &*link.step))
        };
        std::iter::successors(Some((&self.seen.runs[call.run], call.unit)), parent).collect()
    }

    /// True if an operator is pointed to the call or to a step around it, in its run or in a rerun that kept it.
    fn is_reported(&self, call: &'o ObservedCall<'o>) -> bool {
        let callers = self.callers(call);
        // The deliveries of one signal share a row, which has the newest unit and all of their children.
        let keys_above = callers.iter().zip(&callers[1..]).flat_map(|((child, _), (run, unit))| {
            let id = child.run.execution_id();
            let rows = run.ledger.effects.iter();
            let own = rows.filter(move |row| *row.unit == **unit || row.children().iter().any(|it| it == id));
            own.map(|row| &row.idempotency_key)
        });
        keys_above.chain([&call.idempotency_key]).any(|wanted| {
            self.seen.runs.iter().any(|holder| {
                let mut rows = holder.ledger.effects.iter().filter(|row| row.idempotency_key == *wanted);
                rows.any(|row| holder.ledger.open_items().any(|item| key::is_under(&row.unit, &item.unit)))
            })
        })
    }

    fn unreported(&self) -> impl Iterator<Item = &Payment<'o>> {
        self.bank.in_force().filter(|payment| !self.is_reported(payment.call))
    }

    /// The run that decides the outcome of a call: the top one, or its last rerun.
    fn owner(&self, call: &'o ObservedCall<'o>) -> &'o Run {
        self.seen.runs[self.callers(call).last().unwrap().0.last_rerun].run
    }

    fn once(&self) -> Verdict {
        let mut seen = BTreeSet::new();
        // A signal without a `dedup_id` that is sent twice asks for two payments.
        let mut own = self.unreported().filter(|payment| !self.is_sent_twice(payment.reference));
        own.try_for_each(|it| require(seen.insert(it.reference), || format!("{} is paid twice", it.reference)))
    }

    fn is_sent_twice(&self, reference: &str) -> bool {
        let events = self.seen.runs.iter().flat_map(|run| run.history);
        let is_it = |event: &Event| match event {
            Event::SignalReceived(signal) if signal.dedup_id.is_none() => {
                reference.starts_with(&prefix_of(&signal.payload.value()))
            }
            _ => false,
        };
        events.filter(|recorded| is_it(&recorded.event)).count() > 1
    }

    fn distinct(&self) -> Verdict {
        let mut inputs = BTreeMap::new();
        self.seen.calls.iter().try_for_each(|call| {
            let first = inputs.entry(&call.idempotency_key).or_insert((call.task, &call.input));
            require(*first == (call.task, &call.input), || format!("{} shares its key with {}", call.input, first.1))?;
            let refund = self.bank.payments.get(&*call.idempotency_key).and_then(|payment| payment.refund);
            require(refund.is_none_or(|refund| call.position < refund.position), || {
                format!("the key of {} returns after its refund", call.input)
            })
        })
    }

    fn effects_are_accounted_for(&self) -> Verdict {
        self.unreported().try_for_each(|Payment { call, reference, .. }| {
            let callers = self.callers(call);
            let is_over = |run: &Run| run.state().is_over();
            if !callers.iter().all(|(run, _)| is_over(run.run)) || !is_over(self.owner(call)) {
                return Ok(());
            }
            let is_in_handler = callers.iter().any(|(_, unit)| key::is_handler(unit));
            // A child that has completed leaves its rollback to a step that may have none.
            let is_undoable = call.input.get("undoable") == Some(&Value::Bool(true)) && callers.len() == 1;
            if self.owner(call).state().head.status != RunStatus::Completed {
                return require(!is_undoable || is_in_handler, || format!("{reference} stays after a rollback"));
            }
            let mut with_same_key = self.seen.calls.iter().filter(|it| it.idempotency_key == call.idempotency_key);
            let is_acknowledged = with_same_key.any(|it| {
                self.seen.runs[it.run].run.state().unit(it.unit).is_some_and(|unit| unit.status == Status::Succeeded)
            });
            require(is_acknowledged, || format!("{reference} is paid, but the workflow went on without it"))?;
            let is_met = |needed| self.bank.in_force().any(|it| it.reference == needed);
            require(text(call, "needs").is_none_or(is_met), || {
                format!("{reference} stays without the payment before it")
            })
        })
    }

    fn signals_are_accounted_for(&self) -> Verdict {
        let is_going_well = |run: &&ObservedRun<'_>| run.run.state().head.status == RunStatus::Completed;
        self.seen.runs.iter().filter(is_going_well).try_for_each(|run| {
            let state = run.run.state();
            let has_failed = |scope: &str| state.unit(scope).is_some_and(|unit| unit.status == Status::Failed);
            let mut dropped = run.history.iter().filter_map(|recorded| match &recorded.event {
                Event::HandlerFinished(it) if it.step.contains('@') => {
                    state.closing(&it.step).filter(|closing| closing.reason.is_bad()).map(|_| &it.step)
                }
                Event::SignalConsumed(it) => key::chain(&it.step).any(has_failed).then_some(&it.step),
                _ => None,
            });
            dropped.try_for_each(|receiver| {
                let is_item =
                    run.ledger.items.iter().any(|it| it.kind == ItemKind::DroppedSignal && it.unit == *receiver);
                require(is_item, || format!("the signal of {receiver} is lost"))
            })
        })
    }

    fn live(&self) -> Verdict {
        self.seen.runs.iter().map(|run| run.run).filter(|run| !run.state().is_over()).try_for_each(|run| {
            let mut units = run.state().units.iter();
            let waits = units.any(|(_, unit)| unit.status == Status::Suspended || unit.is_in_flight());
            require(waits || run.state().head.paused, || format!("{} waits for nothing", run.execution_id()))
        })
    }

    fn ledger_agrees(&self) -> Verdict {
        let is_payment =
            |key: &str| self.seen.calls.iter().any(|call| call.task == "pay" && call.idempotency_key == key);
        let runs = self.seen.runs.iter().enumerate();
        let rows = runs.flat_map(|(at, run)| run.ledger.effects.iter().map(move |row| (at, row)));
        rows.filter(|(_, row)| is_payment(&row.idempotency_key)).try_for_each(|(at, row)| {
            let payment = self.bank.payments.get(&*row.idempotency_key);
            let agrees = match row.state {
                // A signal that is delivered again may repeat the key in another run.
                EffectState::NotSent | EffectState::Refused => payment.is_none_or(|it| it.call.run != at),
                // A refund by prefix comes from another run, or from an end handler of one.
                EffectState::InEffect => {
                    payment.is_some_and(|it| it.refund.is_none_or(|refund| self.may_be_missed(it, refund)))
                }
                // A worker that never reports leaves nothing to go by.
                EffectState::Undone => payment.is_none_or(|it| it.refund.is_some()),
                _ => true,
            };
            require(agrees, || format!("the bank contradicts {} of {}", row.state.name(), row.unit))
        })
    }

    /// True if the ledger of the payment's own run cannot show that this refund has undone it.
    fn may_be_missed(&self, payment: &Payment<'o>, refund: &ObservedCall<'_>) -> bool {
        let is_open = |run: &ObservedRun<'_>| !run.run.state().is_over();
        refund.run != payment.call.run || is_open(&self.seen.runs[refund.run]) || self.is_reported(payment.call)
    }

    fn items_are_marked(&self) -> Verdict {
        self.seen.runs.iter().try_for_each(|run| {
            let item = run.ledger.open_items().next().filter(|_| !run.is_marked);
            item.map_or(Ok(()), |item| Err(format!("no report would find: {}", item.message)))
        })
    }

    /// A compensation that follows an action, of work from before it, was in the action's forecast.
    fn previews_hold(&self) -> Verdict {
        self.bank.payments.values().try_for_each(|Payment { call, reference, refund }| {
            let Some(refund) = refund.filter(|refund| key::is_undo(refund.unit)) else { return Ok(()) };
            let finished = |position| {
                self.seen.calls.iter().all(|it| it.idempotency_key != call.idempotency_key || it.position < position)
            };
            let mut actions =
                self.seen.actions.iter().filter(|it| finished(it.position) && it.position < refund.position);
            let is_own = |action: &&ObservedAction| {
                let top = &self.seen.runs[action.forecasts[0].0];
                top.run.state().head.parent.is_some()
                    || std::ptr::eq(self.seen.runs[top.last_rerun].run, self.owner(call))
            };
            let Some(action) = actions.rfind(is_own).filter(|it| it.had_ended) else { return Ok(()) };
            // Work that took effect after its own refund was given up before the action.
            let is_earlier_refund =
                |it: &ObservedCall<'_>| it.position < action.position && text(it, "key") == Some(&call.idempotency_key);
            if self.seen.calls.iter().any(|it| is_earlier_refund(it) && it.succeeds_at_ms.is_some()) {
                return Ok(());
            }
            let is_forecast = self.callers(call).into_iter().any(|(run, unit)| {
                let key = run.ledger.effects.iter().rfind(|row| &*row.unit == unit).map(|row| &row.idempotency_key);
                action.forecasts.iter().any(|(at, forecast)| {
                    let mut rows = self.seen.runs[*at].ledger.effects.iter();
                    rows.any(|row| Some(&row.idempotency_key) == key && forecast.undone_on_failure.contains(&row.unit))
                })
            });
            require(is_forecast, || format!("no preview said that {reference} could be refunded"))
        })
    }

    fn authorised(&self) -> Verdict {
        let Some(action) = self.seen.actions.iter().rfind(|action| action.input.is_some()) else { return Ok(()) };
        let input = action.input.as_ref().unwrap().value();
        let allowed = &self.fresh.iter().find(|(known, _)| *known == input).unwrap().1;
        let is_new = |call: &ObservedCall<'_>| {
            let mut same = self.seen.calls.iter().filter(|it| it.idempotency_key == call.idempotency_key);
            let is_corrected = self.starts_until(call.run) == self.starts_until(action.forecasts[0].0);
            is_corrected && call.position > action.position && same.all(|it| it.position > action.position)
        };
        let follows_input = |it: &Payment<'_>| !["signal-", "fee"].iter().any(|other| it.reference.starts_with(other));
        // An account also pays for a transfer that was sent before the correction, or by a repeated start.
        let (earlier, later) = self.seen.timeline.split_at(action.position);
        let restart = later.iter().position(|it| it.execution_id == "x" && it.line == "WorkflowCreated run=1");
        let uncorrected = earlier.iter().chain(&later[restart.unwrap_or(later.len())..]);
        let is_owed = |it: &Payment<'_>| {
            let transfer = it.reference.split('/').next().filter(|first| first.starts_with("transfer-"));
            transfer.is_some_and(|transfer| uncorrected.clone().any(|event| event.values.contains(transfer)))
        };
        let mut payments =
            self.bank.payments.values().filter(|it| is_new(it.call) && follows_input(it) && !is_owed(it));
        payments.try_for_each(|Payment { reference, .. }| {
            require(allowed.contains(*reference), || format!("{reference} is paid, which {input} does not authorise"))
        })
    }

    /// The number of times that the order was started, up to this run. A repeated start has the first input.
    fn starts_until(&self, run: usize) -> usize {
        self.seen.runs[..=run].iter().filter(|it| it.run.execution_id() == "x" && it.run.state().head.run == 1).count()
    }

    /// Compensations and end handlers are exempt, and so is all work of their children.
    fn deadlines_hold(&self) -> Verdict {
        self.seen.calls.iter().try_for_each(|call| {
            let is_forward =
                |unit: &str| !key::is_undo(unit) && (!key::is_handler(unit) || unit.starts_with("on:event"));
            let mut callers = self.callers(call).into_iter().take_while(|(_, unit)| is_forward(unit));
            let is_late = callers.any(|(run, unit)| timing::is_past_deadline(run, unit, call.sent_at_ms));
            require(!is_late, || format!("{} is sent after a deadline around it", call.input))
        })
    }
}

fn prefix_of(payload: &Value) -> String {
    format!("signal-{}/", payload.get("id").and_then(Value::as_str).unwrap_or("none"))
}
