//! Orbit's pure core: workflow documents, expressions, events and decisions.
//!
//! This crate has no runtime, clock, randomness or I/O. Time and random values are arguments, and side effects are
//! requested through events. The same history therefore gives the same decisions on every node, in tests and in replay.
//!
//! The modules are layers. Each imports only from those listed before it, and this is also the reading order. The one
//! exception is that a public module re-exports its wrappers from `released` and `deprecated`.
//!
//! # Language
//!
//! - `collect`: builds B-trees without a sort
//! - [`value`]: JSON values for expressions, and payloads that are kept byte for byte
//! - `excerpt`, `suggestion`, `duration_text`: parts of messages
//! - `sparse`: JSON without absent fields; [`failpoint`]: deliberate bugs
//! - `stop`: ends costly work early; `size_limit`: the size limits of a run
//! - `rfc3339`, `calendar`: times, time zones and cron expressions
//! - `pattern`: regular expressions; `footprint`: the estimated memory of a definition
//! - [`contract`]: JSON Schemas of inputs and outputs
//! - [`expression`]: the expressions and templates of a document
//! - [`key`]: keys of units and timers, and idempotency keys; `task_error`: the errors of units
//! - [`definition`]: a validated, compiled workflow
//! - [`document`]: the compiler from YAML or JSON to a definition
//! - `function`: the steps that a worker adds at run time
//!
//! # State
//!
//! - [`event`]: the events of a history; `retry_after`: the delay that an error asks for
//! - [`state`]: the state of a run, folded from its history, and its stored rows
//!
//! # Run
//!
//! - [`decide`]: the language rules, which derive the next events from a state
//! - `attributes`: the types and updates of attributes
//! - `ledger`: the effects of a run on the outside world, and those that need an operator
//! - [`command`]: external commands and their results, including migration to another definition
//!
//! # Tools
//!
//! - `reply`: finds the reply to a signal; [`replay`]: checks a recorded history by deciding it again
//! - `diff`, `preview`, `backtest`: show what a definition or a command would change
//! - `rerun`: continues a run in a new execution; `forecast`: what that or a redrive does to earlier work
//! - [`case`]: workflow tests with mocked tasks and simulated time
//!
//! # Released
//!
//! - `working`: the types that the engine uses; `released`: the public API as wrappers around them
//! - `deprecated`: former names; `internal`: exports for Orbit's other crates

#![warn(missing_docs, unreachable_pub)]

mod attributes;
mod backtest;
mod calendar;
pub mod case;
mod collect;
pub mod command;
pub mod contract;
pub mod decide;
pub mod definition;
mod deprecated;
mod diff;
pub mod document;
mod duration_text;
pub mod event;
mod excerpt;
pub mod expression;
pub mod failpoint;
mod footprint;
mod forecast;
mod function;
mod input_mistakes;
#[doc(hidden)]
pub mod internal;
pub mod key;
mod ledger;
mod limit_cancel;
mod pattern;
mod preview;
mod released;
pub mod replay;
mod reply;
mod rerun;
mod retry_after;
mod rfc3339;
mod size_limit;
mod sparse;
pub mod state;
mod stop;
mod suggestion;
mod task_error;
#[cfg(test)]
mod tests;
pub mod value;
mod working;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::plant;
