//! A node, and the command line around it.
//!
//! ```text
//!   cli ──▶ config ──▶ server ──▶ gateway (HTTP, gRPC) ──▶ engine ◀── builtin
//! ```
//!
//! Read in this order:
//!
//! - [`cli`]: the command line, one subcommand a file;
//! - [`config`]: what can be set, and where from;
//! - [`server`]: how a node starts, listens and stops;
//! - [`gateway`]: what clients and workers talk to;
//! - `auth` and `tls`: credentials and certificates;
//! - `telemetry`: OTLP export;
//! - [`builtin`]: tasks that the node carries out itself;
//! - `client`: the other side of it, for commands;
//! - `escape`: makes text safe to print on a terminal;
//! - `bench`: measures a node from outside.

mod auth;
mod bench;
pub mod builtin;
pub mod cli;
mod client;
pub mod config;
mod deprecated;
mod encoding;
mod escape;
pub mod gateway;
pub mod server;
mod telemetry;
mod tls;
mod util;
