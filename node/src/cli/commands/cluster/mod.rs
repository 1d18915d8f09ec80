//! Commands for cluster membership, leadership and format.

pub(crate) mod leave;
pub(crate) mod list;
pub(crate) mod plan;
pub(crate) mod recover;
