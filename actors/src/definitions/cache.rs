//! The cache of compiled definitions. Definitions are immutable, so an entry is never stale.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

use workflow::definition::Definition;
use workflow::internal::working::LoadedDefinition;
use workflow::internal::{Footprint, FootprintBudget};

/// Estimated memory of the definitions that nothing else refers to. Evicting any other would free nothing.
const IDLE_BYTES_MAX: usize = 64 << 20;

#[derive(Debug, Default)]
pub(super) struct Cache {
    by_hash: HashMap<Arc<str>, Entry>,
    /// The hash of each entry, by name and version.
    hashes: HashMap<(String, String), Arc<str>>,
    uses: u64,
}

#[derive(Debug)]
struct Entry {
    definition: Arc<LoadedDefinition>,
    footprint: Footprint,
    last_use: u64,
}

impl Cache {
    pub(super) fn by_hash(&mut self, hash: &str) -> Option<Arc<LoadedDefinition>> {
        let entry = self.by_hash.get_mut(hash)?;
        self.uses += 1;
        entry.last_use = self.uses;
        Some(Arc::clone(&entry.definition))
    }

    pub(super) fn by_name(&mut self, name: &str, version: &str) -> Option<Arc<LoadedDefinition>> {
        let hash = Arc::clone(self.hashes.get(&(name.to_owned(), version.to_owned()))?);
        self.by_hash(&hash)
    }

    /// Adds a definition, unless a concurrent request has done so. Returns the cached one.
    pub(super) fn insert(&mut self, loaded: LoadedDefinition, footprint: Footprint) -> Arc<LoadedDefinition> {
        let hash = Arc::from(loaded.definition.hash.as_str());
        self.hashes.insert(name_of(&loaded.definition), Arc::clone(&hash));
        self.uses += 1;
        let entry =
            self.by_hash.entry(hash).or_insert(Entry { definition: Arc::new(loaded), footprint, last_use: self.uses });
        Arc::clone(&entry.definition)
    }

    /// Keeps the most recently used idle definitions that fit. Returns the others, to be freed without the lock.
    pub(super) fn evict(&mut self) -> Vec<Arc<LoadedDefinition>> {
        let is_idle = |entry: &&Entry| Arc::strong_count(&entry.definition) == 1;
        let mut idle: Vec<_> = self.by_hash.values().filter(is_idle).collect();
        idle.sort_unstable_by_key(|entry| Reverse(entry.last_use));
        let mut budget = FootprintBudget::new(IDLE_BYTES_MAX);
        idle.retain(|entry| !budget.admit(&entry.footprint));
        let evicted: Vec<_> = idle.iter().map(|entry| Arc::clone(&entry.definition)).collect();
        for definition in &evicted {
            self.by_hash.remove(definition.hash.as_str());
            self.hashes.remove(&name_of(definition));
        }
        evicted
    }
}

fn name_of(definition: &Definition) -> (String, String) {
    (definition.name.clone(), definition.version.to_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Caches a version whose pattern takes about a megabyte.
    fn add(cache: &mut Cache, major: usize, suffix: usize) -> Arc<LoadedDefinition> {
        let step = json!({"id": "a", "compute": format!(r"input.a.matches(r'\w{{16}}{suffix}')")});
        let document = json!({"name": "w", "version": format!("{major}.0.0"), "steps": [step]});
        let loaded = LoadedDefinition::from_normal_form(&document.to_string()).unwrap();
        let footprint = loaded.footprint();
        let definition = cache.insert(loaded, footprint);
        cache.evict();
        definition
    }

    #[test]
    fn idle_definitions_are_evicted_by_size_and_last_use() {
        let mut cache = Cache::default();
        let _in_use = add(&mut cache, 0, 0);
        for major in 1..150 {
            add(&mut cache, major, major);
            assert!(cache.by_name("w", "1.0.0").is_some());
        }
        let kept = ["0.0.0", "2.0.0", "120.0.0"].map(|version| cache.by_name("w", version).is_some());
        assert_eq!((kept, cache.hashes.len()), ([true, false, true], cache.by_hash.len()));
    }

    #[test]
    fn shared_pattern_counts_once() {
        let mut cache = Cache::default();
        (0..150).for_each(|major| drop(add(&mut cache, major, 0)));
        assert_eq!(cache.by_hash.len(), 150);
    }
}
