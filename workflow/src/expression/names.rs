//! Name resolution during parsing: free variables, loop variables and references to steps.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::node::Node;
use super::references::References;
use crate::value::Value;

/// CEL's reserved words.
const RESERVED: [&str; 21] = [
    "as",
    "break",
    "const",
    "continue",
    "else",
    "false",
    "for",
    "function",
    "if",
    "import",
    "in",
    "let",
    "loop",
    "namespace",
    "null",
    "package",
    "return",
    "true",
    "var",
    "void",
    "while",
];

/// True if CEL reserves a word, so that it cannot name a variable or loop variable.
pub fn is_reserved(word: &str) -> bool {
    RESERVED.contains(&word)
}

#[derive(Default)]
pub(super) struct Names<'t> {
    /// Loop variables, innermost last.
    locals: Vec<&'t str>,
    /// Free variables in order of first use. The program refers to them by index.
    free: Vec<Arc<str>>,
    places: BTreeMap<&'t str, usize>,
    references: References,
}

impl<'t> Names<'t> {
    pub(super) fn finish(self) -> (Vec<Arc<str>>, References) {
        (self.free, self.references)
    }

    /// The number of loop variables in scope.
    pub(super) fn loops(&self) -> usize {
        self.locals.len()
    }

    pub(super) fn bind(&mut self, variable: &'t str) {
        self.locals.push(variable);
    }

    pub(super) fn unbind(&mut self) {
        self.locals.pop();
    }

    /// Resolves a name that is used as a value.
    pub(super) fn read(&mut self, name: &'t str, offset: usize) -> Node {
        if let Some(slot) = self.locals.iter().rposition(|local| *local == name) {
            return Node::Local(slot);
        }
        note(&mut self.references.variables, name, offset);
        let next = self.free.len();
        let place = *self.places.entry(name).or_insert(next);
        if place == next {
            self.free.push(Arc::from(name));
        }
        Node::Variable(place)
    }

    /// Records a call of a function, method or macro.
    pub(super) fn function(&mut self, name: &str, offset: usize) {
        note(&mut self.references.functions, name, offset);
    }

    /// Builds and records a member access on `of`, which begins at `offset`.
    pub(super) fn member(&mut self, of: Node, name: Arc<str>, offset: usize) -> Node {
        if self.is_steps(&of) {
            note(&mut self.references.steps, &name, offset);
        } else if self.is_free(&of, "execution") {
            self.references.execution_fields.insert(name.to_string());
        } else if self.is_free(&of, "input") {
            note(&mut self.references.input_members, &name, offset);
        } else if self.is_unit(&of) {
            note(&mut self.references.unit_members, &name, offset);
        } else if let Some(step) = self.step(&of).map(str::to_owned) {
            self.step_member(step, &name, offset);
        } else if let Some(step) = self.output_of(&of).map(str::to_owned) {
            note(&mut self.references.output_members, &step, offset);
        }
        Node::Member(Box::new(of), name)
    }

    fn step_member(&mut self, step: String, name: &str, offset: usize) {
        self.references.step_members.entry((step.clone(), name.to_owned())).or_insert(offset);
        match name {
            "output" => note(&mut self.references.step_outputs, &step, offset),
            "status" | "error" => {
                self.references.guarded_steps.insert(step);
            }
            _ => {}
        }
    }

    /// If `node` reads a step's output, records that the read tolerates null.
    pub(super) fn guard(&mut self, node: &Node) {
        let mut node = node;
        loop {
            if let Some(step) = self.output_of(node).map(str::to_owned) {
                self.references.guarded_steps.insert(step);
                return;
            }
            node = match node {
                Node::Member(of, _) => of,
                Node::Index(sides) => &sides[0],
                _ => return,
            };
        }
    }

    /// Records the string literals that a `status` is compared with, by `==`, `!=` or `in`.
    pub(super) fn compared(&mut self, one: &Node, other: &Node, offset: usize) {
        let Node::Member(of, name) = one else { return };
        if &**name != "status" || !(self.step(of).is_some() || self.is_unit(of)) {
            return;
        }
        let texts = if let Node::List(items) = other { items.as_slice() } else { std::slice::from_ref(other) };
        for text in texts {
            if let Node::Literal(Value::String(text)) = text {
                note(&mut self.references.statuses, text, offset);
            }
        }
    }

    /// True if `node` is the variable `steps` itself.
    pub(super) fn is_steps(&self, node: &Node) -> bool {
        self.is_free(node, "steps")
    }

    /// The id, if `node` is `steps.<id>`.
    fn step<'n>(&self, node: &'n Node) -> Option<&'n str> {
        match node {
            Node::Member(of, name) if self.is_steps(of) => Some(name),
            _ => None,
        }
    }

    /// The id, if `node` is `steps.<id>.output`.
    fn output_of<'n>(&self, node: &'n Node) -> Option<&'n str> {
        match node {
            Node::Member(of, name) if &**name == "output" => self.step(of),
            _ => None,
        }
    }

    /// True if `node` is `steps.<id>.units[…]`.
    fn is_unit(&self, node: &Node) -> bool {
        let Node::Index(sides) = node else { return false };
        matches!(&sides[0], Node::Member(of, name) if &**name == "units" && self.step(of).is_some())
    }

    fn is_free(&self, node: &Node, name: &str) -> bool {
        matches!(node, Node::Variable(place) if self.free.get(*place).is_some_and(|free| &**free == name))
    }
}

fn note(names: &mut BTreeMap<String, usize>, name: &str, offset: usize) {
    if !names.contains_key(name) {
        names.insert(name.to_owned(), offset);
    }
}
