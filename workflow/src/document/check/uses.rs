//! Expressions must compile and use only names that are in scope. Their step references are collected for the
//! dependency graph.
//!
//! The layers around a step's body, outermost first, are `when` → `deadline` → `for` → `repeat` → `retry` (L1). Each
//! sees the variables of the layers outside it: loop variables inside `for`, and `iteration` and `previous` inside
//! `repeat`.

use std::collections::BTreeSet;

use super::interpolation::{self, Interpolated};
use super::scope::{EXECUTION_FIELDS, Variables};
use super::types::{Shapes, Types, Visible};
use super::{Report, hyphens, ineffective, literals, members, progress};
use crate::document::fault::{FAULTS_MAX, Fault, TEXT_MAX};
use crate::document::marked::{Marked, SourcePosition, Tree};
use crate::document::outline::{BlockNode, BlockOwner, Outline, Visibility};
use crate::expression::lint::Type;
use crate::expression::{Expression, References, Template};
use crate::value::pointer::join;

/// A reference from an expression to a step.
#[derive(Clone, Debug)]
pub(in crate::document) struct Use {
    /// The block that contains the expression.
    pub(in crate::document) block: usize,
    /// The step that contains the expression; `None` for the block's own fields, such as `result`.
    pub(in crate::document) by: Option<usize>,
    pub(in crate::document) target: usize,
    pub(in crate::document) place: SourcePosition,
    pub(in crate::document) path: String,
    pub(in crate::document) orders: Orders,
}

/// Says whether a step reference creates a dependency on the referenced step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::document) enum Orders {
    Yes,
    /// No dependency. This applies to references in queries, `done_when` and `compensate`.
    No,
}

/// The step references of a document, and the details that the warnings in `advice` need.
#[derive(Default)]
pub(in crate::document) struct Uses {
    pub(in crate::document) list: Vec<Use>,
    /// References that read a step's output without handling its absence.
    pub(in crate::document) unguarded: Vec<Use>,
    /// The steps that each `when` references, as (step, referenced step).
    pub(in crate::document) guards: BTreeSet<(usize, usize)>,
    /// Steps whose compensation reads `output` but not `idempotency_key`, with the compensation's position and path.
    pub(in crate::document) output_only_undo: Vec<(usize, SourcePosition, String)>,
}

/// Checks all expressions and collects their step references. `json` is the document without positions.
pub(super) fn check<'a>(
    outline: &Outline<'a>,
    json: &'a serde_json::Value,
    shapes: Shapes<'a>,
    report: &mut Report,
) -> Uses {
    let input = members::declared_input(outline.document);
    let mut checker =
        Checker { outline, report, input, types: Types::new(outline, json, shapes), uses: Uses::default() };
    let globals = checker.types.globals();
    for (index, block) in outline.blocks.iter().enumerate() {
        let variables = match block.home {
            BlockOwner::Step(_) => continue,
            BlockOwner::Root => globals.clone(),
            BlockOwner::Handler => globals.with(&["failure"]),
            BlockOwner::EventHandler(signal) => globals.clone().with_type("event", checker.types.signal(signal)),
        };
        checker.block(index, &variables);
    }
    checker.document(&globals);
    checker.uses
}

struct Checker<'c, 'a> {
    outline: &'c Outline<'a>,
    report: &'c mut Report,
    /// The declared properties of the workflow's `input`. `None` if the input may also have undeclared properties.
    input: Option<&'a Marked>,
    types: Types<'c, 'a>,
    uses: Uses,
}

/// The location and scope of an expression.
#[derive(Clone, Copy)]
struct ExpressionSite<'v, 'a> {
    /// `None` if no steps are visible, as in attributes.
    block: Option<usize>,
    by: Option<usize>,
    orders: Orders,
    variables: &'v Variables<'a>,
}

