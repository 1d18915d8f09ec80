//! The uses of a variable in an expression, for checks of names that only the caller knows.

use super::Expression;
use super::node::Node;
use crate::value::Value;

impl Expression {
    /// For each use of `variable`, the member that it reads. `None` for a computed member, or a use as a whole.
    pub(crate) fn members_of(&self, variable: &str) -> Vec<Option<String>> {
        let member = |node: &Node| match node {
            Node::Member(_, name) | Node::Has(_, name) => Some(name.to_string()),
            Node::Index(sides) if let Node::Literal(Value::String(name)) = &sides[1] => Some(name.to_string()),
            _ => None,
        };
        self.parents_of(variable).into_iter().map(member).collect()
    }

    /// The literal strings on the other side of an operator from `variable`, alone or in a list.
    pub(crate) fn strings_compared_with(&self, variable: &str) -> Vec<String> {
        use super::node::Operator::{Equal, In, NotEqual};
        let comparisons = self.parents_of(variable).into_iter();
        let sides =
            comparisons.filter(|node| matches!(node, Node::Binary(Equal | NotEqual | In, _))).flat_map(Node::children);
        let operands = sides.flat_map(|side| if matches!(side, Node::List(_)) { side.children() } else { vec![side] });
        let values = operands.flat_map(|node| match node {
            Node::Literal(value) => value.as_list().unwrap_or(std::slice::from_ref(value)),
            _ => &[],
        });
        values.filter_map(Value::as_str).map(str::to_owned).collect()
    }

    fn parents_of(&self, variable: &str) -> Vec<&Node> {
        let program = &self.0.program;
        let is_it = |node: &&Node| matches!(node, Node::Variable(index) if &*program.variables[*index] == variable);
        let (mut parents, mut unvisited) = (Vec::new(), vec![&program.root]);
        while let Some(node) = unvisited.pop() {
            let children = node.children();
            if children.iter().any(is_it) {
                parents.push(node);
            }
            unvisited.extend(children);
        }
        parents
    }
}
