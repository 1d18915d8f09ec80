//! The state of functions, folded from the history like all other state.

use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use crate::definition::Definition;
use crate::event::working::{Event, Recorded, StepAdded};
use crate::event::{Queue, Seq};
use crate::function::spec::{AddedKind, CompiledStep, StepSpec};
use crate::function::{INLINE, activation_key, function_of, is_activation, is_added, name_of};
use crate::key::{self, COMPENSATE, Key};
use crate::state::envelope::HasPayloads;
use crate::state::run_state::{NewerTables, RunState};
use crate::state::{Dispatch, Status, Unit, Work};
use crate::value::{Payload, Value};

/// A function that has had an activation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FunctionRow {
    /// Number of the newest activation.
    pub(crate) activation: u32,
    /// Sequence number of the newest result of a step, or 0.
    pub(crate) last_result: Seq,
    /// The `continue_as_new` step, whose input is that of the next run.
    pub(crate) continuation: Option<Key>,
    /// The `build_id` of the newest step, which may be empty.
    pub(crate) build_id: String,
}

/// The record of a `StepAdded`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AddedStep {
    pub(crate) seq: Seq,
    pub(crate) spec: String,
    pub(crate) input: Option<Payload>,
    #[serde(skip)]
    compiled: OnceLock<Option<Arc<CompiledStep>>>,
}

impl AddedStep {
    /// The key that the code has given the step.
    #[must_use]
    pub fn label(&self) -> Option<String> {
        serde_json::from_str::<StepSpec>(&self.spec).ok()?.label
    }
}

impl PartialEq for AddedStep {
    fn eq(&self, other: &Self) -> bool {
        (self.seq, &self.spec, &self.input) == (other.seq, &other.spec, &other.input)
    }
}

/// A link in the list of a function's results. Its key has the sequence number of the result before it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResultLink {
    pub(crate) seq: Seq,
    pub(crate) step: Key,
}

impl HasPayloads for FunctionRow {}
impl HasPayloads for ResultLink {}
impl HasPayloads for Key {}

impl HasPayloads for AddedStep {
    fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
        self.input.visit_payloads(visit);
    }
}

/// `main.a@1.b@1` → `main.a@1/b@1`, so that a scan finds the direct steps of a scope and nothing below them.
#[must_use]
pub fn row_key(unit: &str) -> String {
    let unit = unit.strip_prefix(COMPENSATE).unwrap_or(unit);
    format!("{}/{}", key::parent(unit), key::last_segment(unit).id)
}

/// True for a task that only the holder of its function's activation can take.
#[must_use]
pub fn is_inline(unit: &Unit) -> bool {
    matches!(&unit.work, Some(Work::Task(Queue { version: Some(version), .. })) if version == INLINE)
}

/// The signal that an added step waits for. The unit has its name as input, so readers need no other row.
#[must_use]
pub fn awaited_signal(unit: &Unit) -> Option<&str> {
    Some(unit.input.as_ref().filter(|_| unit.opened)?.as_str().trim_matches('"'))
}

/// Like [`Definition::awaits`], but also for added steps.
#[must_use]
pub fn awaits(definition: &Definition, key: &str, unit: &Unit) -> bool {
    awaited_signal(unit).is_some() || definition.awaits(key)
}

impl NewerTables {
    pub(crate) fn added_step(&self, unit: &str) -> Option<&AddedStep> {
        function_of(unit).and_then(|_| self.added.get(&*row_key(unit)))
    }

    pub(crate) fn compiled_step(&self, unit: &str) -> Option<&CompiledStep> {
        let row = self.added_step(unit)?;
        let compile = || {
            let spec: StepSpec = serde_json::from_str(&row.spec).ok()?;
            Some(Arc::new(spec.compile(key::last_segment(unit).id, u32::try_from(row.seq).ok()?)))
        };
        row.compiled.get_or_init(compile).as_deref()
    }

    pub(crate) fn added_kind(&self, unit: &str) -> Option<AddedKind> {
        self.compiled_step(unit).map(|compiled| compiled.spec.kind)
    }

