//! The estimated memory of a compiled expression.

use super::Expression;
use crate::footprint::Footprint;

/// Memory of a compiled expression, and the addition for each byte of its text.
const EXPRESSION_BYTES: usize = 1 << 10;
const EXPRESSION_TEXT_BYTES: usize = 48;

impl Footprint {
    /// The memory of one expression.
    #[must_use]
    pub fn of_expression(expression: &Expression) -> Self {
        let mut footprint = Self::new(EXPRESSION_BYTES + expression.text().len() * EXPRESSION_TEXT_BYTES);
        footprint.add_patterns(expression.literal_patterns());
        footprint
    }
}
