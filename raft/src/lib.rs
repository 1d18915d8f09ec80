//! Raft replication: an acknowledged write survives the failure of any minority of nodes.
//!
//! A [`RaftNode`] hosts many [`Group`]s. A group accepts *parts*, each a set of preconditions and writes. It batches
//! waiting parts into one log entry, commits that entry on a quorum, and applies it on every replica. This crate knows
//! nothing about workflows.
//!
//! The modules are layers: each uses only those listed before it. Read them in this order:
//!
//! 1. Vocabulary
//!    - [`types`]: ids, terms and addresses; `start`: the id of one start of a node; `btree`: small trees;
//!    - `part_kind` and `part_outcome`: the labels and the results of parts; `advice`: shared error texts;
//!    - [`failpoint`]: deliberate bugs for testing the simulator; `telemetry`: metrics and span sampling;
//!    - `member`: the ids of replicas; `consensus`: openraft's types; `runtime`: timer coalescing;
//!    - [`format_gate`]: checks proposals and peers against the cluster format;
//!    - [`settings`]: tuning; [`phase`]: tells crash tests which operation a kill interrupted.
//! 2. The outside world
//!    - [`disk`]: the key-value store, in RocksDB or in memory;
//!    - [`clock`]: the timestamps of entries, and measurements of the peers' clocks;
//!    - `transport`: carries messages between nodes.
//! 3. Storage
//!    - [`log_store`]: the log of all groups and its single writer;
//!    - [`state_store`]: the state machine, with its keys, reads and snapshots;
//!    - `registry`: the record of a node's replicas; `error`: the failures of both stores;
//!    - [`identity`]: the identity of a data directory, and the checks on opening it.
//! 4. Replication
//!    - `environment`: a choice of runtime, disks, transport and clock;
//!    - [`network`]: peer connections and RPCs;
//!    - `leadership`: this node's role in a group;
//!    - [`propose`]: batches proposals into entries; [`read_index`]: linearizable reads.
//! 5. Groups and nodes
//!    - [`group`]: the handle to one group;
//!    - `log_retention`: snapshot and purge policy; `backup`: exports a group's rows and log, and rebuilds it;
//!    - [`node`]: all groups of a node; [`production`]: the production environment;
//!    - `handle`: nodes and groups as trait objects.
//! 6. Stopped nodes
//!    - `restore_staging`: builds a new node from a backup;
//!    - `quorum_recovery`: turns the surviving nodes into a cluster of their own.
//!
//! These log positions are always ordered as follows on every node. *Saved* means synced to stable storage.
//!
//! ```text
//!   purged ≤ snapshot ≤ applied ≤ committed ≤ written          saved ≤ written
//! ```

#![warn(missing_docs, unreachable_pub)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

mod advice;
mod backup;
mod btree;
pub mod clock;
mod consensus;
mod deprecated;
pub mod disk;
mod environment;
mod error;
pub mod failpoint;
pub mod format_gate;
pub mod group;
#[doc(hidden)]
mod handle;
pub mod identity;
#[doc(hidden)]
pub mod internal;
mod leadership;
mod log_retention;
pub mod log_store;
mod member;
pub mod network;
pub mod node;
mod part_kind;
mod part_outcome;
pub mod phase;
pub mod production;
pub mod propose;
#[doc(hidden)]
pub mod quorum_recovery;
pub mod read_index;
mod registry;
#[doc(hidden)]
pub mod restore_staging;
mod runtime;
pub mod settings;
mod start;
pub mod state_store;
#[doc(hidden)]
pub mod telemetry;
mod transport;
pub mod types;

#[cfg(test)]
mod golden_test;
#[cfg(test)]
mod suite_test;

pub use clock::peers::PeerClocks;
pub use consensus::{Runtime, Unreadable};
pub use format_gate::{FormatGate, SupportedFormats};
pub use group::audit::LostWrite;
pub use group::log_reader::LogEntry;
pub use group::{Group, GroupStatus, Leadership, MembershipError};
pub use identity::{Identity, Storage};
pub use node::{Environment, Parts, RaftNode, StillOpen};
pub use orbit_proto::store::{Part, Precondition, Write};
pub use production::Production;
pub use propose::{Applied, ProposeError};
pub use read_index::ReadError;
pub use runtime::{CoalescingRuntime, PlainRuntime};
pub use settings::Settings;
pub use types::{GroupId, LogId, NodeId, PeerAddress, Term};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Gate, GridRuntime, Knows, gate, plant};
