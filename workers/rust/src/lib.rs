//! Worker and client for Orbit workflows.
//!
//! - [`Worker`] runs handlers: async functions of an input and a [`Context`] that return an output or a [`Failure`].
//! - [`Client`] starts, signals, queries and awaits executions.
//! - [`Connection`] holds the addresses, TLS settings and token of either.
//! - [`testing`] runs a handler without a node.

#![warn(missing_docs)]

mod backoff;
mod client;
mod connection;
mod context;
mod error;
mod failure;
mod handler;
pub mod testing;
mod worker;

pub use client::{Client, Execution, Start};
pub use connection::Connection;
pub use context::{Context, Task};
pub use error::Error;
pub use failure::Failure;
pub use worker::{Event, Worker};
