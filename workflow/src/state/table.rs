//! A table of rows that loads them on demand and tracks changes.
//!
//! A new run has all its rows in memory, and a run that was just loaded from storage has none. A row is read from its
//! [`Source`] on first use and cached until the run is unloaded. The cost of loading a run therefore depends on the
//! rows that it touches, not on the size of the execution. Reading a row never moves cached rows, so rules can hold
//! references to them.

use std::borrow::Borrow;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::Hash;
use std::ops::Bound;
use std::sync::Arc;

use elsa::FrozenMap;

use super::Unit;
use crate::key::{self, Key};

/// Storage for the rows of one kind.
///
/// On a read error, a source returns no rows and records the error. The caller checks for it after the command, and
/// then discards the decision and the in-memory run.
pub trait Source<V, K = Key>: Debug + Send + Sync {
    /// The row at `key`.
    fn load(&self, key: &K) -> Option<V>;

    /// All rows whose key begins with `prefix`.
    fn load_all(&self, prefix: &str) -> Vec<(K, V)>;

    /// Like [`load_all`](Self::load_all), but returns only the rows that match. An implementation need not hold all the
    /// other rows in memory at once.
    fn load_matching(&self, prefix: &str, matches: &dyn Fn(&V) -> bool) -> Vec<(K, V)> {
        self.load_all(prefix).into_iter().filter(|(_, row)| matches(row)).collect()
    }
}

/// A borrowed form of a key, for lookups.
pub trait Lookup<K>: Hash + Ord {
    /// The owned key.
    fn to_key(&self) -> K;
}

impl Lookup<Key> for str {
    fn to_key(&self) -> Key {
        Key::from(self)
    }
}

impl Lookup<Key> for Key {
    fn to_key(&self) -> Key {
        self.clone()
    }
}

impl Lookup<u64> for u64 {
    fn to_key(&self) -> u64 {
        *self
    }
}

/// Rows of one kind. Remembers which were written since [`Table::take_changed`], so that only they are stored.
pub struct Table<V, K = Key> {
    /// Cached rows, including keys that are known to have no row.
    rows: FrozenMap<K, Box<Row<V, K>>>,
    /// Keys of the cached rows that exist, in order.
    cached_keys: RefCell<BTreeSet<K>>,
    changed: BTreeSet<K>,
    source: Option<Arc<dyn Source<V, K>>>,
    /// True if all stored rows are cached.
    all_cached: Cell<bool>,
    /// Key prefixes whose stored rows are all cached.
    read: RefCell<BTreeSet<Box<str>>>,
    /// Key prefixes whose unresolved units are all cached.
    read_unresolved: RefCell<BTreeSet<Box<str>>>,
}

#[derive(Clone)]
struct Row<V, K> {
    key: K,
    row: Option<V>,
}

impl<V, K: Hash + Eq> Default for Table<V, K> {
    fn default() -> Self {
        Self {
            rows: FrozenMap::new(),
            cached_keys: RefCell::default(),
            changed: BTreeSet::new(),
            source: None,
            all_cached: Cell::new(true),
            read: RefCell::default(),
            read_unresolved: RefCell::default(),
        }
    }
}

impl<V: Clone, K: Ord + Clone> Clone for Table<V, K> {
    fn clone(&self) -> Self {
        Self {
            rows: self.rows.clone(),
            cached_keys: self.cached_keys.clone(),
            changed: self.changed.clone(),
            source: self.source.clone(),
            all_cached: self.all_cached.clone(),
            read: self.read.clone(),
            read_unresolved: self.read_unresolved.clone(),
        }
    }
}

/// Tables are equal if their rows are, whether cached or stored. Change tracking is ignored.
impl<V: PartialEq, K: Ord + Hash + Clone + Lookup<K>> PartialEq for Table<V, K> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<V: Debug, K: Ord + Hash + Clone + Debug> Debug for Table<V, K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let cached: Vec<K> = self.cached_keys.borrow().iter().cloned().collect();
        f.debug_map().entries(self.rows_at(cached)).finish()
    }
}

impl<V, K: Ord + Hash + Clone> Table<V, K> {
    /// A table that loads its rows from `source`.
    #[must_use]
    pub fn stored(source: Arc<dyn Source<V, K>>) -> Self {
        Self { source: Some(source), all_cached: Cell::new(false), ..Self::default() }
    }

