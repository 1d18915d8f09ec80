//! Decides whether a run can continue under another definition. `docs/migration.md` lists the rules.
//!
//! The state needs no definition, so a migration changes no row and writes no event. The check ensures that the new
//! definition gives a meaning to everything that the state already contains.
//!
//! - `units`: the steps that have started; `data`: recorded payloads and their contracts
//! - `settings`: comparable forms of a step's settings; `functions`: the steps that code has added

use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) use self::functions::keeps_contract;
use crate::command::next_run::check_creation;
use crate::command::recovery::Recovery;
use crate::command::run::Run;
use crate::command::start::StartRun;
use crate::decide::facts::Facts;
use crate::definition::Kind;
use crate::definition::extras::LoadedDefinition;
use crate::event::Seq;
use crate::key::ROOT;
use crate::state::RunStatus;

mod data;
mod functions;
mod settings;
mod units;

/// A recorded change of a run's definition.
#[derive(Clone, Debug)]
pub struct Migration {
    /// The last event before the change.
    pub seq: Seq,
    /// The new definition.
    pub definition: Arc<LoadedDefinition>,
    /// See [`MigrationCheck::revised_steps`].
    pub revised_steps: Vec<String>,
}

/// An obstacle or a warning. It contains no data of the run, so that many runs can be grouped by it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MigrationFinding {
    /// The step's id, unless the finding concerns the whole run.
    pub step: Option<String>,
    /// The reason.
    pub message: String,
}

/// The result of checking a migration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MigrationCheck {
    /// Reasons to refuse the migration. It is allowed if there are none.
    pub obstacles: BTreeSet<MigrationFinding>,
    /// Changes that come too late for work that has started.
    pub warnings: BTreeSet<MigrationFinding>,
    /// Scheduled steps whose call has changed, so that a redrive must evaluate it again. A compensation is listed as
    /// `compensate:ID`.
    pub revised_steps: BTreeSet<String>,
}

impl MigrationCheck {
    /// Adds an obstacle that concerns the whole run.
    pub fn refuse(&mut self, message: impl Into<String>) {
        self.obstacles.insert(MigrationFinding { step: None, message: message.into() });
    }

    pub(crate) fn refuse_step(&mut self, id: &str, predicate: &str) {
        self.obstacles.insert(step_finding(id, predicate));
    }

    fn warn(&mut self, message: impl Into<String>) {
        self.warnings.insert(MigrationFinding { step: None, message: message.into() });
    }

    fn warn_step(&mut self, id: &str, predicate: &str) {
        self.warnings.insert(step_finding(id, predicate));
    }
}

fn step_finding(id: &str, predicate: &str) -> MigrationFinding {
    match id.strip_prefix(crate::key::COMPENSATE) {
        Some(id) => {
            MigrationFinding { step: Some(id.to_owned()), message: format!("the compensation of `{id}` {predicate}") }
        }
        None => MigrationFinding { step: Some(id.to_owned()), message: format!("`{id}` {predicate}") },
    }
}

/// One state under two definitions, and the findings so far.
pub(crate) struct Checker<'a> {
    old: Facts<'a>,
    new: Facts<'a>,
    recovery: Option<&'a Recovery>,
    found: MigrationCheck,
}

impl<'a> Checker<'a> {
    pub(crate) fn new(run: &'a Run, definition: &'a LoadedDefinition) -> Self {
        let old = run.facts(run.state().head.updated_at_ms);
        Self { old, new: old.with_definition(definition), recovery: None, found: MigrationCheck::default() }
    }

    /// Checks a migration of the current run.
    pub(crate) fn in_place(mut self, recovery: Option<&'a Recovery>, drop_compensations: bool) -> MigrationCheck {
        self.recovery = recovery;
        let (state, old, new) = (self.old.state, self.old.definition, self.new.definition);
        self.check_status();
        let updates_tasks = matches!(recovery, Some(Recovery::QueuedTasks));
        if !state.is_over() && state.closing(ROOT).is_some() && state.head.attention == 0 && !updates_tasks {
            self.found.refuse("the run is already ending");
        }
        if !self.found.obstacles.is_empty() {
            return self.found;
        }
        self.check_units(drop_compensations);
        self.check_added_steps();
        self.check_new_steps();
        self.check_handlers();
        self.check_input();
        self.check_signals(data::Defaults::Missing);
        self.check_output_contract();
        if old.timeout_ms != new.timeout_ms {
            self.found.warn("the run keeps its timeout");
        }
        if settings::attributes(old) != settings::attributes(new) {
            self.found.warn("the run keeps its attributes");
        }
        self.found
    }

    fn check_status(&mut self) {
        if self.old.definition.name != self.new.definition.name {
            return self.found.refuse("the execution belongs to another workflow");
        }
        match self.old.state.head.status {
            RunStatus::Running => {}
            RunStatus::Failed | RunStatus::TimedOut
                if matches!(self.recovery, Some(Recovery::Redrive(_) | Recovery::RedriveWith(..))) => {}
            _ if matches!(self.recovery, Some(Recovery::ByParent(_))) => {}
            RunStatus::Failed | RunStatus::TimedOut => {
                self.found.refuse("the execution has finished; redrive it with the version instead");
            }
            _ => self.found.refuse("the execution has finished"),
        }
    }
}

/// Checks whether `definition` may be chosen for the run after `run`, whose input is not known yet.
#[must_use]
pub fn check_next_version(run: &Run, definition: &LoadedDefinition) -> MigrationCheck {
    let mut checker = Checker::new(run, definition);
    checker.check_status();
    if !checker.found.obstacles.is_empty() {
        return checker.found;
    }
    if !run.definition().steps.iter().any(|step| matches!(step.kind, Kind::ContinueAsNew { .. }))
        && checker.old.main_function().is_none()
    {
        checker.found.refuse("there will be no next run, because the current version has no `continue_as_new`");
    }
    checker.check_output_contract();
    let input = run.state().head.input.clone().unwrap_or_default();
    if definition.input.as_ref().is_some_and(|contract| contract.with_rules(run.rules()).accept_input(input).is_err()) {
        checker.found.warn("the input does not match the new contract, so the next run may keep the current version");
    }
    checker.found
}

/// Checks whether the successor of a run that has continued as new can begin with `definition`.
///
/// # Errors
/// The reason why it cannot.
pub fn check_next_run(ended: &Run, definition: &Arc<LoadedDefinition>) -> Result<(), String> {
    let mut checker = Checker::new(ended, definition);
    checker.check_signals(data::Defaults::Filled);
    checker.check_output_contract();
    if let Some(obstacle) = checker.found.obstacles.pop_first() {
        return Err(obstacle.message);
    }
    let mut trial = Run::new(Arc::clone(definition), ended.execution_id());
    // The next run has these rules or newer ones, which accept at least the same inputs.
    let start = StartRun { rules: ended.rules(), ..StartRun::next_run(ended.state()) };
    let begun = trial.begin(ended.state().head.updated_at_ms, start);
    check_creation(&begun.map_err(|refusal| refusal.to_string())?).map_err(|error| error.message)
}
