//! All `continue_as_new` steps must have the same `version`, because a history does not record which of them ended a
//! run (L10).

use super::Report;
use crate::document::marked::Marked;
use crate::document::outline::Outline;
use crate::document::yaml::shortened;
use crate::value::pointer::join;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    let steps = || outline.steps.iter().filter_map(|step| Some((step, step.node.get("continue_as_new")?)));
    let Some((first, expected)) = steps().find_map(|(step, next)| Some((step.id, version(next)?))) else { return };
    for (step, next) in steps().filter(|(_, next)| version(next) != Some(expected)) {
        let message = format!(
            "all `continue_as_new` steps need the same `version`, and `{}` has `{}`",
            shortened(first),
            shortened(expected)
        );
        report.fault(next.get("version").unwrap_or(next).place, join(&step.path, "continue_as_new"), message);
    }
}

fn version(next: &Marked) -> Option<&str> {
    next.get("version")?.text()
}
