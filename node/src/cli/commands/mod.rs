//! The commands, by resource.

pub(crate) mod admin;
pub(crate) mod cluster;
pub(crate) mod credentials;
pub(crate) mod execution;
pub(crate) mod node;
pub(crate) mod tool;
pub(crate) mod worker;
pub(crate) mod workflow;
