//! The conformance kit: checks a worker process against the worker protocol. `docs/conformance.md` is its contract.
//!
//! Read in this order:
//!
//! - `args`: the command line;
//! - `runner`: runs the selected situations and prints the report;
//! - `situations`: the scripts;
//! - `fixture`: a worker process with its nodes, and the steps that scripts are made of;
//! - `cluster`: the state of the scripted nodes, and the rules that hold in every situation;
//! - `function`: their model of a durable function;
//! - `server`: their listeners and gRPC service;
//! - `process`: the worker process;
//! - `transcript`: messages as text.
//!
//! `examples/standalone.rs` builds the kit without the node. `tests/` runs it against a worker with selectable defects.

#![warn(missing_docs)]

mod args;
mod cluster;
mod fixture;
mod function;
mod process;
mod runner;
mod server;
mod situations;
mod transcript;

pub use args::Args;
pub use runner::run;
