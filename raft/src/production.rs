//! The production environment: tokio, RocksDB, gRPC and the system's clocks.

use std::future::Future;
use std::thread;

use crate::runtime::CoalescingRuntime;

use crate::clock::SystemClock;
use crate::disk::RocksDisk;
use crate::environment::Environment;
use crate::network::GrpcTransport;

/// Tokio, RocksDB, gRPC and the clocks of the system.
#[derive(Debug, Clone, Copy)]
pub struct Production;

impl Environment for Production {
    type Runtime = CoalescingRuntime;
    type LogDisk = RocksDisk;
    type StateDisk = RocksDisk;
    type Transport = GrpcTransport;
    type Clock = SystemClock;

    fn run_writer(writer: impl Future<Output = ()> + Send + 'static) -> std::io::Result<()> {
        let run = || futures::executor::block_on(writer);
        thread::Builder::new().name("orbit-log".into()).spawn(run).map(drop)
    }
}
