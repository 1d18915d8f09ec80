//! Tests of the public API, most of them against a real node.

#![allow(clippy::unwrap_used)]

mod business_state;
mod callbacks;
mod client;
mod connections;
mod examples;
mod handler;
mod lifecycle;
mod observability;
mod operations;
mod replies;
mod start_and_wait;
mod support;
mod worker;
