//! Finds the payloads that the variables of a scope are read from.

use std::collections::BTreeSet;

use super::{Extra, StepScope, progress};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::expression::{Budget, EvalError, Expression, Host};
use crate::key::{self, Key, iteration_key};
use crate::state::envelope::INLINE_BYTES_MAX;
use crate::value::{Digits, Payload, Source, Value, has_large_double};

impl Facts<'_> {
    /// Evaluates a query.
    ///
    /// # Errors
    /// As [`Expression::evaluate`], or the value holds a rounded integer.
    pub fn query(&self, expression: &Expression) -> Result<Value, EvalError> {
        let scope = self.query_scope(expression);
        let value = expression.evaluate_in(&scope)?;
        let result = Payload::from(&value);
        if has_large_double(result.as_str()) {
            let (sources, strings) = (scope.sources(&[expression]), Expression::use_of_strings(&[expression]));
            Digits::find(&[result], &sources, strings).require_unrounded().map_err(EvalError::new)?;
        }
        Ok(value)
    }

    fn query_scope(&self, expression: &Expression) -> StepScope<'_> {
        StepScope { sees_progress: self.definition.progress_read_by(expression).is_some(), ..self.root_scope() }
    }

    /// Evaluates a condition that sees what a query sees, the run's `error`, and `variables`.
    pub(crate) fn holds(&self, condition: &Expression, variables: &[(&'static str, Value)]) -> Result<bool, EvalError> {
        let scope = self.query_scope(condition).with("error", self.state.head.error.as_ref().map(super::error_value));
        condition.condition_in(&variables.iter().fold(scope, |scope, (name, value)| scope.with(name, value.clone())))
    }
}

impl Host for StepScope<'_> {
    fn budget(&self) -> &Budget {
        &self.context.reader.budget
    }

    fn payloads(&self, expression: &Expression) -> Vec<Source> {
        let mut sources = self.sources(&[expression]);
        // Rename the source `failure` to `failure.details` here rather than in `sources`. Error messages about
        // restoring digits must keep the short name, because histories record them.
        sources.iter_mut().filter(|source| source.name == "failure").for_each(|source| source.name += ".details");
        sources.extend(self.extra_payloads.iter().cloned());
        for (name, extra) in &self.extra {
            if let Extra::Element(key, _) = extra {
                self.add_unit(key, name, &mut sources);
            }
        }
        sources
    }
}

impl StepScope<'_> {
    /// Serializes a result. A large input or output that is passed on whole is serialized only once, and all its uses
    /// share one text.
    pub(in crate::decide) fn serialize(&self, value: &Value) -> Payload {
        let output = self.context.reader.last_output.borrow();
        let mut sources = self.facts.input().into_iter().chain(&*output);
        let source = sources.find(|source| source.len() > INLINE_BYTES_MAX && source.is_source_of(value));
        source.map_or_else(|| Payload::from(value), Payload::canonical)
    }

    /// Every payload that `expressions` can read.
    pub(in crate::decide) fn sources(&self, expressions: &[&Expression]) -> Vec<Source> {
        let references = || expressions.iter().map(|expression| expression.references());
        let variables: BTreeSet<_> = references().flat_map(|names| names.variables.keys()).collect_tree();
        let steps: BTreeSet<_> = references().flat_map(|names| names.steps.keys()).collect_tree();
        let source = |name: &String| Some(Source { payload: self.payload_of(name)?.clone(), name: name.clone() });
        let mut sources: Vec<_> = variables.into_iter().filter_map(source).collect();
        for id in steps {
            if self.sees_progress {
                self.add_instances(id, &mut sources);
            } else if let Some(key) = self.facts.step_key(self.block, id) {
                self.add_step(&key, &format!("steps.{id}"), &mut sources);
            }
        }
        sources
    }

    fn add_instances(&self, id: &str, sources: &mut Vec<Source>) {
        let Some(step) = self.facts.definition.step_named(id) else { return };
        for (position, key) in progress::current_keys(&self.facts, step, None).iter().flatten().enumerate() {
            let mut name = format!("steps.{id}");
            if let Some(item) = progress::enclosing_element(key).and_then(|at| self.facts.item(at)) {
                name = format!("{name}.instances[{position}]");
                sources.push(Source { name: format!("{name}.item"), payload: item.clone() });
            }
            self.add_step(key, &name, sources);
        }
    }

    fn add_step(&self, key: &Key, name: &str, sources: &mut Vec<Source>) {
        self.add_unit(key, name, sources);
        let fan_out = self.facts.unit(key).and_then(|unit| unit.fan_out.as_ref());
        for index in 0..fan_out.map_or(0, |fan_out| fan_out.total) {
            self.add_unit(&key::element(key, index), &format!("{name}.units[{index}]"), sources);
        }
    }

    fn add_unit(&self, key: &Key, name: &str, sources: &mut Vec<Source>) {
        let Some(unit) = self.facts.unit(key) else { return };
        let output = unit.output.as_ref().or(unit.last_output.as_ref());
        let details = unit.error.as_ref().and_then(|error| error.details.as_ref());
        for (member, payload) in [("output", output), ("error.details", details)] {
            sources
                .extend(payload.map(|payload| Source { name: format!("{name}.{member}"), payload: payload.clone() }));
        }
    }

    fn payload_of(&self, variable: &str) -> Option<&Payload> {
        match variable {
            "input" => self.facts.input(),
            "output" => self.facts.unit(self.key)?.output.as_ref(),
            _ => key::chain(self.key).find_map(|at| self.payload_at(at, variable)),
        }
    }

    fn payload_at(&self, at: &str, variable: &str) -> Option<&Payload> {
        let state = self.facts.state;
        match variable {
            "event" => state.handlers.get(at)?.event.as_ref(),
            "failure" => state.handlers.get(at)?.failure.as_ref()?.details.as_ref(),
            _ if key::is_handler_path(at) => None,
            "previous" => {
                let before = key::last_segment(at).iteration?.checked_sub(1)?;
                self.facts.unit(&iteration_key(key::element_of(at), before))?.output.as_ref()
            }
            _ if self.facts.step(at)?.for_each.as_ref()?.variable == variable => self.facts.item(at),
            _ => None,
        }
    }
}
