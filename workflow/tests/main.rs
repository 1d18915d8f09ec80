//! Integration tests of the workflow language. They form one binary, so they are linked once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod history;
mod memory_cap;
mod memory_store;

mod cases;
mod compat;
mod control_flow;
mod costly_expressions;
mod costly_schemas;
mod cut_batch;
mod differential;
mod documents;
mod explore;
mod expression_differential;
mod golden_events;
mod keys;
mod language;
mod limits;
mod migration;
mod notes;
mod operators;
mod outer_done_when;
mod payload_references;
mod properties;
mod queue_order;
mod replay;
mod signal_cost;
mod stored_runs;
mod tool_schemas;
mod untrusted_input;
mod warnings;

// Tests allocate many small values, for which jemalloc is faster than the system allocator.
use orbit_allocator as _;
