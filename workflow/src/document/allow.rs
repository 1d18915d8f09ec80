//! The `# orbit: allow` comment, which suppresses the warnings of a line.

use std::collections::BTreeSet;

const COMMENT: &str = "# orbit: allow";

/// The lines whose warnings are silenced: those that end in the comment, or follow a line that holds only the comment.
pub(super) fn lines(source: &str) -> BTreeSet<u32> {
    let silenced = |(number, line): (u32, &str)| {
        let (before, _reason) = line.split_once(COMMENT)?;
        Some(if before.trim().is_empty() { number + 1 } else { number })
    };
    (1..).zip(source.lines()).filter_map(silenced).collect()
}
