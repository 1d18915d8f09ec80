//! Reads from RocksDB.
//!
//! A read first uses only the memtables and the block cache. If it needs a file, RocksDB reports `Incomplete`, and the
//! read continues in [`block_in_place`]. A slow disk thus delays only the task that reads, and a cached read costs no
//! thread switch.

use bytes::Bytes;
use rocksdb::{DBPinnableSlice, DBRawIterator, ErrorKind, ReadOptions, ReadTier};

use super::blocking::block_in_place;
use super::rocks_prefix::filtered;
use super::{Error, KeyRange, RocksDisk, View, Visit};

/// A point-in-time view of the database.
pub(super) struct SnapshotView<'a>(rocksdb::Snapshot<'a>);

impl<'a> SnapshotView<'a> {
    pub(super) fn of(disk: &'a RocksDisk) -> Self {
        SnapshotView(disk.db().snapshot())
    }
}

impl View for SnapshotView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        get(|options| self.0.get_pinned_opt(key, options))
    }

    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        let mut next = range.from.clone();
        let cached = self.0.raw_iterator_opt(cache_only(filtered(bounded(&next, &range.to), range)));
        let scanned = visit_all(cached, &mut |key, value| {
            // Compute the smallest key that sorts after the current one.
            next.clear();
            next.extend_from_slice(key);
            next.push(0);
            visit(key, value)
        });
        let rest = || visit_all(self.0.raw_iterator_opt(filtered(bounded(&next, &range.to), range)), visit);
        finish_from_files(scanned, rest)
    }
}

/// Looks up one row. `lookup` is called a second time if the cache cannot answer.
pub(super) fn get<'a>(
    lookup: impl Fn(ReadOptions) -> Result<Option<DBPinnableSlice<'a>>, rocksdb::Error>,
) -> Result<Option<Bytes>, Error> {
    let value = finish_from_files(lookup(cache_only(ReadOptions::default())), || lookup(ReadOptions::default()))?;
    Ok(value.map(|value| Bytes::copy_from_slice(&value)))
}

fn cache_only(mut options: ReadOptions) -> ReadOptions {
    options.set_read_tier(ReadTier::BlockCache);
    options
}

fn finish_from_files<T>(
    cached: Result<T, rocksdb::Error>,
    read: impl FnOnce() -> Result<T, rocksdb::Error>,
) -> Result<T, Error> {
    let result = match cached {
        Err(miss) if miss.kind() == ErrorKind::Incomplete => block_in_place(read),
        result => result,
    };
    result.map_err(|error| read_error(&error))
}

/// Read options that limit an iterator to a range, so that it does not walk over deleted rows after the range.
pub(super) fn bounded(from: &[u8], to: &[u8]) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(from);
    options.set_iterate_upper_bound(to);
    options
}

fn visit_all(mut rows: DBRawIterator<'_>, visit: &mut Visit<'_>) -> Result<(), rocksdb::Error> {
    rows.seek_to_first();
    while let Some((key, value)) = rows.item() {
        if visit(key, value).is_break() {
            return Ok(());
        }
        rows.next();
    }
    rows.status()
}

pub(super) fn read_error(error: &rocksdb::Error) -> Error {
    match error.kind() {
        ErrorKind::Corruption => Error::damaged(error.to_string()),
        _ => Error::failed("reading the store", error),
    }
}
