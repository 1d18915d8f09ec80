//! The patterns of `matches` and the search functions.
//!
//! A search costs steps for its text, as it always has. The work that depends on the pattern is paid from the budget.

use crate::expression::EvalError;

/// Steps for compiling a pattern that is no literal.
pub(in crate::expression) const COST_TO_COMPILE: u64 = 5_000;

/// What a byte searched costs, in bytes of text copied.
pub(in crate::expression) const COST_PER_BYTE: usize = 16;

/// The error of the function `name` for an invalid pattern.
pub(in crate::expression) fn invalid(name: &str, reason: &str) -> EvalError {
    EvalError::new(format!("{name}() cannot read its pattern: {reason}"))
}
