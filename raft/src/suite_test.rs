//! Runs openraft's storage test suite on both disks.

use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use futures::FutureExt;
use futures::future::{BoxFuture, join};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{StorageError, TokioRuntime};
use tempfile::TempDir;

use crate::clock::peers::PeerClocks;
use crate::clock::{GroupClock, SystemClock};
use crate::consensus::Types;
use crate::disk::{FatalHook, MemoryDisk, RocksDisk, RocksRole, StateDisk};
use crate::log_store::{GroupLog, Log};
use crate::member::MemberId;
use crate::state_store::StateMachine;
use crate::types::GroupId;

type C = Types<TokioRuntime>;

const GROUP: GroupId = GroupId::new(7).unwrap();

/// A guard that blocks on drop until the store is closed. A process that exits while RocksDB is still closing aborts,
/// because RocksDB then uses destroyed locks.
struct Guard {
    writer: Option<JoinHandle<()>>,
    closed: Mutex<BoxFuture<'static, ()>>,
    _dir: Option<TempDir>,
}

impl Drop for Guard {
    fn drop(&mut self) {
        let ended = self.writer.take().map(JoinHandle::join);
        futures::executor::block_on(self.closed.get_mut().unwrap());
        // Do not panic again in a test that is already failing.
        assert!(matches!(ended, Some(Ok(()))) || std::thread::panicking(), "the writer of the log failed");
    }
}

type Store<D> = (Guard, GroupLog<D>, StateMachine<D>);

fn store<D: StateDisk>(log: D, state: D, dir: Option<TempDir>) -> Store<D> {
    let fatal = FatalHook::new(|reason| panic!("{reason}"));
    let closed = join(log.closed(), state.closed()).map(drop).boxed();
    let closed = Mutex::new(closed);
    let (log, writer) = Log::open(log, fatal.clone());
    let writer = Some(std::thread::spawn(move || futures::executor::block_on(writer)));
    let clock = Arc::new(GroupClock::new(GROUP, MemberId(1), PeerClocks::new(SystemClock), 0));
    let log = log.group(GROUP).unwrap();
    // The suite applies empty entries that are not in the log.
    let machine = StateMachine::load(GROUP, state, Arc::new(Ok), clock, fatal).unwrap();
    (Guard { writer, closed, _dir: dir }, log, machine)
}

struct Memory;

impl StoreBuilder<C, GroupLog<MemoryDisk>, StateMachine<MemoryDisk>, Guard> for Memory {
    async fn build(&self) -> Result<Store<MemoryDisk>, StorageError<C>> {
        Ok(store(MemoryDisk::default(), MemoryDisk::default(), None))
    }
}

struct Rocks;

impl StoreBuilder<C, GroupLog<RocksDisk>, StateMachine<RocksDisk>, Guard> for Rocks {
    async fn build(&self) -> Result<Store<RocksDisk>, StorageError<C>> {
        let dir = tempfile::tempdir().unwrap();
        let log = RocksDisk::create(&dir.path().join("log"), RocksRole::Log).unwrap();
        let state = RocksDisk::create(&dir.path().join("state"), RocksRole::State).unwrap();
        Ok(store(log, state, Some(dir)))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn memory_store_passes_the_openraft_suite() {
    Suite::test_all(Memory).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn rocksdb_store_passes_the_openraft_suite() {
    Suite::test_all(Rocks).await.unwrap();
}
