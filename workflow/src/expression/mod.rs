//! The expressions and templates of a document: CEL, made total and pure (language L2).
//!
//! [`Expression`] is one bare CEL text, compiled once and evaluated against a [`Scope`]. [`Template`] is a JSON value
//! whose strings may contain `${…}`. A scope provides [`Operand`]s: values, or [`View`]s that build their members
//! lazily, so that reading `steps.a.status` does not materialize the state of a whole execution.
//!
//! Guarantees:
//!
//! - Evaluation depends only on the expression and the scope: no clock, randomness or I/O, and maps are in key order.
//! - It ends after at most [`STEPS_MAX`] steps, and builds no value over [`BYTES_MAX`].
//! - Time and memory that steps do not measure are charged to a `Budget`, which a template's expressions share.
//! - No text, however hostile, overflows the stack or panics.
//! - A result is finite, normalised (a whole double within i64 is an integer) and can be stored.
//! - An expression that a release accepts keeps its value, error message and cost, because histories record them.
//!   Functions and syntax added in 0.6.0 are *extensions*, which a cluster accepts only from format 3 on.
//!
//! ```text
//! text ─ lexer ─▶ Token ─ parser (Names) ─▶ Node ─ evaluate (Scope, Meter) ─▶ Operand ─ normalize ─▶ Value
//! ```

use std::fmt;
use std::sync::Arc;

use crate::excerpt::excerpt;
use crate::value::Value;

mod budget;
mod evaluate;
mod footprint;
mod function;
mod host;
mod lexer;
pub(crate) mod lint;
mod literal;
mod meter;
mod names;
mod nesting;
mod node;
mod normalize;
mod operator;
mod optional;
mod parser;
pub(crate) mod payload_scope;
mod record_fields;
mod references;
mod scope;
mod template;
pub mod text;
mod ties;
mod usage;

pub(crate) use budget::{Budget, Release};
pub(crate) use host::{Host, Standalone};
pub use meter::{BYTES_MAX, STEPS_MAX};
pub use names::is_reserved;
pub(crate) use parser::PatternBudget;
pub use parser::{DEPTH_MAX, LOOPS_MAX, NESTING_MAX, TEXT_BYTES_MAX};
pub use references::References;
pub use scope::{Operand, Scope, View};
pub(crate) use template::is_spliced;
pub use template::{Template, TemplateFault};

use evaluate::Evaluator;
use node::Program;

/// An expression cannot be compiled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct CompileError {
    /// A one-sentence description, without the position.
    pub message: String,
    /// The offset in the text, in characters (Unicode scalar values).
    pub offset: usize,
}

impl CompileError {
    pub(crate) fn new(offset: usize, message: impl Into<String>) -> Self {
        CompileError { message: message.into(), offset }
    }
}

/// An expression could not be evaluated: `EXPRESSION_ERROR` of the language.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct EvalError {
    /// A one-sentence description.
    pub message: String,
}

impl EvalError {
    /// An error with this message.
    pub fn new(message: impl Into<String>) -> Self {
        EvalError { message: message.into() }
    }
}

/// Compiled bare CEL. Cheap to clone; two are equal when their texts are.
#[derive(Clone)]
pub struct Expression(Arc<Compiled>);

struct Compiled {
    text: String,
    program: Program,
    references: References,
}

impl Expression {
    /// Compiles a text.
    ///
    /// # Errors
    ///
    /// The text is not valid CEL, uses an unsupported feature (unknown functions, bytes, structs…), uses `steps` other
    /// than as `steps.<id>`, or exceeds a limit: [`TEXT_BYTES_MAX`], [`NESTING_MAX`], [`LOOPS_MAX`] or [`DEPTH_MAX`].
    pub fn compile(text: &str) -> Result<Self, CompileError> {
        Self::compile_within(text, &mut PatternBudget::default())
    }

    /// As [`Expression::compile`], with a budget for literal patterns that other expressions share.
    pub(crate) fn compile_within(text: &str, patterns: &mut PatternBudget) -> Result<Self, CompileError> {
        let (program, references) = parser::parse(text, patterns)?;
        Ok(Expression(Arc::new(Compiled { text: text.to_owned(), program, references })))
    }

    /// The condition `false`, which reports the first extensions that `others` use as its own.
    pub(crate) fn never(others: &[&Self]) -> Result<Self, CompileError> {
        let text = "false".to_owned();
        let (mut program, references) = parser::parse(&text, &mut PatternBudget::default())?;
        program.extension = others.iter().find_map(|other| other.extension()).map(str::to_owned);
        program.calendar_function = others.iter().find_map(|other| other.calendar_function());
        Ok(Expression(Arc::new(Compiled { text, program, references })))
    }

    pub(crate) fn literal_patterns(&self) -> &[crate::pattern::Pattern] {
        &self.0.program.regexes
    }

    /// The source text.
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// The names that the expression references.
    pub fn references(&self) -> &References {
        &self.0.references
    }

    /// Describes, for a message, the first function or syntax in the expression that releases before 0.6.0 reject.
    pub(crate) fn extension(&self) -> Option<&str> {
        self.0.program.extension.as_deref()
    }

    /// The name of the first calendar function in the expression.
    pub(crate) fn calendar_function(&self) -> Option<&'static str> {
        self.0.program.calendar_function
    }

    /// The value of the expression, normalised.
    ///
    /// # Errors
    ///
    /// An evaluation error: wrong types, null where an operator needs a value, division by zero, too many steps, or a
    /// value that is too large.
    pub fn evaluate(&self, scope: &dyn Scope) -> Result<Value, EvalError> {
        self.evaluate_in(&Standalone::new(scope, None))
    }

    pub(crate) fn evaluate_in(&self, host: &dyn Host) -> Result<Value, EvalError> {
        self.run(host, evaluate::result).map(|(value, _)| value)
    }

    /// The value of an expression that is a condition.
    ///
    /// # Errors
    ///
    /// As [`Expression::evaluate`], or the value is not a boolean. Null is an error too.
    pub fn condition(&self, scope: &dyn Scope) -> Result<bool, EvalError> {
        self.condition_in(&Standalone::new(scope, None))
    }

    pub(crate) fn condition_in(&self, host: &dyn Host) -> Result<bool, EvalError> {
        self.run(host, |evaluator, root| evaluator.condition(root))
    }

    fn run<T>(
        &self,
        host: &dyn Host,
        with: impl FnOnce(&mut Evaluator<'_, '_>, &node::Node) -> Result<T, EvalError>,
    ) -> Result<T, EvalError> {
        let (program, budget) = (&self.0.program, host.budget());
        let run = || {
            if crate::stop::is_stopped() {
                return Err(EvalError::new("the evaluation was stopped"));
            }
            // Fail before the first node if the shared steps have run out.
            budget.steps(1)?;
            if program.nests_too_deep && budget.is_current() {
                return Err(normalize::too_deep());
            }
            let mut evaluator = Evaluator::new(program, host, budget.clone());
            let result = with(&mut evaluator, &program.root);
            let ties = evaluator.into_meter().finish();
            let (result, ties) = (result?, ties?);
            if !ties.is_empty() && budget.is_current() {
                ties.check(self, &host.payloads(self), budget)?;
            }
            Ok(result)
        };
        run().map_err(|error| EvalError::new(format!("{} in `{}`", error.message, excerpt(&self.0.text))))
    }
}

impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        self.text() == other.text()
    }
}

impl Eq for Expression {}

impl fmt::Debug for Expression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Expression").field(&self.0.text).finish()
    }
}

impl fmt::Display for Expression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.text)
    }
}

#[cfg(test)]
mod tests;
