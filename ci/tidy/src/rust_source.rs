//! Finds the functions of a Rust file, with their lengths and whether they are tests.

use proc_macro2::{TokenStream, TokenTree};
use syn::{
    Attribute, Block, ImplItemFn, ItemFn, Macro, Signature, TraitItemFn,
    visit::{self, Visit},
};

/// One function, method, or test inside a macro such as `proptest!`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Function {
    /// The function's name, without its module path.
    pub name: String,
    /// Line number of `fn`, from 1.
    pub line: usize,
    /// Number of lines from `fn` to the closing brace, inclusive.
    pub lines: usize,
    /// True if the function has an attribute whose path ends in `test`.
    pub is_test: bool,
}

/// All functions of a file, in source order.
///
/// # Errors
/// Fails if the text does not parse as Rust.
pub fn functions(text: &str) -> syn::Result<Vec<Function>> {
    let file = syn::parse_file(text)?;
    let mut found = Functions::default();
    found.visit_file(&file);
    Ok(found.0)
}

#[derive(Default)]
struct Functions(Vec<Function>);

impl Functions {
    fn add(&mut self, attributes: &[Attribute], signature: &Signature, body: &Block) {
        let line = signature.fn_token.span.start().line;
        let end = body.brace_token.span.close().end().line;
        let is_test =
            attributes.iter().any(|a| a.path().segments.last().is_some_and(|segment| segment.ident == "test"));
        self.0.push(Function { name: signature.ident.to_string(), line, lines: end - line + 1, is_test });
    }

    /// Finds tests inside a macro body, which `syn` does not parse, by searching its tokens for `#[test] … fn name … {
    /// … }`.
    fn scan(&mut self, tokens: TokenStream) {
        let tokens: Vec<TokenTree> = tokens.into_iter().collect();
        let mut is_test = false;
        for (index, token) in tokens.iter().enumerate() {
            match token {
                TokenTree::Group(group) if group.stream().to_string() == "test" => is_test = true,
                TokenTree::Ident(word) if word == "fn" => {
                    let Some(TokenTree::Ident(name)) = tokens.get(index + 1) else { continue };
                    let line = word.span().start().line;
                    let body = tokens[index..].iter().find_map(|t| match t {
                        TokenTree::Group(g) if g.delimiter() == proc_macro2::Delimiter::Brace => Some(g),
                        _ => None,
                    });
                    let end = body.map_or(line, |b| b.span_close().end().line);
                    self.0.push(Function { name: name.to_string(), line, lines: end - line + 1, is_test });
                    is_test = false;
                }
                _ => {}
            }
        }
    }
}

impl<'ast> Visit<'ast> for Functions {
    fn visit_item_fn(&mut self, item: &'ast ItemFn) {
        self.add(&item.attrs, &item.sig, &item.block);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &'ast ImplItemFn) {
        self.add(&item.attrs, &item.sig, &item.block);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_trait_item_fn(&mut self, item: &'ast TraitItemFn) {
        if let Some(body) = &item.default {
            self.add(&item.attrs, &item.sig, body);
        }
        visit::visit_trait_item_fn(self, item);
    }

    fn visit_macro(&mut self, item: &'ast Macro) {
        self.scan(item.tokens.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_async_tests_and_tests_in_macros_are_found() {
        let text = "
            trait T { fn given(&self) { } fn asked(&self); }
            #[tokio::test] async fn waits() {}
            mod tests { #[test] fn inside() {} }
            proptest! {
                #[test]
                fn property(x in 0..3) {
                    check(x);
                }
            }";
        let found = functions(text).unwrap();
        let seen: Vec<_> = found.iter().map(|f| (f.name.as_str(), f.is_test, f.lines)).collect();
        let expected = [("given", false, 1), ("waits", true, 1), ("inside", true, 1), ("property", true, 3)];
        assert_eq!(seen, expected);
    }
}
