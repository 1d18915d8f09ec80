//! Calls of the functions that take a regular expression.

use super::{EvalError, Evaluated, Evaluator, Operand, Pattern, Value, pattern};
use crate::expression::function::{Found, SearchArguments};
use crate::expression::node::SearchCall;

impl<'s> Evaluator<'_, 's> {
    pub(super) fn search(&mut self, call: &SearchCall) -> Evaluated<'s> {
        let name = call.name;
        let values = self.values(&call.arguments)?;
        let regex = match &call.pattern {
            Pattern::Fixed(regex) => regex,
            Pattern::Computed(node) => {
                let Value::String(source) = self.value(node)? else {
                    return Err(EvalError::new(format!("the pattern of {name}() is a string")));
                };
                self.meter.bytes(source.len())?;
                if !self.patterns.contains_key(&source) {
                    self.meter.steps(pattern::COST_TO_COMPILE)?;
                    self.meter.bytes(source.len().saturating_mul(pattern::COST_PER_BYTE))?;
                    self.patterns.insert(source.clone(), pattern::compile(name, &source)?);
                }
                &self.patterns[&source]
            }
        };
        Ok(match (call.search)(&SearchArguments { name, regex, values: &values }, &mut self.meter)? {
            Found::Value(value) => Operand::Value(value),
            Found::Optional(value) => Operand::optional(value.map(Operand::Value)),
        })
    }
}
