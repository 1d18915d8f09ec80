//! `reply_to` must name a visible `await` without a key, or the signal of the step's event handler (L7).

use super::Report;
use super::uses::{Orders, Use, Uses};
use crate::definition::extras::OWN_EVENT;
use crate::document::outline::{BlockOwner, Outline, Visibility};
use crate::value::pointer::join;

/// Also makes each replying step depend on its `await`.
pub(super) fn check(outline: &Outline<'_>, uses: &mut Uses, report: &mut Report) {
    for (index, step) in outline.steps.iter().enumerate() {
        let Some((node, id)) = step.node.get("reply_to").and_then(|node| Some((node, node.text()?))) else { continue };
        let (place, path) = (node.place, join(&step.path, "reply_to"));
        if step.node.get("for").is_some() {
            report.fault(place, &path, "a step with `for` cannot reply; reply with a `compute` step after it");
        }
        if id == OWN_EVENT && is_in_event_handler(outline, step.block) {
            continue;
        }
        let wait = |id| match outline.seen_from(step.block, id) {
            Visibility::Visible(target) => Some((target, outline.steps[target].node.get("await")?)),
            _ => None,
        };
        match wait(id) {
            Some((_, wait)) if wait.get("key").is_some() => {
                report.fault(place, path, format!("`{id}` has a `key`, and a signal that is sent by key has no reply"));
            }
            Some((target, _)) => {
                uses.list.push(Use { block: step.block, by: Some(index), target, place, path, orders: Orders::Yes });
            }
            None => {
                let message = format!(
                    "`{id}` is not an `await` step of this block or one around it; in an event handler, use `event`"
                );
                report.misnamed(place, &path, message, id, outline.visible(step.block).filter(|id| wait(id).is_some()));
            }
        }
    }
}

fn is_in_event_handler(outline: &Outline<'_>, block: usize) -> bool {
    match outline.blocks[block].home {
        BlockOwner::Step(owner) => is_in_event_handler(outline, outline.steps[owner].block),
        BlockOwner::EventHandler(_) => true,
        BlockOwner::Root | BlockOwner::Handler => false,
    }
}
