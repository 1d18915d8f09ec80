//! The children that a unit has really started. Its state names only the newest, and even one that was refused.

use std::collections::HashMap;

use workflow::command::unstartable;
use workflow::internal::ledger::LedgerFold;
use workflow::internal::working::{AffectedChild, Run};

/// Removes the children whose start was refused. Where a unit starts from scratch, it adds the children of its earlier
/// attempts, because their work runs again too.
pub(super) fn started_children(run: &Run, fold: &LedgerFold, mut children: Vec<AffectedChild>) -> Vec<AffectedChild> {
    children.retain(|child| !was_refused(run, child));
    let has_earlier = |child: &AffectedChild| child.version.is_none() && child.parent.attempt > 1;
    if !children.iter().any(has_earlier) {
        return children;
    }
    let ledger = run.ledger(fold.clone(), None);
    // A later row replaces one with an earlier idempotency key, whose children were reported when the key changed.
    let ids: HashMap<_, _> = ledger.effects.iter().map(|row| (&row.unit, row.children())).collect();
    let mut earlier = Vec::new();
    for child in children.iter().filter(|child| has_earlier(child)) {
        let others = ids.get(&child.parent.step).copied().unwrap_or_default().iter().filter(|id| **id != child.id);
        earlier.extend(others.map(|id| AffectedChild { id: id.clone(), ..child.clone() }));
    }
    children.append(&mut earlier);
    children
}

/// The error of a child that has run has details.
fn was_refused(run: &Run, child: &AffectedChild) -> bool {
    let error = run.state().unit(&child.parent.step).and_then(|unit| unit.error.as_ref());
    error.is_some_and(|error| {
        error.details.is_none() && error.message.starts_with(&unstartable(&error.code, &child.id, "").message)
    })
}
