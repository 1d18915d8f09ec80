//! Durable functions that make the payments, and an unreliable worker for them (`docs/function-protocol.md`).
//!
//! A function gets its code as part of its input, so one worker serves all random documents.
//!
//! - `program`: the code, translated from the steps of a random document;
//! - `replay`: runs the code against a journal;
//! - `activation`: the updates of one activation;
//! - `host`: a worker's activations and inline steps;
//! - `stream`: its connections and crashes.

mod activation;
mod host;
pub(super) mod program;
mod replay;
pub(super) mod stream;

/// The error of code that has done all its work, so that the operator may resolve its activation.
pub(super) const BUG_AT_END: &str = "BUG_AT_END";
