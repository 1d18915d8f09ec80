//! A test harness for real node processes, with network partitions, disk faults and recording clients. A [`World`] is
//! one isolated test environment.
//!
//! ```no_run
//! use std::sync::Arc;
//! use orbit_harness::{Cut, Disk, Launch, NodeOptions, Notebook, Worker, World, binary};
//!
//! # fn main() -> Result<(), orbit_harness::Error> {
//! let world = World::new(std::env::temp_dir(), "an-isolated-node")?; // a test gives env!("CARGO_TARGET_TMPDIR")
//! let disk = Disk::Tmpfs { mib: 160 };
//! let nodes = world.add_cluster(&["n1", "n2", "n3"], &NodeOptions::new().disk(disk))?;
//! let launch = Launch::server(binary()?);
//! world.run(async |world| {
//!     world.start_all(&launch).await?;
//!     let notebook = Arc::new(Notebook::default());
//!     tokio::spawn(Worker::new("w", &[("do.step", "1.0.0")]).stream(Arc::clone(&notebook), world.addresses()));
//!     world.links().isolate("n1", Cut::Silent)?;
//!     nodes[1].kill().await?;
//!     world.links().heal()?;
//!     nodes[1].restart().await
//! })
//! # }
//! ```
//!
//! **A test runs in the clients' network namespace.** [`World::run`] runs it on threads in the namespace that holds the
//! bridge. Any library can therefore reach the nodes by plain addresses, with no proxy that could hide a reset or a
//! timeout. No link leads to the host's network, so concurrent worlds need not coordinate their addresses. In return, a
//! test must be a plain `#[test]` that calls `run`, not a `#[tokio::test]`.
//!
//! **Nothing is left behind.** Dropping a [`World`] removes its processes, mounts and folder. The folder of a test that
//! panicked is kept as `failed-…`. If a test is killed, its processes and networks end with it, and the next world in
//! the same root removes its mounts and folders ([`mod@sweep`]).
//!
//! The harness needs root, and the programs `ip`, `nft` and `setpriv`.
//!
//! Read the modules in this order:
//!
//! - [`world`]: the test environment;
//! - [`node`]: controls a node, with [`launch`], [`config`] and [`addresses`];
//! - [`links`]: partitions and healing, on the topology in [`network`];
//! - [`disk`]: fills and wipes disks;
//! - [`power`]: power cuts that lose or damage unsynced data;
//! - [`worker`]: workers that fail over between nodes and record their tasks in the shared [`notebook`];
//! - [`client`]: an HTTP client whose operations go to the [`recorder`]; [`pages`]: reads histories;
//! - [`load`]: workloads, their callers and the final checks;
//! - [`dial`]: connects the same clients and workers to a simulated network;
//! - [`namespace`], [`process`]: wrappers for kernel features;
//! - [`owner`], [`mod@sweep`]: cleanup after killed tests;
//! - [`error`].

#![warn(missing_docs)]

use std::sync::{Mutex, MutexGuard, PoisonError};

pub mod addresses;
pub mod client;
pub mod config;
mod deprecated;
pub mod dial;
pub mod disk;
pub mod error;
pub mod launch;
pub mod links;
pub mod load;
pub mod namespace;
pub mod network;
pub mod node;
pub mod notebook;
pub mod owner;
pub mod pages;
pub mod power;
pub mod process;
pub mod recorder;
pub mod sweep;
pub mod worker;
pub mod world;

pub use addresses::Addresses;
pub use client::{Client, Request, http_builder};
pub use config::Config;
pub use dial::Dial;
pub use disk::{Disk, MountedDisk};
pub use error::Error;
pub use launch::{Launch, binary};
pub use links::{CLIENTS, Cut, Links};
pub use namespace::Namespace;
pub use node::{Node, NodeOptions};
pub use notebook::Notebook;
pub use pages::Pages;
pub use process::Process;
pub use recorder::{Outcome, Recorder};
pub use sweep::sweep;
pub use worker::{Job, Plan, Worker};
pub use world::World;

/// Locks a mutex and ignores poisoning. The test that panicked has already failed, and other threads can still use the
/// data.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
