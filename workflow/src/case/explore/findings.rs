//! Keeps the counterexample with the fewest deviations for each check and step, over all cases of a document.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::json;

use super::base::Base;
use super::deviation::{self, Deviation};
use super::report::{Finding, FindingLevel};
use super::{compensation, yaml};
use crate::case::ancestry::step_name;
use crate::case::built_in::Violation;
use crate::case::file::parse_cases;
use crate::case::function_worker::with_workers;
use crate::case::invariant::BrokenInvariant;
use crate::case::world::{World, run_case};
use crate::case::{Checks, duration};

/// The number of last events that a finding shows.
const EVENTS_MAX: usize = 8;
const COMPENSATION_HELP: &str = "A compensation failed. Check its input: after an unknown outcome, `output` is null.";

/// A finding that has no counterexample yet.
pub(super) struct Candidate {
    finding: Finding,
    took_effect: Option<Vec<String>>,
}

impl Candidate {
    pub(super) fn built_in(world: &World<'_>, violation: Violation<'_>) -> Self {
        let Violation { check, is_error, place: (at, key), message, help, .. } = violation;
        let level = if is_error { FindingLevel::Error } else { FindingLevel::Note };
        let workflow = Some(world.runs[at.0].run.definition().name.clone());
        let step = Some(step_name(key)).filter(|step| !step.is_empty());
        let finding = Finding { workflow, step, help: Some(help), ..Finding::new(level, check.name(), message) };
        Self { finding, took_effect: None }
    }

    /// A false invariant is attributed to the step of the last deviation.
    pub(super) fn invariant(
        base: &Base<'_>,
        world: &World<'_>,
        broken: BrokenInvariant,
        path: &[Arc<Deviation>],
    ) -> Self {
        let (name, assumption) = (&broken.name, broken.assumption());
        let subject = path.last().map(|last| last.subject.clone()).filter(|subject| !subject.is_empty());
        let (level, step, problem) = match &broken.error {
            Some(error) => (FindingLevel::Error, None, format!("cannot be evaluated{assumption}: {error}")),
            None if compensation::is_excused(base, world, path) => {
                (FindingLevel::Note, None, "does not hold if a compensation fails or does not finish".to_owned())
            }
            None => {
                let cause = path.last().map(|last| format!(" when {last}")).unwrap_or_default();
                let comma = if cause.is_empty() || assumption.is_empty() { "" } else { "," };
                (FindingLevel::Error, subject, format!("does not hold{cause}{comma}{assumption}"))
            }
        };
        let finding = Finding::new(level, "invariant", format!("the invariant {name:?} {problem}"));
        let is_own_failure =
            level == FindingLevel::Error && broken.error.is_none() && !compensation::failures(world).is_empty();
        let help = is_own_failure.then(|| COMPENSATION_HELP.to_owned());
        Self {
            finding: Finding { invariant: Some(broken.name), step, help, ..finding },
            took_effect: broken.took_effect,
        }
    }

    /// Adds the deviations, and for an error the test case. The events come from running the text of that case.
    fn complete(self, base: &Base<'_>, path: &[Arc<Deviation>]) -> Finding {
        let deviations = path.iter().map(ToString::to_string).collect();
        let mut finding = Finding { case: Some(base.name.clone()), deviations, ..self.finding };
        if finding.level == FindingLevel::Note {
            return finding;
        }
        let mut case = deviation::apply(&base.json, path);
        let course =
            if path.is_empty() { String::new() } else { format!(", but {}", finding.deviations.join(" and ")) };
        case["name"] =
            json!(format!("{}{course} ({})", base.name, finding.invariant.as_deref().unwrap_or(finding.check)));
        case["took_effect"] = json!(self.took_effect);
        let invariants = case["invariants"].take();
        match &finding.invariant {
            Some(name) => case["invariants"][name] = invariants[name].clone(),
            None => case["checks"] = json!([finding.check]),
        }
        let text = yaml::case(&case);
        let parsed = parse_cases(&text, base.definitions).unwrap_or_default();
        let case = parsed.into_iter().next().map(|case| with_workers(case, &base.workers));
        let report = case.map(|case| run_case(&case, base.definitions, Checks::Expectations));
        if let Some(report) = report.filter(|it| {
            it.differences.iter().any(|it| it.what.starts_with(finding.check) || finding.check == "function_error")
        }) {
            let is_routine = |line: &str| {
                ["StepAdded", "StepScheduled", "Timer", "Retry"].iter().any(|it| line.starts_with(it))
                    || line.starts_with("StepDispatched compensate:")
            };
            let events = report.timeline.iter().rev().filter(|event| !is_routine(&event.line));
            finding.events = events
                .take(EVENTS_MAX)
                .map(|event| format!("{:>9} {} {}", duration(event.at_ms), event.execution_id, event.line))
                .collect();
            finding.events.reverse();
            finding.test_case = Some(text);
        }
        finding
    }
}

/// The level, the check, the invariant or workflow, and the step.
type Identity = (FindingLevel, &'static str, Option<String>, Option<String>);

#[derive(Default)]
pub(super) struct Findings(BTreeMap<Identity, Finding>);

impl Findings {
    pub(super) fn add(&mut self, candidate: Candidate, base: &Base<'_>, path: &[Arc<Deviation>]) {
        let Finding { level, check, invariant, workflow, step, .. } = &candidate.finding;
        let identity = (*level, *check, invariant.clone().or_else(|| workflow.clone()), step.clone());
        if self.0.get(&identity).is_none_or(|known| path.len() < known.deviations.len()) {
            self.0.insert(identity, candidate.complete(base, path));
        }
    }

    /// The findings, errors first, without those that probably repeat another.
    pub(super) fn into_list(self) -> Vec<Finding> {
        let hides = |first: &Finding, second: &Finding| match &first.invariant {
            Some(_) => {
                first.invariant == second.invariant
                    && (first.level, first.deviations.len()) < (second.level, second.deviations.len())
            }
            None => first.level < second.level && (&first.workflow, &first.step) == (&second.workflow, &second.step),
        };
        self.0.values().filter(|finding| !self.0.values().any(|other| hides(other, finding))).cloned().collect()
    }
}
