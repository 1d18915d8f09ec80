//! What clients and workers talk to: HTTP and gRPC, thin over one [`Service`].
//!
//! ```text
//!   HTTP ──┐
//!          ├──▶ guard ──▶ access: credential, permission ──▶ Service: scope, validation, audit ──▶ engine
//!   gRPC ──┘
//! ```
//!
//! - [`caller`] and `permission`: actions, and the one that each operation needs;
//! - `access` and `scope`: enforce the permission, and the caller's workflows or tasks;
//! - [`service`], `commands`, `workers`, [`batch`], [`cluster`]: the operations;
//! - `audit`: the audit log;
//! - `shutdown`: responds to requests that outlast the node;
//! - [`status`]: what a code is in HTTP and in gRPC;
//! - `parse_error`: messages about requests that cannot be parsed;
//! - [`guard`]: requests that a web page made a browser send;
//! - [`counters`] and `request_span`: metrics and spans;
//! - [`http`]: the routes, as one table;
//! - [`grpc`]: the services.

pub(crate) mod access;
pub(crate) mod audit;
pub mod batch;
pub mod caller;
pub mod cluster;
mod commands;
pub mod counters;
pub mod grpc;
pub mod guard;
pub mod http;
mod parse_error;
mod permission;
mod request_span;
mod scope;
pub mod service;
pub(crate) mod shutdown;
pub mod status;
mod task_failure;
mod validate;
mod workers;

pub use service::{Lifecycle, Service};
pub(crate) use workers::WARNING_HEADER;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Standing;

/// The version of the API, in every answer.
pub const API_VERSION: &str = "orbit-api/1";
