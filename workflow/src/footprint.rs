//! Estimates of the memory that compiled definitions take. They size caches, and no decision depends on them.

use std::collections::{BTreeMap, BTreeSet};

use crate::pattern::Pattern;

/// The memory of a compiled definition, or of a part of one. It is valid while that is alive.
#[derive(Debug)]
pub struct Footprint {
    pub(crate) own_bytes: usize,
    /// The sizes of its patterns, by address. Other definitions may share them.
    patterns: BTreeMap<usize, usize>,
}

impl Footprint {
    pub(crate) fn new(own_bytes: usize) -> Self {
        Self { own_bytes, patterns: BTreeMap::new() }
    }

    pub(crate) fn add_patterns<'p>(&mut self, patterns: impl IntoIterator<Item = &'p Pattern>) {
        self.patterns.extend(patterns.into_iter().map(Pattern::allocation));
    }

    pub(crate) fn include(&mut self, part: &Self) {
        self.own_bytes += part.own_bytes;
        self.patterns.extend(&part.patterns);
    }
}

/// A limit on the memory of several definitions. A shared pattern counts once.
#[derive(Debug)]
pub struct FootprintBudget {
    bytes_left: usize,
    patterns: BTreeSet<usize>,
}

impl FootprintBudget {
    /// An unspent budget.
    #[must_use]
    pub fn new(bytes: usize) -> Self {
        Self { bytes_left: bytes, patterns: BTreeSet::new() }
    }

    /// Charges a footprint. Returns false and charges nothing if it does not fit.
    pub fn admit(&mut self, footprint: &Footprint) -> bool {
        let added = footprint.patterns.iter().filter(|(address, _)| !self.patterns.contains(address));
        let bytes = footprint.own_bytes + added.map(|(_, bytes)| bytes).sum::<usize>();
        let Some(bytes_left) = self.bytes_left.checked_sub(bytes) else { return false };
        self.bytes_left = bytes_left;
        self.patterns.extend(footprint.patterns.keys());
        true
    }
}
