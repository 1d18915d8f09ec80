//! Runs executions as actors on replicated shards.
//!
//! The modules are layers. Each imports only from those listed after it:
//!
//! - `released`, `deprecated`: wrappers and former names, which other modules only re-export
//! - [`engine`]: the public handle, with one file per API resource
//! - `recovery`: `orbit cluster recover`, which works on the data of a stopped node
//! - `background`: loops of a shard leader
//! - `backup`: backups, log archiving and restore
//! - `consistency`: `orbit admin check`
//! - `cluster`: bootstrap, membership, placement, rebalancing, health monitoring and format upgrades
//! - `queries`: lists, counts, explanations, migrations and other reads that compute an answer
//! - `worker_directory`: shares worker sessions and demand between nodes
//! - `routing`: sends reads and writes to shards
//! - `shard`: the shard actor, and recovery after an election
//! - `execution`: the execution actor, which decides and commits
//! - `context`: state that these two actors share
//! - `budget`: node-wide limits on background work, large payloads and reads
//! - `telemetry`: metrics and traces
//! - `permits`: grants the permits of limits, and tracks those of one task or execution
//! - `correlation`: matches keyed signals with waits
//! - `dispatch`: task queues and worker sessions
//! - `definitions`: deployed workflows
//! - `peer`: calls to other nodes; `detach`: writes that outlive their caller; `task`: spawns background tasks
//! - `explain`: says what a run waits for, or why it failed
//! - `storage`: keys, rows, indexes and queries; [`history`]: the encoding of events
//! - `webhook`: the settings and expressions of webhooks
//! - `schedule`: the rules of schedules, as a pure state machine; `limit`: the settings and keys of limits
//! - `expression_cache`: the compiled expressions of limits and webhooks
//! - `settings`, [`mod@format`], `failure`, [`api`], [`health`], [`disk`], `id`, `pattern`, `random`: shared types
//! - `wire_format`: the encoding of forwarded reads; [`error`]: the errors that callers receive
//!
//! Three words describe limits, each in a different place. A *limit* is the operator's rule: its settings are in the
//! metadata group, and `limit` maps work to its keys. A *permit* is one unit of a key's capacity: the shard that owns
//! the key stores its holders and waiters, and `permits` grants them. A *claim* is the other side's record: the permits
//! that one task or execution holds or waits for, on the shard of that execution, where `execution::claims` keeps it
//! current. Claims and owners exchange outbox messages, and `consistency::limits` checks that they agree.

#![warn(missing_docs, unreachable_pub)]

pub mod api;
mod background;
mod backup;
mod budget;
mod cluster;
mod consistency;
mod context;
mod correlation;
mod definitions;
mod deprecated;
mod detach;
pub mod disk;
mod dispatch;
pub mod engine;
pub mod error;
mod execution;
mod explain;
mod expression_cache;
mod failure;
pub mod format;
#[cfg(any(test, feature = "fuzz"))]
#[doc(hidden)]
pub mod fuzz;
pub mod health;
pub mod history;
mod id;
#[doc(hidden)]
pub mod internal;
mod limit;
mod pattern;
mod peer;
mod permits;
mod queries;
mod random;
#[doc(hidden)]
pub mod recovery;
mod released;
mod routing;
mod schedule;
mod settings;
mod shard;
mod storage;
mod task;
#[doc(hidden)]
pub mod telemetry;
mod webhook;
mod wire_format;
mod worker_directory;

#[doc(hidden)]
pub use budget::parse_within_budget;
#[doc(hidden)]
#[allow(deprecated)]
pub use deprecated::{Dice, condition, wire};
pub use dispatch::Connection;
pub use random::RandomSource;
