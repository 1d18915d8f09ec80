//! Member access and indexing: `a.b`, `a[i]`, and their optional forms `a.?b` and `a[?i]`.

use std::sync::Arc;

use super::{CompileError, Kind, Node, Parsed, Parser, Part, Value, above, not_ours, steps_alone};
use crate::expression::function::OPTIONAL_OF;

/// The reserved words that cannot follow a dot.
const KEYWORDS: [&str; 4] = ["in", "true", "false", "null"];

impl Parser<'_> {
    pub(super) fn postfix(&mut self, mut of: Part) -> Parsed {
        loop {
            let offset = self.offset();
            if self.eat(".") {
                of = self.member_or_method(of)?;
            } else if self.eat("[") {
                of = self.index(of, offset)?;
            } else {
                return Ok(of);
            }
        }
    }

    fn index(&mut self, of: Part, offset: usize) -> Parsed {
        let is_optional = self.eat_optional();
        let index = self.nested(Self::conditional)?;
        self.expect("]")?;
        let depth = of.depth.max(index.depth);
        let node = match index.node {
            // `a['b']` is the same as `a.b`, so it can also name a step.
            Node::Literal(Value::String(name)) => self.names.member(of.node, name, of.offset),
            index => Node::Index(Box::new([of.node, index])),
        };
        let access = above(depth, offset, of.offset, node)?;
        if is_optional { self.optional(access, offset) } else { Ok(access) }
    }

    fn member_or_method(&mut self, of: Part) -> Parsed {
        let offset = self.offset();
        match (self.kind(), self.peek(1)) {
            (&Kind::Name(name), Kind::Symbol("(")) if !KEYWORDS.contains(&name) => {
                if self.names.is_steps(&of.node) {
                    return Err(steps_alone(of.offset));
                }
                self.at += 2;
                self.method(name, of, offset)
            }
            _ => self.member(of),
        }
    }

    fn member(&mut self, of: Part) -> Parsed {
        let is_optional = self.eat_optional();
        let offset = self.offset();
        let name = match *self.kind() {
            Kind::Name(name) if KEYWORDS.contains(&name) => {
                return Err(CompileError::new(offset, format!("`{name}` is no member name: write ['{name}']")));
            }
            Kind::Name(name) => name,
            Kind::QuotedName(name) => {
                self.uses_extension(format_args!("the quoted name `{name}`"));
                name
            }
            _ => return Err(self.unexpected("a name")),
        };
        self.next();
        if self.is("{") && matches!(of.node, Node::Variable(_) | Node::Member(..)) {
            return Err(not_ours(of.offset, "messages"));
        }
        let access = above(of.depth, offset, of.offset, self.names.member(of.node, Arc::from(name), of.offset))?;
        if is_optional { self.optional(access, offset) } else { Ok(access) }
    }

    /// Makes an access optional by wrapping its left side: every member or element of an optional is an optional.
    fn optional(&mut self, access: Part, offset: usize) -> Parsed {
        self.names.guard(&access.node);
        let wrapped = |of: Node| Node::Call(&OPTIONAL_OF, vec![of]);
        let node = match access.node {
            Node::Member(of, name) => Node::Member(Box::new(wrapped(*of)), name),
            Node::Index(sides) => {
                let [of, index] = *sides;
                Node::Index(Box::new([wrapped(of), index]))
            }
            other => other,
        };
        above(access.depth, offset, access.offset, node)
    }
}
