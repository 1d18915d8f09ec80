//! A node: its API, listeners and configuration. `orbit-node` re-exports the public modules.
//!
//! The modules are layers. Each imports only from those listed after it:
//!
//! - [`server`]: start-up, listeners and shutdown
//! - `api`: the operations, with one file per resource, and their registry
//! - `http`, `grpc`: serve operations on each protocol
//! - `access`: admits and audits requests
//! - `operation`: the description of an operation
//! - `auth`: credentials and rights
//! - `connection`: accepted connections and their handshakes
//! - `telemetry`: metrics, spans and OTLP export; `log`: the log
//! - `backup`: folders and buckets that hold backups
//! - [`config`] has the settings
//! - [`builtin`] has the tasks that the node runs itself
//! - `tls`: certificates; `reload`: watches their files; `net`: outgoing connections
//! - `error`, `parse_error`, `schema`, `health`, `protocol`, `replicas`, `signals`, `encoding`, `escape`,
//!   `private_files`, `util`: shared code
//!
//! `deprecated` keeps the names of earlier releases working, and `internal` serves the command line and the simulator.
//! No other module uses these two.

#![warn(unreachable_pub)]

mod access;
mod api;
mod auth;
mod backup;
pub mod builtin;
pub mod config;
mod connection;
mod deprecated;
mod encoding;
mod error;
mod escape;
mod grpc;
mod health;
mod http;
#[doc(hidden)]
pub mod internal;
mod log;
mod net;
mod operation;
mod parse_error;
mod private_files;
mod protocol;
mod reload;
mod replicas;
mod schema;
pub mod server;
mod signals;
mod telemetry;
mod tls;
mod util;

#[allow(deprecated)]
#[doc(hidden)]
pub use deprecated::gateway;
