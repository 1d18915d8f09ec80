//! The key layout fits the prefix filters of the disk.

use std::ops::ControlFlow;

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::key;
use crate::disk::{Batch, Disk, KeyRange, RocksDisk, RocksRole, View};
use crate::types::GroupId;

#[test]
fn scan_of_one_id_reads_only_the_table_that_has_it() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RocksDisk::create(dir.path(), RocksRole::State).unwrap();
    for table in 0..6 {
        let mut batch = Batch::default();
        for number in 0..100 {
            let event = key::event(format!("{table}-{number}").as_bytes(), 1, 1);
            batch.put(key::full(GroupId::NODE, &event), vec![1]);
        }
        disk.write(batch).unwrap();
        disk.db().flush().unwrap();
    }
    set_perf_stats(PerfStatsLevel::EnableCount);
    let mut counters = PerfContext::default();
    counters.reset();
    let events = KeyRange::prefix(&key::full(GroupId::NODE, &key::all_events(b"3-50").from));
    let mut rows = 0;
    let mut count = |_: &[u8], _: &[u8]| {
        rows += 1;
        ControlFlow::Continue(())
    };
    disk.scan(&events, &mut count).unwrap();
    assert_eq!(rows, 1);
    assert_eq!(counters.metric(PerfMetric::BlockReadCount), 1);
}