    /// The row at `key`.
    pub fn get<Q: Lookup<K> + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        if let Some(row) = self.rows.get(key) {
            return row.row.as_ref();
        }
        if self.all_cached.get() {
            return None;
        }
        let key = key.to_key();
        let row = self.source.as_ref().and_then(|source| source.load(&key));
        self.cache_row(key, row)
    }

    fn cache_row(&self, key: K, row: Option<V>) -> Option<&V> {
        if row.is_some() {
            self.cached_keys.borrow_mut().insert(key.clone());
        }
        self.rows.insert(key.clone(), Box::new(Row { key, row })).row.as_ref()
    }

    /// The row at `key`, marked as changed.
    pub fn get_mut<Q: Lookup<K> + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.get(key)?;
        self.changed.insert(key.to_key());
        self.rows.as_mut().get_mut(key).and_then(|cached| cached.row.as_mut())
    }

    /// The cached row at `key`, which is not marked as changed.
    pub(super) fn cached_mut(&mut self, key: &K) -> Option<&mut V> {
        self.rows.as_mut().get_mut(key)?.row.as_mut()
    }

    /// True if there is a row at `key`.
    pub fn contains<Q: Lookup<K> + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// Writes the row at `key`.
    pub fn insert(&mut self, key: K, row: V) {
        self.changed.insert(key.clone());
        self.cached_keys.get_mut().insert(key.clone());
        self.rows.as_mut().insert(key.clone(), Box::new(Row { key, row: Some(row) }));
    }

    /// The row at `key`, created if it is missing, and marked as changed.
    pub fn entry(&mut self, key: &K, make: impl FnOnce() -> V) -> &mut V
    where
        K: Lookup<K>,
    {
        self.get(key);
        self.changed.insert(key.clone());
        self.cached_keys.get_mut().insert(key.clone());
        let cached = self.rows.as_mut().entry(key.clone());
        cached.or_insert_with(|| Box::new(Row { key: key.clone(), row: None })).row.get_or_insert_with(make)
    }

    /// Removes the row at `key`.
    pub fn remove<Q: Lookup<K> + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.get(key)?;
        self.changed.insert(key.to_key());
        self.cached_keys.get_mut().remove(key);
        self.rows.as_mut().get_mut(key).and_then(|cached| cached.row.take())
    }

    /// All rows, by key. Reads all that are stored.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)>
    where
        K: Lookup<K>,
    {
        self.load_prefix("");
        let keys: Vec<K> = self.cached_keys.borrow().iter().cloned().collect();
        self.rows_at(keys)
    }

    fn rows_at(&self, keys: Vec<K>) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        keys.into_iter().filter_map(|key| {
            let cached = self.rows.get(&key)?;
            Some((&cached.key, cached.row.as_ref()?))
        })
    }

    /// True if the table is known to be empty without reading from storage.
    pub fn is_surely_empty(&self) -> bool {
        self.all_cached.get() && self.cached_keys.borrow().is_empty()
    }

    /// The number of rows. Reads all stored rows.
    pub fn len(&self) -> usize {
        self.load_prefix("");
        self.cached_keys.borrow().len()
    }

    /// True if there are no rows. Reads all stored rows.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// True if rows were written or removed since the last [`take_changed`](Self::take_changed).
    pub fn is_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// The keys written or removed since the last call, in order.
    pub fn take_changed(&mut self) -> BTreeSet<K> {
        std::mem::take(&mut self.changed)
    }

    fn load_prefix(&self, prefix: &str) {
        let Some(source) = self.unread_source(prefix) else { return };
        self.cache_stored_rows(source.load_all(prefix));
        self.all_cached.set(prefix.is_empty());
        self.read.borrow_mut().insert(Box::from(prefix));
    }

    /// Returns the row source if rows with this prefix may still have to be read from it, and `None` if they are all
    /// cached.
    fn unread_source(&self, prefix: &str) -> Option<&dyn Source<V, K>> {
        self.source.as_deref().filter(|_| !self.all_cached.get() && !covers(&self.read, prefix))
    }

    fn cache_stored_rows(&self, rows: Vec<(K, V)>) {
        // Keep cached rows, because they may be newer than the stored ones.
        for (key, row) in rows.into_iter().filter(|(key, _)| self.rows.get(key).is_none()) {
            self.cache_row(key, Some(row));
        }
    }
}

fn covers(prefixes: &RefCell<BTreeSet<Box<str>>>, prefix: &str) -> bool {
    let prefixes = prefixes.borrow();
    !prefixes.is_empty() && (0..=prefix.len()).filter_map(|end| prefix.get(..end)).any(|part| prefixes.contains(part))
}

impl<V> Table<V> {
    /// The rows at or below `top`, in key order. Compensation keys do not count as below any key, and handler keys do
    /// not count as below the root.
    pub fn under(&self, top: &str) -> impl Iterator<Item = (&Key, &V)> {
        self.load_prefix(top);
        self.cached_under(top)
    }

    /// The rows whose key begins with `prefix`, in key order. Once they are cached, taking the first few is cheap.
    pub(crate) fn with_prefix(&self, prefix: String) -> impl Iterator<Item = (&Key, &V)> {
        self.load_prefix(&prefix);
        let first_from = |start: Bound<&str>| {
            let cached = self.rows.get(self.cached_keys.borrow().range::<str, _>((start, Bound::Unbounded)).next()?)?;
            Some((&cached.key, cached.row.as_ref()?))
        };
        std::iter::successors(first_from(Bound::Included(&prefix)), move |(key, _)| first_from(Bound::Excluded(key)))
            .take_while(move |(key, _)| key.starts_with(&prefix))
    }

