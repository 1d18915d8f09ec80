//! The problems that follow from the open items of an execution's runs, whatever its status.

use std::collections::BTreeMap;

use orbit_raft::state_store::read::Reader;
use orbit_wire::api::Problem;
use orbit_wire::engine::{OpenItem, RunRecord};
use workflow::internal::ledger::ItemKind;
use workflow::key::COMPENSATE;
use workflow::state::{Head, Status};

use super::inspect::unit_problem;
use super::rows::RowBudget;
use crate::api::query::ProblemKind;
use crate::error::{Code, Result};
use crate::storage::ledger;
use crate::storage::run_snapshot::RunSnapshot;

/// Maximum units that a problem names.
const NAMED_UNITS_MAX: usize = 10;

/// The problem of each kind of open item.
const KINDS: [(ItemKind, ProblemKind); 6] = [
    (ItemKind::Doubt, ProblemKind::UncertainEffects),
    (ItemKind::FailedUndo, ProblemKind::CompensationFailed),
    (ItemKind::LateSuccess, ProblemKind::LateSuccess),
    (ItemKind::DroppedSignal, ProblemKind::DroppedSignal),
    (ItemKind::RepeatedSignal, ProblemKind::RepeatedSignal),
    (ItemKind::CancelledRerun, ProblemKind::CancelledRerun),
];

/// Collects the open items of one execution, newest run first.
pub(super) struct ItemProblems<'a> {
    /// Of several failed compensations, one with this code is preferred.
    error_code: Option<&'a String>,
    problems: BTreeMap<ProblemKind, Problem>,
    /// The names of the units in doubt, and their number.
    doubts: (Vec<String>, u64),
}

impl<'a> ItemProblems<'a> {
    /// `newest` is the head and the record of the execution's newest run.
    pub(super) fn read(
        reader: &Reader<'_>,
        definitions: Option<&dyn ledger::RunDefinitions>,
        id: &str,
        (newest, record): (&Head, &RunRecord),
        error_code: Option<&'a String>,
        budget: &mut RowBudget,
    ) -> Result<BTreeMap<ProblemKind, Problem>> {
        let mut found = Self { error_code, problems: BTreeMap::new(), doubts: (Vec::new(), 0) };
        for (number, stored) in ledger::candidate_runs(reader, id, newest, record)?.into_iter().rev() {
            let run = match RunSnapshot::open(reader, id, Some(number)) {
                Err(error) if error.code == Code::NotFound => continue,
                run => run?,
            };
            let seq = run.head().seq;
            let mut folded = match stored.filter(|stored| stored.seq == seq) {
                Some(stored) => stored,
                None => {
                    ledger::folded_items(&ledger::read(reader, definitions, &run, &mut |row| budget.spend(row))?, seq)
                }
            };
            found.doubts.1 += folded.doubts;
            folded.items.sort_by(|one, other| one.unit.cmp(&other.unit));
            folded.items.into_iter().try_for_each(|item| found.add(&run, item))?;
        }
        if let Some(problem) = found.problems.get_mut(&ProblemKind::UncertainEffects) {
            problem.message = describe_doubts(&found.doubts.0, found.doubts.1);
        }
        Ok(found.problems)
    }

    fn add(&mut self, run: &RunSnapshot<'_>, item: OpenItem) -> Result<()> {
        let Some(&(_, kind)) = KINDS.iter().find(|(kind, _)| kind.name() == item.kind) else { return Ok(()) };
        let is_newest = run.head().run == run.latest_run;
        let of_run = if is_newest { String::new() } else { format!(" of run {}", run.head().run) };
        if kind == ProblemKind::UncertainEffects {
            self.doubts.0.push(format!("{}{of_run}", item.unit));
        }
        let is_wanted = |problem: &Problem| self.error_code.is_none() || problem.error_code.as_ref() == self.error_code;
        let known = self.problems.get(&kind);
        if known.is_some_and(|known| kind != ProblemKind::CompensationFailed || is_wanted(known)) {
            return Ok(());
        }
        let undo = format!("{COMPENSATE}{}", item.unit);
        let failed = if kind == ProblemKind::CompensationFailed { run.unit(&undo)? } else { None };
        let mut problem = match failed.filter(|unit| unit.status == Status::Failed) {
            Some(unit) => unit_problem(kind, &undo, &unit),
            None => Problem {
                kind: kind.name().to_owned(),
                message: item.message,
                unit: Some(item.unit).filter(|unit| !unit.is_empty()),
                since_ms: item.since_ms,
                ..Problem::default()
            },
        };
        if !is_newest {
            problem.message += &format!(" (run {})", run.head().run);
            problem.unit = None;
        }
        if known.is_none() || is_wanted(&problem) {
            self.problems.insert(kind, problem);
        }
        Ok(())
    }
}

fn describe_doubts(names: &[String], count: u64) -> String {
    let named = &names[..names.len().min(NAMED_UNITS_MAX)];
    match (named, count - named.len() as u64) {
        ([key], 0) => format!("Step {key} may have taken effect, and was not undone"),
        (_, 0) => format!("Steps {} may have taken effect, and were not undone", named.join(", ")),
        (_, more) => format!("Steps {} and {more} more may have taken effect, and were not undone", named.join(", ")),
    }
}
