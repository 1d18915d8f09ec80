//! The bank. It deduplicates by idempotency key, and survives a restore.

use std::collections::{BTreeMap, BTreeSet};

use super::execution::is_within;
use super::features::Feature;
use super::listener::Booking;

/// A request to the bank, with the dispatch that made it.
#[derive(Debug, Clone, Default)]
pub(super) struct Call {
    pub(super) order: String,
    pub(super) path: String,
    pub(super) execution_id: String,
    pub(super) unit: String,
    /// The run and the sequence number of the dispatch.
    pub(super) dispatch: (u64, u64),
    /// True for a later attempt with the corrected amount, of a payment that the bank refused at first.
    pub(super) is_corrected_retry: bool,
    pub(super) is_after_restore: bool,
}

/// The requests for one idempotency key. Only the first charge moves money, and none does after a refund.
#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) charges: Vec<Call>,
    pub(super) refunds: Vec<Call>,
}

/// The state of the outside world.
#[derive(Debug, Default)]
pub(crate) struct Bank {
    /// The entries, by idempotency key.
    pub(super) entries: BTreeMap<String, Entry>,
    /// The number of requests, by task, order and path.
    pub(super) request_counts: BTreeMap<[String; 3], u32>,
    /// The features that only workers see, each with its order.
    pub(super) features: Vec<(String, Feature)>,
    pub(super) bookings: BTreeSet<Booking>,
    pub(crate) is_after_restore: bool,
}

impl Bank {
    pub(super) fn charge(&mut self, key: &str, call: Call) {
        self.entries.entry(key.to_owned()).or_default().charges.push(call);
    }

    pub(super) fn is_paid(&self, key: &str) -> bool {
        self.entries.get(key).is_some_and(|entry| entry.refunds.is_empty())
    }

    /// Refunds a charge, even one that has yet to arrive.
    pub(super) fn refund(&mut self, key: &str, call: Call) {
        self.entries.entry(key.to_owned()).or_default().refunds.push(call);
    }

    /// Refunds the charges of a completed child and its descendants.
    pub(super) fn refund_child(&mut self, child: &str, call: &Call) {
        let prefix = format!("{}/", call.path);
        let matches = |charge: &Call| {
            charge.order == call.order && charge.path.starts_with(&prefix) && is_within(&charge.execution_id, child)
        };
        for entry in self.entries.values_mut().filter(|entry| entry.charges.iter().any(matches)) {
            entry.refunds.push(call.clone());
        }
    }
}