    /// The first key with `prefix` that is greater than `after`.
    pub(crate) fn key_after(&self, prefix: &str, after: &str) -> Option<Key> {
        self.load_prefix(prefix);
        let keys = self.cached_keys.borrow();
        keys.range::<str, _>((Bound::Excluded(after), Bound::Unbounded))
            .next()
            .filter(|key| key.starts_with(prefix))
            .cloned()
    }

    // Collects the keys up front, so that the caller can load further rows while it iterates.
    fn cached_under(&self, top: &str) -> impl Iterator<Item = (&Key, &V)> {
        let cached = self.cached_keys.borrow();
        let below = cached.range::<str, _>((Bound::Included(top), Bound::Unbounded));
        let keys: Vec<Key> =
            below.take_while(|key| key.starts_with(top)).filter(|key| key::is_under(key, top)).cloned().collect();
        drop(cached);
        self.rows_at(keys)
    }
}

/// Scans for unresolved units. These scans do not cache resolved units, which hold most of a long run's data.
impl Table<Unit> {
    /// The unresolved units, by key.
    pub fn unresolved(&self) -> impl Iterator<Item = (&Key, &Unit)> {
        self.load_unresolved("");
        let keys: Vec<Key> = self.cached_keys.borrow().iter().cloned().collect();
        self.rows_at(keys).filter(|(_, unit)| !unit.is_resolved())
    }

    /// The unresolved units at or below `top`, by key.
    pub fn unresolved_under(&self, top: &str) -> impl Iterator<Item = (&Key, &Unit)> {
        self.load_unresolved(top);
        self.cached_under(top).filter(|(_, unit)| !unit.is_resolved())
    }

    fn load_unresolved(&self, prefix: &str) {
        let Some(source) = self.unread_source(prefix).filter(|_| !covers(&self.read_unresolved, prefix)) else {
            return;
        };
        self.cache_stored_rows(source.load_matching(prefix, &|unit| !unit.is_resolved()));
        self.read_unresolved.borrow_mut().insert(Box::from(prefix));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Mutex;

    use super::*;

    #[derive(Debug)]
    struct Stored {
        rows: BTreeMap<Key, u32>,
        read: Mutex<Vec<String>>,
    }

    impl Source<u32> for Stored {
        fn load(&self, key: &Key) -> Option<u32> {
            self.read.lock().expect("no panic while held").push(key.to_string());
            self.rows.get(key).copied()
        }

        fn load_all(&self, prefix: &str) -> Vec<(Key, u32)> {
            self.read.lock().expect("no panic while held").push(format!("{prefix}*"));
            self.rows.iter().filter(|(key, _)| key.starts_with(prefix)).map(|(key, row)| (key.clone(), *row)).collect()
        }
    }

    fn stored() -> (Arc<Stored>, Table<u32>) {
        let rows = [("a", 1), ("b", 2), ("b[0]", 3), ("bc", 4)].map(|(key, row)| (Key::from(key), row));
        let source = Arc::new(Stored { rows: BTreeMap::from(rows), read: Mutex::default() });
        (Arc::clone(&source), Table::stored(source))
    }

    fn read(source: &Stored) -> Vec<String> {
        std::mem::take(&mut source.read.lock().expect("no panic while held"))
    }

    #[test]
    fn present_and_missing_rows_are_read_only_once() {
        let (source, table) = stored();
        assert_eq!((table.get("a"), table.get("a"), table.get("x"), table.get("x")), (Some(&1), Some(&1), None, None));
        assert_eq!(read(&source), ["a", "x"]);
    }

    #[test]
    fn scan_does_not_overwrite_changed_or_removed_rows() {
        let (source, mut table) = stored();
        *table.get_mut("b").expect("it is stored") = 20;
        table.remove("b[0]");
        table.insert(Key::from("b[1]"), 5);
        let below: Vec<_> = table.under("b").map(|(key, row)| (key.to_string(), *row)).collect();
        assert_eq!(below, [("b".to_owned(), 20), ("b[1]".to_owned(), 5)]);
        assert_eq!(table.len(), 4, "a, b, b[1], bc");
        assert_eq!(table.take_changed().len(), 3);
        assert_eq!(read(&source), ["b", "b[0]", "b*", "*"]);
    }

    #[test]
    fn cached_and_stored_tables_with_the_same_rows_are_equal() {
        let (source, table) = stored();
        let mut whole = Table::default();
        for (key, row) in &source.rows {
            whole.insert(key.clone(), *row);
        }
        assert_eq!(table, whole);
    }
}
