//! Checks the names in a test file against its documents. A typo could otherwise pass or fail a case by accident.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::file::{Case, Expect};
use crate::collect::CollectTree;
use crate::definition::extras::LoadedDefinition;
use crate::document::{BUILT_IN_TASKS, Data, FAULTS_MAX, FaultCollector, is_step_id};
use crate::event::working::Event;
use crate::key::{self, COMPENSATE, DEADLINE, GRACE};
use crate::state::RunStatus;
use crate::suggestion::nearest;
use crate::value::pointer::join;

/// The name that stands for the workflow itself where an event line would name a step.
const WORKFLOW: &str = "(workflow)";
/// Prefixes of the event types whose lines have a step as their second word.
const ABOUT_STEPS: [&str; 9] = [
    "Step",
    "Timer",
    "RetryScheduled",
    "Compensation",
    "Handler",
    "SignalConsumed",
    "SignalReturned",
    "ResultReleased",
    "StaleResultIgnored",
];

/// The names that the workflow documents declare. The list of tasks is complete, because even a task that an expression
/// selects must be declared.
pub(super) struct Names<'d> {
    tasks: BTreeSet<&'d str>,
    steps: BTreeSet<&'d str>,
    signals: BTreeSet<&'d str>,
    queries: BTreeSet<&'d str>,
    workflows: BTreeSet<&'d str>,
    /// Only their code knows the names of their inline steps and published values.
    functions: BTreeSet<&'d str>,
    /// Number of unknown names found.
    unknown_count: Cell<usize>,
}

/// An error message and a suggested name.
type NameError = (String, Option<String>);

impl<'d> Names<'d> {
    pub(super) fn of(definitions: &'d [Arc<LoadedDefinition>]) -> Self {
        let mut names = Self {
            tasks: BTreeSet::from(BUILT_IN_TASKS),
            steps: BTreeSet::new(),
            signals: BTreeSet::new(),
            queries: BTreeSet::new(),
            workflows: BTreeSet::new(),
            functions: BTreeSet::new(),
            unknown_count: Cell::new(0),
        };
        for definition in definitions {
            names.tasks.extend(definition.tasks.keys().map(String::as_str));
            names.tasks.extend(definition.extras.functions.values().map(|function| function.task.as_str()));
            names.functions.extend(definition.extras.functions.keys().map(String::as_str));
            names.steps.extend(definition.by_id.keys().map(String::as_str));
            names.signals.extend(definition.signals.keys().map(String::as_str));
            names.queries.extend(definition.queries.keys().map(String::as_str));
            names.workflows.insert(&definition.name);
        }
        names
    }

    /// Checks case `index` of `file`. A request that is expected to be rejected may use any name.
    pub(super) fn check(&self, file: &Data, index: usize, case: &Case, faults: &mut FaultCollector) {
        let mut at_value = |pointer: String, name_error: Option<NameError>| {
            if let Some((message, meant)) = name_error {
                faults.push(file.fault(&pointer, message).suggest(meant));
            }
        };
        let at = format!("/{index}");
        if let Some(name) = &case.workflow {
            at_value(format!("{at}/workflow"), self.workflow(name));
        }
        for (number, start) in case.starts.iter().enumerate().filter(|(_, start)| start.refused.is_none()) {
            let name_error = start.workflow.as_ref().and_then(|name| self.workflow(name));
            at_value(format!("{at}/starts/{number}/workflow"), name_error);
        }
        for (number, signal) in case.signals.iter().enumerate().filter(|(_, signal)| signal.refused.is_none()) {
            at_value(format!("{at}/signals/{number}/name"), self.signal(&signal.name));
            let name_error = signal.workflow.as_ref().and_then(|name| self.workflow(name));
            at_value(format!("{at}/signals/{number}/workflow"), name_error);
        }
        for (number, query) in case.queries.iter().enumerate().filter(|_| self.functions.is_empty()) {
            let name_error =
                self.unknown(&query.name, &self.queries, |name| format!("the workflow declares no query {name}"));
            at_value(format!("{at}/queries/{number}/name"), name_error);
        }
        for (number, redrive) in case.redrive.iter().enumerate().filter(|(_, redrive)| redrive.refused.is_none()) {
            for (place, step) in redrive.steps.iter().flatten().enumerate() {
                at_value(format!("{at}/redrive/{number}/steps/{place}"), self.step(step));
            }
        }
        for (number, rerun) in case.rerun.iter().enumerate().filter(|(_, rerun)| rerun.refused.is_none()) {
            at_value(format!("{at}/rerun/{number}/from"), self.task_or_step(&rerun.from));
        }
        for (list, lines) in [("includes", &case.expect.includes), ("excludes", &case.expect.excludes)] {
            for (number, line) in lines.iter().enumerate() {
                at_value(format!("{at}/expect/{list}/{number}"), self.line(line));
            }
        }
        at_value(format!("{at}/expect/status"), case.expect.status.as_ref().and_then(|word| self.status(word)));
        self.check_properties(&at, case, &mut at_value);
        self.check_members(file, &at, case, faults);
    }

