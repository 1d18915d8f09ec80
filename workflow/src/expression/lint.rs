//! Finds parts of an expression that are valid but probably not what the author means.
//!
//! One walk over the tree infers a [`Type`] for each node. A warning needs a known type, so anything that the walk does
//! not understand produces no warning. Nodes do not store source positions. To find a node's position, the walk visits
//! the nodes in source order and advances a cursor over the tokens.

use std::cell::Cell;
use std::collections::HashSet;

use super::Expression;
use super::lexer::{Kind, Token, tokens};
use super::node::{Loop, LoopKind, Macro, MacroKind, Node, Operator, Pattern, SearchCall};
use crate::contract::Shape;
use crate::suggestion::nearest;
use crate::value::{Strings, Value};

mod calls;
mod types;

pub(crate) use types::{Type, is_url, reaches_path};

/// Maximum failed token searches in one expression. After that, positions are no longer tracked.
const MISSES_MAX: usize = 100;

/// The warning about a timestamp that becomes text.
pub(crate) const TIMESTAMP_AS_TEXT: &str =
    "a timestamp is written as milliseconds since 1970; use `formatTime(…)` for a date, or `int(…)` for the number";

/// The warning about text that becomes part of a URL.
pub(crate) const UNENCODED_IN_URL: &str =
    "this value is not encoded, so a `/`, `?`, `#` or `%` in it changes the address; wrap it in `urlEncode(…)`";

/// The types of the names that an expression can use.
pub(crate) trait Environment<'a> {
    fn variable(&self, name: &str) -> Type<'a>;

    fn step(&self, id: &str) -> Type<'a>;

    /// True if the caller reports undeclared members of `input` itself.
    fn checks_input(&self) -> bool;

    /// The remaining name comparisons for finding misspelled fields. The limit bounds the time for one document.
    fn comparisons_left(&self) -> &Cell<usize>;
}

/// A likely mistake.
pub(crate) struct Finding {
    /// The offset in the expression, in characters.
    pub offset: usize,
    pub message: String,
}

impl Expression {
    /// The type of the result, and the likely mistakes.
    pub(crate) fn lint<'a>(&self, environment: &dyn Environment<'a>) -> (Type<'a>, Vec<Finding>) {
        let mut linter = Linter {
            expression: self,
            environment,
            tokens: tokens(self.text()).unwrap_or_default(),
            cursor: 0,
            misses: 0,
            locals: Vec::new(),
            findings: Vec::new(),
        };
        (linter.node(&self.0.program.root), linter.findings)
    }

    /// `Parsed` if any of the expressions can read an integer from a string.
    pub(crate) fn use_of_strings(expressions: &[&Self]) -> Strings {
        let parses = |token: &Token<'_>| matches!(token.kind, Kind::Name("json" | "int"));
        let any = expressions.iter().any(|expression| tokens(expression.text()).unwrap_or_default().iter().any(parses));
        if any { Strings::Parsed } else { Strings::Opaque }
    }

    /// True if the expression has a `+`, a `-` or a sum.
    pub(crate) fn may_add(&self) -> bool {
        let adds = |token: &Token<'_>| matches!(token.kind, Kind::Symbol("+" | "-") | Kind::Name("sum"));
        tokens(self.text()).unwrap_or_default().iter().any(adds)
    }
}

struct Linter<'e, 'a> {
    expression: &'e Expression,
    environment: &'e dyn Environment<'a>,
    tokens: Vec<Token<'e>>,
    /// The index of the first token that has not been matched to a node.
    cursor: usize,
    /// The number of failed searches, each of which read all remaining tokens.
    misses: usize,
    locals: Vec<Type<'a>>,
    findings: Vec<Finding>,
}

