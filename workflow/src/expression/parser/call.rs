//! Calls: `f(a)`, `a.f(b)` and `namespace.f(a)`.

use super::{CompileError, Kind, Node, Parsed, Parser, Part, Value, above, not_ours};
use crate::expression::function::{self, Callee, Style, pattern};
use crate::expression::node::{Pattern, SearchCall};
use crate::pattern::{OverBudget, Pattern as Regex};

impl<'t> Parser<'t> {
    /// Parses the arguments of a call, after its opening bracket.
    pub(super) fn arguments(&mut self) -> Parsed<Vec<Part>> {
        let mut parts = Vec::new();
        if self.eat(")") {
            return Ok(parts);
        }
        loop {
            parts.push(self.nested(Self::conditional)?);
            if self.eat(")") {
                return Ok(parts);
            }
            if !self.eat(",") {
                return Err(self.unexpected("`,` or `)`"));
            }
        }
    }

    /// Parses `name(…)`, after its opening bracket.
    pub(super) fn function(&mut self, name: &str, offset: usize) -> Parsed {
        let mut arguments = self.arguments()?;
        self.names.function(name, offset);
        if name == "has" {
            return match (arguments.pop(), arguments.is_empty()) {
                (Some(Part { node: node @ Node::Member(..), depth, .. }), true) => {
                    self.names.guard(&node);
                    let Node::Member(of, member) = node else { return Err(not_ours(offset, "has() of this")) };
                    self.names.guard(&of);
                    Ok(Part { node: Node::Has(of, member), depth, offset })
                }
                _ => Err(CompileError::new(offset, "has() takes one member, as in has(m.k)")),
            };
        }
        if matches!(name, "coalesce" | "optional.ofNonZeroValue") {
            arguments.iter().for_each(|part| self.names.guard(&part.node));
        }
        self.call(name, Style::Function, arguments, offset)
    }

    /// Parses `of.name(…)`, after its opening bracket.
    pub(super) fn method(&mut self, name: &'t str, of: Part, offset: usize) -> Parsed {
        self.names.function(name, offset);
        if let Some(form) = self.macro_form(name) {
            return self.macro_(form, of, offset);
        }
        if let Some(message) = function::misread_duration(name, &of.node) {
            return Err(CompileError::new(offset, message));
        }
        let mut arguments = self.arguments()?;
        arguments.insert(0, of);
        self.call(name, Style::Method, arguments, offset)
    }

    /// The qualified name, such as `math.abs`, if `namespace` and the next tokens call a namespaced function.
    ///
    /// Namespaces are not reserved words. A call that was valid before they existed keeps its meaning, so
    /// `regex.replace(a, b)` is still a method call on a variable named `regex`.
    pub(super) fn qualified_name(&self, namespace: &str) -> Option<String> {
        let (Kind::Symbol("."), Kind::Name(name), Kind::Symbol("(")) = (self.kind(), self.peek(1), self.peek(2)) else {
            return None;
        };
        if !function::NAMESPACES.contains(&namespace) {
            return None;
        }
        let (qualified, arguments) = (format!("{namespace}.{name}"), self.count_arguments(3));
        let is_method = if function::is_known(&qualified) {
            function::find(name, Style::Method, arguments).is_ok_and(|found| !found.is_extension)
        } else {
            function::is_macro(name) || function::find(name, Style::Method, arguments).is_ok()
        };
        (!is_method).then_some(qualified)
    }

    /// Parses the call that [`Self::qualified_name`] has found.
    pub(super) fn qualified_call(&mut self, name: String, offset: usize) -> Parsed {
        self.at += 3;
        if name == function::BIND { self.bind(offset) } else { self.function(&name, offset) }
    }

    /// Counts the arguments that begin `ahead` tokens from here, without parsing them.
    fn count_arguments(&self, ahead: usize) -> usize {
        let (mut count, mut depth) = (0, 0_usize);
        for token in self.tokens.iter().skip(self.at + ahead) {
            match token.kind {
                Kind::Symbol(")" | "]" | "}") if depth == 0 => break,
                Kind::Symbol(")" | "]" | "}") => depth -= 1,
                Kind::Symbol("(" | "[" | "{") => depth += 1,
                Kind::Symbol(",") if depth == 0 => count += 1,
                _ => {}
            }
            count = count.max(1);
        }
        count
    }

    /// Resolves a call. The receiver of a method is the first of `parts`.
    fn call(&mut self, name: &str, style: Style, mut parts: Vec<Part>, offset: usize) -> Parsed {
        let (arguments, start) = match (style, parts.first()) {
            (Style::Method, Some(receiver)) => (parts.len() - 1, receiver.offset),
            _ => (parts.len(), offset),
        };
        let found = function::find(name, style, arguments).map_err(|message| CompileError::new(offset, message))?;
        self.calendar_function = self.calendar_function.or_else(|| function::calendar_function(name));
        if found.is_extension {
            let plural = if arguments == 1 { "" } else { "s" };
            self.uses_extension(format_args!("`{name}` with {arguments} argument{plural}"));
        }
        let depth = parts.iter().map(|part| part.depth).max().unwrap_or(0);
        let nodes = |parts: Vec<Part>| parts.into_iter().map(|part| part.node).collect();
        // The `remove` calls cannot panic: the arity check guarantees a text and a pattern argument.
        let node = match found.callee {
            Callee::Function(_) if name == "matches" => {
                let pattern = self.pattern(name, parts.remove(1))?;
                Node::Matches { text: Box::new(parts.remove(0).node), pattern }
            }
            Callee::Function(function) => Node::Call(function, nodes(parts)),
            Callee::Search(name, search) => {
                let pattern = self.pattern(name, parts.remove(1))?;
                Node::Search(Box::new(SearchCall { name, search, pattern, arguments: nodes(parts) }))
            }
        };
        above(depth, offset, start, node)
    }

    /// Compiles a pattern now if it is a literal.
    fn pattern(&mut self, name: &str, argument: Part) -> Parsed<Pattern> {
        let Node::Literal(Value::String(source)) = &argument.node else {
            return Ok(Pattern::Computed(Box::new(argument.node)));
        };
        let message = match Regex::compile_within(source, &mut self.patterns.0) {
            Ok(Ok(regex)) => {
                self.regexes.push(regex.clone());
                return Ok(Pattern::Fixed(regex));
            }
            Ok(Err(reason)) => pattern::invalid(name, &reason).message,
            Err(OverBudget) => "the regular expressions of this source are too costly to compile; use fewer or \
                                smaller ones, such as [0-9A-Za-z_] for \\w"
                .to_owned(),
        };
        Err(CompileError::new(argument.offset, message))
    }
}
