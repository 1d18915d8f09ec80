//! Document fields that were added after [`Definition`] was released. A released struct cannot gain fields, so they are
//! kept in a companion struct.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use super::{AttributeKind, Definition, Step};
use crate::contract::Contract;
use crate::definition::function::{FunctionCall, FunctionContract};
use crate::expression::{Expression, Template};
use crate::footprint::Footprint;
use crate::key;
use crate::value::estimated_bytes;

/// In an event handler, the value of `reply_to` that stands for the handler's own signal.
pub(crate) const OWN_EVENT: &str = "event";

/// Memory of a definition without content.
const DEFINITION_BYTES: usize = 8 << 10;

/// The companion of a [`Definition`]. It holds every document field that was added after that struct was released.
///
/// Both are built in one pass over the normal form, by the compiler and when a stored definition is loaded.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct DefinitionExtras {
    /// True if contracts check the `format` keyword. Releases before 0.6.0 would ignore this setting.
    pub check_formats: bool,
    /// The `version` of the `continue_as_new` steps: a version, or `latest`.
    pub next_version: Option<String>,
    /// True if the document has the top-level `on_failure: suspend`.
    pub has_default_on_failure: bool,
    /// True if retention waits until a run has no open item.
    pub retains_open_items: bool,
    /// True if the keys of an execution derive from its input instead of its creation time.
    pub has_stable_keys: bool,
    /// True if a schema has a reference that is relative to a base URI.
    pub has_relative_references: bool,
    /// True if a step has `reply_to`.
    pub has_replies: bool,
    /// A feature of a schema that releases before 0.9.0 refuse.
    pub newer_schema_feature: Option<&'static str>,
    /// The attributes that steps may set, with their types.
    pub mutable_attributes: BTreeMap<String, AttributeKind>,
    /// The error codes with which a run can fail without being a problem.
    pub expected_failures: BTreeSet<String>,
    /// The declared durable functions, by name.
    pub functions: BTreeMap<String, FunctionContract>,
    /// The template of the top-level `priority`.
    pub(crate) priority: Option<Template>,
    /// The template of the top-level `fairness_key`.
    pub(crate) fairness_key: Option<Template>,
    /// The extras of each of [`Definition::steps`].
    pub(crate) steps: Vec<StepExtras>,
}

/// The settings that [`Step`] lacks.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct StepExtras {
    /// The template of `await.key`.
    pub correlation_key: Option<Template>,
    /// The `await` whose signal gets the output as its reply: its id, or its key if a function has added it.
    pub reply_to: Option<String>,
    /// The template of `set_attributes`. The released kind of such a step is a `compute` of null.
    pub attribute_update: Option<Template>,
    /// The function that adds the steps of this block.
    pub function: Option<FunctionCall>,
    /// True if the step has an `on_failure` of its own.
    pub has_failure_rules: bool,
    /// True if the document's `on_failure: suspend` applies to the step.
    pub has_default_on_failure: bool,
}

/// A step with its extras.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepRef<'a> {
    pub step: &'a Step,
    pub extras: &'a StepExtras,
}

impl Definition {
    /// The contracts of the workflow, its tasks and its signals.
    pub(crate) fn contracts(&self) -> impl Iterator<Item = &Contract> {
        let of_tasks = self.tasks.values().flat_map(|task| [&task.input, &task.output]);
        of_tasks.chain([&self.input, &self.output]).flatten().chain(self.signals.values())
    }
}

impl DefinitionExtras {
    /// The step of `definition` that the last segment of a unit key names.
    pub(crate) fn step_of<'a>(&'a self, definition: &'a Definition, unit: &str) -> Option<StepRef<'a>> {
        let index = *definition.by_id.get(key::last_segment(unit).id)?;
        Some(StepRef { step: definition.step(index), extras: self.steps.get(index.0 as usize)? })
    }

    /// All steps of `definition`, in order.
    pub(crate) fn steps_of<'a>(&'a self, definition: &'a Definition) -> impl Iterator<Item = StepRef<'a>> {
        definition.steps.iter().zip(&self.steps).map(|(step, extras)| StepRef { step, extras })
    }
}

/// A definition that was loaded from its normal form, together with its [`DefinitionExtras`].
#[derive(Debug)]
#[non_exhaustive]
pub struct LoadedDefinition {
    /// The fields that the released API exposes.
    pub definition: Arc<Definition>,
    /// The document fields that were added after [`Definition`] was released.
    pub extras: DefinitionExtras,
}

impl Deref for LoadedDefinition {
    type Target = Definition;

    fn deref(&self) -> &Definition {
        &self.definition
    }
}

impl LoadedDefinition {
    /// The estimated memory of the definition.
    #[must_use]
    pub fn footprint(&self) -> Footprint {
        let Definition { normal_form, steps, .. } = &*self.definition;
        // Templates and contracts keep their parsed source beside the compiled form.
        let text_bytes = normal_form.len() + 2 * estimated_bytes(normal_form);
        let mut footprint = Footprint::new(DEFINITION_BYTES + text_bytes + size_of_val(steps.as_slice()));
        let of_functions = self.extras.functions.values().flat_map(|it| [&it.signature.input, &it.signature.output]);
        for contract in self.contracts().chain(of_functions.flatten()) {
            footprint.include(contract.footprint());
        }
        let mut add = |expression: &Expression| footprint.include(&Footprint::of_expression(expression));
        self.definition.each_expression(&mut add);
        let keys = self.extras.steps.iter().flat_map(|step| step.correlation_key.iter().chain(&step.attribute_update));
        let inputs = self.extras.steps.iter().flat_map(|step| &step.function).map(|call| &call.input);
        let templates = keys.chain(inputs).chain(&self.extras.priority).chain(&self.extras.fairness_key);
        templates.flat_map(Template::expressions).for_each(|(_, expression)| add(expression));
        footprint.own_bytes += size_of_val(self.extras.steps.as_slice());
        footprint
    }
}