impl<'a> Linter<'_, 'a> {
    /// Moves past the next token for which `is_wanted(previous, token)` is true, and returns its index.
    fn advance(&mut self, is_wanted: impl Fn(&Kind<'_>, &Kind<'_>) -> bool) -> usize {
        if self.misses == MISSES_MAX {
            return self.cursor;
        }
        let before = |at: usize| at.checked_sub(1).map_or(&Kind::End, |before| &self.tokens[before].kind);
        let found = (self.cursor..self.tokens.len()).find(|&at| is_wanted(before(at), &self.tokens[at].kind));
        self.misses += usize::from(found.is_none());
        self.cursor = found.map_or(self.cursor, |at| at + 1);
        found.unwrap_or(self.cursor)
    }

    fn warn(&mut self, token: usize, message: impl Into<String>) {
        let offset = self.tokens.get(token).map_or(0, |token| token.offset);
        self.findings.push(Finding { offset, message: message.into() });
    }

    fn is_variable(&self, node: &Node, name: &str) -> bool {
        matches!(node, Node::Variable(place) if &*self.expression.0.program.variables[*place] == name)
    }

    fn node(&mut self, node: &Node) -> Type<'a> {
        match node {
            Node::Literal(value) => {
                if let Value::String(text) = value {
                    self.advance(|_, token| matches!(token, Kind::Text(written) if **written == **text));
                }
                Type::of_literal(value)
            }
            Node::Variable(place) => self.environment.variable(&self.expression.0.program.variables[*place]),
            Node::Local(slot) => self.locals.get(*slot).cloned().unwrap_or_default(),
            Node::Member(of, name) => self.member(of, name),
            Node::Has(of, name) => {
                self.member(of, name);
                Type::Unknown
            }
            Node::Index(sides) => {
                let [of, _] = sides.each_ref().map(|side| self.node(side));
                of.element()
            }
            Node::Negate(of) => self.node(of).arithmetic(&Type::Integer),
            Node::Not(of) => self.untyped([&**of]),
            Node::Logic { sides, .. } => self.untyped(sides),
            Node::Matches { text, pattern: Pattern::Computed(pattern) } => self.untyped([&**text, &**pattern]),
            Node::Matches { text, .. } => self.untyped([&**text]),
            Node::Conditional(parts) => {
                let [_, yes, no] = parts.each_ref().map(|part| self.node(part));
                yes.either(no)
            }
            Node::Binary(Operator::Divide, sides) => self.division(sides, Rounding::Implicit),
            Node::Binary(operator, sides) => self.binary(*operator, sides),
            Node::List(items) => {
                Type::list(items.iter().map(|item| self.node(item)).reduce(Type::either).unwrap_or_default())
            }
            Node::Map(entries) => self.map(entries),
            Node::Call(function, arguments) => self.call(function.name, arguments),
            Node::Loop(body) => self.each(body),
            Node::Macro(call) => self.extension_macro(call),
            Node::Search(call) => self.search(call),
        }
    }

    fn untyped<'n>(&mut self, nodes: impl IntoIterator<Item = &'n Node>) -> Type<'a> {
        for node in nodes {
            self.node(node);
        }
        Type::Unknown
    }

    fn member(&mut self, of: &Node, name: &str) -> Type<'a> {
        let owner = self.node(of);
        let token = self.advance(|before, token| match (before, token) {
            (Kind::Symbol("." | "?"), Kind::Name(written) | Kind::QuotedName(written)) => *written == name,
            (_, Kind::Text(written)) => written == name,
            _ => false,
        });
        if self.is_variable(of, "steps") {
            return self.environment.step(name);
        }
        let Type::Declared(shape) = &owner else { return owner.member(name) };
        let is_checked = self.is_variable(of, "input") && self.environment.checks_input();
        match self.undeclared(shape, name, token).filter(|_| !is_checked) {
            Some(message) => {
                self.warn(token, message);
                Type::Unknown
            }
            None => owner.member(name),
        }
    }

    /// The warning about a field that a contract does not declare. Most schemas allow undeclared fields, so this warns
    /// only if a declared name is similar or the schema forbids undeclared fields.
    fn undeclared(&self, shape: &Shape<'a>, name: &str, token: usize) -> Option<String> {
        if shape.is_conditional() || shape.allows_undeclared() == Some(true) || shape.property(name).is_some() {
            return None;
        }
        let left = self.environment.comparisons_left();
        let declared: Vec<&str> = shape.names().take(left.get()).collect();
        left.set(left.get() - declared.len());
        if left.get() == 0 || declared.contains(&name) {
            return None;
        }
        let message = format!("the contract declares no `{name}`, so this reads null");
        let hyphenated = self.hyphenated(token);
        if declared.contains(&hyphenated.as_str()) {
            return Some(format!("{message}; `-` subtracts, so write ['{hyphenated}']"));
        }
        // Strip trailing digits, so that `line2` does not count as a misspelling of `line1`.
        fn stem(name: &str) -> &[u8] {
            &name.as_bytes()[..name.len() - name.bytes().rev().take(20).take_while(u8::is_ascii_digit).count()]
        }
        match nearest(name, declared.into_iter().filter(|declared| stem(declared) != stem(name))) {
            Some(similar) => Some(format!("{message} (did you mean `{similar}`?)")),
            None => (shape.allows_undeclared() == Some(false)).then_some(message),
        }
    }

    /// The name that starts at a token, including any hyphenated parts that follow it.
    fn hyphenated(&self, token: usize) -> String {
        let offset = self.tokens.get(token).map_or(0, |token| token.offset);
        let rest = self.expression.text().chars().skip(offset);
        rest.take_while(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-')).collect()
    }

    fn division(&mut self, [left, right]: &[Node; 2], rounding: Rounding) -> Type<'a> {
        let dividend = self.node(left);
        let token = self.advance(|_, token| *token == Kind::Symbol("/"));
        let quotient = dividend.arithmetic(&self.node(right));
        if !matches!(quotient, Type::Number) || rounding == Rounding::Explicit {
            return quotient;
        }
        let exact = match right {
            Node::Literal(Value::Int(divisor)) => format!("/ {divisor}.0"),
            _ => "double(a) / b".to_owned(),
        };
        let message = format!(
            "`/` drops the fraction only if both sides happen to be integers: 7 / 2 is 3, but 7.0 / 2 is 3.5; write \
             `{exact}` to keep the fraction, or `div(a, b)` to drop it"
        );
        self.warn(token, message);
        Type::Unknown
    }

    fn binary(&mut self, operator: Operator, [left, right]: &[Node; 2]) -> Type<'a> {
        let first = self.node(left);
        let token = if operator == Operator::Add { self.advance(|_, token| *token == Kind::Symbol("+")) } else { 0 };
        let second = self.node(right);
        let is_duration = match right {
            Node::Call(function, _) => function.name == "duration",
            other => matches!(other, Node::Literal(_)),
        };
        match (operator, first.scalar(), second.scalar()) {
            (Operator::Add, Type::Url, _) => {
                if second.needs_url_encoding() {
                    self.warn(token + 1, UNENCODED_IN_URL);
                }
                Type::Url
            }
            (Operator::Add, Type::Timestamp, _) | (Operator::Add, _, Type::Timestamp) => Type::Timestamp,
            (Operator::Subtract, Type::Timestamp, _) if is_duration => Type::Timestamp,
            (Operator::Add, Type::Text | Type::SafeText, _) | (Operator::Add, _, Type::Text | Type::SafeText) => {
                if first.needs_url_encoding() || second.needs_url_encoding() {
                    Type::Text
                } else {
                    Type::SafeText
                }
            }
            (Operator::Add, Type::Data, Type::Data) => Type::Data,
            (Operator::Add | Operator::Subtract | Operator::Multiply, ..) => first.arithmetic(&second),
            (Operator::Remainder, ..) => Type::Integer,
            _ => Type::Unknown,
        }
    }

    fn map(&mut self, entries: &[[Node; 2]]) -> Type<'a> {
        let (mut seen, mut members) = (HashSet::new(), Vec::new());
        self.advance(|_, token| *token == Kind::Symbol("{"));
        for [key, value] in entries {
            self.node(key);
            let name = if let Node::Literal(Value::String(name)) = key { Some(name) } else { None };
            if let Some(name) = name.filter(|name| !seen.insert(*name)) {
                let message = format!("duplicate key `{name}`: only its last value is kept; remove or rename one");
                self.warn(self.cursor.saturating_sub(1), message);
            }
            let member = self.node(value);
            members.extend(name.map(|name| (name.to_string(), member)));
        }
        Type::map(members)
    }

    fn call(&mut self, name: &str, arguments: &[Node]) -> Type<'a> {
        if let ("int" | "math.floor" | "math.trunc", [Node::Binary(Operator::Divide, sides)]) = (name, arguments) {
            let quotient = self.division(sides, Rounding::Explicit);
            return calls::result(name, vec![quotient]);
        }
        if let ("indexOf", [receiver, part], None) = (name, arguments, self.expression.extension()) {
            let is_text = matches!(self.node(receiver).scalar(), Type::Text | Type::SafeText);
            let token = self.advance(|_, token| *token == Kind::Name("indexOf"));
            if is_text {
                self.warn(token, "`indexOf` with one argument needs a list; for a string, write `indexOf(part, 0)`");
            }
            self.node(part);
            return Type::Integer;
        }
        let string = (name == "string").then(|| self.advance(|_, token| *token == Kind::Name("string")));
        let arguments: Vec<_> = arguments.iter().map(|argument| self.node(argument)).collect();
        if let (Some(token), [Type::Timestamp]) = (string, arguments.as_slice()) {
            self.warn(token, TIMESTAMP_AS_TEXT);
        }
        calls::result(name, arguments)
    }

    fn each(&mut self, Loop { kind, over, filter, body }: &Loop) -> Type<'a> {
        let list = self.node(over);
        self.locals.push(list.element());
        self.untyped(filter);
        let value = self.node(body);
        self.locals.pop();
        match kind {
            LoopKind::Map => Type::list(value),
            LoopKind::Filter => list,
            _ => Type::Unknown,
        }
    }

    /// Infers the type of an extension macro. An optional is treated as having the type of its content.
    fn extension_macro(&mut self, Macro { kind, over, variables, filter, body, .. }: &Macro) -> Type<'a> {
        let (receiver, outer) = (self.node(over), self.locals.len());
        match (kind, variables) {
            (_, 0) => {}
            (MacroKind::Bind | MacroKind::OptMap | MacroKind::OptFlatMap, _) => self.locals.push(receiver.clone()),
            (_, 1) => self.locals.push(receiver.element()),
            // With two variables, the first is an index or a key, so its type is unknown.
            _ => self.locals.extend([Type::Unknown, receiver.element()]),
        }
        self.untyped(filter);
        let value = self.node(body);
        self.locals.truncate(outer);
        match kind {
            MacroKind::Bind | MacroKind::OptMap | MacroKind::OptFlatMap => value,
            MacroKind::Or | MacroKind::OrValue => receiver.either(value),
            MacroKind::TransformList => Type::list(value),
            MacroKind::SortBy => receiver,
            _ => Type::Unknown,
        }
    }

    fn search(&mut self, SearchCall { pattern, arguments, .. }: &SearchCall) -> Type<'a> {
        self.untyped(arguments.iter().take(1).chain(pattern.computed()).chain(arguments.iter().skip(1)))
    }
}

/// `Explicit` if the expression truncates a quotient itself, as in `int(a / b)`. No warning is needed then.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rounding {
    Implicit,
    Explicit,
}
