//! Commands for workflow documents.

pub(crate) mod check;
pub(crate) mod deploy;
pub(crate) mod junit;
pub(crate) mod list;
pub(crate) mod order;
pub(crate) mod test;
