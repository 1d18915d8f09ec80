//! Worker and client for Orbit workflows.
//!
//! - [`Worker`] runs handlers: async functions of an input and a [`Context`] that return an output or a [`Failure`].
//! - [`Client`] starts, signals, queries, streams and awaits executions, and manages schedules.
//! - [`Connection`] holds the addresses, TLS settings and token of either.
//! - [`interceptor`] wraps handlers and client calls. The feature `opentelemetry` adds `otel::TracingInterceptor`.
//! - [`testing`] runs a handler without a node, or workflows on a throwaway node.

#![warn(missing_docs)]

mod backoff;
mod client;
mod connection;
mod context;
mod deferral;
mod dev_node;
mod error;
mod failure;
mod handler;
pub mod interceptor;
mod json;
#[cfg(feature = "opentelemetry")]
pub mod otel;
mod stack;
pub mod testing;
mod token;
mod worker;

pub use client::{
    Change, ChangeOptions, ChangePage, Client, Count, DeferredResult, Execution, Filter, KeyedSignal, Listing,
    Occurrence, Redrive, Schedule, ScheduleEdit, ScheduleState, SignalAndWait, SignalByKey, Start, StreamOptions, Stub,
    Summary, Update,
};
pub use connection::Connection;
pub use context::{CancelReason, Context, Task};
pub use error::Error;
pub use failure::Failure;
pub use worker::{Event, Worker};

/// The generated messages of the client API, for [`Client::call`] and interceptors.
///
/// These types follow the current schema and carry no compatibility promise: any release can add fields and methods.
/// Build messages with `..Default::default()`.
pub mod api {
    pub use orbit_wire::api::*;
}
