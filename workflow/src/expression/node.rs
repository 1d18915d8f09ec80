//! A compiled expression: a tree in which every name and function is resolved.

use std::sync::Arc;

use super::function::{Function, Search};
use crate::pattern;
use crate::value::Value;

/// The tree, and the free variables that it refers to by index.
#[derive(Debug)]
pub(super) struct Program {
    pub root: Node,
    pub variables: Vec<Arc<str>>,
    /// The literal patterns in the tree.
    pub regexes: Vec<pattern::Pattern>,
    /// The first function or syntax that releases before 0.6.0 reject.
    pub extension: Option<String>,
    /// The first calendar function, which needs cluster format 4.
    pub calendar_function: Option<&'static str>,
    /// True if intermediate values may be too deep for the stack. Such an expression fails at evaluation, not at
    /// compilation, because stored definitions must still load.
    pub nests_too_deep: bool,
}

/// A node of the tree. Evaluating one costs one step.
#[derive(Debug)]
pub(super) enum Node {
    Literal(Value),
    /// A free variable, by its index in [`Program::variables`].
    Variable(usize),
    /// A loop variable, by the number of loop variables bound outside it.
    Local(usize),
    Member(Box<Node>, Arc<str>),
    Has(Box<Node>, Arc<str>),
    Index(Box<[Node; 2]>),
    Not(Box<Node>),
    Negate(Box<Node>),
    /// `&&` and `||`. An operand that equals `decides` determines the result, even if another one fails.
    Logic {
        decides: bool,
        sides: Vec<Node>,
    },
    Conditional(Box<[Node; 3]>),
    Binary(Operator, Box<[Node; 2]>),
    List(Vec<Node>),
    Map(Vec<[Node; 2]>),
    /// A function call. The receiver of a method is the first argument.
    Call(&'static Function, Vec<Node>),
    /// `matches`. A literal pattern is already compiled.
    Matches {
        text: Box<Node>,
        pattern: Pattern,
    },
    Loop(Box<Loop>),
    Macro(Box<Macro>),
    Search(Box<SearchCall>),
}

impl Node {
    /// The nodes directly below this one.
    pub(super) fn children(&self) -> Vec<&Node> {
        match self {
            Node::Literal(_) | Node::Variable(_) | Node::Local(_) => Vec::new(),
            Node::Member(of, _) | Node::Has(of, _) | Node::Not(of) | Node::Negate(of) => vec![of],
            Node::Index(sides) | Node::Binary(_, sides) => sides.iter().collect(),
            Node::Conditional(parts) => parts.iter().collect(),
            Node::Logic { sides: nodes, .. } | Node::List(nodes) | Node::Call(_, nodes) => nodes.iter().collect(),
            Node::Map(entries) => entries.iter().flatten().collect(),
            Node::Matches { text, pattern } => pattern.computed().into_iter().chain([&**text]).collect(),
            Node::Search(call) => call.arguments.iter().chain(call.pattern.computed()).collect(),
            Node::Loop(loop_) => loop_.filter.iter().chain([&loop_.over, &loop_.body]).collect(),
            Node::Macro(macro_) => macro_.filter.iter().chain([&macro_.over, &macro_.body]).collect(),
        }
    }
}

/// A call of a function that takes a regular expression.
#[derive(Debug)]
pub(super) struct SearchCall {
    pub name: &'static str,
    pub search: Search,
    pub pattern: Pattern,
    /// The text to search, then the arguments after the pattern.
    pub arguments: Vec<Node>,
}

/// A macro other than CEL's standard ones, which are [`Loop`]s.
#[derive(Debug)]
pub(super) struct Macro {
    pub name: &'static str,
    pub kind: MacroKind,
    /// The receiver, or the value of `cel.bind`.
    pub over: Node,
    /// The number of variables that the macro binds for `filter` and `body`: 0, 1 or 2.
    pub variables: usize,
    pub filter: Option<Node>,
    pub body: Node,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MacroKind {
    All,
    Exists,
    ExistsOne,
    TransformList,
    TransformMap,
    TransformMapEntry,
    SortBy,
    GroupBy,
    Bind,
    OptMap,
    OptFlatMap,
    Or,
    OrValue,
}

/// The names of the macros that are called as methods.
pub(super) const MACROS: [(&str, MacroKind); 13] = [
    ("all", MacroKind::All),
    ("exists", MacroKind::Exists),
    ("exists_one", MacroKind::ExistsOne),
    ("existsOne", MacroKind::ExistsOne),
    ("transformList", MacroKind::TransformList),
    ("transformMap", MacroKind::TransformMap),
    ("transformMapEntry", MacroKind::TransformMapEntry),
    ("sortBy", MacroKind::SortBy),
    ("groupBy", MacroKind::GroupBy),
    ("optMap", MacroKind::OptMap),
    ("optFlatMap", MacroKind::OptFlatMap),
    ("or", MacroKind::Or),
    ("orValue", MacroKind::OrValue),
];

#[derive(Debug)]
pub(super) enum Pattern {
    Fixed(pattern::Pattern),
    Computed(Box<Node>),
}

impl Pattern {
    pub(super) fn computed(&self) -> Option<&Node> {
        if let Pattern::Computed(node) = self { Some(node) } else { None }
    }
}

/// A macro over the elements of a list or the keys of a map.
#[derive(Debug)]
pub(super) struct Loop {
    pub kind: LoopKind,
    pub over: Node,
    /// The condition of a `map` with three arguments.
    pub filter: Option<Node>,
    pub body: Node,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoopKind {
    Map,
    Filter,
    Exists,
    All,
    ExistsOne,
}

impl LoopKind {
    pub(super) fn named(name: &str) -> Option<Self> {
        [LoopKind::Map, LoopKind::Filter, LoopKind::Exists, LoopKind::All, LoopKind::ExistsOne]
            .into_iter()
            .find(|kind| kind.name() == name)
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            LoopKind::Map => "map",
            LoopKind::Filter => "filter",
            LoopKind::Exists => "exists",
            LoopKind::All => "all",
            LoopKind::ExistsOne => "exists_one",
        }
    }
}

/// The operators that need the values of both sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    In,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}
