//! The `# orbit: allow` comment, which suppresses the warnings of a line.

use std::collections::BTreeSet;

use crate::collect::CollectTree;

const COMMENT: &str = "# orbit: allow";

/// The numbers of the lines whose warnings are suppressed. The comment applies to its own line, or to the next line if
/// it stands alone.
pub(super) fn lines(source: &str) -> BTreeSet<u32> {
    let silenced = |(number, line): (u32, &str)| {
        let (before, _reason) = line.split_once(COMMENT)?;
        Some(if before.trim().is_empty() { number + 1 } else { number })
    };
    (1..).zip(source.lines()).filter_map(silenced).collect_tree()
}
