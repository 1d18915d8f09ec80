//! List and map literals, with their optional elements `[?a]` and entries `{?k: a}`.

use super::{Node, Parsed, Parser, above};
use crate::expression::function::{OPTIONAL_LIST, OPTIONAL_MAP, OPTIONAL_OF};

impl Parser<'_> {
    pub(super) fn list(&mut self) -> Parsed {
        let offset = self.next().offset;
        let (mut nodes, mut optionals, mut depth) = (Vec::new(), Vec::new(), 0);
        while !self.eat("]") {
            if self.eat_optional() {
                optionals.push(nodes.len());
            }
            let part = self.nested(Self::conditional)?;
            depth = depth.max(part.depth);
            nodes.push(part.node);
            if !self.eat(",") && !self.is("]") {
                return Err(self.unexpected("`,` or `]`"));
            }
        }
        if optionals.is_empty() {
            return above(depth, offset, offset, Node::List(nodes));
        }
        let elements = nodes.into_iter().enumerate().map(|(index, node)| as_optional(node, index, &optionals));
        above(depth + 1, offset, offset, Node::Call(&OPTIONAL_LIST, elements.collect()))
    }

    pub(super) fn map(&mut self) -> Parsed {
        let offset = self.next().offset;
        let (mut entries, mut optionals, mut depth) = (Vec::new(), Vec::new(), 0);
        while !self.eat("}") {
            if self.eat_optional() {
                optionals.push(entries.len());
            }
            let key = self.nested(Self::conditional)?;
            self.expect(":")?;
            let value = self.nested(Self::conditional)?;
            depth = depth.max(key.depth).max(value.depth);
            entries.push([key.node, value.node]);
            if !self.eat(",") && !self.is("}") {
                return Err(self.unexpected("`,` or `}`"));
            }
        }
        if optionals.is_empty() {
            return above(depth, offset, offset, Node::Map(entries));
        }
        let entries = entries.into_iter().enumerate();
        let arguments = entries.flat_map(|(index, [key, value])| [key, as_optional(value, index, &optionals)]);
        above(depth + 1, offset, offset, Node::Call(&OPTIONAL_MAP, arguments.collect()))
    }
}

/// Wraps an item in an optional, unless its index is among those written with `?`.
fn as_optional(node: Node, index: usize, optionals: &[usize]) -> Node {
    if optionals.binary_search(&index).is_ok() { node } else { Node::Call(&OPTIONAL_OF, vec![node]) }
}
