//! The compiled patterns that are in use in this process, so that equal ones share their automata.
//!
//! The table keeps no pattern alive. A hit is charged like a compilation, so no result depends on its content.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use super::{Automata, Pattern};

/// The automata and the cost of compiling them, by pattern id.
type Table = BTreeMap<u128, (Weak<Automata>, u64)>;

fn table() -> MutexGuard<'static, Table> {
    static TABLE: Mutex<Table> = Mutex::new(Table::new());
    TABLE.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn find(id: u128) -> Option<(Pattern, u64)> {
    table().get(&id).and_then(|(automata, cost)| Some((Pattern(automata.upgrade()?), *cost)))
}

/// Shares a pattern. Returns an equal one instead, if another thread has compiled it meanwhile.
pub(super) fn insert(pattern: Pattern, cost: u64) -> Pattern {
    if let Some((equal, _)) = find(pattern.0.id) {
        return equal;
    }
    table().insert(pattern.0.id, (Arc::downgrade(&pattern.0), cost));
    pattern
}

impl Drop for Automata {
    fn drop(&mut self) {
        let mut table = table();
        if table.get(&self.id).is_some_and(|(automata, _)| automata.strong_count() == 0) {
            table.remove(&self.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_pattern_costs_the_same_and_ends_with_its_last_user() {
        let compile = |mut budget: u64| (Pattern::compile_within(r"shared-\w+", &mut budget).ok(), budget);
        let cost = u64::MAX - compile(u64::MAX).1;
        let outcomes = || [cost - 1, cost, cost + 1].map(compile).map(|(pattern, left)| (pattern.is_some(), left));
        let unshared = outcomes();
        let held = [cost; 2].map(|budget| compile(budget).0.unwrap().unwrap());
        assert!(Arc::ptr_eq(&held[0].0, &held[1].0));
        assert_eq!(outcomes(), unshared);
        let id = held[0].0.id;
        drop(held);
        assert!(!table().contains_key(&id));
    }
}
