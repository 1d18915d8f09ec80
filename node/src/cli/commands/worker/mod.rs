//! Commands that run, list and test workers.

pub(crate) mod conformance;
pub(crate) mod exec;
pub(crate) mod list;
pub(crate) mod queues;
