//! `fail.code` must not be one of Orbit's reserved error codes (L13).

use super::Report;
use crate::document::outline::Outline;
use crate::task_error::is_own_code;
use crate::value::pointer::join;

pub(super) fn check(outline: &Outline<'_>, report: &mut Report) {
    for step in &outline.steps {
        let Some(code) = step.node.get("fail").and_then(|fail| fail.get("code")) else { continue };
        if code.text().is_some_and(is_own_code) {
            let message = format!("`{}` is a reserved error code", code.text().unwrap_or_default());
            report.fault(code.place, join(&join(&step.path, "fail"), "code"), message);
        }
    }
}
