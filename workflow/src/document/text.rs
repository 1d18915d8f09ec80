//! Durations and timestamps in a document.

use super::marked::{Marked, Tree};
use crate::expression::text;

/// A fixed duration in ms; `None` if the node is not one.
pub(super) fn duration_ms(node: &Marked) -> Option<u64> {
    match &node.tree {
        Tree::Integer(ms) => u64::try_from(*ms).ok(),
        Tree::Text(written) => text::parse_duration_ms(written),
        _ => None,
    }
}

/// True if a text is an RFC 3339 timestamp.
pub(super) fn is_moment(written: &str) -> bool {
    text::parse_timestamp_ms(written).is_some()
}
