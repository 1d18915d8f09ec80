//! Chooses the units that a rerun keeps, by walking the origin with its own definition.

use std::collections::HashSet;

use super::{EVENTS_MAX, Extent, KeptUnit, too_large};
use crate::definition::ancestors::with_ancestors;
use crate::definition::{Block, Definition, Kind, Step};
use crate::function::{activation_key, is_added};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::state::run_state::RunState;
use crate::state::{Status, Undo, UndoOutcome, Unit};

mod function;

/// The units to keep, each container before its content. `from` is a step of `new`. `chosen` is the key of a
/// step that it has added, if the rerun begins there.
pub(super) fn select<'a>(
    origin: &'a RunState,
    old: &'a Definition,
    new: &'a Definition,
    from: &'a Step,
    chosen: Option<&'a str>,
) -> Result<Vec<KeptUnit<'a>>, String> {
    let repeated = requested(new, from, chosen);
    let around = repeated.iter().filter_map(|id| old.step_named(id)).flat_map(|step| with_ancestors(old, step));
    let reopened = around.chain(with_ancestors(new, from).filter(|_| chosen.is_none())).map(|step| &*step.id).collect();
    let mut selection = Selection { origin, old, chosen, repeated, reopened, kept: Vec::new() };
    selection.visit_steps(ROOT, &old.root)?;
    Ok(selection.kept)
}

/// Ids of `from`, of all steps that wait for it or for a block around it, and of the steps inside those.
/// With a `chosen` step inside it, `from` is not repeated as a whole.
pub(super) fn requested<'a>(definition: &'a Definition, from: &'a Step, chosen: Option<&str>) -> HashSet<&'a str> {
    let waiting = with_ancestors(definition, from).flat_map(|step| &step.dependents);
    let mut pending: Vec<&Step> =
        waiting.map(|index| definition.step(*index)).chain(chosen.is_none().then_some(from)).collect();
    let mut ids = HashSet::new();
    while let Some(step) = pending.pop() {
        if ids.insert(&*step.id) {
            let inner = step.block().into_iter().flat_map(|block| &block.steps);
            pending.extend(step.dependents.iter().chain(inner).map(|index| definition.step(*index)));
        }
    }
    ids
}

/// A unit of the origin.
struct Node<'a> {
    key: Key,
    step: &'a Step,
    unit: &'a Unit,
}

impl Node<'_> {
    fn is_for(&self) -> bool {
        self.step.for_each.is_some() && key::last_segment(&self.key).element.is_none()
    }

    fn is_repeat(&self) -> bool {
        !self.is_for() && self.step.repeat.is_some() && key::last_segment(&self.key).iteration.is_none()
    }

    fn first_activation(&self, origin: &RunState) -> Option<Key> {
        origin.tables.functions.get(&self.instance()).map(|_| activation_key(&self.instance(), 1))
    }

    /// The path of the last attempt, if this is a block.
    fn instance(&self) -> Key {
        if self.step.retry.is_some() { format!("{}~{}", self.key, self.unit.attempt).into() } else { self.key.clone() }
    }
}

struct Selection<'a> {
    origin: &'a RunState,
    old: &'a Definition,
    chosen: Option<&'a str>,
    /// Ids of the steps of which nothing is kept.
    repeated: HashSet<&'a str>,
    /// Ids of the steps that contain a repeated step.
    reopened: HashSet<&'a str>,
    kept: Vec<KeptUnit<'a>>,
}

impl<'a> Selection<'a> {
    /// Keeps as much as possible of a unit whose dependencies are kept.
    fn visit(&mut self, node: &Node<'a>) -> Result<Option<Extent>, String> {
        if self.repeated.contains(&*node.step.id) || self.is_compensated(node) {
            return Ok(None);
        }
        let is_reopened = self.reopened.contains(&*node.step.id) || self.contains_chosen(node);
        if node.unit.lets_go() && !is_reopened && self.is_intact(node, &node.key) {
            return self.keep_whole(node).map(|()| Some(Extent::Whole));
        }
        let (first, children) = (self.kept.len(), self.children(node));
        self.keep(node, Extent::Partial)?;
        if node.is_for() {
            self.visit_elements(node, children)?;
        } else if node.is_repeat() {
            self.visit_iterations(children)?;
        } else if node.first_activation(self.origin).is_some() {
            self.visit_function(node)?;
        } else if let Some(block) = node.step.block() {
            self.visit_steps(&node.instance(), block)?;
        }
        if self.kept[first..].iter().any(is_work) {
            return Ok(Some(Extent::Partial));
        }
        self.kept.truncate(first);
        Ok(None)
    }

    fn contains_chosen(&self, node: &Node<'a>) -> bool {
        self.chosen.is_some_and(|chosen| key::chain(chosen).any(|at| at == &*node.key))
    }

    /// A step with `always` runs again, and so does a computation on its output. Neither is a reason to repeat the work
    /// after it. If the origin is a rerun, it can have such work even if the step failed there or never began.
    fn visit_steps(&mut self, path: &str, block: &Block) -> Result<(), String> {
        let (old, mut passed, mut renewed) = (self.old, HashSet::new(), HashSet::new());
        for step in block.steps.iter().map(|index| old.step(*index)) {
            let dependencies = || step.depends_on.iter().map(|index| old.step(*index).position);
            if !dependencies().all(|position| passed.contains(&position)) {
                continue;
            }
            let is_stale = matches!(step.kind, Kind::Compute(_)) && dependencies().any(|at| renewed.contains(&at));
            let node = self.node(key::join(path, &step.id), step).filter(|_| !is_stale);
            if node.map_or(Ok(None), |node| self.visit(&node))? == Some(Extent::Whole) {
                passed.insert(step.position);
            } else if (is_stale || has_always(step)) && !self.reopened.contains(&*step.id) {
                passed.insert(step.position);
                renewed.insert(step.position);
            }
        }
        Ok(())
    }

