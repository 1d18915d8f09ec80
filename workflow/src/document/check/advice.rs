//! Warnings about constructs that are valid but probably unintended (L1, L9).

use super::Report;
use super::uses::{Use, Uses};
use crate::document::outline::{BlockOwner, Kind, Outline, StepNode};
use crate::value::pointer::join;

pub(super) fn check(outline: &Outline<'_>, uses: &Uses, report: &mut Report) {
    for taken in &uses.unguarded {
        let target = &outline.steps[taken.target];
        let Some(when) = target.node.get("when") else { continue };
        if taken.by == Some(taken.target) || guarded(outline, uses, taken, when.text()) {
            continue;
        }
        let id = target.id;
        let message = format!(
            "`{id}` may be skipped (it has `when`), and its output is then null: check `steps.{id}.status` in \
             `when`, or use `coalesce`"
        );
        report.warn(taken.place, &taken.path, message);
    }
    for step in outline.steps.iter().filter(|step| waits_forever(outline, step)) {
        let message = "the execution no longer accepts signals here; without `timeout` this step waits until a \
                       forced cancel"
            .to_owned();
        report.warn(step.node.place, &join(&step.path, "await"), message);
    }
    for (step, place, path) in &uses.output_only_undo {
        if matches!(outline.steps[*step].kind, Some(Kind::Task | Kind::Workflow | Kind::Signal)) {
            let message = "this compensation uses `output`, which is null when the step's outcome is unknown; add \
                           key: \"${idempotency_key}\" to its input, so that the worker can find the step's effect";
            report.warn(*place, path, message.to_owned());
        }
    }
}

/// True if a step in an end handler waits, without a time limit, for a signal that can no longer be sent.
fn waits_forever(outline: &Outline<'_>, step: &StepNode<'_>) -> bool {
    let Some(wait) = step.node.get("await").filter(|wait| wait.get("timeout").is_none()) else { return false };
    let mut at = step;
    while at.node.get("deadline").is_none() {
        match outline.blocks[at.block].home {
            BlockOwner::Step(owner) => at = &outline.steps[owner],
            BlockOwner::Handler => return !wait.entries().is_empty() && wait.get("key").is_none(),
            BlockOwner::Root | BlockOwner::EventHandler(_) => return false,
        }
    }
    false
}

/// True if a `when` guards the reference `taken`. The `when` must belong to the referring step or an enclosing one. It
/// must either read the target step, or be the same as the target's own `when`.
fn guarded(outline: &Outline<'_>, uses: &Uses, taken: &Use, when: Option<&str>) -> bool {
    let (mut block, mut by) = (taken.block, taken.by);
    loop {
        if let Some(step) = by {
            let own = outline.steps[step].node.get("when").and_then(|node| node.text());
            // A reference inside the `when` condition itself does not count as guarded by that condition.
            let is_when = taken.path == join(&outline.steps[step].path, "when");
            if !is_when && (uses.guards.contains(&(step, taken.target)) || (own.is_some() && own == when)) {
                return true;
            }
        }
        match outline.blocks[block].home {
            BlockOwner::Step(owner) => {
                by = Some(owner);
                block = outline.steps[owner].block;
            }
            BlockOwner::Root | BlockOwner::Handler | BlockOwner::EventHandler(_) => return false,
        }
    }
}
