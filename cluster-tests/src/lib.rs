//! What a run with real node processes left behind, and whether it is as it must be.
//!
//! Read the modules in this order:
//!
//! - [`history`]: a history as `GET /v1/executions/{id}/history` gives it, all pages;
//! - [`order`]: gapless, in the order of time, ended once (I13, I14);
//! - [`dispatch`]: tokens, idempotency keys and attempts (I15, I26);
//! - [`timer`]: never early, at most once (I18), and [`pace`]: nor by the clocks of others;
//! - [`timeouts`]: no attempt or run times out early (I18);
//! - [`undo`]: what was undone, and in which order (I22);
//! - [`family`]: parents and children, over all histories (I23);
//! - [`messages`]: signals between executions, over all histories (I24);
//! - [`signal`]: signals of one sender (I19), and [`runs`]: what goes on as new (I14, I19);
//! - [`bank`]: sums over many tasks are conserved (I29);
//! - [`ledger`]: what callers and workers were told, against the histories (I11, I15–I17, I21);
//! - [`operation`]: what clients wrote down, and [`linear`]: whether one order explains it;
//! - [`jepsen`]: the same for checkers of others;
//! - [`log`]: the signals of an execution as a log in that sense, and [`register`]: its queries as one (I19, I20);
//! - [`replica`]: what the replicas of a group say while they run (I1, I3–I5);
//! - [`race`]: what came first, to see how much a run has tried;
//! - [`report`]: the record of a fault-injection run, and its HTML report.
//!
//! A checker is a function from what is there to its [`Fault`]s. It knows nothing of how the run was disturbed, so
//! every suite uses the same ones: [`all`] for one history, [`ledger::Ledger::check`] for all of them together. The
//! suites in `tests/` that start processes need the feature `processes`.

#![warn(missing_docs)]

use std::fmt;

pub mod bank;
mod deprecated;
pub mod dispatch;
pub mod family;
pub mod history;
pub mod jepsen;
pub mod ledger;
pub mod linear;
pub mod log;
pub mod messages;
pub mod operation;
pub mod order;
pub mod pace;
pub mod race;
pub mod register;
pub mod replica;
pub mod report;
pub mod runs;
pub mod signal;
pub mod timeouts;
pub mod timer;
pub mod undo;

pub use history::{Event, History};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{hand_over, patience, post, whatever_it_does};

/// Something that must never be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// Which invariant, `I13`.
    pub invariant: &'static str,
    /// Where.
    pub execution_id: String,
    /// What, for a reader who has the history beside it.
    pub what: String,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.invariant, self.execution_id, self.what)
    }
}

/// Collects the faults of one history.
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

/// Everything that one history alone shows. `compensated` are the steps of its document that say how they are undone.
#[must_use]
pub fn all(history: &History, compensated: &[&str]) -> Vec<Fault> {
    [check_generic(history), undo::check(history, compensated)].concat()
}

/// Runs the checks that need no knowledge of the document.
#[must_use]
pub fn check_generic(history: &History) -> Vec<Fault> {
    [order::check(history), dispatch::check(history), timer::check(history), timeouts::check(history)].concat()
}
