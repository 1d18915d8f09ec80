//! The budget for reads of stored state.
//!
//! A read that waits for the disk occupies a thread of tokio's blocking pool, which has 512 threads. The runtime takes
//! its worker threads from the same pool, so reads must not exhaust it. Tasks that exist once per shard, such as apply
//! and the timer loop, read without a permit.

use std::sync::Arc;

use orbit_raft::internal::BlockingPool;
use tokio::sync::Semaphore;

use super::{spawn_with_permit, with_permit};

/// Maximum concurrent reads for clients. Each can hold a response of several megabytes.
const CLIENT_READS_MAX: usize = 32;
const EXECUTION_READS_MAX: usize = 128;
/// Maximum concurrent scans of many executions. Each can keep a core busy for a second.
const SCANS_MAX: usize = 4;
/// Maximum concurrent reads that evaluate expressions. Each can parse a payload into 150 MiB.
const EVALUATIONS_MAX: usize = 4;

/// Limits the threads that can wait for the disk. Clients and executions have separate limits, so that client reads do
/// not delay executions.
#[derive(Debug)]
pub(crate) struct ReadBudget {
    pool: BlockingPool,
    clients: Semaphore,
    evaluations: Semaphore,
    executions: Semaphore,
    scans: Arc<Semaphore>,
}

impl ReadBudget {
    pub(super) fn new(pool: BlockingPool) -> Self {
        Self {
            pool,
            clients: Semaphore::new(CLIENT_READS_MAX),
            evaluations: Semaphore::new(EVALUATIONS_MAX),
            executions: Semaphore::new(EXECUTION_READS_MAX),
            scans: Arc::new(Semaphore::new(SCANS_MAX)),
        }
    }

    /// Runs the reads that answer a client.
    pub(crate) async fn for_client<T>(&self, read: impl FnOnce() -> T) -> T {
        with_permit(&self.clients, read).await
    }

    /// Runs a long read on the blocking pool. It keeps its permit even if the client leaves.
    pub(crate) async fn for_scan<T: Send + 'static>(&self, scan: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        spawn_with_permit(self.pool, Arc::clone(&self.scans).acquire_owned().await.ok()?, scan).await
    }

    /// Runs a client's read that evaluates expressions.
    pub(crate) async fn for_evaluation<T>(&self, read: impl FnOnce() -> T) -> T {
        with_permit(&self.evaluations, read).await
    }

    /// Runs the reads that load or end an execution. Decisions, which load rows on demand, have their own budget.
    pub(crate) async fn for_execution<T>(&self, read: impl FnOnce() -> T) -> T {
        with_permit(&self.executions, read).await
    }
}
