//! Runs a candidate definition over one recorded run, and reports what it would do differently.
//!
//! ```text
//! history ─▶ recording ─▶ inputs by time ─▶ simulation ─▶ the candidate's events ─▶ compare ─▶ report
//! ```
//!
//! - `recording`: splits a history into decisions and outside inputs, without its definition
//! - `start`: creates the candidate's run
//! - `simulation`, `mocks`, `inputs`: run the candidate, find the recorded answers to its requests, and apply them
//! - `correlation`: delivers signals that were sent by key; `function`: repeats what the code of functions did
//! - `compare`, `report`: find and describe the differences
//!
//! A call that the history does not contain has an *unknown result*, and is never answered. The simulation then goes
//! on only while no result of that call could change the next decision.

use std::sync::Arc;

use crate::definition::extras::LoadedDefinition;
use crate::event::working::Recorded;
use crate::stop::is_stopped;

mod compare;
mod correlation;
mod function;
mod inputs;
mod mocks;
mod recording;
mod report;
mod simulation;
mod start;

/// One way in which the candidate departs from a recorded run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BacktestDifference {
    /// The category, as listed in `docs/backtest.md`.
    pub kind: &'static str,
    /// Id of the step, unless the difference concerns the whole run.
    pub step: Option<String>,
    /// A description without data of the execution, so that equal differences can be grouped.
    pub message: String,
    /// The first affected unit, and its old and new values.
    pub detail: Option<String>,
}

/// The differences between `history` and a run of `candidate` with the same outside inputs. No message occurs twice.
///
/// # Errors
/// The reason why the history cannot be tested.
pub fn backtest(
    candidate: &Arc<LoadedDefinition>,
    execution_id: &str,
    history: &[Recorded],
) -> Result<Vec<BacktestDifference>, String> {
    let recording = recording::Recording::of(history)?;
    if recording.created.workflow != candidate.name {
        return Err("the history belongs to another workflow".to_owned());
    }
    let mut simulation = simulation::Simulation::new(candidate, execution_id, &recording);
    if simulation.start()? {
        simulation.run();
        simulation.compare_end();
    }
    if is_stopped() {
        return Err("the backtest takes too long; export the history, and backtest the file".to_owned());
    }
    Ok(simulation.report.differences)
}

#[cfg(test)]
mod tests;
