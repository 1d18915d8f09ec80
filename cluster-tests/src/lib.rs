//! Invariant checkers for the histories and client records of a cluster test.
//!
//! Read the modules in this order:
//!
//! - [`history`]: all pages of a history, as `GET /v1/executions/{id}/history` returns them;
//! - [`order`]: a history has no gaps, is ordered by time and ends once (I13, I14);
//! - [`dispatch`]: tokens, idempotency keys and attempts (I15, I26);
//! - [`timer`]: timers fire at most once and never early, and [`pace`]: history time does not outrun the client's clock
//!   (I18);
//! - [`timeouts`]: no attempt or run times out early (I18);
//! - [`undo`]: compensations and their order (I22);
//! - [`family`]: parents and children, over all histories (I23);
//! - [`messages`]: signals between executions, over all histories (I24);
//! - [`signal`]: signals of one sender (I19), and [`runs`]: continue-as-new (I14, I19);
//! - [`schedule`]: one execution per occurrence, no overlap (I31, I32), and delayed starts (I18);
//! - [`migration`]: migrations are recorded once, and later work uses the new version (I33);
//! - [`limit`]: concurrency limits, mutexes and rates hold (I34–I36);
//! - [`keyed`]: delivery by key (I38, I39), [`deferred`]: deferred tasks (I40, I41), and [`stream`]: streams (I42);
//! - `feed`: the change feed agrees with the histories (I60);
//! - [`bank`]: transfers conserve the total balance (I29);
//! - [`ledger`]: responses to clients and workers match the histories (I11, I15–I17, I21);
//! - [`operation`]: recorded client operations, and [`linear`]: the linearizability checker;
//! - [`jepsen`]: exports operations for external checkers;
//! - [`log`] and [`register`]: linearizability models for signals and queries (I19, I20);
//! - [`replica`]: Raft invariants of running replicas (I1, I3–I5);
//! - [`placement`]: replicas move safely and end up balanced (I43–I45, I49), and [`list`]: lists are exact (I47);
//! - [`race`]: counts the outcomes of races, as a measure of coverage;
//! - [`report`]: the record of a fault-injection run, and its HTML report.
//!
//! A checker is a function from recorded data to a list of [`Fault`]s. It does not know which faults were injected, so
//! every suite uses the same checkers: [`all`] for one history, and [`ledger::Ledger::check`] for all histories
//! together. The suites in `tests/` that start processes need the feature `processes`.

#![warn(missing_docs)]

use std::fmt;

pub mod bank;
pub mod deferred;
mod deprecated;
pub mod dispatch;
pub mod family;
#[doc(hidden)]
pub mod feed;
pub mod history;
pub mod jepsen;
pub mod keyed;
pub mod ledger;
pub mod limit;
pub mod linear;
pub mod list;
pub mod log;
pub mod messages;
pub mod migration;
pub mod operation;
pub mod order;
pub mod pace;
pub mod placement;
pub mod race;
pub mod register;
pub mod replica;
pub mod report;
pub mod runs;
pub mod schedule;
pub mod signal;
pub mod stream;
pub mod timeouts;
pub mod timer;
pub mod undo;

pub use history::{Event, History};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{hand_over, patience, post, whatever_it_does};

/// A violation of an invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The invariant, such as `I13`.
    pub invariant: &'static str,
    /// The affected execution or replica.
    pub execution_id: String,
    /// A description of the violation, which refers to events of the history.
    pub what: String,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.invariant, self.execution_id, self.what)
    }
}

/// Collects the invariant violations of one history.
#[derive(Debug)]
pub(crate) struct Faults<'a> {
    execution_id: &'a str,
    found: Vec<Fault>,
}

impl<'a> Faults<'a> {
    pub(crate) fn of(execution_id: &'a str) -> Self {
        Self { execution_id, found: Vec::new() }
    }

    pub(crate) fn add(&mut self, invariant: &'static str, what: impl Into<String>) {
        self.found.push(Fault { invariant, execution_id: self.execution_id.to_owned(), what: what.into() });
    }

    pub(crate) fn found(self) -> Vec<Fault> {
        self.found
    }
}

/// Runs all checks of a single history. `compensated` lists the steps of its document that have a compensation.
#[must_use]
pub fn all(history: &History, compensated: &[&str]) -> Vec<Fault> {
    [check_generic(history), undo::check(history, compensated)].concat()
}

/// Runs the single-history checks that do not depend on the workflow definition.
#[must_use]
pub fn check_generic(history: &History) -> Vec<Fault> {
    [order::check(history), dispatch::check(history), timer::check(history), timeouts::check(history)].concat()
}
