//! Integration tests of the workflow language. They form one binary, so they are linked once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod history;
mod shelf;

mod asleep;
mod cases;
mod compat;
mod cut_batch;
mod differential;
mod documents;
mod expression_differential;
mod golden_events;
mod hostile;
mod keys;
mod language_a;
mod language_b;
mod limits;
mod properties;
mod ready;
mod replay;
mod waiting;
mod warnings;
mod watches;
