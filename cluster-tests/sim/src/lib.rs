//! Whole clusters in one process: nodes as they are in production, on a network, clocks and disks that a seed repeats.
//!
//! ```text
//!   seed ─▶ Plan: how many nodes, how slow a network, which faults when
//!             │
//!             ▼                      n1 ── n2 ── n3          gateway, engine, raft: what `orbit server` runs
//!           run: callers, workers ──▶ │     │     │          disks that tell written from synced
//!             │                       ╳ faults, several at a time; then everything is healed
//!             ▼
//!           Verdict: what callers and workers were told against the histories, replicas that are equal, an end for all
//! ```
//!
//! Read the modules in this order:
//!
//! - [`plan`]: what a seed means;
//! - [`environment`]: the simulated network, disks and clocks;
//! - [`machine`]: a node and what of it outlives its process;
//! - [`faults`]: what is done to machines and links, and how it ends;
//! - [`scenarios`]: plans that tell how other systems have failed;
//! - [`run`](mod@run): one plan from beginning to end;
//! - [`verdict`]: what came of it.
//!
//! The same seed gives the same run bit for bit, as long as the process gets its chance from `chance.c` and its memory
//! at the same places; [`process`] starts it so.

#![warn(missing_docs)]

mod deprecated;
pub mod environment;
pub mod faults;
pub mod machine;
pub mod plan;
pub mod process;
pub mod run;
pub mod scenarios;
pub mod verdict;

pub use plan::Plan;
pub use verdict::Verdict;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::ground;
