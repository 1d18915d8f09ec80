//! Calls of the functions that take a regular expression.

use std::sync::Arc;

use super::{EvalError, Evaluated, Evaluator, Node, Operand, Regex, Value, truth};
use crate::expression::function::{Found, SearchArguments, pattern};
use crate::expression::node::{Pattern, SearchCall};

impl<'s> Evaluator<'_, 's> {
    pub(super) fn matches(&mut self, text: &Node, pattern: &Pattern) -> Evaluated<'s> {
        let text = self.value(text)?;
        let Value::String(text) = &text else {
            return Err(EvalError::new(format!("matches() is no method of a {}", text.kind())));
        };
        self.meter.bytes(text.len().saturating_mul(pattern::COST_PER_BYTE))?;
        let regex = match pattern {
            Pattern::Fixed(regex) => regex,
            Pattern::Computed(node) => {
                let source = self.source(node, "matches")?;
                &self.computed_pattern(source, "matches", 0)?
            }
        };
        self.meter.budget().pattern(|work| self.matcher.is_match(regex, text, work)).map(truth)
    }

    pub(super) fn search(&mut self, call: &SearchCall) -> Evaluated<'s> {
        let name = call.name;
        let values = self.values(&call.arguments)?;
        let regex = match &call.pattern {
            Pattern::Fixed(regex) => regex,
            Pattern::Computed(node) => {
                let source = self.source(node, name)?;
                self.meter.bytes(source.len())?;
                &self.computed_pattern(source, name, pattern::COST_PER_BYTE)?
            }
        };
        let mut arguments = SearchArguments { name, regex, matcher: &mut self.matcher, values: &values };
        Ok(match (call.search)(&mut arguments, &mut self.meter)? {
            Found::Value(value) => Operand::Value(value),
            Found::Optional(value) => Operand::optional(value.map(Operand::Value)),
        })
    }

    fn source(&mut self, node: &Node, name: &str) -> Result<Arc<str>, EvalError> {
        match self.value(node)? {
            Value::String(source) => Ok(source),
            _ => Err(EvalError::new(format!("the pattern of {name}() is a string"))),
        }
    }

    /// Compiles a pattern once per evaluation. `cost_per_byte` is the charge for each byte of its source.
    fn computed_pattern(&mut self, source: Arc<str>, name: &str, cost_per_byte: usize) -> Result<Regex, EvalError> {
        self.meter.key(&source)?;
        if let Some(regex) = self.patterns.get(&source) {
            return Ok(regex.clone());
        }
        self.meter.steps(pattern::COST_TO_COMPILE)?;
        self.meter.bytes(source.len().saturating_mul(cost_per_byte))?;
        let compiled = self.meter.budget().pattern(|work| Regex::compile_within(&source, work))?;
        let regex = compiled.map_err(|reason| pattern::invalid(name, &reason))?;
        self.patterns.insert(source, regex.clone());
        Ok(regex)
    }
}