    /// The keys of the direct steps of a function or scope.
    pub(crate) fn added_to(&self, scope: &str) -> impl Iterator<Item = Key> + use<'_> {
        self.added.with_prefix(format!("{scope}/")).map(|(key, _)| Key::from(key.replace('/', ".")))
    }

    /// The step that follows `step` in [`Self::added_to`] of its scope.
    pub(super) fn next_sibling(&self, step: &str) -> Option<Key> {
        let next = self.added.key_after(&format!("{}/", key::parent(step)), &row_key(step))?;
        Some(next.replace('/', ".").into())
    }

    /// Makes the scope of a new step the sample for all steps that differ from it only in instances and iterations.
    fn sample_scope(&mut self, function: &str, step: &str) {
        let scope = key::parent(step);
        if scope != function {
            let names: Vec<_> = key::segments(&step[function.len()..]).map(name_of).collect();
            self.sampled_scopes.insert(format!("{function}/{}", names.join(".")).into(), scope.into());
        }
    }

    fn note_build(&mut self, function: &str, step: &str) {
        let build_id = self.compiled_step(step).map_or("", |compiled| &compiled.spec.build_id);
        if self.functions.get(function).is_some_and(|row| row.build_id != build_id) {
            let build_id = build_id.to_owned();
            self.functions.entry(&function.into(), FunctionRow::default).build_id = build_id;
        }
    }

    /// The scheduled inline steps of a function, in the order of their adding.
    pub fn ready_inline_steps(&self, function: &str) -> impl Iterator<Item = &Key> + use<'_> {
        self.ready_inline.with_prefix(format!("{function}/")).map(|(_, step)| step)
    }

    /// The links after a cursor, in history order. Their results may have been taken back since.
    pub(crate) fn results_since<'a>(&'a self, function: &'a str, cursor: Seq) -> impl Iterator<Item = &'a ResultLink> {
        let newest = self.functions.get(function).map_or(0, |row| row.last_result);
        let after = move |seq| if seq < newest { self.result_after(function, seq) } else { None };
        std::iter::successors(after(cursor), move |link| after(link.seq))
    }

    pub(crate) fn result_after(&self, function: &str, seq: Seq) -> Option<&ResultLink> {
        self.results.get(&*format!("{function}/{seq}"))
    }
}

impl RunState {
    /// The dispatch that may update a function.
    #[must_use]
    pub fn current_activation(&self, function: &str) -> Option<&Dispatch> {
        let number = self.tables.functions.get(function).filter(|_| !self.is_over())?.activation;
        self.hand_overs.get(&self.unit(&activation_key(function, number))?.token?)
    }

    /// True for an inline step that a worker could take now.
    #[must_use]
    pub fn is_ready_inline(&self, key: &str) -> bool {
        function_of(key).is_some_and(|function| {
            self.unit(key).is_some_and(|unit| unit.status == Status::Scheduled && is_inline(unit))
                && !self.head.paused
                && self.closing(key).is_none()
                && self.current_activation(function).is_some()
        })
    }

    /// The unit whose input and idempotency key a task gets. All activations share those of the first.
    #[must_use]
    pub fn input_unit(&self, key: &str) -> Option<&Unit> {
        if is_activation(key) { self.unit(&activation_key(key::parent(key), 1)) } else { self.unit(key) }
    }

    /// The latest value that a function has published under this name.
    #[must_use]
    pub fn published(&self, name: &str) -> Option<&Payload> {
        self.tables.added_step(self.tables.published.get(name)?)?.input.as_ref()
    }

