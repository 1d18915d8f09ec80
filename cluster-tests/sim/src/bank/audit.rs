//! Compares the bank's entries with the outcomes of the orders, and with the reports that the operator got (I50–I58).

mod effects;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::document::Document;
use super::execution::{Execution, Identity, is_within, items, root_id, text};
use super::features::Feature;
use super::ledger::{Bank, Call, Entry};
use super::operator::{ONLY_AT, RERUN, origin_id};
use super::shop::Shop;

/// Everything that Orbit has told a shop.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// The finished executions, including deleted ones.
    pub(super) executions: BTreeMap<Identity, Execution>,
    /// The previews and responses of redrives and reruns, each with its order.
    pub(super) reports: Vec<(String, Value)>,
    /// After a restore, the run and last sequence number of each execution at the restore point.
    pub(super) restored: Option<BTreeMap<Identity, (u64, u64)>>,
}

impl Evidence {
    pub(super) fn note(&mut self, target: &Execution, report: &Value) {
        self.reports.push((target.order().to_owned(), report.clone()));
    }

    /// Logs everything about these orders.
    fn log(&self, is_selected: impl Fn(&str) -> bool) {
        for (order, report) in self.reports.iter().filter(|(order, _)| is_selected(order)) {
            tracing::info!(target: "bank", order, %report);
        }
        for execution in self.executions.values().filter(|it| is_selected(it.order())) {
            let ledgers = Value::from(execution.ledgers.clone());
            tracing::info!(target: "bank", state = %execution.state, %ledgers);
            for event in execution.runs.iter().flat_map(|run| &run.events) {
                tracing::info!(target: "bank", id = execution.id(), event = %event.0);
            }
        }
    }

