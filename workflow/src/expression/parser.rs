//! A single-pass parser from tokens to a [`Node`] tree. It follows CEL's grammar, and resolves names and functions.
//!
//! ```text
//! conditional  logical ( ? conditional : conditional )?          postfix  primary ( .name | .name(…) | […] )*
//! logical      || over && over comparisons over + - over * / %   primary  literal, name, name(…), (…), […], {…}
//! unary        ( ! | - )* postfix
//! ```
//!
//! A `?` after `.` or `[` and before an element or entry is CEL's optional syntax. It compiles to function calls.

use super::CompileError;
use super::lexer::{Kind, Token, tokens};
use super::names::{Names, is_reserved};
use super::nesting::{ADDED_LEVELS_MAX, added_levels};
use super::node::{Node, Operator, Program};
use super::references::References;
use crate::value::Value;

mod access;
mod call;
mod collection;
mod macros;

/// Maximum length of one expression in bytes.
pub const TEXT_BYTES_MAX: usize = 64 << 10;

/// Maximum depth of an expression's tree. In a chain like `a + b + c`, each operator adds a level. A whole chain of
/// `&&` or `||` is a single level.
pub const DEPTH_MAX: usize = 200;

/// Maximum nesting of brackets, branches of `? :` and signs. Each level makes the parser recurse through all precedence
/// levels, which takes kilobytes of stack in a debug build.
pub const NESTING_MAX: usize = 64;

/// Maximum nesting of macros.
pub const LOOPS_MAX: usize = 16;

/// The remaining work for compiling literal patterns. The default is enough for about 200 MB of compiled patterns.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PatternBudget(u64);

impl PatternBudget {
    /// A budget without a limit. Stored definitions use it, because they must load even if a later release would reject
    /// them.
    pub(crate) fn unlimited() -> Self {
        PatternBudget(u64::MAX)
    }
}

impl Default for PatternBudget {
    fn default() -> Self {
        PatternBudget(4_000_000_000)
    }
}

/// Compiles a text.
pub(super) fn parse(text: &str, patterns: &mut PatternBudget) -> Result<(Program, References), CompileError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(CompileError::new(0, format!("an expression is at most {TEXT_BYTES_MAX} bytes long")));
    }
    let (tokens, names) = (tokens(text)?, Names::default());
    let mut parser = Parser {
        tokens,
        at: 0,
        depth: 0,
        names,
        extension: None,
        calendar_function: None,
        patterns: *patterns,
        regexes: Vec::new(),
    };
    let parsed = parser.conditional();
    *patterns = parser.patterns;
    let root = parsed?.node;
    if !matches!(parser.kind(), Kind::End) {
        return Err(parser.unexpected("the end"));
    }
    let (variables, references) = parser.names.finish();
    let nests_too_deep = added_levels(&root, &mut Vec::new()) > ADDED_LEVELS_MAX;
    let Parser { extension, calendar_function, regexes, .. } = parser;
    Ok((Program { root, variables, regexes, extension, calendar_function, nests_too_deep }, references))
}

/// A node and its depth. The depth is limited here because evaluation recurses that deep.
struct Part {
    node: Node,
    depth: usize,
    /// The offset of its first character.
    offset: usize,
}

struct Parser<'t> {
    tokens: Vec<Token<'t>>,
    at: usize,
    /// The number of brackets, conditionals and signs open around the current token.
    depth: usize,
    names: Names<'t>,
    /// See [`Program::extension`].
    extension: Option<String>,
    calendar_function: Option<&'static str>,
    patterns: PatternBudget,
    regexes: Vec<crate::pattern::Pattern>,
}

type Parsed<T = Part> = Result<T, CompileError>;