    /// Checks the names in `invariants`, `harmless`, `took_effect` and `after_event`.
    fn check_properties(&self, at: &str, case: &Case, report: &mut impl FnMut(String, Option<NameError>)) {
        for (name, invariant) in &case.invariants {
            let tasks = invariant.tasks.iter().flatten().map(|task| self.task(task));
            let steps = invariant.expression.references().steps.keys().map(|id| self.step(id));
            let statuses = invariant.expression.strings_compared_with("status");
            for name_error in tasks.chain(steps).chain(statuses.iter().map(|word| self.exact_status(word))) {
                report(join(&format!("{at}/invariants"), name), name_error);
            }
        }
        for (number, name) in case.harmless.iter().enumerate() {
            report(format!("{at}/harmless/{number}"), self.task_or_step(name));
        }
        for (number, label) in case.took_effect.iter().flatten().enumerate() {
            report(format!("{at}/took_effect/{number}"), label.rsplit('/').next().and_then(|key| self.step(key)));
        }
        let triggers: [(&str, Vec<_>); 9] = [
            ("starts", case.starts.iter().map(|step| &step.after_event).collect()),
            ("signals", case.signals.iter().map(|step| &step.after_event).collect()),
            ("cancel", case.cancel.0.iter().map(|step| &step.after_event).collect()),
            ("pause", case.pause.0.iter().map(|step| &step.after_event).collect()),
            ("resume", case.resume.0.iter().map(|step| &step.after_event).collect()),
            ("redrive", case.redrive.iter().map(|step| &step.after_event).collect()),
            ("rerun", case.rerun.iter().map(|step| &step.after_event).collect()),
            ("migrate", case.migrate.iter().map(|step| &step.after_event).collect()),
            ("restart", case.restart.0.iter().map(|step| &step.after_event).collect()),
        ];
        for (field, triggers) in triggers {
            for (number, trigger) in triggers.into_iter().enumerate() {
                let Some(trigger) = trigger else { continue };
                report(format!("{at}/{field}/{number}/after_event"), self.line(&trigger.line));
            }
        }
    }

    pub(super) fn task_or_step(&self, name: &str) -> Option<NameError> {
        let message = |name: &str| format!("the workflow has no task or step {name}");
        if self.is_inline_step(name) || !self.functions.is_empty() && is_step_id(name) {
            return None;
        }
        let (text, step) = self.unknown(name, &self.steps, message)?;
        self.unknown(name, &self.tasks, message).map(|(_, task)| (text, task.or(step)))
    }

    /// Checks the names that a case uses as object keys, such as the task names in `mocks`.
    fn check_members(&self, file: &Data, at: &str, case: &Case, faults: &mut FaultCollector) {
        let mut at_name = |around: String, name: &str, name_error: Option<NameError>| {
            if let Some((message, meant)) = name_error {
                faults.push(file.fault_at_name(&join(&around, name), message).suggest(meant));
            }
        };
        let Expect { calls, inputs, count, .. } = &case.expect;
        for name in case.mocks.keys() {
            at_name(format!("{at}/mocks"), name, self.task(name));
        }
        for name in calls.keys() {
            at_name(format!("{at}/expect/calls"), name, self.task(name));
        }
        for name in inputs.keys() {
            at_name(format!("{at}/expect/inputs"), name, self.task(name));
        }
        for line in count.keys() {
            at_name(format!("{at}/expect/count"), line, self.line(line));
        }
    }

