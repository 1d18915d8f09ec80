use orbit_cluster_tests::History;
use orbit_cluster_tests::history::Event;
use serde_json::json;

use super::*;
use crate::bank::document::Payment;

fn call(id: &str) -> Call {
    let [order, path, execution_id, unit] = ["order", "round-1/pay", id, "pay"].map(ToOwned::to_owned);
    Call { order, path, execution_id, unit, dispatch: (1, 4), ..Call::default() }
}

/// Executions that have each charged the same payment, with their id as the key. `result` ends their unit.
fn charged(ids: &[&str], status: &str, result: &str) -> (Bank, Evidence) {
    let (mut bank, mut evidence) = (Bank::default(), Evidence::default());
    for id in ids {
        let state = json!({"execution_id": id, "run": 1, "status": status, "attributes": {"order": "order"}});
        let event = |kind| Event(json!({"type": kind, "step": "pay", "idempotency_key": id}));
        let run =
            History { execution_id: (*id).to_owned(), run: 1, events: ["StepScheduled", result].map(event).into() };
        let execution = Execution { runs: vec![run], ..Execution::of(state) };
        evidence.executions.insert(execution.identity(), execution);
        bank.charge(id, call(id));
    }
    (bank, evidence)
}

fn violations(bank: &Bank, evidence: &Evidence) -> String {
    let (mut audit, mut document) = (Audit::default(), Document::default());
    document.rounds = 1;
    document.payments.insert("/pay".to_owned(), Payment { is_refundable: true, features: Vec::new() });
    let payments = audit.check_keys(bank);
    payments.values().for_each(|entries| audit.check_payment(entries, evidence, &document));
    let with_ledgers = evidence.executions.values().any(|it| !it.ledgers.is_empty());
    bank.entries.iter().filter(|_| with_ledgers).for_each(|(key, entry)| audit.check_ledger(key, entry, evidence));
    evidence.executions.values().for_each(|root| audit.check_paid(root, &payments, evidence, &document, 0));
    audit.faults.iter().map(|fault| &fault[..3]).collect()
}

#[test]
fn key_may_be_repeated_only_for_its_payment() {
    let (mut bank, evidence) = charged(&["a"], "COMPLETED", "StepSucceeded");
    bank.charge("a", call("a"));
    assert_eq!(violations(&bank, &evidence), "");
    bank.charge("a", Call { path: "round-2/pay".to_owned(), ..call("a") });
    assert_eq!(violations(&bank, &evidence), "I50");
}

#[test]
fn second_charge_needs_a_report_about_its_unit() {
    let (bank, mut evidence) = charged(&["a", "a_rerun1"], "COMPLETED", "StepSucceeded");
    let origin = evidence.execution("a", "order").unwrap().clone();
    for (id, unit, expected) in [("a", "mail", "I51"), ("b", "pay", "I51"), ("a", "pay", "")] {
        evidence.note(&origin, &json!({"repeats": [{"execution_id": id, "units": [unit]}]}));
        assert_eq!(violations(&bank, &evidence), expected);
    }
}

#[test]
fn restore_excuses_new_keys_only_for_a_lost_execution() {
    let (mut bank, mut evidence) = charged(&["a"], "COMPLETED", "StepSucceeded");
    bank.charge("new key", Call { is_after_restore: true, ..call("a") });
    evidence.restored = Some(BTreeMap::new());
    assert_eq!(violations(&bank, &evidence), "");
    evidence.restored = Some(evidence.executions.keys().map(|identity| (identity.clone(), (1, 2))).collect());
    assert_eq!(violations(&bank, &evidence), "I51");
}

#[test]
fn refund_must_match_the_outcome() {
    for (status, without_refund, with_refund) in [("COMPLETED", "", "I52"), ("FAILED", "I53", "")] {
        let (mut bank, evidence) = charged(&["a"], status, "StepSucceeded");
        assert_eq!(violations(&bank, &evidence), without_refund);
        bank.refund("a", call("a"));
        assert_eq!(violations(&bank, &evidence), with_refund);
    }
}

#[test]
fn interrupted_charge_must_be_listed_as_uncertain() {
    let (bank, mut evidence) = charged(&["a"], "CANCELLED", "StepCancelled");
    assert_eq!(violations(&bank, &evidence), "I53");
    evidence.executions.values_mut().for_each(|it| it.uncertain_effects.push((1, "pay".to_owned())));
    assert_eq!(violations(&bank, &evidence), "");
}

fn set_ledger(evidence: &mut Evidence, state: &str, item_units: &[&str]) {
    let items: Vec<_> = item_units.iter().map(|unit| json!({"unit": unit})).collect();
    let ledger = json!({"effects": [{"unit": "pay", "idempotency_key": "a", "state": state}], "open_items": items});
    evidence.executions.values_mut().for_each(|it| it.ledgers = vec![ledger.clone()]);
}

#[test]
fn ledger_must_agree_with_the_bank() {
    let (bank, mut evidence) = charged(&["a"], "COMPLETED", "StepSucceeded");
    for (state, expected) in [("in_effect", ""), ("refused", "I56"), ("undone", "I56")] {
        set_ledger(&mut evidence, state, &[]);
        assert_eq!(violations(&bank, &evidence), expected, "{state}");
    }
}

#[test]
fn failed_refund_must_be_an_item() {
    let (bank, mut evidence) = charged(&["a"], "FAILED", "StepSucceeded");
    let failure = Event(json!({"type": "CompensationFailed", "step": "pay"}));
    evidence.executions.values_mut().for_each(|it| it.runs[0].events.push(failure.clone()));
    for (unit, expected) in [("pay", ""), ("pa", "I57")] {
        set_ledger(&mut evidence, "undo_failed", &[unit]);
        assert_eq!(violations(&bank, &evidence), expected, "{unit}");
    }
}
