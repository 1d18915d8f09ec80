//! The ways in which stopped or queued work is tried again, and the finished work that this repeats.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::idempotency::DispatchedUnits;
use super::redrive::{awaiting_retry, by_first_event, corrected_later, opens_new_attempt, reopened, retried};
use super::redrive_options::RedriveOptions;
use super::run::Run;
use super::{Redrive, Refusal};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::decide::{Action, Role, step_name, violation};
use crate::definition::{Definition, Step};
use crate::event::working::{Event, WorkflowRedriven};
use crate::event::{Parent, RedriveAction};
use crate::function::{is_activation, is_added};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::state::run_state::NewerTables;
use crate::state::{Execution, RunStatus, Status, Unit, Work};

/// Maximum warnings about children that keep their version.
const NAMED_MAX: usize = 5;

/// The work that is tried again, with the definition that the run has by then.
#[derive(Debug)]
pub enum Recovery {
    /// An operator's redrive. A `retry` includes the queued tasks that a migration has changed.
    Redrive(Redrive),
    /// Such a redrive with further options.
    RedriveWith(Redrive, RedriveOptions),
    /// Only those tasks.
    QueuedTasks,
    /// A child continues for this attempt of its parent's unit.
    ByParent(u32),
}

impl Recovery {
    pub(crate) fn options(&self) -> Option<&RedriveOptions> {
        if let Self::RedriveWith(_, options) = self { Some(options) } else { None }
    }

    /// True if this unit is scheduled again in case it [is outdated](Facts::is_outdated_in_queue).
    pub(crate) fn selects_queued(&self, key: &Key) -> bool {
        match self {
            Self::Redrive(Redrive { steps, action, .. }) | Self::RedriveWith(Redrive { steps, action, .. }, _) => {
                *action == RedriveAction::Retry && steps.as_ref().is_none_or(|steps| steps.contains(key))
            }
            Self::QueuedTasks => true,
            Self::ByParent(_) => false,
        }
    }

    pub(super) fn events(self, facts: &Facts<'_>, revised: &BTreeSet<String>) -> Result<Vec<Event>, Refusal> {
        let (state, mut queued) = (facts.state, Vec::new());
        if !revised.is_empty() && !state.is_over() {
            queued = by_first_event(state.units.unresolved().filter(|(key, unit)| {
                revised.contains(&step_name(key)) && self.selects_queued(key) && facts.is_outdated_in_queue(key, unit)
            }));
        }
        let mut events = match self {
            Self::Redrive(mut redrive) => {
                redrive.steps.iter_mut().for_each(|steps| steps.retain(|key| !queued.contains(key)));
                let has_others = redrive.steps.as_ref().map_or(state.head.attention > 0, |steps| !steps.is_empty());
                if has_others || queued.is_empty() {
                    redrive.events_after_migrations(state, facts.tables, revised)?
                } else {
                    Vec::new()
                }
            }
            Self::RedriveWith(redrive, options) => return options.events(redrive, facts, revised),
            Self::QueuedTasks => Vec::new(),
            Self::ByParent(attempt) => vec![continue_child(state, facts.tables, attempt)?],
        };
        if !queued.is_empty() {
            events.push(WorkflowRedriven::retry(queued).into());
        }
        Ok(events)
    }
}

/// Unlike an operator, a parent also continues a cancelled run: its own failure cancels its other children.
pub(crate) fn continue_child(state: &Execution, tables: &NewerTables, attempt: u32) -> Result<Event, Refusal> {
    let steps = match state.head.status {
        // A quorum recovery has lost the end that the parent received.
        RunStatus::Running => Vec::new(),
        RunStatus::Completed | RunStatus::Continued => return Err(Refusal::Finished),
        _ if !state.undo_lists.is_empty() => return Err(Refusal::NotRedrivable("compensations have run in it")),
        _ if state.head.force => return Err(Refusal::NotRedrivable("it was cancelled by force")),
        _ if state.head.started_at_ms.is_none() => return Err(Refusal::NotRedrivable("it never started")),
        _ => reopened(state, tables, ROOT),
    };
    Ok(WorkflowRedriven { parent_attempt: Some(attempt), ..WorkflowRedriven::retry(steps) }.into())
}

/// The earlier work of one run that is affected when work runs again.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AffectedWork {
    /// Units that run again under new keys. The ledger tells which of them are in force.
    pub restarted: Vec<Key>,
    /// The events of the command itself.
    pub events: Vec<Event>,
    /// Children that had not succeeded.
    pub children: Vec<AffectedChild>,
    /// Tasks that get a new key with their new input.
    pub revised: Vec<Key>,
    /// Units that run again although the redrive names only others. Units that only contain others are left out.
    pub unnamed: Vec<Key>,
    /// One message per task whose output contract the resolved output violates.
    pub violations: Vec<String>,
    /// Warnings about what a corrected input or a new version does not reach.
    pub uncorrected: Vec<String>,
}