    fn task(&self, name: &str) -> Option<NameError> {
        self.unknown(name, &self.tasks, |name| format!("the workflow uses no task {name}"))
            .filter(|_| !self.is_inline_step(name))
    }

    fn is_inline_step(&self, task: &str) -> bool {
        task.rsplit_once('.').is_some_and(|(function, name)| self.functions.contains(function) && is_step_id(name))
    }

    fn signal(&self, name: &str) -> Option<NameError> {
        self.unknown(name, &self.signals, |name| format!("the workflow declares no signal {name}"))
    }

    fn workflow(&self, name: &str) -> Option<NameError> {
        self.unknown(name, &self.workflows, |name| format!("no document beside the cases is called {name}"))
    }

    /// Checks the step id in the last segment of a key.
    fn step(&self, key: &str) -> Option<NameError> {
        if key.is_empty() || key == WORKFLOW {
            return None;
        }
        let mut bare = key;
        while let Some(rest) = [COMPENSATE, DEADLINE, GRACE].iter().find_map(|prefix| bare.strip_prefix(prefix)) {
            bare = rest;
        }
        // Skip the root and handlers, whose keys name no step. An event handler's key ends in `<signal>@<seq>`.
        if bare.is_empty() || key::is_handler(bare) && (!bare.contains('.') || key::last_segment(bare).id.contains('@'))
        {
            return None;
        }
        let id = key::last_segment(crate::function::function_of(bare).unwrap_or(bare)).id;
        let (message, meant) = self.unknown(id, &self.steps, |id| format!("the workflow has no step {id}"))?;
        // Suggest the whole key with the step id corrected, rather than the id alone.
        let meant =
            meant.and_then(|meant| key.rfind(id).map(|at| key[..at].to_owned() + &meant + &key[at + id.len()..]));
        Some((message, meant))
    }

    /// Checks an event line, or a prefix of one.
    fn line(&self, line: &str) -> Option<NameError> {
        let mut words = line.split(' ');
        let kind = words.next().unwrap_or_default();
        let name_error = if !Event::TYPES.contains(&kind) {
            let types = Event::TYPES.iter().copied().collect_tree();
            (kind, self.unknown(kind, &types, |kind| format!("there is no event of the type {kind:?}")))
        } else if kind == "SignalReceived" {
            words.next().map(|name| (name, self.signal(name)))?
        } else {
            let steps: Box<dyn Iterator<Item = &str>> = match kind {
                "CompensationStarted" => Box::new(words),
                "WorkflowRedriven" => Box::new(words.skip(1)),
                _ if ABOUT_STEPS.iter().any(|begin| kind.starts_with(begin)) => Box::new(words.take(1)),
                _ => return None,
            };
            steps.map(|step| (step, self.step(step))).find(|(_, name_error)| name_error.is_some())?
        };
        let (word, name_error) = name_error;
        let (message, meant) = name_error?;
        Some((message, meant.map(|meant| line.replacen(word, &meant, 1))))
    }

    fn status(&self, word: &str) -> Option<NameError> {
        self.exact_status(&word.to_lowercase())
    }

    fn exact_status(&self, word: &str) -> Option<NameError> {
        let known = BTreeSet::from(RunStatus::ALL.map(RunStatus::as_str));
        let message = |word: &str| format!("no execution is ever {word}; {} are", listed(&known));
        self.unknown(word, &known, message)
    }

    /// Returns an error if `name` is unknown. Once the limit on reported errors is exceeded, no similar name is
    /// suggested.
    fn unknown(&self, name: &str, known: &BTreeSet<&str>, message: impl Fn(&str) -> String) -> Option<NameError> {
        if known.contains(name) {
            return None;
        }
        self.unknown_count.set(self.unknown_count.get() + 1);
        let meant = if self.unknown_count.get() > FAULTS_MAX { None } else { nearest(name, known.iter().copied()) };
        Some((message(name), meant.map(str::to_owned)))
    }
}

fn listed(names: &BTreeSet<&str>) -> String {
    names.iter().copied().collect::<Vec<_>>().join(", ")
}