impl<'a> Checker<'_, 'a> {
    /// Checks queries, attributes and the dispatch order. `result` and `done_when` are checked with the root block.
    fn document(&mut self, variables: &Variables<'a>) {
        let queries = ExpressionSite { block: Some(0), by: None, orders: Orders::No, variables };
        let document = self.outline.document;
        for entry in document.get("queries").into_iter().flat_map(Marked::entries) {
            self.expression(Some(&entry.value), &join("/queries", &entry.key), queries);
        }
        for entry in document.get("attributes").into_iter().flat_map(Marked::entries) {
            let path = join(&join("/attributes", &entry.key), "value");
            self.expression(entry.value.get("value"), &path, ExpressionSite { block: None, ..queries });
        }
        for field in ["priority", "fairness_key"] {
            self.template(document.get(field), &join("", field), ExpressionSite { block: None, ..queries });
        }
    }

    fn block(&mut self, index: usize, variables: &Variables<'a>) {
        let outline = self.outline;
        let block: &BlockNode<'a> = &outline.blocks[index];
        for &step in &block.steps {
            self.step(step, variables);
        }
        if let Some(node) = block.node {
            let at = ExpressionSite { block: Some(index), by: None, orders: Orders::Yes, variables };
            self.template(node.get("result"), &join(&block.path, "result"), at);
            let at = ExpressionSite { orders: Orders::No, ..at };
            self.expression(node.get("done_when"), &join(&block.path, "done_when"), at);
        }
    }

    fn step(&mut self, index: usize, outer: &Variables<'a>) {
        let outline = self.outline;
        let step = &outline.steps[index];
        let (node, path) = (step.node, step.path.as_str());
        let field = |name: &str| join(path, name);
        let at = ExpressionSite { block: Some(step.block), by: Some(index), orders: Orders::Yes, variables: outer };
        if let Some((references, _)) = self.expression(node.get("when"), &field("when"), at) {
            for id in references.steps.keys() {
                if let Visibility::Visible(named) = outline.seen_from(step.block, id) {
                    self.uses.guards.insert((index, named));
                }
            }
        }
        self.template(node.get("deadline"), &field("deadline"), at);
        let looped = self.for_each(node.get("for"), &field("for"), at);
        let at = ExpressionSite { variables: &looped, ..at };
        let repeated = self.repeat(index, node.get("repeat"), &field("repeat"), at);
        let at = ExpressionSite { variables: &repeated, ..at };
        self.retry(node.get("retry"), &field("retry"), at);
        self.body(index, node, path, at);
        if let Some(inner) = step.inner {
            self.block(inner, &repeated);
        }
        self.failure_rules(node, &field("on_failure"), at);
        self.undo(index, node.get("compensate"), &field("compensate"), at);
    }

    fn for_each(&mut self, node: Option<&'a Marked>, path: &str, at: ExpressionSite<'_, 'a>) -> Variables<'a> {
        let Some(node) = node else { return at.variables.clone() };
        let list = self.expression(node.get("each"), &join(path, "each"), at);
        self.template(node.get("concurrency"), &join(path, "concurrency"), at);
        self.template(node.get("max_failures"), &join(path, "max_failures"), at);
        let asked = at.variables.with(&["succeeded", "failed", "total", "last"]);
        let done = ExpressionSite { orders: Orders::No, variables: &asked, ..at };
        self.expression(node.get("done_when"), &join(path, "done_when"), done);
        let variable = node.get("as").and_then(Marked::text).unwrap_or("item");
        let element = list.map(|(_, list)| list.element().stored()).unwrap_or_default();
        at.variables.with(&["index"]).with_type(variable, element)
    }

    fn repeat(&mut self, step: usize, node: Option<&Marked>, path: &str, at: ExpressionSite<'_, 'a>) -> Variables<'a> {
        let Some(node) = node else { return at.variables.clone() };
        self.template(node.get("delay"), &join(path, "delay"), at);
        self.template(node.get("max_delay"), &join(path, "max_delay"), at);
        let inside = at.variables.with(&["iteration"]).with_type("previous", self.types.output(step));
        let asked = inside.clone().with_type("output", self.types.output(step));
        self.expression(node.get("until"), &join(path, "until"), ExpressionSite { variables: &asked, ..at });
        inside
    }

    fn retry(&mut self, node: Option<&Marked>, path: &str, at: ExpressionSite<'_, 'a>) {
        for field in ["initial_delay", "max_delay"] {
            self.template(node.and_then(|node| node.get(field)), &join(path, field), at);
        }
    }

    fn body(&mut self, step: usize, node: &'a Marked, path: &str, at: ExpressionSite<'_, 'a>) {
        for field in ["task", "input", "timeout", "queue_timeout", "heartbeat_timeout", "sleep", "sleep_until"] {
            self.template(node.get(field), &join(path, field), at);
        }
        self.template(node.get("set_attributes"), &join(path, "set_attributes"), at);
        for (field, inner) in [
            ("workflow", "name"),
            ("signal", "execution"),
            ("signal", "name"),
            ("signal", "payload"),
            ("fail", "message"),
            ("fail", "details"),
            ("continue_as_new", "input"),
        ] {
            self.template(node.get(field).and_then(|node| node.get(inner)), &join(&join(path, field), inner), at);
        }
        if let Some((_, result)) = self.expression(node.get("compute"), &join(path, "compute"), at) {
            self.types.computed(step, &result);
        }
        if let Some(wait) = node.get("await") {
            let path = join(path, "await");
            self.template(wait.get("key"), &join(&path, "key"), at);
            self.template(wait.get("timeout"), &join(&path, "timeout"), at);
            let taking = at.variables.with(&["signal"]).with_type("payload", self.types.payload(Some(wait)));
            self.expression(wait.get("where"), &join(&path, "where"), ExpressionSite { variables: &taking, ..at });
            let counting = at.variables.with(&["count", "last"]);
            self.expression(wait.get("until"), &join(&path, "until"), ExpressionSite { variables: &counting, ..at });
        }
    }

    fn failure_rules(&mut self, step: &Marked, path: &str, at: ExpressionSite<'_, 'a>) {
        let failed = at.variables.with(&["error"]);
        for (index, rule) in step.get("on_failure").map_or(&[][..], Marked::items).iter().enumerate() {
            let (path, at) = (join(path, index), ExpressionSite { variables: &failed, ..at });
            if let Some((names, _)) = self.expression(rule.get("when"), &join(&path, "when"), at) {
                ineffective::failure_rule(step, rule, &names, &path, self.report);
            }
        }
    }

    /// Checks a compensation. Its expressions create no dependencies, and may reference the step being compensated.
    fn undo(&mut self, step: usize, node: Option<&Marked>, path: &str, at: ExpressionSite<'_, 'a>) {
        let Some(node) = node else { return };
        let undoing = at.variables.with(&["unknown", "idempotency_key"]).with_type("output", self.types.output(step));
        let at = ExpressionSite { orders: Orders::No, variables: &undoing, ..at };
        for field in ["task", "timeout", "queue_timeout", "heartbeat_timeout"] {
            self.template(node.get(field), &join(path, field), at);
        }
        let mut names = self.template(node.get("input"), &join(path, "input"), at);
        for (field, inner) in [("workflow", "name"), ("signal", "execution"), ("signal", "name"), ("signal", "payload")]
        {
            let found =
                self.template(node.get(field).and_then(|node| node.get(inner)), &join(&join(path, field), inner), at);
            names.variables.extend(found.variables);
            names.step_outputs.extend(found.step_outputs);
        }
        self.retry(node.get("retry"), &join(path, "retry"), at);
        ineffective::compensation(&self.outline.steps[step], node, &names, path, self.report);
        let own = self.outline.steps[step].id;
        let takes_output = names.variables.contains_key("output") || names.step_outputs.contains_key(own);
        if takes_output && !names.variables.contains_key("idempotency_key") {
            self.uses.output_only_undo.push((step, node.place, path.to_owned()));
        }
    }

    /// Checks a bare CEL expression.
    fn expression(
        &mut self,
        node: Option<&Marked>,
        path: &str,
        at: ExpressionSite<'_, 'a>,
    ) -> Option<(References, Type<'a>)> {
        let node = node?;
        let text = node.text()?;
        match Expression::compile_within(text, &mut self.report.patterns.expressions) {
            Ok(expression) => {
                self.references(expression.references(), node, 0, path, at);
                Some((expression.references().clone(), self.lint(&expression, node, 0, path, at)))
            }
            Err(error) => {
                let spliced = text.chars().nth(error.offset) == Some('$');
                let message = if spliced { without_braces(path) } else { error.message };
                self.syntax_error(node, error.offset, path, message);
                None
            }
        }
    }

    /// Checks each `${…}` in the strings of a JSON value.
    fn template(&mut self, node: Option<&Marked>, path: &str, at: ExpressionSite<'_, 'a>) -> References {
        let mut all = References::default();
        let Some(node) = node else { return all };
        match &node.tree {
            Tree::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    add(&mut all, self.template(Some(item), &join(path, index), at));
                }
            }
            Tree::Map(entries) => {
                for entry in entries {
                    add(&mut all, self.template(Some(&entry.value), &join(path, &entry.key), at));
                }
            }
            Tree::Text(text) if text.contains("${") => self.spliced(text, node, path, at, &mut all),
            Tree::Text(_) => literals::check(self.outline, at.block, node, path, self.report),
            _ => {}
        }
        all
    }

    fn spliced(&mut self, text: &str, node: &Marked, path: &str, at: ExpressionSite<'_, 'a>, all: &mut References) {
        match Template::compile_within(&text.into(), &mut self.report.patterns.expressions) {
            Ok(template) => {
                let mut values = Vec::new();
                for (offset, expression) in template.offsets() {
                    self.references(expression.references(), node, offset, path, at);
                    add(all, expression.references().clone());
                    let range = offset..offset + expression.text().chars().count();
                    values.push(Interpolated { range, result: self.lint(expression, node, offset, path, at) });
                }
                interpolation::check(node, &values, path, self.report);
            }
            Err(faults) => {
                for fault in faults {
                    self.syntax_error(node, fault.offset, path, fault.message);
                }
            }
        }
    }

    /// Warns about one expression that begins `start` characters into the text of `node`. Returns its type.
    fn lint(
        &mut self,
        expression: &Expression,
        node: &Marked,
        start: usize,
        path: &str,
        at: ExpressionSite<'_, 'a>,
    ) -> Type<'a> {
        if self.report.has_warned_enough() {
            return Type::Unknown;
        }
        let (result, findings) = expression.lint(&Visible(&self.types, at.variables));
        for finding in findings {
            self.report.warn(place_inside(node, start + finding.offset), path, finding.message);
        }
        result
    }

    fn syntax_error(&mut self, node: &Marked, offset: usize, path: &str, message: String) {
        let suggestion = self.bracket_form(node, offset);
        self.report.faults.push(Fault::new(place_inside(node, offset), path, message).suggest(suggestion));
    }

    fn bracket_form(&self, node: &Marked, offset: usize) -> Option<String> {
        hyphens::bracket_form(node.text().filter(|_| self.report.faults.len() < FAULTS_MAX)?, offset)
    }

    /// Checks the names in one expression that begins `start` characters into the text of `node`.
    fn references(&mut self, names: &References, node: &Marked, start: usize, path: &str, at: ExpressionSite<'_, 'a>) {
        for (name, offset) in &names.variables {
            if name != "steps" && !at.variables.contains(name) {
                self.unknown_name(name, node, start + offset, path, at);
            }
        }
        for field in names.execution_fields.iter().filter(|field| !EXECUTION_FIELDS.contains(&field.as_str())) {
            let message = format!("`execution` has no `{field}`");
            self.report.misnamed(place_inside(node, start), path, message, field, EXECUTION_FIELDS);
        }
        let written = members::ExpressionSource { names, node, start, path, block: at.block };
        members::check(self.outline, self.input, &written, self.report);
        for (id, offset) in &names.steps {
            let place = place_inside(node, start + offset);
            let Some(target) = self.target(id, place, path, at) else { continue };
            let Some(block) = at.block else { continue };
            // Truncate the path, but keep one byte more than a fault displays, so that the fault still marks it with an
            // ellipsis.
            let path = path[..path.floor_char_boundary(TEXT_MAX + 1)].to_owned();
            let found = Use { block, by: at.by, target, place, path, orders: at.orders };
            if names.step_outputs.contains_key(id) && !names.guarded_steps.contains(id) {
                self.uses.unguarded.push(found.clone());
            }
            self.uses.list.push(found);
        }
    }

    fn target(&mut self, id: &str, place: SourcePosition, path: &str, at: ExpressionSite<'_, 'a>) -> Option<usize> {
        let Some(block) = at.block else {
            self.report.fault(place, path, "steps cannot be referenced here: this is evaluated before any starts");
            return None;
        };
        match progress::visibility(self.outline, block, path, id) {
            Visibility::Visible(target) => Some(target),
            Visibility::Hidden(target) => {
                let home = self.outline.blocks[self.outline.steps[target].block].home;
                let message = match home {
                    BlockOwner::Step(owner) => {
                        let owner = self.outline.steps[owner].id;
                        format!("the step `{id}` is inside the block `{owner}`; expose it through the block's `result`")
                    }
                    _ => format!("the step `{id}` belongs to a handler and is not visible here"),
                };
                self.report.fault(place, path, message);
                None
            }
            Visibility::Unknown => {
                let outline = self.outline;
                self.report.misnamed(place, path, format!("unknown step `{id}`"), id, outline.visible(block));
                None
            }
        }
    }

    fn unknown_name(&mut self, name: &str, node: &Marked, offset: usize, path: &str, at: ExpressionSite<'_, 'a>) {
        let is_step =
            at.block.is_some_and(|block| matches!(self.outline.seen_from(block, name), Visibility::Visible(_)));
        let (place, message) = (place_inside(node, offset), format!("unknown name `{name}`"));
        if let Some(field) = self.bracket_form(node, offset) {
            self.report.faults.push(Fault::new(place, path, message + "; `-` subtracts").suggest(Some(field)));
        } else if is_step {
            self.report.faults.push(Fault::new(place, path, message).suggest(Some(format!("steps.{name}"))));
        } else {
            let known: Vec<&str> = at.variables.iter().chain(["steps"]).collect();
            self.report.misnamed(place, path, message, name, known);
        }
    }
}

/// The message for a `${…}` in a field that takes bare CEL.
fn without_braces(path: &str) -> String {
    let field = path.rsplit('/').next().unwrap_or_default();
    let what = if path.starts_with("/queries/") { "a query".to_owned() } else { format!("`{field}`") };
    format!("{what} is an expression already; write it without ${{ }}")
}

fn add(all: &mut References, more: References) {
    all.variables.extend(more.variables);
    all.steps.extend(more.steps);
    all.step_outputs.extend(more.step_outputs);
    all.guarded_steps.extend(more.guarded_steps);
}

/// The source position `offset` characters into a string, or the string's own position if it is not written verbatim on
/// one line.
pub(super) fn place_inside(node: &Marked, offset: usize) -> SourcePosition {
    match node.inside {
        Some(first) => first.moved(u32::try_from(offset).unwrap_or(u32::MAX)),
        None => node.place,
    }
}
