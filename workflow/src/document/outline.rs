//! An index of a document's blocks and steps, built once for all rules.
//!
//! The index tolerates invalid input, which the checks report later. An item that is not an object is skipped, and a
//! missing id is empty.

use std::collections::HashMap;

use super::marked::Marked;
use crate::value::pointer::join;

/// All blocks and steps of a document, outer ones before inner ones, siblings in the order of the source.
pub(super) struct Outline<'a> {
    pub(super) document: &'a Marked,
    pub(super) steps: Vec<StepNode<'a>>,
    pub(super) blocks: Vec<BlockNode<'a>>,
    /// The first step with each id.
    pub(super) by_id: HashMap<&'a str, usize>,
}

pub(super) struct StepNode<'a> {
    pub(super) node: &'a Marked,
    pub(super) path: String,
    /// Empty if the step has no id.
    pub(super) id: &'a str,
    /// `None` unless the step has exactly one kind.
    pub(super) kind: Option<Kind>,
    pub(super) block: usize,
    pub(super) inner: Option<usize>,
}

pub(super) struct BlockNode<'a> {
    pub(super) home: BlockOwner<'a>,
    /// The object that holds `steps`, `result` and `done_when`. `None` for a handler, which is only a list of steps.
    pub(super) node: Option<&'a Marked>,
    pub(super) path: String,
    pub(super) steps: Vec<usize>,
    /// Nesting depth. It is 0 for the root block and for handlers.
    pub(super) depth: usize,
}

/// The owner of a block.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BlockOwner<'a> {
    Root,
    Step(usize),
    Handler,
    EventHandler(&'a str),
}

/// Kinds of steps (L1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Task,
    Workflow,
    Await,
    Sleep,
    SleepUntil,
    Compute,
    Signal,
    Steps,
    Fail,
    ContinueAsNew,
    Function,
    SetAttributes,
}

impl Kind {
    pub(super) const ALL: [Kind; 12] = [
        Kind::Task,
        Kind::Workflow,
        Kind::Await,
        Kind::Sleep,
        Kind::SleepUntil,
        Kind::Compute,
        Kind::Signal,
        Kind::Steps,
        Kind::Fail,
        Kind::ContinueAsNew,
        Kind::Function,
        Kind::SetAttributes,
    ];

    /// The name of the field whose presence gives a step this kind.
    pub(super) fn field(self) -> &'static str {
        match self {
            Kind::Task => "task",
            Kind::Workflow => "workflow",
            Kind::Await => "await",
            Kind::Sleep => "sleep",
            Kind::SleepUntil => "sleep_until",
            Kind::Compute => "compute",
            Kind::Signal => "signal",
            Kind::Steps => "steps",
            Kind::Fail => "fail",
            Kind::ContinueAsNew => "continue_as_new",
            Kind::Function => "function",
            Kind::SetAttributes => "set_attributes",
        }
    }

    /// The kinds whose field a step has. A valid step has exactly one.
    pub(super) fn written(step: &Marked) -> Vec<Kind> {
        Kind::ALL.into_iter().filter(|kind| step.get(kind.field()).is_some()).collect()
    }
}

impl<'a> Outline<'a> {
    pub(super) fn of(document: &'a Marked) -> Outline<'a> {
        let mut outline = Outline { document, steps: Vec::new(), blocks: Vec::new(), by_id: HashMap::new() };
        outline.block(BlockOwner::Root, Some(document), document.get("steps"), "", "/steps", 0);
        for entry in document.get("handlers").into_iter().flat_map(Marked::entries) {
            let path = join("/handlers", &entry.key);
            if entry.key == "event" {
                for handler in entry.value.entries().iter().filter(|handler| !handler.key.starts_with("x-")) {
                    let path = join(&path, &handler.key);
                    outline.block(BlockOwner::EventHandler(&handler.key), None, Some(&handler.value), &path, &path, 0);
                }
            } else if matches!(entry.key.as_str(), "failure" | "cancel" | "timeout" | "exit") {
                outline.block(BlockOwner::Handler, None, Some(&entry.value), &path, &path, 0);
            }
        }
        outline
    }

    fn block(
        &mut self,
        home: BlockOwner<'a>,
        node: Option<&'a Marked>,
        steps: Option<&'a Marked>,
        path: &str,
        steps_path: &str,
        depth: usize,
    ) -> usize {
        let block = self.blocks.len();
        self.blocks.push(BlockNode { home, node, path: path.to_owned(), steps: Vec::new(), depth });
        let first = self.steps.len();
        for (index, node) in steps.map_or(&[][..], Marked::items).iter().enumerate() {
            if matches!(node.tree, super::marked::Tree::Map(_)) {
                self.step(node, join(steps_path, index), block);
            }
        }
        for index in first..self.steps.len() {
            let node = self.steps[index].node;
            if let Some(inner) = node.get("steps") {
                let path = self.steps[index].path.clone();
                let inner = self.block(
                    BlockOwner::Step(index),
                    Some(node),
                    Some(inner),
                    &path,
                    &join(&path, "steps"),
                    depth + 1,
                );
                self.steps[index].inner = Some(inner);
            }
        }
        block
    }

    fn step(&mut self, node: &'a Marked, path: String, block: usize) {
        let index = self.steps.len();
        let id = node.get("id").and_then(Marked::text).unwrap_or("");
        let kinds = Kind::written(node);
        let kind = if let [kind] = kinds[..] { Some(kind) } else { None };
        self.steps.push(StepNode { node, path, id, kind, block, inner: None });
        self.blocks[block].steps.push(index);
        if !id.is_empty() {
            self.by_id.entry(id).or_insert(index);
        }
    }

    /// The visibility of step `id` to an expression in `block`.
    pub(super) fn seen_from(&self, block: usize, id: &str) -> Visibility {
        let Some(&target) = self.by_id.get(id) else { return Visibility::Unknown };
        let mut at = block;
        loop {
            if self.steps[target].block == at {
                return Visibility::Visible(target);
            }
            at = match self.blocks[at].home {
                BlockOwner::Step(owner) => self.steps[owner].block,
                // From a handler, continue the search in block 0, because handlers see the steps of the root block.
                BlockOwner::Handler | BlockOwner::EventHandler(_) => 0,
                BlockOwner::Root => return Visibility::Hidden(target),
            };
        }
    }

    /// The ids that are visible to an expression in `block`, for suggestions.
    pub(super) fn visible(&self, block: usize) -> impl Iterator<Item = &'a str> + '_ {
        self.steps
            .iter()
            .map(|step| step.id)
            .filter(move |id| !id.is_empty() && matches!(self.seen_from(block, id), Visibility::Visible(_)))
    }
}

/// The visibility of a step from a block.
pub(super) enum Visibility {
    Visible(usize),
    /// The step exists, but inside another block or handler.
    Hidden(usize),
    Unknown,
}
