//! Commands for workflow documents.

pub(crate) mod activity;
pub(crate) mod backtest;
pub(crate) mod check;
pub(crate) mod deploy;
pub(crate) mod diff;
pub(crate) mod explore;
mod function_workers;
mod junit;
pub(crate) mod list;
pub(crate) mod new;
pub(crate) mod order;
mod pins;
pub(crate) mod schema;
pub(crate) mod steps;
pub(crate) mod test;
pub(super) mod usage;
pub(crate) mod withdraw;
