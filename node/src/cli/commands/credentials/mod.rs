//! Commands that create credentials. They need no node.

pub(crate) mod tls;
pub(crate) mod token;
