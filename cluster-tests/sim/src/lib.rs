//! Deterministic simulation of whole clusters in one process: production node code on a simulated network, clocks and
//! disks.
//!
//! ```text
//!   seed ─▶ Plan: cluster size, network latency, fault schedule
//!             │
//!             ▼                      n1 ── n2 ── n3          gateway, engine and Raft, as in `orbit server`
//!           run: callers, workers ──▶ │     │     │          disks that distinguish written from synced data
//!             │                       ╳ overlapping faults, then healing
//!             ▼
//!           Verdict: responses match the histories, replicas are equal, every execution ends
//! ```
//!
//! Read the modules in this order:
//!
//! - [`plan`]: the cluster, load and faults that a seed generates;
//! - [`environment`]: the simulated network, disks and clocks, and [`peer_stream`]: connections between nodes;
//! - [`machine`]: a node and the state that outlives its process;
//! - [`faults`]: the faults, and `world`: their injection and healing;
//! - [`scenarios`]: plans that reproduce known failures;
//! - [`run`](mod@run): runs one plan;
//! - [`backup`]: backups during a run, and restores after it;
//! - `bank`: a family of seeds that judges payments as the outside world sees them;
//! - [`placement`]: observes replicas while they move;
//! - [`scale`]: measures peer traffic and dispatch latency;
//! - [`verdict`]: the result and coverage of a run.
//!
//! A seed repeats a run bit for bit, provided that the process takes its randomness from `chance.c` and runs without
//! address space randomization. [`process`] starts it that way.

#![warn(missing_docs)]

pub mod backup;
#[doc(hidden)]
pub mod bank;
mod deprecated;
pub mod environment;
pub mod faults;
pub mod machine;
pub mod peer_stream;
pub mod placement;
pub mod plan;
pub mod process;
pub mod run;
pub mod scale;
pub mod scenarios;
pub mod verdict;
mod world;

pub use plan::Plan;
pub use verdict::Verdict;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::ground;
