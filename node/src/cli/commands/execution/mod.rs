//! Commands that start, inspect and control executions.

pub(crate) mod batch;
pub(crate) mod batches;
mod bulk;
pub(crate) mod cancel;
pub(crate) mod delete;
pub(crate) mod eval;
pub(super) mod export;
mod follow;
pub(crate) mod history;
pub(crate) mod list;
pub(crate) mod migrate;
pub(crate) mod pause;
mod preview;
pub(crate) mod problems;
pub(crate) mod query;
pub(crate) mod redrive;
pub(crate) mod replay;
pub(crate) mod rerun;
pub(crate) mod resume;
pub(crate) mod show;
pub(crate) mod signal;
pub(crate) mod signals;
pub(crate) mod start;
mod targets;
pub(crate) mod units;
pub(crate) mod watch;
