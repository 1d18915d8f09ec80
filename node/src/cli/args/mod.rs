//! Argument types and parsers that several commands share.

pub(crate) mod filter;
pub(crate) mod help;
pub(crate) mod partial;
pub(crate) mod remote;
pub(crate) mod secret;
pub(crate) mod source;
pub(crate) mod suggestion;
pub(crate) mod syntax;
pub(crate) mod values;
