//! Runs a workflow's test cases on the real engine, with mocked tasks and simulated time (L15).
//!
//! ```text
//!          script of the case          mocked workers, timers, outbox
//!                 │                              │
//!                 ▼                              ▼
//!   queue by (time, insertion) ──▶ command ──▶ Run ──▶ events ──▶ timeline
//!                 ▲                                     │
//!                 └──────────── effects ◀── state ◀─────┘
//! ```
//!
//! Only the engine makes decisions. After each command, `effects` derives the pending actions from the state and adds
//! them to one queue. Each becomes a command when it is due. The result of a case therefore depends only on the
//! document and the test file, and simultaneous actions always run in the same order.
//!
//! - `file`, `request`, `scalar`, `wording`: parse the test file; `names`: checks its names against the documents
//! - `world`, `simulated_run`: the queue, the executions and each run's scheduled actions
//! - `effects`, `outbox`, `worker`: timers, messages and mock workers; `next_version`: the next run's version
//! - `function`, `function_worker`: the code of durable functions, and the messages to its process
//! - `replay`: the second run of a case, which replays that code at every result
//! - `script`, `rejection`: client requests and their responses; `correlation`: signals that are sent by key
//! - `operator`: redrives, reruns and migrations
//! - `compare`, `waiting`, `report`: the comparison with the expectations, and its report
//! - `ignored`: warnings about fields that have no effect
//! - `trigger`: requests that follow an event; `trace`: what happened outside the histories
//! - `ledger`, `ancestry`: what took effect in the outside world; `invariant`, `built_in`: the checks of it
//! - `explore`: the search for failing variations of a case

mod ancestry;
mod built_in;
mod compare;
mod correlation;
mod deadline;
mod effects;
pub(crate) mod explore;
pub(crate) mod file;
mod function;
pub(crate) mod function_worker;
pub(crate) mod ignored;
mod invariant;
mod ledger;
mod names;
mod next_version;
mod operator;
mod outbox;
mod rejection;
mod replay;
mod report;
mod request;
mod scalar;
mod script;
mod simulated_run;
mod trace;
mod trigger;
mod verify;
mod waiting;
mod wording;
mod worker;
pub(crate) mod world;

pub use crate::released::case::{parse_for, run};
pub use file::{Case, parse};
pub use report::{Difference, Report, TimelineEvent};

pub use crate::duration_text::duration;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Moment;

/// The checks to run on a case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Checks {
    /// Only the case's expectations.
    #[default]
    Expectations,
    /// Also check the engine's invariants after commands: the state equals the fold of the history, no decision is
    /// pending, and the state is consistent.
    Engine,
}

#[cfg(test)]
mod tests;
