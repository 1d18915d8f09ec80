//! Compares Orbit's effect ledgers with the bank (I56 and I57).

use serde_json::Value;
use workflow::key::is_under;

use super::{Audit, Evidence};
use crate::bank::execution::{Execution, items, text};
use crate::bank::ledger::{Call, Entry};

impl Evidence {
    /// The ledgers of all executions of an order.
    fn ledgers<'a>(&'a self, order: &'a str) -> impl Iterator<Item = &'a Value> {
        self.executions.values().filter(move |it| it.order() == order).flat_map(|it| &it.ledgers)
    }

    /// True if an item, open or not, points to the call or to a step around it, in any execution of its order.
    pub(super) fn has_item(&self, call: &Call) -> bool {
        let is_named = |execution: &Execution, unit: &str| {
            let keys = execution.keys(unit);
            self.ledgers(&call.order).any(|ledger| {
                let rows = items(&ledger["effects"]).iter().filter(|row| keys.contains(text(&row["idempotency_key"])));
                let listed = || items(&ledger["open_items"]).iter().chain(items(&ledger["closed_items"]));
                let mut units = rows.map(|row| text(&row["unit"]));
                units.any(|unit| listed().filter_map(|item| item["unit"].as_str()).any(|around| is_under(unit, around)))
            })
        };
        self.lineage(call).any(|execution| Self::unit_of(execution, call).is_some_and(|unit| is_named(execution, unit)))
    }
}

impl Audit {
    /// I56: no ledger denies a charge, or claims a refund that the bank has not seen.
    pub(super) fn check_ledger(&mut self, key: &str, entry: &Entry, evidence: &Evidence) {
        let Some(charge) = entry.charges.iter().rfind(|charge| !evidence.is_forgotten(charge)) else { return };
        let rows = evidence.ledgers(&charge.order).flat_map(|ledger| items(&ledger["effects"]));
        let states: Vec<_> = rows.filter(|row| row["idempotency_key"] == key).map(|row| text(&row["state"])).collect();
        let fault = match () {
            () if states.iter().all(|state| ["not_sent", "refused"].contains(state)) => "charged",
            () if states.contains(&"undone") && entry.refunds.is_empty() => "not refunded",
            () => return,
        };
        self.faults.push(format!("I56 {}: {} is {fault}, but its ledger says {states:?}", charge.order, charge.path));
    }

    /// I57: a charge whose refund has failed or was skipped is an item.
    pub(super) fn check_item(&mut self, charge: &Call, evidence: &Evidence) {
        let Call { order, path, execution_id, unit, .. } = charge;
        if !evidence.has_item(charge) {
            self.faults.push(format!("I57 {order}: {path} is not refunded, but {execution_id} {unit} is no item"));
        }
    }
}
