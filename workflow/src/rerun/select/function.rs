//! Chooses the steps to keep of a function that runs again.
//!
//! Code declares no dependencies, but a step cannot depend on a result that came after it was added. So the earliest
//! result that is not kept is the *horizon*, and only steps that were added before it are kept.

use super::{Extent, Node, Selection};
use crate::event::Seq;
use crate::function::is_added;
use crate::rerun::function::{abandoned_earlier, added_seq, is_in_effect};
use crate::state::Status;

impl<'a> Selection<'a> {
    pub(super) fn visit_function(&mut self, function: &Node<'a>) -> Result<(), String> {
        let last_added = self.last_added(function);
        // A scope that failed after the horizon runs again, and its compensated steps can move the horizon further.
        let mut horizon = Seq::MAX;
        loop {
            let earlier = self.horizon(function, horizon.min(last_added));
            if earlier >= horizon {
                return self.visit_scope(function, horizon, last_added);
            }
            horizon = earlier;
        }
    }

    /// An added step is kept only for an effect that remains, so that a worker notices if new code has moved it.
    pub(super) fn keep_abandoned(&mut self, node: &Node<'a>) -> Result<(), String> {
        let first = self.kept.len();
        self.keep(node, Extent::Abandoned)?;
        if is_added(&node.key) {
            let mut pending = self.children(node);
            while let Some(inner) = pending.pop() {
                self.keep(&inner, Extent::Abandoned)?;
                pending.extend(self.children(&inner));
            }
            if !self.kept[first..].iter().any(|kept| is_in_effect(self.origin, &kept.source)) {
                self.kept.truncate(first);
            }
        }
        Ok(())
    }

    fn last_added(&self, scope: &Node<'a>) -> Seq {
        let newest = |child: &Node<'a>| added_seq(self.origin, &child.key).max(self.last_added(child));
        self.children(scope).iter().map(newest).max().unwrap_or(0)
    }

    fn horizon(&self, scope: &Node<'a>, handled_before: Seq) -> Seq {
        let dropped = self.children(scope).into_iter().filter(|child| !self.has_lasting_result(child, handled_before));
        let results =
            dropped.map(|child| child.unit.done.unwrap_or(Seq::MAX).min(self.horizon(&child, handled_before)));
        results.min().unwrap_or(Seq::MAX)
    }

    /// A failure lasts only if it came before `handled_before`, so that the code went on after it.
    fn has_lasting_result(&self, node: &Node<'a>, handled_before: Seq) -> bool {
        let is_handled = || self.origin.tables.result_seq(&node.key, node.unit).is_some_and(|it| it < handled_before);
        (matches!(node.unit.status, Status::Succeeded | Status::Skipped) || node.unit.handled && is_handled())
            && !self.is_abandoned(node)
            && !self.contains_chosen(node)
            && self.is_intact(node, &node.key)
    }

    fn visit_scope(&mut self, scope: &Node<'a>, horizon: Seq, last_added: Seq) -> Result<(), String> {
        for child in self.children(scope) {
            if added_seq(self.origin, &child.key) > horizon
                || self.chosen == Some(&*child.key)
                || abandoned_earlier(self.origin, &child.key).is_some()
            {
                continue;
            }
            if self.has_lasting_result(&child, horizon.min(last_added)) {
                self.keep_whole(&child)?;
            } else if child.step.block().is_some() && child.unit.opened && !self.is_compensated(&child) {
                self.keep(&child, Extent::Partial)?;
                self.visit_scope(&child, horizon, last_added)?;
            }
        }
        Ok(())
    }
}
