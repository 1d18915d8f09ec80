//! The budget for reads of stored state.
//!
//! A read that waits for the disk occupies a thread of tokio's blocking pool, which has 512. The runtime's workers need
//! threads from the same pool to keep running. Tasks that exist once per shard, such as apply and the timer loop, read
//! without a permit.

use tokio::sync::Semaphore;

use super::with_permit;

/// Each of these reads can hold a response of several megabytes.
const CLIENT_READS_MAX: usize = 32;
const EXECUTION_READS_MAX: usize = 128;

/// Limits the threads that can wait for the disk. Clients and executions have separate limits, so that clients which
/// read do not hold up executions.
#[derive(Debug)]
pub(crate) struct ReadBudget {
    clients: Semaphore,
    executions: Semaphore,
}

impl Default for ReadBudget {
    fn default() -> Self {
        Self { clients: Semaphore::new(CLIENT_READS_MAX), executions: Semaphore::new(EXECUTION_READS_MAX) }
    }
}

impl ReadBudget {
    /// Runs the reads that answer a client.
    pub(crate) async fn for_client<T>(&self, read: impl FnOnce() -> T) -> T {
        with_permit(&self.clients, read).await
    }

    /// Loads or ends an execution. A decision, which loads rows on demand, has its own budget.
    pub(crate) async fn for_execution<T>(&self, read: impl FnOnce() -> T) -> T {
        with_permit(&self.executions, read).await
    }
}
