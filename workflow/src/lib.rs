//! Orbit's pure core: workflow documents, expressions, events and decisions.
//!
//! This crate has no runtime, clock, randomness or I/O. Time and random values are arguments, and side effects are
//! requested through events. The same history therefore gives the same decisions on every node, in tests and in replay.
//!
//! Read the modules in this order:
//!
//! - [`value`]: JSON values for expressions, and payloads that are kept byte for byte
//! - `calendar`: time zones and cron expressions
//! - [`expression`]: the expressions and templates of a document
//! - [`contract`]: JSON Schemas of inputs and outputs
//! - [`definition`]: a validated, compiled workflow
//! - `footprint`: the estimated memory of a definition; `size_limit`: the size limits of a run
//! - [`document`]: the compiler from YAML or JSON to a definition
//! - [`key`]: keys of units and timers, and idempotency keys
//! - [`event`]: the events of a history
//! - [`state`]: the state of a run, folded from its history
//! - `envelope`: stored events and rows that refer to their large payloads
//! - [`decide`]: the language rules, which derive the next events from a state
//! - [`command`]: external commands and their results
//! - `function`: blocks whose steps a worker adds at run time
//! - [`replay`]: checks a recorded history by deciding it again
//! - `migration`, `rerun`: continue a run under another definition, or in a new execution
//! - `diff`, `preview`, `backtest`: show what a definition or a command would change; `stop` ends them early
//! - [`case`]: workflow tests with mocked tasks and simulated time
//! - `internal::working`: the types that the engine uses; `released`: the public API as wrappers around them

#![warn(missing_docs, unreachable_pub)]

mod backtest;
mod calendar;
pub mod case;
pub mod command;
pub mod contract;
pub mod decide;
pub mod definition;
mod delay;
mod deprecated;
mod diff;
pub mod document;
mod envelope;
pub mod event;
pub mod expression;
pub mod failpoint;
mod footprint;
mod function;
#[doc(hidden)]
pub mod internal;
pub mod key;
mod migration;
mod pattern;
mod preview;
mod released;
pub mod replay;
mod reply;
mod rerun;
mod retry_after;
mod rfc3339;
mod size_limit;
pub mod state;
mod stop;
pub mod value;

use internal::working;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::plant;
