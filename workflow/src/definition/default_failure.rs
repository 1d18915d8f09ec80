//! The document's default `on_failure: suspend` (L5).

use super::extras::DefinitionExtras;
use super::{Definition, FailureRule, Kind, OnFailure, Step};
use crate::expression::{CompileError, Expression};
use crate::task_error::TaskError;

/// The marker's condition. It never holds, and no document can contain it, because step ids are lower-case.
const MARKER: &str = "false && steps.DEFAULT";

impl Definition {
    /// Adds the marker rule that the released API shows in a step with the default. The decider ignores it.
    pub(crate) fn add_default_failure_markers(&mut self, extras: &DefinitionExtras) -> Result<(), CompileError> {
        let marker = FailureRule { when: Some(Expression::compile(MARKER)?), then: OnFailure::Suspend };
        let marked = self.steps.iter_mut().zip(&extras.steps).filter(|(_, extras)| extras.has_default_on_failure);
        marked.for_each(|(step, _)| step.on_failure.push(marker.clone()));
        Ok(())
    }
}

impl DefinitionExtras {
    /// Marks the steps whose failures the document does not handle. Handlers are left out: their failures do not fail
    /// the run, and a suspended one would keep it from ending.
    pub(crate) fn apply_default_on_failure(&mut self, definition: &Definition) {
        let mut pending = definition.root.steps.clone();
        while let Some(index) = pending.pop() {
            let step = definition.step(index);
            let extras = &mut self.steps[index.0 as usize];
            if !extras.has_failure_rules && !step.handles_inner_failures() {
                extras.has_default_on_failure = true;
                pending.extend(step.block().into_iter().flat_map(|block| &block.steps));
            }
        }
    }
}

impl Step {
    /// True if the step defines its own handling of inner failures, which suspending an inner unit would bypass.
    fn handles_inner_failures(&self) -> bool {
        self.for_each.as_ref().is_some_and(|for_each| for_each.max_failures.is_some())
            || self.block().is_some() && self.retry.is_some()
    }

    /// True if the document asks for this failure, so that the default does not suspend it.
    pub(crate) fn fails_deliberately(&self, error: &TaskError) -> bool {
        match &self.kind {
            Kind::Fail { code, .. } => error.code == *code,
            Kind::Await(_) => error.code == "AWAIT_TIMEOUT",
            _ => false,
        }
    }
}
