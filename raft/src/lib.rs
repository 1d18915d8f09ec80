//! Raft replication: an acknowledged write survives the failure of any minority of nodes.
//!
//! A [`RaftNode`] hosts many [`Group`]s. A group accepts *parts*, each a set of preconditions and writes. It batches
//! waiting parts into one log entry, commits that entry on a quorum, and applies it on every replica. This crate knows
//! nothing about workflows.
//!
//! Read the modules in this order:
//!
//! - [`types`]: ids, terms and addresses; `member`: the ids of replicas;
//! - [`disk`]: the key-value store, in RocksDB or in memory;
//! - [`identity`]: the identity of a data directory, and the checks on opening it;
//! - [`log_store`]: the log of all groups and its single writer;
//! - [`clock`]: the timestamps of entries;
//! - `peer_clocks`: measurements of the peers' clocks;
//! - [`state_store`]: the state machine, with its keys, reads and snapshots;
//! - [`format_gate`]: checks proposals and peers against the cluster format;
//! - [`network`]: peer connections and RPCs;
//! - [`propose`]: batches proposals into entries; `part_kind`: the labels of their parts;
//! - [`read_index`]: linearizable reads;
//! - `log_retention`: snapshot and purge policy; `erasure`: removes deleted data from the files;
//! - `heartbeat` and `runtime`: batched heartbeats and timer coalescing;
//! - [`group`]: the handle to one group; `membership`: its members;
//! - [`node`]: all groups of a node; `handle`: nodes and groups as trait objects;
//! - `registry` and `replica`: record, create and delete the replicas of a node;
//! - [`settings`], `options` and [`production`]: tuning, and the production environment;
//! - `quorum_recovery`: turns the surviving nodes into a cluster of their own;
//! - `backup` and `restore_staging`: export a group's rows and log, and build a new node from them;
//! - `log_reader` and `telemetry`: reading the retained log; metrics and span sampling;
//! - [`phase`]: tells crash tests which operation a kill interrupted;
//! - [`failpoint`]: deliberate bugs for testing the simulator.
//!
//! These log positions are always ordered as follows on every node. *Saved* means synced to stable storage.
//!
//! ```text
//!   purged ≤ snapshot ≤ applied ≤ committed ≤ written          saved ≤ written
//! ```

#![warn(missing_docs, unreachable_pub)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

mod advice;
mod audit;
mod backup;
pub mod clock;
mod consensus;
mod deprecated;
pub mod disk;
mod erasure;
pub mod failpoint;
pub mod format_gate;
pub mod group;
mod group_watch;
#[doc(hidden)]
mod handle;
mod heartbeat;
pub mod identity;
#[doc(hidden)]
pub mod internal;
mod log_reader;
mod log_retention;
pub mod log_store;
mod member;
mod membership;
pub mod network;
pub mod node;
mod options;
mod part_kind;
mod peer_clocks;
pub mod phase;
pub mod production;
pub mod propose;
#[doc(hidden)]
pub mod quorum_recovery;
pub mod read_index;
mod registry;
mod replica;
#[doc(hidden)]
pub mod restore_staging;
mod runtime;
pub mod settings;
pub mod state_store;
#[doc(hidden)]
pub mod telemetry;
pub mod types;

#[cfg(test)]
mod clock_test;
#[cfg(test)]
mod golden_test;
#[cfg(test)]
mod suite_test;

pub use audit::LostWrite;
pub use consensus::{Runtime, Unreadable};
pub use format_gate::{FormatGate, SupportedFormats};
pub use group::{Group, GroupStatus, Leadership, MembershipError};
pub use identity::{Identity, Storage};
pub use log_reader::LogEntry;
pub use node::{Environment, Parts, RaftNode, StillOpen};
pub use orbit_proto::store::{Part, Precondition, Write};
pub use peer_clocks::PeerClocks;
pub use production::Production;
pub use propose::{Applied, ProposeError};
pub use read_index::ReadError;
pub use runtime::{CoalescingRuntime, PlainRuntime};
pub use settings::Settings;
pub use types::{GroupId, LogId, NodeId, PeerAddress, Term};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Gate, GridRuntime, Knows, gate, plant};
