//! Finds the paths that a Rust file names. It reads tokens, so it also sees the arguments and bodies of macros.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// One imported or qualified path. `use a::{b, c}` has two.
#[derive(Clone, Debug)]
pub(crate) struct Reference {
    /// The segments, of which the last may be `*`. A leading `self` or `super` is resolved to a path from `crate`.
    pub segments: Vec<String>,
    /// The name that an import binds.
    pub binding: Option<String>,
    /// The line of the last segment, from 1.
    pub line: usize,
    pub context: Context,
}

/// The surroundings of a path.
#[derive(Clone, Debug, Default)]
pub(crate) struct Context {
    /// The enclosing module, from the crate's root.
    pub module: Vec<String>,
    /// True below `#[cfg(test)]`.
    pub is_test: bool,
    /// True in a `use`.
    pub is_import: bool,
    /// True in a `pub use`.
    pub is_export: bool,
}

impl Reference {
    /// The segments after `crate`. In the root module, any path may start there.
    pub(crate) fn in_own_crate(&self) -> Option<&[String]> {
        match self.segments.split_first()? {
            (first, rest) if first == "crate" => Some(rest),
            _ => self.context.module.is_empty().then_some(&self.segments),
        }
    }
}

/// The paths in `text`, which is the source of `module`.
pub(crate) fn references(text: &str, module: &[String]) -> Vec<Reference> {
    let mut found = Vec::new();
    scan(text.parse().unwrap_or_default(), &Context { module: module.to_vec(), ..Context::default() }, &mut found);
    found
}

fn scan(stream: TokenStream, outer: &Context, found: &mut Vec<Reference>) {
    let tokens: Vec<_> = stream.into_iter().collect();
    let mut rest = tokens.as_slice();
    // The context of the current item or statement.
    let mut context = outer.clone();
    while let Some((first, after)) = rest.split_first() {
        rest = match (first, after) {
            (TokenTree::Ident(word), [TokenTree::Ident(name), TokenTree::Group(_), ..]) if word == "mod" => {
                context.module.push(name.to_string());
                &after[1..]
            }
            (TokenTree::Ident(word), [TokenTree::Ident(next), ..]) if word == "pub" && next == "use" => {
                context.is_export = true;
                after
            }
            (TokenTree::Ident(word), _) if word == "use" => {
                path_tree(after, Vec::new(), &Context { is_import: true, ..context.clone() }, found)
            }
            (TokenTree::Ident(_), _) if after_separator(after).is_some() => {
                path_tree(rest, Vec::new(), &context, found)
            }
            (TokenTree::Group(group), _) => {
                scan(group.stream(), &context, found);
                match group.delimiter() {
                    Delimiter::Bracket => context.is_test |= group.stream().to_string() == "cfg (test)",
                    Delimiter::Brace => context.clone_from(outer),
                    Delimiter::Parenthesis | Delimiter::None => {}
                }
                after
            }
            _ => {
                if is_punctuation(first, ';') || is_punctuation(first, ',') {
                    context.clone_from(outer);
                }
                after
            }
        };
    }
}

/// Reads a path or a tree of imports that continues `segments`. Returns the tokens after it.
fn path_tree<'t>(
    tokens: &'t [TokenTree],
    mut segments: Vec<String>,
    context: &Context,
    found: &mut Vec<Reference>,
) -> &'t [TokenTree] {
    let Some((first, rest)) = after_separator(tokens).unwrap_or(tokens).split_first() else { return &[] };
    if let TokenTree::Group(list) = first {
        let list: Vec<_> = list.stream().into_iter().collect();
        for branch in list.split(|token| is_punctuation(token, ',')) {
            path_tree(branch, segments.clone(), context, found);
        }
        return rest;
    }
    match first.to_string().as_str() {
        "self" | "super" if segments.is_empty() => {
            segments.push("crate".to_owned());
            segments.extend_from_slice(&context.module);
            return path_tree(tokens, segments, context, found);
        }
        "self" => {}
        "super" => drop(segments.pop()),
        name => segments.push(name.to_owned()),
    }
    if after_separator(rest).and_then(<[_]>::first).is_some_and(|next| !is_punctuation(next, '<')) {
        return path_tree(rest, segments, context, found);
    }
    let binding = match rest {
        _ if !context.is_import => None,
        [TokenTree::Ident(word), alias, ..] if word == "as" => Some(alias.to_string()),
        _ => segments.last().cloned(),
    };
    found.push(Reference { segments, binding, line: first.span().start().line, context: context.clone() });
    rest
}

/// The tokens after a leading `::`.
fn after_separator(tokens: &[TokenTree]) -> Option<&[TokenTree]> {
    let [first, second, rest @ ..] = tokens else { return None };
    (is_punctuation(first, ':') && is_punctuation(second, ':')).then_some(rest)
}

fn is_punctuation(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punctuation) if punctuation.as_char() == character)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<Reference> {
        references(text, &["a".to_owned(), "b".to_owned()])
    }

    #[test]
    fn groups_are_expanded_and_relative_paths_are_resolved() {
        let found = read(
            "use crate::{c::{self, D as E}, f::*}; use self::g;
            pub(super) fn h() { log!(super::i::<u8>()) }
            mod inner { use super::super::super::j; }
            use super::{super::k, l};",
        );
        let paths: Vec<_> = found.iter().map(|found| found.segments[1..].join("::")).collect();
        assert_eq!(paths, ["c", "c::D", "f::*", "a::b::g", "a::i", "j", "k", "a::l"]);
        let bindings: Vec<_> = found.iter().filter_map(|found| found.binding.as_deref()).collect();
        assert_eq!(bindings, ["c", "E", "*", "g", "j", "k", "l"]);
    }

    #[test]
    fn attribute_and_visibility_apply_to_one_item() {
        let found = read("#[cfg(test)] mod t { use a::A; } pub use b::B; pub(crate) use c::C;");
        let flags: Vec<_> = found.iter().map(|found| (found.context.is_test, found.context.is_export)).collect();
        assert_eq!(flags, [(true, false), (false, true), (false, false)]);
    }
}
