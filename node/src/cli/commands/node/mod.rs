//! Commands that run or probe one node.

pub(crate) mod dev;
mod dev_cluster;
mod dev_watch;
pub(crate) mod kubernetes_zone;
pub(crate) mod pre_stop;
pub(crate) mod probe;
pub(crate) mod server;
