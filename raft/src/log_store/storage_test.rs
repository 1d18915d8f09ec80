//! openraft's reads of the log.

use std::io;

use futures::TryStreamExt;
use openraft::{EntryPayload, RaftLogReader};
use orbit_proto::store;

use super::{GroupLog, Log, key};
use crate::consensus::{Proposal, RaftEntry, RaftLogId, Types, entry_bytes, entry_out, log_id_in};
use crate::disk::{Batch, Disk, FatalHook, MemoryDisk};
use crate::runtime::PlainRuntime;
use crate::types::GroupId;

const GROUP: GroupId = GroupId::new(1).unwrap();

fn id(index: u64) -> RaftLogId {
    log_id_in(store::LogId { term: 1, index })
}

/// Creates a log with the committed entries 0 to 9, except those in `missing`.
async fn log_without(missing: &[u64]) -> GroupLog<MemoryDisk> {
    let (disk, mut batch) = (MemoryDisk::default(), Batch::default());
    for index in (0..10).filter(|index| !missing.contains(index)) {
        let entry = RaftEntry { log_id: id(index), payload: EntryPayload::Blank };
        batch.put(key::entry(GROUP, index), key::encode(&entry_out(&entry)));
    }
    disk.write(batch).unwrap();
    let (log, writer) = Log::open(disk, FatalHook::new(|reason| panic!("{reason}")));
    tokio::spawn(writer);
    let log = log.group(GROUP).unwrap();
    log.save_committed(Some(id(9)));
    log
}

async fn to_apply(mut log: impl RaftLogReader<Types<PlainRuntime>>, from: u64, to: u64) -> io::Result<Vec<u64>> {
    log.entries_stream(from..to).await.map_ok(|entry| entry.log_id.index).try_collect().await
}

async fn to_replicate(mut log: impl RaftLogReader<Types<PlainRuntime>>, from: u64) -> io::Result<usize> {
    Ok(log.limited_get_log_entries(from, 10).await?.len())
}

#[tokio::test]
async fn reading_entries_to_apply_fails_if_one_is_missing() {
    assert_eq!(to_apply(log_without(&[]).await, 3, 6).await.unwrap(), [3, 4, 5]);
    for (missing, to) in [(&[3][..], 6), (&[4], 6), (&[5], 6), (&[3, 4, 5], 6), (&[9], 10)] {
        let error = to_apply(log_without(missing).await, 3, to).await.unwrap_err();
        assert!(error.to_string().contains(&format!("lacks entry {}", missing[0])), "{error}");
    }
}

#[tokio::test]
async fn replication_read_never_skips_missing_or_purged_entries() {
    assert!(to_replicate(log_without(&[3]).await, 3).await.is_err());
    let log = log_without(&[]).await;
    log.purge(id(4)).await.unwrap();
    assert!(to_replicate(log.clone(), 3).await.is_err());
    assert_eq!(to_replicate(log, 5).await.unwrap(), 5);
}

#[tokio::test]
async fn entries_that_wait_to_be_applied_are_small_and_load_whole() {
    async fn read_ahead(mut log: impl RaftLogReader<Types<PlainRuntime>>) -> [Vec<RaftEntry>; 2] {
        let streamed = log.entries_stream(10..20).await.try_collect().await.unwrap();
        [streamed, log.try_get_log_entries(10..).await.unwrap()]
    }
    let log = log_without(&[]).await;
    let payload = |index: u64| EntryPayload::Normal(Proposal(vec![index as u8; 1 << 20].into()));
    let entries = Vec::from_iter((10..20).map(|index| RaftEntry { log_id: id(index), payload: payload(index) }));
    log.append(entries.clone(), Box::new(|| {})).await.unwrap();
    let load = log.entry_loader();
    for waiting in read_ahead(log).await {
        assert!(waiting.iter().map(entry_bytes).sum::<usize>() < 1 << 10);
        assert!(waiting.into_iter().map(|entry| load(entry).unwrap()).eq(entries.clone()));
    }
}
