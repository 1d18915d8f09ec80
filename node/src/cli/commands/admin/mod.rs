//! `orbit admin` and its subcommands.

pub(crate) mod check;
pub(crate) mod log_level;
