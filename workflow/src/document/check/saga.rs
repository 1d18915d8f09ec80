//! Notes about a saga.

use std::collections::BTreeSet;

use super::Report;
use super::graph::Graph;
use crate::collect::CollectTree;
use crate::document::marked::{Marked, Tree};
use crate::document::outline::{BlockOwner, Kind, Outline, StepNode};

pub(super) fn check(document: &Marked, outline: &Outline<'_>, graph: &Graph, report: &mut Report) {
    if !report.faults.is_empty() {
        return;
    }
    check_last_task(outline, graph, report);
    if let Some(step) = outline.steps.iter().find(|step| is_rolled_back(step) && document.get("stable_keys").is_none())
    {
        let message = format!(
            "a start that is repeated after a restore or a deletion runs `{}` again under a new idempotency key; set \
             `stable_keys` to true, or to false if ids are reused for new work",
            step.id
        );
        report.note(document.get("name").unwrap_or(document).place, "name", message);
    }
}

/// If a last task without a compensation is stopped or its outcome is unknown, the earlier steps are undone and its own
/// effect stays.
fn check_last_task(outline: &Outline<'_>, graph: &Graph, report: &mut Report) {
    let acting = outline
        .steps
        .iter()
        .zip(&graph.depends_on)
        .filter(|(step, _)| !matches!(step.kind, Some(Kind::Compute | Kind::SetAttributes)));
    let followed: BTreeSet<_> = acting.flat_map(|(_, earlier)| earlier).collect_tree();
    // For each step, a step with a compensation that it depends on, directly or not.
    let mut compensated_before: Vec<Option<&str>> = vec![None; outline.steps.len()];
    for &index in graph.order.iter().flatten() {
        compensated_before[index] = graph.depends_on[index].iter().find_map(|&earlier| {
            let step = &outline.steps[earlier];
            is_rolled_back(step).then_some(step.id).or(compensated_before[earlier])
        });
        let step = &outline.steps[index];
        let is_optional = step.node.get("on_failure").and_then(Marked::text) == Some("continue");
        if let Some(earlier) = compensated_before[index]
            && step.kind == Some(Kind::Task)
            && !(is_optional || followed.contains(&index) || is_covered(outline, step))
        {
            let message = format!(
                "`{}` has no `compensate`, so a cancel or timeout can leave its effect in place while `{earlier}` is \
                 undone; add one, or `# orbit: allow` if the task is harmless",
                step.id
            );
            report.note(step.node.place, &step.path, message);
        }
    }
}

/// True if the step has a compensation other than a clean-up that always runs.
fn is_rolled_back(step: &StepNode<'_>) -> bool {
    let undo = step.node.get("compensate");
    undo.is_some_and(|undo| undo.get("always").is_none_or(|always| always.tree != Tree::Boolean(true)))
}

/// True if the step or a block around it has a compensation.
fn is_covered(outline: &Outline<'_>, step: &StepNode<'_>) -> bool {
    step.node.get("compensate").is_some()
        || matches!(outline.blocks[step.block].home, BlockOwner::Step(at) if is_covered(outline, &outline.steps[at]))
}
