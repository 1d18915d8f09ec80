//! Tests of the public API, most of them against a real node.

#![allow(clippy::unwrap_used)]

mod client;
mod examples;
mod handler;
mod support;
mod worker;
