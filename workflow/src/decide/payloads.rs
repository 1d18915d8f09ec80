//! Turns the results of expressions into payloads, and validates them against their contracts.

use std::slice;

use super::facts::bounded;
use super::scope::StepScope;
use super::{PAYLOAD_BYTES_MAX, Walk};
use crate::contract::{Contract, Limits, ValueFault};
use crate::event::TaskError;
use crate::expression::{Expression, Host, Template};
use crate::size_limit::SizeLimit;
use crate::value::{Digits, Payload, Source, Strings, Value, has_large_double};

/// The work charged for looking up large doubles in one payload.
const SOURCE_COST: u64 = 50;

/// Selects the current behaviour, or that of an older release for replaying its histories (decision 0210).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Corrections {
    #[default]
    Applied,
    /// The behaviour of 0.6.0 and 0.7.0: an expression is limited only by its number of evaluation steps, rounded
    /// integers may compare as equal, the output of an `await` may exceed the nesting limit, and a redrive does not
    /// restart the expired deadline of a step that never began. As in 0.8.0, `continue_as_new` checks only the input's
    /// contract, and the retry delay of a compensation lacks its variables and fails like a step.
    Before080,
    /// The behaviour before 0.6.0: integers beyond i64 are also rounded, and only a workflow's input gets defaults.
    Omitted,
}

impl Walk<'_> {
    /// A template's value as a payload.
    pub(super) fn payload(&self, template: &Template, scope: &StepScope<'_>) -> Result<Payload, TaskError> {
        let mut payload = bounded(scope.serialize(&self.value(template, scope)?))?;
        #[cfg(feature = "planted")]
        crate::failpoint::poison(&payload);
        let expressions = template.expressions().map(|(_, expression)| expression);
        self.restore_digits(slice::from_mut(&mut payload), expressions, scope)?;
        Ok(payload)
    }

    /// An expression's value as a payload.
    pub(super) fn computed(&self, expression: &Expression, scope: &StepScope<'_>) -> Result<Payload, TaskError> {
        let mut payload = bounded(scope.serialize(&expression.evaluate_in(scope).map_err(TaskError::expression)?))?;
        self.restore_digits(slice::from_mut(&mut payload), [expression], scope)?;
        Ok(payload)
    }

    /// Adds the name of a value to an error about its size. Rules 1 keep their message, which a replay compares.
    pub(super) fn naming<'k>(&self, value: &'k str, unit: &'k str) -> impl Fn(TaskError) -> TaskError + use<'k> {
        let (rules, unit) = (self.rules, if unit.is_empty() { "the workflow" } else { unit });
        move |error| match rules >= 2 && error.code == "PAYLOAD_TOO_LARGE" {
            true => TaskError {
                message: format!("the {value} of {unit} is too large: {}", error.message.replace("kept", "allowed")),
                ..error
            },
            false => error,
        }
    }

    /// A template's value as the text of a message.
    pub(super) fn message(&self, template: &Template, scope: &StepScope<'_>) -> Result<String, TaskError> {
        let mut payload = Payload::from(self.value(template, scope)?);
        let expressions = template.expressions().map(|(_, expression)| expression);
        // If the exact digits cannot be restored, keep the rounded number. Returning an error here would replace the
        // error code of the failure that this message describes.
        let rounded = payload.clone();
        let is_restored = self.restore_digits(slice::from_mut(&mut payload), expressions, scope).is_ok();
        if !is_restored && self.corrections == Corrections::Applied {
            payload = rounded;
        }
        Ok(match payload.value() {
            Value::String(text) => text.to_string(),
            Value::Null => String::new(),
            _ => payload.to_string(),
        })
    }

    /// The compact text of a payload.
    pub(super) fn compact(&self, payload: &Payload) -> Payload {
        match self.corrections {
            Corrections::Applied | Corrections::Before080 => payload.compact(),
            Corrections::Omitted => Payload::from(payload.value()),
        }
    }

    /// Restores the exact digits of large integers in `copy`, which is an edited version of `original`. If a rounded
    /// number could stand for several integers, returns `copy` unchanged.
    pub(super) fn with_digits_of(&self, copy: Payload, original: Option<&Payload>) -> Payload {
        let Some(original) = original.filter(|_| self.corrections != Corrections::Omitted) else { return copy };
        let sources = [Source { name: String::new(), payload: original.clone() }];
        Digits::find(slice::from_ref(&copy), &sources, Strings::Opaque).restore(&copy).unwrap_or(copy)
    }

    /// Restores the exact digits of integers beyond i64 that `expressions` copied into `results`.
    pub(super) fn restore_digits<'e>(
        &self,
        results: &mut [Payload],
        expressions: impl IntoIterator<Item = &'e Expression>,
        scope: &StepScope<'_>,
    ) -> Result<(), TaskError> {
        if self.corrections == Corrections::Omitted || !results.iter().any(|result| has_large_double(result.as_str())) {
            return Ok(());
        }
        let expressions: Vec<_> = expressions.into_iter().collect();
        let (sources, strings) = (scope.sources(&expressions), Expression::use_of_strings(&expressions));
        // Renew the budget, because the expressions are evaluated a second time below.
        scope.budget().renew();
        // Reject an expression that may add numbers if its result equals a rounded large integer. In double arithmetic
        // `x + 1` can equal `x`, so the sum would wrongly be restored to the digits of `x`.
        for expression in expressions.iter().filter(|expression| expression.may_add()) {
            let result = Payload::from(expression.evaluate_in(scope).map_err(TaskError::expression)?);
            if has_large_double(result.as_str()) {
                scope.budget().work(sources.len(), SOURCE_COST).map_err(TaskError::expression)?;
                Digits::find(&[result], &sources, strings).require_unrounded().map_err(TaskError::expression)?;
            }
        }
        let (digits, mut bytes) = (Digits::find(results, &sources, strings), 0);
        for result in results {
            *result = digits.restore(result).map_err(TaskError::expression)?;
            bytes += result.len();
            if SizeLimit::Payload.is_exceeded(bytes as u64, PAYLOAD_BYTES_MAX as u64) {
                let message = format!("the value exceeds {PAYLOAD_BYTES_MAX} bytes");
                return Err(TaskError::permanent("PAYLOAD_TOO_LARGE", message));
            }
        }
        Ok(())
    }

    /// Validates the payload, and fills in the defaults of missing required properties.
    pub(super) fn accept(&self, contract: &Contract, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        let contract = self.limited(contract);
        match self.corrections {
            Corrections::Applied | Corrections::Before080 => contract.accept(payload),
            Corrections::Omitted => contract.check(&payload).map(|()| payload),
        }
    }

    /// The contract under the run's rules, with the limits of the release that `corrections` selects.
    pub(super) fn limited(&self, contract: &Contract) -> Contract {
        contract.with_rules(self.facts.rules).with_limits(if self.corrections == Corrections::Applied {
            Limits::CURRENT
        } else {
            Limits::BEFORE_0_8_0
        })
    }
}