    /// The entries of a list in all reports about an order.
    fn reported<'a>(&'a self, order: &'a str, list: &'a str) -> impl Iterator<Item = &'a Value> {
        self.reports.iter().filter(move |(of, _)| of == order).flat_map(move |(_, report)| items(&report[list]))
    }

    fn execution(&self, id: &str, order: &str) -> Option<&Execution> {
        self.executions.get(&(id.to_owned(), order.to_owned()))
    }

    /// The execution that made a call, and its ancestors.
    fn lineage<'a>(&'a self, call: &'a Call) -> impl Iterator<Item = &'a Execution> {
        self.executions.values().filter(|it| it.order() == call.order && is_within(&call.execution_id, it.id()))
    }

    /// True if the lost cluster dispatched the call after the restore point.
    fn is_forgotten(&self, call: &Call) -> bool {
        let Some(restored) = self.restored.as_ref().filter(|_| !call.is_after_restore) else { return false };
        restored.get(&(call.execution_id.clone(), call.order.clone())).is_none_or(|last| *last < call.dispatch)
    }

    /// True if the restore lost the call's top-level execution, and starting that again gives it new keys.
    fn has_lost_keys(&self, call: &Call) -> bool {
        // The keys of a rerun derive from those of its origin.
        let root = origin_id(root_id(&call.execution_id));
        let is_occurrence = root.contains(':');
        let is_lost = |restored: &BTreeMap<_, _>| !restored.contains_key(&(root.to_owned(), call.order.clone()));
        self.is_forgotten(call) && !is_occurrence && self.restored.as_ref().is_some_and(is_lost)
    }

    /// True if the call's execution lists its unit in `uncertain_effects`, or did until an operator settled it.
    fn is_listed_as_uncertain(&self, call: &Call) -> bool {
        let Some(execution) = self.execution(&call.execution_id, &call.order) else { return false };
        let ledgers = execution.ledgers.iter().filter(|ledger| ledger["run"] == call.dispatch.0);
        let mut closed = ledgers.flat_map(|ledger| items(&ledger["closed_items"]));
        execution.uncertain_effects.contains(&(call.dispatch.0, call.unit.clone()))
            || closed.any(|item| item["kind"] == "doubt" && item["state"] == "settled" && item["unit"] == *call.unit)
    }

    fn has_succeeded(&self, call: &Call) -> bool {
        let runs = self.execution(&call.execution_id, &call.order).into_iter().flat_map(|it| &it.runs);
        let mut successes = runs.filter(|run| run.run == call.dispatch.0).flat_map(|run| run.of_kind("StepSucceeded"));
        successes.any(|event| event.step() == call.unit)
    }

    /// The unit of `execution` that made the call, directly or through children.
    fn unit_of<'a>(execution: &'a Execution, call: &'a Call) -> Option<&'a str> {
        if execution.id() == call.execution_id {
            return Some(&call.unit);
        }
        let mut scheduled = execution.events("StepScheduled");
        scheduled.find(|it| is_within(&call.execution_id, text(&it.0["child"]["id"]))).map(|event| event.step())
    }

    /// True if a history shows that the refund of this call failed, or that the operator waived it by force.
    fn is_refund_abandoned(&self, call: &Call) -> bool {
        self.lineage(call).any(|execution| {
            let unit = Self::unit_of(execution, call);
            execution.runs.iter().any(|run| run.is_forced())
                || execution.events("CompensationFailed").any(|event| Some(event.step()) == unit)
        })
    }

    /// True if an entry of `repeats` names the call's unit, a child step around it, or a rerun's copy of either.
    fn names(&self, repeat: &Value, call: &Call) -> bool {
        let (id, units) = (text(&repeat["execution_id"]), items(&repeat["units"]));
        if units.is_empty() {
            // Orbit could not read this execution, and warns about all its work.
            return is_within(&call.execution_id, id);
        }
        let Some(named) = self.execution(id, &call.order) else { return false };
        // A rerun's copy has the same idempotency key, but belongs to the first attempt of its block.
        let keys: BTreeSet<_> = units.iter().flat_map(|unit| named.keys(text(unit))).collect();
        self.lineage(call)
            .any(|execution| Self::unit_of(execution, call).is_some_and(|it| !execution.keys(it).is_disjoint(&keys)))
    }

    /// True if a report has named the call's work.
    fn is_announced(&self, call: &Call) -> bool {
        self.reported(&call.order, "repeats").any(|repeat| self.names(repeat, call))
    }

    /// True if a warning has said that another execution repeats all work of the execution of `first`.
    fn is_superseding(&self, first: &Call, second: &Call) -> bool {
        let root = root_id(&first.execution_id);
        let warning = format!("is superseded by {root}, whose work runs again");
        root != root_id(&second.execution_id)
            && self.reported(&first.order, "warnings").any(|it| text(it).contains(&warning))
    }

    /// True if the call belongs to a lost rerun, and a warning has said that its repeat may be of another run.
    fn is_rerun_of_another_run(&self, call: &Call) -> bool {
        let is_warned = self.reported(&call.order, "warnings").any(|it| text(it).contains("the lost cluster reran"));
        is_warned && self.is_forgotten(call) && root_id(&call.execution_id).contains(RERUN)
    }

    /// The reason for which the operator can know that `second` pays the same as `first`.
    fn excuse(&self, first: &Call, second: &Call, document: &Document) -> Option<&'static str> {
        let is_retried = document.payment(&first.path).is_some_and(|it| it.features.contains(&Feature::RetriedBlock));
        let is_elsewhere = place(first) != place(second);
        match () {
            () if self.is_announced(first) => Some("repeated as announced"),
            () if self.is_listed_as_uncertain(first) && !self.is_forgotten(first) => {
                Some("repeated and listed as uncertain")
            }
            () if is_retried && is_elsewhere && self.is_refund_abandoned(first) && self.has_item(first) => {
                Some("repeated after a failed refund")
            }
            () if self.has_lost_keys(first) => Some("repeated by a start that a restore lost"),
            () if self.is_forgotten(first) && is_elsewhere => Some("repeated on another path after a restore"),
            () if self.is_forgotten(first) && (first.is_corrected_retry || second.is_corrected_retry) => {
                Some("repeated with another amount after a restore")
            }
            () if self.is_superseding(first, second) => Some("repeated after a warning about its rerun"),
            () if document.rounds > 1 && self.is_rerun_of_another_run(first) => {
                Some("repeated after a warning about a lost rerun")
            }
            () => None,
        }
    }
}

/// The execution and unit of a call, without the run and position at which an event handler got its signal.
fn place(call: &Call) -> String {
    let place = format!("{}.{}", call.execution_id, call.unit).replace('@', ".").replace(":r2", "");
    match place.split_once("invoice.") {
        Some((before, after)) => format!("{before}{}", after.trim_start_matches(|it: char| it.is_ascii_digit())),
        None => place,
    }
}

/// The violations of a run, and the number of payments with each outcome.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    pub(crate) faults: Vec<String>,
    pub(crate) outcomes: BTreeMap<String, u64>,
}

/// The entries of each payment, by order and path.
type Payments<'a> = BTreeMap<(&'a str, &'a str), Vec<&'a Entry>>;