    /// Applies an event to the tables of functions, after it was applied to the others.
    pub(crate) fn evolve_functions(&mut self, recorded: &Recorded) {
        match (&recorded.event, recorded.event.step()) {
            (Event::WorkflowRedriven(event), _) => {
                for step in event.steps.iter().filter(|step| is_added(step)) {
                    // The code may have cancelled a sleep, which now starts from scratch.
                    if self.unit(step).is_none() {
                        self.base.closings.remove(step);
                    }
                    self.index_step(step);
                }
            }
            (Event::StepAdded(event), _) => self.add_step(event, recorded.seq),
            (Event::TimerStarted(_) | Event::TimerFired(_) | Event::ResultReleased(_), _) => {}
            (_, Some(step)) if is_activation(step) => self.note_activation(step, recorded.seq),
            (event, Some(step)) if is_added(step) => {
                self.index_step(step);
                // A failed iteration fails its `repeat`, and only that is a result.
                let has_failed = matches!(event, Event::StepFailed(_)) && key::last_segment(step).iteration.is_none();
                if matches!(event, Event::StepSkipped(_)) {
                    self.base.with_unit(step, |unit| unit.output = Some(Payload::null()));
                }
                let is_result = has_failed || matches!(event, Event::StepSucceeded(_) | Event::StepSkipped(_));
                if is_result && !self.hold(step, recorded.seq) {
                    self.link_result(step, recorded.seq);
                }
            }
            _ => {}
        }
    }

    fn note_activation(&mut self, activation: &Key, seq: Seq) {
        let Some(unit) = self.base.units.get_mut(activation) else { return };
        // The code itself has no effect, so its outcome is never in doubt.
        unit.unknown = false;
        if unit.since == seq {
            self.tables.functions.entry(&Key::from(key::parent(activation)), FunctionRow::default).activation += 1;
        }
    }

    fn add_step(&mut self, event: &StepAdded, seq: Seq) {
        let StepAdded { step, spec, input } = event;
        let Some(function) = function_of(step) else { return };
        let row = AddedStep { seq, spec: spec.to_string(), input: input.clone(), compiled: OnceLock::new() };
        self.tables.added.insert(row_key(step).into(), row);
        self.tables.sample_scope(function, step);
        self.tables.note_build(function, step);
        self.tables.note_reaction(function);
        match self.tables.added_kind(step) {
            Some(AddedKind::Publish) => self.tables.published.insert(name_of(step).into(), step.clone()),
            Some(AddedKind::ContinueAsNew) => {
                self.tables.functions.entry(&function.into(), FunctionRow::default).continuation = Some(step.clone());
            }
            _ => {}
        }
        // Progress renews the activation's attempts and lost dispatches.
        let activation = activation_key(function, self.tables.functions.get(function).map_or(0, |row| row.activation));
        if self.unit(&activation).is_some_and(|unit| unit.lost > 0 || unit.attempt > unit.base + 1)
            && let Some(unit) = self.base.units.get_mut(&activation)
        {
            (unit.lost, unit.base) = (0, unit.attempt.saturating_sub(1));
        }
    }

    pub(super) fn link_result(&mut self, step: &Key, seq: Seq) {
        let Some(function) = function_of(step) else { return };
        let Some(row) = self.tables.functions.get_mut(function) else { return };
        let previous = std::mem::replace(&mut row.last_result, seq);
        self.tables.results.insert(format!("{function}/{previous}").into(), ResultLink { seq, step: step.clone() });
        self.tables.expect_reaction(function, step, seq);
    }

    /// Keeps the indexes of open waits and scheduled inline steps in agreement with a unit.
    fn index_step(&mut self, step: &Key) {
        let status = self.unit(step).map(|unit| unit.status);
        let Some((row, compiled)) = self.tables.added_step(step).zip(self.tables.compiled_step(step)) else { return };
        let key = Key::from(format!("{}/{:010}", function_of(step).unwrap_or_default(), row.seq));
        let (index, listed_status) = match compiled.spec.kind {
            AddedKind::Inline => (&mut self.tables.ready_inline, Status::Scheduled),
            AddedKind::Await => {
                if let Some(unit) = self.base.units.get_mut(step) {
                    unit.input.get_or_insert_with(|| Value::from(compiled.spec.target.as_str()).into());
                }
                (&mut self.tables.open_waits, Status::Open)
            }
            _ => {
                if let Some(at_ms) = compiled.spec.kept_at_ms
                    && let Some(unit) = self.base.units.get_mut(step)
                {
                    (unit.started_at_ms, unit.finished_at_ms) = (at_ms, Some(at_ms));
                }
                return;
            }
        };
        if status == Some(listed_status) {
            index.insert(key, step.clone());
        } else {
            index.remove(&key);
        }
    }
}