impl<'t> Parser<'t> {
    fn token(&self) -> &Token<'t> {
        // The index is always in range: the last token is `End`, and `next` stops at it.
        &self.tokens[self.at]
    }

    fn kind(&self) -> &Kind<'t> {
        &self.token().kind
    }

    fn offset(&self) -> usize {
        self.token().offset
    }

    fn next(&mut self) -> Token<'t> {
        let token = self.token().clone();
        self.at = (self.at + 1).min(self.tokens.len() - 1);
        token
    }

    fn peek(&self, ahead: usize) -> &Kind<'t> {
        self.tokens.get(self.at + ahead).map_or(&Kind::End, |token| &token.kind)
    }

    fn is(&self, symbol: &'static str) -> bool {
        *self.kind() == Kind::Symbol(symbol)
    }

    fn eat(&mut self, symbol: &'static str) -> bool {
        let found = self.is(symbol);
        if found {
            self.next();
        }
        found
    }

    fn expect(&mut self, symbol: &'static str) -> Parsed<()> {
        if self.eat(symbol) { Ok(()) } else { Err(self.unexpected(&format!("`{symbol}`"))) }
    }

    fn unexpected(&self, expected: &str) -> CompileError {
        let found = match self.kind() {
            Kind::End => return CompileError::new(self.offset(), format!("ends where {expected} is expected")),
            Kind::Integer(_) | Kind::Unsigned(_) | Kind::Double(_) => "a number".to_owned(),
            Kind::Text(_) => "a string".to_owned(),
            Kind::Name(name) | Kind::QuotedName(name) => format!("`{name}`"),
            Kind::Symbol(symbol) => format!("`{symbol}`"),
        };
        let message = format!("{found} where {expected} is expected");
        let before = self.at.checked_sub(1).map(|at| &self.tokens[at].kind);
        let hint = match (before, self.kind()) {
            (_, Kind::Name("and" | "AND")) => ": and is `&&`",
            (_, Kind::Name("or" | "OR")) => ": or is `||`",
            (Some(Kind::Name("not" | "NOT")), _) => ": not is `!`",
            (Some(Kind::Symbol("?")), Kind::Symbol("?")) => ": for a ?? b, write coalesce(a, b)",
            (Some(Kind::Symbol("?")), Kind::Symbol(".")) => ": for a?.b, write a.b, which is null if a is null",
            _ => "",
        };
        CompileError::new(self.offset(), message + hint)
    }

    /// Notes a function or syntax that releases before 0.6.0 reject.
    fn uses_extension(&mut self, what: std::fmt::Arguments<'_>) {
        self.extension.get_or_insert_with(|| what.to_string());
    }

    /// Consumes the `?` of the optional syntax, if it is next.
    fn eat_optional(&mut self) -> bool {
        let found = self.eat("?");
        if found {
            self.uses_extension(format_args!("the optional syntax `?`"));
        }
        found
    }

    /// Runs `parse` one nesting level deeper, which bounds the parser's recursion.
    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        if self.depth == NESTING_MAX {
            let message = format!("more than {NESTING_MAX} brackets, signs and branches of `? :` open at once");
            return Err(CompileError::new(self.offset(), message));
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }

    fn conditional(&mut self) -> Parsed {
        let condition = self.logic(true)?;
        let offset = self.offset();
        if !self.eat("?") {
            return Ok(condition);
        }
        let yes = self.nested(Self::conditional)?;
        self.expect(":")?;
        let no = self.nested(Self::conditional)?;
        let depth = condition.depth.max(yes.depth).max(no.depth);
        above(depth, offset, condition.offset, Node::Conditional(Box::new([condition.node, yes.node, no.node])))
    }

    /// Parses a chain of `||`, or of the tighter-binding `&&`, into one node.
    fn logic(&mut self, or: bool) -> Parsed {
        let symbol = if or { "||" } else { "&&" };
        let side = |parser: &mut Self| if or { parser.logic(false) } else { parser.binary(0) };
        let first = side(self)?;
        if !self.is(symbol) {
            return Ok(first);
        }
        let (operator, start, mut depth) = (self.offset(), first.offset, first.depth);
        let mut sides = vec![first.node];
        while self.eat(symbol) {
            let part = side(self)?;
            depth = depth.max(part.depth);
            sides.push(part.node);
        }
        above(depth, operator, start, Node::Logic { decides: or, sides })
    }

    /// The operators of one level of precedence, left to right.
    fn binary(&mut self, level: usize) -> Parsed {
        if level == LEVELS {
            return self.unary();
        }
        let mut left = self.binary(level + 1)?;
        while let Some(operator) = operator(self.kind(), level) {
            let offset = self.next().offset;
            let right = self.binary(level + 1)?;
            if matches!(operator, Operator::Equal | Operator::NotEqual | Operator::In) {
                self.names.guard(&left.node);
                self.names.compared(&left.node, &right.node, left.offset);
            }
            if matches!(operator, Operator::Equal | Operator::NotEqual) {
                self.names.guard(&right.node);
                self.names.compared(&right.node, &left.node, right.offset);
            }
            let depth = left.depth.max(right.depth);
            left = above(depth, offset, left.offset, Node::Binary(operator, Box::new([left.node, right.node])))?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> Parsed {
        let offset = self.offset();
        if self.eat("!") {
            let of = self.nested(Self::unary)?;
            return above(of.depth, offset, offset, Node::Not(Box::new(of.node)));
        }
        if self.eat("-") {
            if let Kind::Integer(magnitude) = *self.kind() {
                self.next();
                let integer = 0i64.checked_sub_unsigned(magnitude).ok_or_else(|| beyond(offset))?;
                return self.postfix(Part { node: Node::Literal(Value::Int(integer)), depth: 1, offset });
            }
            let of = self.nested(Self::unary)?;
            return above(of.depth, offset, offset, Node::Negate(Box::new(of.node)));
        }
        let primary = self.primary()?;
        self.postfix(primary)
    }

    fn primary(&mut self) -> Parsed {
        let token = self.token().clone();
        let offset = token.offset;
        let literal = match token.kind {
            Kind::Integer(magnitude) => Value::Int(i64::try_from(magnitude).map_err(|_| beyond(offset))?),
            Kind::Unsigned(value) => Value::from(value),
            Kind::Double(value) => Value::Double(value),
            Kind::Text(text) => Value::from(text),
            Kind::Name("true") => Value::Bool(true),
            Kind::Name("false") => Value::Bool(false),
            Kind::Name("null") => Value::Null,
            Kind::Name(name) => return self.name(name),
            Kind::Symbol("(") => {
                self.next();
                let inner = self.nested(Self::conditional)?;
                self.expect(")")?;
                return Ok(inner);
            }
            Kind::Symbol("[") => return self.list(),
            Kind::Symbol("{") => return self.map(),
            Kind::QuotedName(_) | Kind::Symbol(_) | Kind::End => return Err(self.unexpected("an expression")),
        };
        self.next();
        Ok(Part { node: Node::Literal(literal), depth: 1, offset })
    }

    fn name(&mut self, name: &'t str) -> Parsed {
        let offset = self.next().offset;
        if is_reserved(name) {
            return Err(reserved(offset, name));
        }
        if self.is("{") {
            return Err(not_ours(offset, "messages"));
        }
        if self.eat("(") {
            return self.function(name, offset);
        }
        if let Some(qualified) = self.qualified_name(name) {
            return self.qualified_call(qualified, offset);
        }
        let node = self.names.read(name, offset);
        let names_a_step = matches!(
            (self.kind(), self.peek(1), self.peek(2)),
            (Kind::Symbol("."), Kind::Name(_) | Kind::QuotedName(_), _)
                | (Kind::Symbol("["), Kind::Text(_), Kind::Symbol("]"))
        );
        if self.names.is_steps(&node) && !names_a_step {
            return Err(steps_alone(offset));
        }
        Ok(Part { node, depth: 1, offset })
    }
}

/// Wraps a node whose children have this depth, and checks the depth limit.
fn above(depth: usize, offset: usize, start: usize, node: Node) -> Parsed {
    if depth >= DEPTH_MAX { Err(too_deep(offset)) } else { Ok(Part { node, depth: depth + 1, offset: start }) }
}

/// Precedence levels of binary operators: comparisons, sums and products.
const LEVELS: usize = 3;

fn operator(kind: &Kind<'_>, level: usize) -> Option<Operator> {
    let (own, operator) = match kind {
        Kind::Symbol("==") => (0, Operator::Equal),
        Kind::Symbol("!=") => (0, Operator::NotEqual),
        Kind::Symbol("<") => (0, Operator::Less),
        Kind::Symbol("<=") => (0, Operator::LessOrEqual),
        Kind::Symbol(">") => (0, Operator::Greater),
        Kind::Symbol(">=") => (0, Operator::GreaterOrEqual),
        Kind::Name("in") => (0, Operator::In),
        Kind::Symbol("+") => (1, Operator::Add),
        Kind::Symbol("-") => (1, Operator::Subtract),
        Kind::Symbol("*") => (2, Operator::Multiply),
        Kind::Symbol("/") => (2, Operator::Divide),
        Kind::Symbol("%") => (2, Operator::Remainder),
        _ => return None,
    };
    (own == level).then_some(operator)
}

fn too_deep(offset: usize) -> CompileError {
    CompileError::new(offset, format!("nested more than {DEPTH_MAX} levels deep"))
}

fn beyond(offset: usize) -> CompileError {
    CompileError::new(offset, "an integer beyond 64 bits: write it as a double, as in 1e20")
}

fn reserved(offset: usize, word: &str) -> CompileError {
    CompileError::new(offset, format!("`{word}` is reserved by CEL and can be no name"))
}

fn not_ours(offset: usize, what: &str) -> CompileError {
    CompileError::new(offset, format!("{what} are not part of this language"))
}

fn steps_alone(offset: usize) -> CompileError {
    CompileError::new(offset, "`steps` is no value by itself: name a step, as in steps.<id>")
}
