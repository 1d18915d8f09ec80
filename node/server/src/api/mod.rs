//! The operations of the API.
//!
//! ```text
//!   HTTP ──┐
//!          ├──▶ access: host, credential, permission ──▶ handler: validation, scope, audit ──▶ engine
//!   gRPC ──┘
//! ```
//!
//! - [`resources`]: the operations, with one file per resource
//! - `registry`: collects them, and builds both routers
//! - `openapi`: describes them; `redaction`: hides payloads from a caller, or audits that it read them
//! - [`service`]: the node as a handler sees it; `scope`: limits a caller to its workflows or tasks
//! - `validate`, `filter`, `state`, `task_failure`: requests and responses that several operations share
//! - [`hooks`]: receives the deliveries to webhooks
//! - `worker_stream`: the `Work` stream; `relay`: passes a live stream to its response

mod filter;
pub(crate) mod hooks;
#[cfg(test)]
mod manual;
mod openapi;
mod redaction;
mod registry;
mod relay;
pub(crate) mod resources;
mod scope;
pub(crate) mod service;
mod state;
mod task_failure;
mod validate;
mod worker_stream;

pub use redaction::HIDDEN;
pub(crate) use registry::Registry;
pub(crate) use service::Service;
