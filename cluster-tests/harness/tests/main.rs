//! Integration tests of the harness. They form one binary, so they are linked once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod end_to_end;
mod links;
mod nodes;
mod power_cut;
mod worlds;
