//! Integration tests of replicated storage. They form one binary, so they are linked once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

#[path = "support/counted.rs"]
mod counted;
#[path = "support/sim.rs"]
mod sim;
mod support;

mod availability;
mod damage;
mod heartbeats;
mod install_killed;
mod leases_and_clocks;
mod log_kept;
mod one_node;
mod process;
mod simulation;
mod three_nodes;