impl Audit {
    /// `skew_ms` is the maximum difference between the clocks of two shards.
    pub(crate) fn of(bank: &Bank, shops: &[Shop], skew_ms: u64) -> Self {
        let mut audit = Self::default();
        let payments = audit.check_keys(bank);
        for Shop { name, evidence, document, limit, .. } in shops {
            let prefix = format!("{name}-");
            for (_, entries) in payments.iter().filter(|((order, _), _)| order.starts_with(&prefix)) {
                audit.check_payment(entries, evidence, document);
            }
            let is_own = |entry: &Entry| entry.charges.first().is_some_and(|call| call.order.starts_with(&prefix));
            for (key, entry) in bank.entries.iter().filter(|(_, entry)| is_own(entry)) {
                audit.check_ledger(key, entry, evidence);
            }
            for root in evidence.executions.values().filter(|it| it.is_root()) {
                audit.check_paid(root, &payments, evidence, document, skew_ms);
            }
            for execution in evidence.executions.values() {
                audit.check_entries_accepted(execution);
                audit.check_selected(execution);
            }
            if limit["when_full"] == "cancel_running" {
                audit.check_newest_survives(evidence);
            }
            evidence.log(|order| audit.faults.iter().any(|fault| fault.contains(&format!(" {order}:"))));
        }
        audit
    }

    /// The function worker keeps to the protocol, so none of its entries is invalid.
    fn check_entries_accepted(&mut self, execution: &Execution) {
        let errors = execution.events("StepAttemptFailed").map(|event| &event.0["error"]);
        let refusals = errors.filter(|error| error["code"] == "FUNCTION_INVALID");
        self.faults.extend(refusals.map(|error| format!("{} refused an entry: {}", execution.id(), error["message"])));
    }

    /// I58: a batch acts only on an execution that matches its filter at that moment.
    fn check_selected(&mut self, execution: &Execution) {
        for events in execution.runs.iter().map(|run| &run.events) {
            for (position, cancel) in events.iter().enumerate().filter(|(_, it)| it.kind() == "CancelRequested") {
                let Some(step) = cancel.text("reason").strip_prefix(ONLY_AT) else { continue };
                let last = events[..position].iter().rfind(|it| it.step() == step && it.kind() != "StaleResultIgnored");
                if last.is_none_or(|it| ["StepSucceeded", "StepSkipped"].contains(&it.kind())) {
                    self.faults.push(format!("I58 {}: a batch cancelled it, but it was not at {step}", execution.id()));
                }
            }
        }
    }