/// A child whose unit runs again.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct AffectedChild {
    /// The child's id.
    pub id: String,
    /// The attempt that addressed it last.
    pub parent: Parent,
    /// The version that the next attempt names. `None` if that attempt starts a new child in any case.
    pub version: Option<String>,
    /// True if another failure starts a new child.
    pub has_retry: bool,
    /// The ids of its unit's earlier children. [`AffectedWork::started_children`] adds them.
    #[serde(default)]
    pub earlier: Vec<String>,
}

impl AffectedWork {
    /// False if no redrive can affect earlier work: there is no handler, child, signal, function or block with
    /// `retry`.
    #[must_use]
    pub fn is_possible(definition: &Definition) -> bool {
        let has_handlers =
            definition.steps.iter().filter(|step| step.parent.is_none()).count() > definition.root.steps.len();
        has_handlers
            || definition.steps.iter().any(|step| {
                actions_of(step).any(|action| !matches!(action, Action::Task(_)))
                    || step.block().is_some_and(|block| step.retry.is_some() || block.steps.is_empty())
            })
    }

    /// False if no step or compensation of the document itself starts a child.
    #[must_use]
    pub fn can_have_children(definition: &Definition) -> bool {
        definition.steps.iter().flat_map(actions_of).any(|action| matches!(action, Action::Workflow { .. }))
    }

    /// The work that a new execution in place of this one would repeat.
    #[must_use]
    pub fn of_restart(facts: &Facts<'_>) -> Self {
        Self::of_units(facts, facts.state.units.under(ROOT).map(|(key, _)| key))
    }

    /// The work that is repeated if these units start from scratch.
    pub fn of_units<'k>(facts: &Facts<'_>, keys: impl IntoIterator<Item = &'k Key>) -> Self {
        let mut affected = Self::default();
        keys.into_iter().for_each(|key| affected.restart(facts, key));
        affected
    }

    pub(super) fn of_events(facts: &Facts<'_>, rules: u32, revised: &BTreeSet<String>, events: &[Event]) -> Self {
        let violations = contract_violations(facts, events);
        let mut affected = Self { violations, events: events.to_vec(), ..Self::default() };
        let mut dispatched = DispatchedUnits::default();
        for key in retried(events) {
            let Some(unit) = facts.unit(key) else { continue };
            if opens_new_attempt(facts.state, key) {
                facts.state.units.under(key).for_each(|(key, _)| affected.restart(facts, key));
            } else if matches!(unit.work, Some(Work::Child(_))) {
                affected.children.extend(retried_child(facts, revised, key));
            } else if matches!(unit.work, Some(Work::Signal(_))) {
                // A wait takes a signal that is sent again for a new one.
                affected.restarted.push(key.clone());
            } else if revised.contains(&step_name(key))
                && facts.is_request_revised(key)
                && (rules < 2 || dispatched.unused_key(key, facts.state).is_none())
            {
                affected.revised.push(key.clone());
            }
        }
        affected
    }

    /// Adds the children that an earlier redrive has yet to continue, if its report no longer holds for them.
    /// `facts` and `revised` describe `run` after the command, which has changed the calls of the steps in `changed`.
    pub(super) fn add_waiting_children(
        &mut self,
        run: &Run,
        facts: &Facts<'_>,
        revised: &BTreeSet<String>,
        changed: &BTreeSet<String>,
    ) {
        let before = run.facts(facts.now_ms);
        let revised_before = before.revised_steps(run.work_queue.revised_steps());
        let retried: HashSet<&Key> = retried(&self.events).collect();
        for key in awaiting_retry(facts.state).filter(|key| !retried.contains(key)) {
            self.children.extend(retried_child(facts, revised, key).filter(|child| {
                changed.contains(&step_name(key))
                    || retried_child(&before, &revised_before, key).as_ref() != Some(child)
            }));
        }
    }

    /// Adds the children that a corrected input takes from their units, whether or not those are retried now: the
    /// child of a suspended unit that gets another input, and each child of an element that loses its item.
    pub(super) fn add_corrected_children(&mut self, facts: &Facts<'_>, revised: &BTreeSet<String>) {
        let later = corrected_later(facts, &self.events).into_iter();
        let replaced = later.filter_map(|key| retried_child(facts, revised, key)).filter(|it| it.version.is_none());
        let items = self.events.iter().filter(|event| matches!(event, Event::ItemCorrected(_)));
        let units = items.filter_map(Event::step).flat_map(|element| facts.state.units.under(element));
        let displaced = units.filter_map(|(key, unit)| child_of(facts, key, unit));
        let children: BTreeMap<_, _> =
            replaced.chain(displaced).map(|it| (it.id.clone(), AffectedChild { version: None, ..it })).collect_tree();
        self.children.retain(|child| !children.contains_key(&child.id));
        self.children.extend(children.into_values());
    }

    fn restart(&mut self, facts: &Facts<'_>, key: &Key) {
        let Some(unit) = facts.unit(key).filter(|unit| unit.idempotency_key.is_some() && !is_activation(key)) else {
            return;
        };
        // Only its own ledger tells what such a child has left. A compensation of its step gets no output, and may
        // have found nothing to undo.
        match child_of(facts, key, unit).filter(|_| unit.status != Status::Succeeded) {
            Some(child) => self.children.push(AffectedChild { version: None, ..child }),
            None => self.restarted.push(key.clone()),
        }
    }
}

