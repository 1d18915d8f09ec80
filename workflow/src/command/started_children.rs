//! The children that a unit has really started. Its state names only the newest, and even one that was refused.

use std::collections::HashMap;

use super::recovery::{AffectedChild, AffectedWork, child_of};
use crate::decide::facts::Facts;
use crate::key::Key;
use crate::ledger::LedgerFold;

impl AffectedWork {
    /// The affected children, each with those of its unit's earlier attempts. Where the newest child was refused or has
    /// succeeded, the earlier ones take its place.
    #[must_use]
    pub fn started_children(&self, facts: &Facts<'_>, fold: &LedgerFold) -> Vec<AffectedChild> {
        let mut started: HashMap<&Key, Vec<&String>> = HashMap::new();
        fold.children().for_each(|(unit, id)| started.entry(unit).or_default().push(id));
        let with_earlier = |child: AffectedChild| {
            let ids = started.get(&child.parent.step).into_iter().flatten().copied();
            let earlier = ids.filter(|id| **id != child.id && !fold.was_refused(id)).cloned().collect();
            AffectedChild { earlier, ..child }
        };
        let mut children = Vec::new();
        for child in self.children.iter().cloned().map(with_earlier) {
            if fold.was_refused(&child.id) {
                children.extend(child.earlier_children());
            } else {
                children.push(child);
            }
        }
        let succeeded = self.restarted.iter().filter_map(|key| child_of(facts, key, facts.unit(key)?));
        children.extend(succeeded.map(with_earlier).flat_map(|child| child.earlier_children()));
        children
    }
}

impl AffectedChild {
    /// The children whose work is repeated too if this one starts again.
    #[must_use]
    pub fn earlier_children(&self) -> Vec<Self> {
        let child = |id: &String| Self {
            id: id.clone(),
            parent: self.parent.clone(),
            version: None,
            has_retry: self.has_retry,
            earlier: Vec::new(),
        };
        self.earlier.iter().map(child).collect()
    }
}