    /// I50: no two payments share a key.
    fn check_keys<'a>(&mut self, bank: &'a Bank) -> Payments<'a> {
        let mut payments = Payments::new();
        for (key, entry) in &bank.entries {
            let Some(Call { order, path, .. }) = entry.charges.first() else { continue };
            payments.entry((order, path)).or_default().push(entry);
            if let Some(other) = entry.charges.iter().find(|other| (&other.order, &other.path) != (order, path)) {
                self.faults
                    .push(format!("I50 {order}: {path} shares the key {key} with {} {}", other.order, other.path));
            }
        }
        payments
    }

    /// I51: a payment has at most one charge that is neither refunded nor reported.
    fn check_payment(&mut self, entries: &[&Entry], evidence: &Evidence, document: &Document) {
        let unrefunded = entries.iter().filter(|entry| entry.refunds.is_empty());
        let charges: Vec<_> = unrefunded.filter_map(|entry| entry.charges.last()).collect();
        let mut outcome = "refunded";
        for charge in &charges {
            outcome = self.check_known(charge, evidence, document);
        }
        for (position, one) in charges.iter().enumerate() {
            for other in &charges[position + 1..] {
                match evidence.excuse(one, other, document).or_else(|| evidence.excuse(other, one, document)) {
                    Some(excuse) => outcome = excuse,
                    None => self.faults.push(format!(
                        "I51 {}: {} is charged twice, by {} {} and {} {}",
                        one.order, one.path, one.execution_id, one.unit, other.execution_id, other.unit
                    )),
                }
            }
        }
        *self.outcomes.entry(outcome.to_owned()).or_default() += 1;
    }

    /// I53: Orbit shows each unrefunded charge, and an unsuccessful run leaves none that it can refund.
    fn check_known(&mut self, charge: &Call, evidence: &Evidence, document: &Document) -> &'static str {
        let Call { order, path, execution_id, unit, .. } = charge;
        let is_refund_due = document.payment(path).is_some_and(|payment| payment.is_refundable)
            && evidence.execution(root_id(execution_id), order).is_some_and(|root| {
                root.status() != "COMPLETED" && path.starts_with(&format!("round-{}/", root.number("run")))
            });
        let fault = match () {
            () if evidence.is_forgotten(charge) => return "charged only by the lost cluster",
            () if evidence.is_listed_as_uncertain(charge) => return "listed as uncertain",
            () if !evidence.has_succeeded(charge) => "has neither succeeded nor is listed as uncertain",
            () if !is_refund_due => return "charged once",
            () if evidence.is_refund_abandoned(charge) => {
                self.check_item(charge, evidence);
                return "refund failed or waived";
            }
            () => "was not compensated",
        };
        self.faults.push(format!("I53 {order}: {path} is charged, but {execution_id} {unit} {fault}"));
        "unreported"
    }

    /// I52: completed work is paid. Only a later rerun may refund it.
    fn check_paid(
        &mut self,
        root: &Execution,
        payments: &Payments<'_>,
        evidence: &Evidence,
        document: &Document,
        skew_ms: u64,
    ) {
        let is_excused = |refund: &Call| {
            let refunder = evidence.execution(root_id(&refund.execution_id), &refund.order);
            let is_later = |rerun: &Execution| {
                let follows = serial(rerun) > serial(root) || is_rerun_of(rerun, root);
                follows && rerun.created_at_ms() + skew_ms >= root.number("finished_at_ms")
            };
            evidence.is_forgotten(refund) || refunder.is_some_and(is_later)
        };
        for path in owed_paths(root, document) {
            let mut entries = payments.get(&(root.order(), path.as_str())).into_iter().flatten();
            if !entries.any(|entry| entry.refunds.iter().all(is_excused)) {
                self.faults.push(format!("I52 {}: {} has completed, but {path} is unpaid", root.order(), root.id()));
            }
        }
    }

    /// I54: under `cancel_running`, only a newer execution displaces another. A delayed start counts from its due time.
    fn check_newest_survives(&mut self, evidence: &Evidence) {
        let roots = || evidence.executions.values().filter(|it| it.is_root());
        let latest_ms = |it: &Execution| {
            let due = it.events("TimerStarted").filter(|it| it.step() == "start:").map(|it| it.number("fire_at_ms"));
            due.fold(it.created_at_ms(), u64::max)
        };
        for root in roots() {
            let Some(cancel) = root.events("CancelRequested").find(|it| it.text("reason").contains("limit")) else {
                continue;
            };
            if !roots().any(|other| other.identity() != root.identity() && latest_ms(other) >= root.created_at_ms()) {
                let (order, id, reason) = (root.order(), root.id(), cancel.text("reason"));
                self.faults.push(format!("I54 {order}: {id} is the newest execution, but was cancelled: {reason}"));
            }
        }
    }
}

/// The serial number of the last single rerun that led to an execution, if any.
fn serial(root: &Execution) -> Option<u64> {
    root.id().rsplit_once(RERUN)?.1.split('-').next()?.parse().ok()
}

/// The id of a rerun begins with that of its origin.
fn is_rerun_of(rerun: &Execution, origin: &Execution) -> bool {
    rerun.id().strip_prefix(origin.id()).is_some_and(|rest| rest.starts_with(['-', '_']))
}

/// The payments of a completed execution: those of all its rounds, and of each event handler that succeeded.
fn owed_paths(root: &Execution, document: &Document) -> BTreeSet<String> {
    if root.status() != "COMPLETED" {
        return BTreeSet::new();
    }
    let rounds: Vec<_> = (1..=document.rounds).map(|round| format!("round-{round}")).collect();
    let mut invoices = Vec::new();
    for run in &root.runs {
        let is_aborted = |key: &str| run.of_kind("StepClosing").any(|it| it.step() == key && it.0["reason"] != "done");
        let succeeded = run.of_kind("HandlerStarted").filter(|started| !is_aborted(started.step()));
        invoices.extend(succeeded.map(|started| format!("invoice-{}", started.0["event"]["number"])));
    }
    let paths = document.payments.iter().flat_map(|(path, payment)| {
        let scopes = if payment.features.contains(&Feature::EventHandler) { &invoices } else { &rounds };
        scopes.iter().map(move |scope| format!("{scope}{path}"))
    });
    paths.collect()
}

#[cfg(test)]
mod tests;
