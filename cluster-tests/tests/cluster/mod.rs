//! Faults in a three-node cluster under load. Acknowledged writes survive, reads are never stale, and every execution
//! ends.
//!
//! - `scene`: the cluster fixture;
//! - `probe`: detects stale reads;
//! - `failover`: nodes are killed repeatedly;
//! - `partition`: nodes are partitioned, in one direction or both, or paused;
//! - `late_messages`: a partition delays a worker's token list;
//! - `power`: all nodes are killed at once;
//! - `rolling`: rolling restarts;
//! - `replace`: a node loses its disk;
//! - `scaling`: the cluster grows and shrinks;
//! - `transfer`: the target of a leadership transfer fails;
//! - `callbacks`: a leader is killed between webhook deliveries and their repetitions;
//! - `backup`: the cluster is destroyed, and restored from a backup;
//! - `bad_input`: invalid peer traffic and refused membership requests.

mod backup;
mod bad_input;
mod callbacks;
mod failover;
mod late_messages;
mod partition;
mod power;
mod probe;
mod replace;
mod rolling;
pub mod scaling;
pub mod scene;
mod transfer;

/// Reads a number from an environment variable, or returns `otherwise` if the variable is not set.
pub fn number(variable: &str, otherwise: u64) -> u64 {
    std::env::var(variable).map_or(otherwise, |text| text.parse().unwrap())
}