    /// Keeps iterations up to the first that cannot be kept whole, because each depends on the one before it.
    fn visit_iterations(&mut self, iterations: Vec<Node<'a>>) -> Result<(), String> {
        for node in iterations {
            if self.visit(&node)? != Some(Extent::Whole) {
                break;
            }
        }
        Ok(())
    }

    /// Selects the elements to keep. Fails if a partly kept element is beyond the concurrency limit, because such an
    /// element is in flight as soon as the new run starts.
    fn visit_elements(&mut self, parent: &Node<'a>, elements: Vec<Node<'a>>) -> Result<(), String> {
        let concurrency = parent.unit.fan_out.as_ref().map_or(0, |fan_out| fan_out.concurrency());
        let mut whole = 0;
        for node in elements {
            let unfinished_before = key::last_segment(&node.key).element.unwrap_or(0).saturating_sub(whole);
            match self.visit(&node)? {
                Some(Extent::Whole) => whole += 1,
                Some(_) if unfinished_before >= concurrency => {
                    let id = &node.step.id;
                    return Err(format!(
                        "`{id}` would resume more elements than its concurrency of {concurrency}; rerun from `{id}`"
                    ));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Keeps a unit with its content, which later compensations need.
    fn keep_whole(&mut self, node: &Node<'a>) -> Result<(), String> {
        self.keep(node, Extent::Whole)?;
        self.children(node).iter().try_for_each(|child| {
            if self.is_abandoned(child) { self.keep_abandoned(child) } else { self.keep_whole(child) }
        })
    }

    fn keep(&mut self, node: &Node<'a>, extent: Extent) -> Result<(), String> {
        let activation = node.first_activation(self.origin);
        let (source, output) = (node.key.clone(), node.unit.output.clone());
        self.kept.push(KeptUnit {
            source,
            step: node.step,
            unit: node.unit,
            output,
            extent,
            activation,
            function_input: None,
            items: None,
        });
        if self.kept.len() > EVENTS_MAX { Err(too_large()) } else { Ok(()) }
    }

    /// True if no work that led to the unit's outcome was compensated, except by `always` at the end of a block at or
    /// below `top`. In a function, any compensation there is part of the outcome that the code has seen.
    fn is_intact(&self, node: &Node<'a>, top: &str) -> bool {
        let is_released = |undo: &Undo| undo.outcome == Some(UndoOutcome::Done) && key::is_under(&undo.closing, top);
        let was_released = || {
            (is_added(&node.key) || node.unit.status == Status::Succeeded && has_always(node.step))
                && self.origin.undos.get(&node.key).is_some_and(is_released)
        };
        self.origin.head.undo_total == 0
            || (!self.is_compensated(node) || was_released())
                && self.children(node).iter().all(|child| self.is_abandoned(child) || self.is_intact(child, top))
    }

    /// True if the unit's compensation has begun. Even a failed one may have taken effect.
    fn is_compensated(&self, node: &Node<'a>) -> bool {
        [node.key.clone(), node.instance()].iter().any(|key| {
            let undo = self.origin.undos.get(key);
            undo.is_some_and(|undo| undo.outcome.is_some() || self.origin.unit(&format!("{COMPENSATE}{key}")).is_some())
        })
    }

    /// True if the unit had no outcome when its container began to close.
    fn is_abandoned(&self, node: &Node<'a>) -> bool {
        let path = key::enclosing(&node.key).unwrap_or(ROOT);
        let mut closings = [path, key::unit_of(path)].into_iter().filter_map(|at| self.origin.closing(at));
        let done = self.origin.tables.effective_seq(&node.key, node.unit);
        node.unit.status == Status::Cancelled
            || super::function::abandoned_earlier(self.origin, &node.key).is_some()
            || done.is_none_or(|done| closings.any(|closing| closing.seq < done))
    }

    /// The elements of a `for`, the iterations of a `repeat` or the steps of a block, in order.
    fn children(&self, node: &Node<'a>) -> Vec<Node<'a>> {
        if node.is_for() {
            let started = node.unit.fan_out.as_ref().map_or(0, |fan_out| fan_out.started);
            (0..started).filter_map(|index| self.node(key::element(&node.key, index), node.step)).collect()
        } else if node.is_repeat() {
            (1..u32::MAX).map_while(|number| self.node(format!("{}#{number}", node.key).into(), node.step)).collect()
        } else {
            node.step.block().map(|block| self.steps(&node.instance(), block)).unwrap_or_default()
        }
    }

    fn steps(&self, path: &str, block: &Block) -> Vec<Node<'a>> {
        let steps = block.steps.iter().map(|index| self.old.step(*index));
        let tables = &self.origin.tables;
        let added = tables.added_to(path).filter_map(|key| Some((tables.compiled_step(&key)?.step_ref().step, key)));
        let keyed = steps.map(|step| (step, key::join(path, &step.id))).chain(added);
        keyed.filter_map(|(step, key)| self.node(key, step)).collect()
    }

    fn node(&self, key: Key, step: &'a Step) -> Option<Node<'a>> {
        Some(Node { unit: self.origin.unit(&key)?, key, step })
    }
}

fn has_always(step: &Step) -> bool {
    step.compensate.as_ref().is_some_and(|undo| undo.always)
}

/// False for a unit that the new run can decide again at no cost.
fn is_work(kept: &KeptUnit<'_>) -> bool {
    kept.extent == Extent::Whole
        && kept.unit.status != Status::Skipped
        && (is_added(&kept.source) || !matches!(kept.step.kind, Kind::Compute(_) | Kind::Steps(_) | Kind::Fail { .. }))
}