fn actions_of(step: &Step) -> impl Iterator<Item = Action<'_>> {
    Action::of_step(step).into_iter().chain(step.compensate.as_ref().map(Action::of_undo))
}

/// The innermost units that these events retry outside the `named` ones.
pub(super) fn unnamed_units(named: &[Key], events: &[Event]) -> Vec<Key> {
    let containers: HashSet<&str> = retried(events).chain(named).flat_map(|key| key::chain(key).skip(1)).collect();
    let named: HashSet<&str> = named.iter().map(|key| &**key).collect();
    let is_unnamed = |key: &str| !containers.contains(key) && !key::chain(key).any(|around| named.contains(around));
    retried(events).filter(|key| is_unnamed(key)).cloned().collect()
}

/// Checks a resolved output against the contracts of its units' tasks. The redrive itself accepts any output.
fn contract_violations(facts: &Facts<'_>, events: &[Event]) -> Vec<String> {
    let (mut checked, mut violations) = (BTreeSet::new(), Vec::new());
    for event in events {
        let Event::WorkflowRedriven(WorkflowRedriven { steps, output: Some(output), .. }) = event else { continue };
        for key in steps {
            if let Some(task) = task_of(facts, key)
                && checked.insert(task)
                && let Some(contract) = facts.definition.tasks.get(task).and_then(|task| task.output.as_ref())
                && let Err(faults) = contract.with_rules(facts.rules).accept(output.clone())
            {
                let what = format!("the resolved output of {task} for {key}");
                violations.push(violation("OUTPUT_CONTRACT_VIOLATION", &what, &faults).message);
            }
        }
    }
    violations
}

/// The task that a unit runs, also if the unit has failed before it was scheduled.
fn task_of<'a>(facts: &Facts<'a>, key: &str) -> Option<&'a str> {
    let action = match key.strip_prefix(COMPENSATE) {
        Some(undone) => Action::of_undo(facts.compensation(undone)?),
        None => Action::of_step(facts.step(key).filter(|_| matches!(facts.role(key), Role::Acts))?)?,
    };
    let Action::Task(task) = action else { return None };
    match (task.name.constant(), facts.unit(key).and_then(|unit| unit.work.as_ref())) {
        (Some(name), _) => name.as_str(),
        (None, Some(Work::Task(queue))) => Some(&queue.task),
        _ => None,
    }
}

/// Warnings about the retried children of functions, whose calls a new definition does not change.
pub(super) fn unmoved_children(facts: &Facts<'_>, events: &[Event]) -> Vec<String> {
    let warning = |key: &Key| {
        let Some(Work::Child(child)) = &facts.unit(key)?.work else { return None };
        (facts.definition.workflows.get(&child.workflow)?.to_string() != child.version)
            .then(|| format!("child {} keeps its version, because a durable function has started it", child.id))
    };
    retried(events).filter(|key| is_added(key)).filter_map(warning).take(NAMED_MAX).collect()
}

/// The child of a unit that is retried. `None` also if its new call cannot be evaluated, because the unit then fails.
fn retried_child(facts: &Facts<'_>, revised: &BTreeSet<String>, key: &Key) -> Option<AffectedChild> {
    let unit = facts.unit(key)?;
    let mut child = child_of(facts, key, unit)?;
    if revised.contains(&step_name(key)) {
        child.version = facts.revised_child_version(key, unit).ok()?;
    }
    Some(child)
}

pub(super) fn child_of(facts: &Facts<'_>, key: &Key, unit: &Unit) -> Option<AffectedChild> {
    let Some(Work::Child(child)) = &unit.work else { return None };
    let parent = Parent {
        execution_id: facts.execution_id.to_owned(),
        created_at_ms: facts.state.head.first_created_at_ms,
        run: facts.state.head.run,
        step: key.clone(),
        attempt: unit.attempt,
    };
    let has_retry = facts.step(key).is_some_and(|step| step.retry.is_some());
    let version = Some(child.version.clone());
    Some(AffectedChild { id: child.id.clone(), parent, has_retry, version, earlier: Vec::new() })
}
