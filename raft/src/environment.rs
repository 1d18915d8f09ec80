//! Everything that differs between production, tests and simulations.

use crate::clock::Clock;
use crate::consensus::{Runtime, Types};
use crate::disk::{Disk, StateDisk};
use crate::state_store::StateMachine;
use crate::transport::Transport;

pub(crate) type RaftOf<RT, D> = openraft::Raft<Types<RT>, StateMachine<D>>;
/// openraft's handle to a group in an environment.
pub(crate) type Raft<E> = RaftOf<<E as Environment>::Runtime, <E as Environment>::StateDisk>;

/// A node's runtime, disks, transport and clock. Production uses tokio, RocksDB, gRPC and the system clocks.
pub trait Environment: Sized + Send + Sync + 'static {
    /// The async runtime.
    type Runtime: Runtime;
    /// The disk that stores the log.
    type LogDisk: Disk;
    /// The disk that stores the state.
    type StateDisk: StateDisk;
    /// The transport to the peers.
    type Transport: Transport;
    /// The source of time.
    type Clock: Clock + Clone;

    /// Runs the log writer, preferably on its own thread, because it blocks during syncs.
    fn run_writer(writer: impl Future<Output = ()> + Send + 'static) -> std::io::Result<()>;

    /// Runs blocking or CPU-heavy work outside the async runtime. Returns `None` if it panicked. A simulation runs it
    /// inline, because threads are not deterministic.
    #[allow(deprecated, reason = "existing implementations override `apart`")]
    fn spawn_blocking<R: Send + 'static>(
        job: impl FnOnce() -> R + Send + 'static,
    ) -> impl Future<Output = Option<R>> + Send {
        Self::apart(job)
    }

    #[deprecated(since = "0.5.0", note = "use `spawn_blocking`")]
    #[doc(hidden)]
    fn apart<R: Send + 'static>(job: impl FnOnce() -> R + Send + 'static) -> impl Future<Output = Option<R>> + Send {
        // Box the job, so that tokio's task code is compiled once per result type.
        let job: Box<dyn FnOnce() -> R + Send> = Box::new(job);
        async { tokio::task::spawn_blocking(job).await.ok() }
    }
}
