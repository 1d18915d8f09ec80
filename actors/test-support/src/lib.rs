//! Raft nodes with injected faults, for the tests of `orbit-actors`.
//!
//! A test with `start_paused = true` gets memory disks and in-memory links, so its clock skips every wait. Any other
//! test gets RocksDB, gRPC and real time. `ORBIT_REAL_TIME=1` gives these to all tests.
//!
//! Test binaries are not optimized, and Raft is compiled in the crate that chooses its environment. Here it is compiled
//! once, with optimization. This crate does not depend on the engine, so an edit of the engine does not rebuild it.
//!
//! - `clock`: paused or real time, with offsets;
//! - [`counting`]: counts of the work on disks and links;
//! - `disk`: RocksDB or memory behind one type;
//! - [`wires`]: connections that can be cut;
//! - `environment`: starts a node from these.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod clock;
pub mod counting;
mod disk;
mod environment;
pub mod wires;

pub use clock::{WrongClock, is_paused, node_runtime};
pub use environment::{RaftLaunch, StartedRaft};
