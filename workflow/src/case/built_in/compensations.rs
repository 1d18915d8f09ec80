//! Compensations have effects too: a refund must not repeat any more than a charge.

use std::collections::{BTreeMap, HashMap};

use super::{Check, Violation};
use crate::case::ancestry::bare;
use crate::case::ledger::Effect;
use crate::case::world::World;

/// The effects of each compensation that is a workflow. Two compensations never repeat each other's steps, because they
/// undo different work.
pub(super) fn by_workflow<'e, 'w>(undoing: &[&'e Effect<'w>]) -> Vec<Vec<&'e Effect<'w>>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for &effect in undoing.iter().filter(|effect| !effect.scopes.is_empty()) {
        groups.entry(effect.compensation.map(|(at, key)| (at.0, key))).or_default().push(effect);
    }
    groups.into_values().collect()
}

/// A note if the compensation of a block or child sends the same request as a compensation inside it.
pub(super) fn undone_twice<'w>(world: &'w World<'_>, undoing: &[&Effect<'w>]) -> Option<Violation<'w>> {
    let by_subject =
        undoing.iter().filter_map(|it| it.compensation.map(|(at, key)| ((at, bare(key), it.request()), it)));
    let by_subject: HashMap<_, _> = by_subject.collect();
    undoing.iter().find_map(|inner| {
        let mut scopes = world.scopes(inner.compensation?).into_iter().skip(1);
        let outer = scopes.find_map(|(at, path)| by_subject.get(&(at, path, inner.request())))?;
        let (first, second) = (world.label(inner.place), world.label(outer.place));
        let repair = "The outer compensation must check what is already undone.";
        Some(Violation {
            message: format!("`{second}` repeats the request of `{first}` under a new idempotency key"),
            ..Violation::note(Check::RepeatedEffect, world, inner, "", repair)
        })
    })
}
