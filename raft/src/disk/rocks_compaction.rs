//! A manual compaction that does not keep an otherwise unused database open.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use rocksdb::{BottommostLevelCompaction, CompactOptions, DB};

use super::KeyRange;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Compacts a range, and aborts once `is_unused` returns true. The bindings can only cancel all background work for
/// good, which would fail the flushes of any remaining user.
pub(super) fn compact(db: &DB, range: &KeyRange, last_level: BottommostLevelCompaction, is_unused: impl Fn() -> bool) {
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    options.set_bottommost_level_compaction(last_level);
    std::thread::scope(|scope| {
        let (running, finished) = mpsc::channel::<()>();
        scope.spawn(move || {
            db.compact_range_opt(Some(&range.from), Some(&range.to), &options);
            drop(running);
        });
        while finished.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if is_unused() {
                return db.cancel_all_background_work(false);
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU16, Ordering};

    use rocksdb::{CompactionDecision, Options};

    use super::*;

    #[test]
    fn running_compaction_is_aborted_and_loses_no_rows() {
        const ROWS: u16 = 1_000;
        static COMPACTED: AtomicU16 = AtomicU16::new(0);
        let (dir, mut options) = (tempfile::tempdir().unwrap(), Options::default());
        options.create_if_missing(true);
        options.set_compaction_filter("slow", |_: u32, _: &[u8], _: &[u8]| {
            COMPACTED.fetch_add(1, Ordering::Relaxed);
            std::thread::park_timeout(POLL_INTERVAL);
            CompactionDecision::Keep
        });
        let db = DB::open(&options, dir.path()).unwrap();
        (0..ROWS).for_each(|row| db.put(format!("row {row}"), "value").unwrap());
        compact(&db, &KeyRange::prefix(b"row"), BottommostLevelCompaction::Force, || {
            COMPACTED.load(Ordering::Relaxed) > 0
        });
        drop(db);
        assert!((1..ROWS).contains(&COMPACTED.load(Ordering::Relaxed)));
        let db = DB::open_default(dir.path()).unwrap();
        assert_eq!(db.iterator(rocksdb::IteratorMode::Start).count(), usize::from(ROWS));
    }
}
