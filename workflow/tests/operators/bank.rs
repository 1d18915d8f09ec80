//! The outside world of the search. It knows only the calls that reached it, and shares no code with the ledger.

use std::collections::BTreeMap;

use workflow::internal::{Observation, ObservedCall};

/// A payment that the bank has made.
pub(super) struct Payment<'o> {
    pub(super) call: &'o ObservedCall<'o>,
    pub(super) reference: &'o str,
    /// The refund that undid it.
    pub(super) refund: Option<&'o ObservedCall<'o>>,
}

pub(super) struct Bank<'o> {
    /// By idempotency key.
    pub(super) payments: BTreeMap<&'o str, Payment<'o>>,
}

pub(super) fn text<'o>(call: &'o ObservedCall<'o>, field: &str) -> Option<&'o str> {
    call.input.get(field)?.as_str()
}

impl<'o> Bank<'o> {
    /// A success takes effect just before it is reported. Half of the unknown outcomes take effect at once.
    pub(super) fn after(observation: &'o Observation<'o>) -> Self {
        let takes_effect =
            |call: &ObservedCall<'_>| !call.is_refused && call.idempotency_key.as_bytes()[0].is_multiple_of(2);
        let time = |call: &ObservedCall<'_>| call.succeeds_at_ms.or(takes_effect(call).then_some(call.sent_at_ms));
        let mut calls: Vec<_> = observation.calls.iter().filter_map(|call| Some((time(call)?, call))).collect();
        calls.sort_by_key(|(at_ms, call)| (*at_ms, call.position));
        let mut bank = Self { payments: BTreeMap::new() };
        let mut seen = std::collections::BTreeSet::new();
        for (_, call) in calls.into_iter().filter(|(_, call)| seen.insert(&call.idempotency_key)) {
            match call.task {
                "pay" => {
                    let payment = Payment { call, reference: text(call, "ref").unwrap(), refund: None };
                    bank.payments.insert(&call.idempotency_key, payment);
                }
                "refund" => bank.refund(call),
                _ => {}
            }
        }
        bank
    }

    fn refund(&mut self, call: &'o ObservedCall<'o>) {
        for (key, payment) in &mut self.payments {
            let is_meant = text(call, "key") == Some(key)
                || text(call, "prefix").is_some_and(|prefix| payment.reference.starts_with(prefix));
            payment.refund = payment.refund.or(is_meant.then_some(call));
        }
    }

    pub(super) fn in_force(&self) -> impl Iterator<Item = &Payment<'o>> {
        self.payments.values().filter(|payment| payment.refund.is_none())
    }
}
