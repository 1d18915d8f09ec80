//! The top-level modules of `actors` and `node` are layers, so their imports must not form a cycle.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{TokenStream, TokenTree};

use crate::{Finding, tree::Tree};

const ROOTS: [&str; 2] = ["actors/src/", "node/src/"];

/// For each module, the modules that it refers to, each with the file and line of one such reference.
type Imports<'t> = BTreeMap<&'t str, BTreeMap<String, (&'t str, usize)>>;

/// Imports that are part of a cycle.
pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    ROOTS.iter().flat_map(|root| cycles(&imports(tree, root))).collect()
}

fn cycles(imports: &Imports<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (from, targets) in imports {
        for (to, (path, line)) in targets.iter().filter(|(to, _)| to != from && reaches(imports, to, from)) {
            findings.push(Finding::at("layers", path, *line, format!("`{from}` uses `{to}`, which depends on it")));
        }
    }
    findings
}

fn imports<'t>(tree: &'t Tree, root: &str) -> Imports<'t> {
    let mut imports = Imports::new();
    for (path, text) in tree.ending(".rs") {
        let module = path.strip_prefix(root).and_then(|file| file.split(['/', '.']).next());
        // Skip `deprecated`: its aliases are re-exported at their former paths, regardless of layers.
        let Some(module) = module.filter(|module| *module != "deprecated") else { continue };
        visit_crate_paths(text.parse().unwrap_or_default(), &mut |name| {
            imports.entry(module).or_default().entry(name.to_string()).or_insert((path, name.span().start().line));
        });
    }
    imports
}

/// Visits `a` in `crate::a::x`, and `a` and `b` in `crate::{a::x, b}`.
fn visit_crate_paths(tokens: TokenStream, visit: &mut impl FnMut(&TokenTree)) {
    let tokens: Vec<_> = tokens.into_iter().collect();
    for (index, token) in tokens.iter().enumerate() {
        match (token, tokens.get(index + 3)) {
            (TokenTree::Group(group), _) => visit_crate_paths(group.stream(), visit),
            (TokenTree::Ident(word), Some(TokenTree::Group(list))) if word == "crate" => {
                let list: Vec<_> = list.stream().into_iter().collect();
                list.split(|token| token.to_string() == ",").filter_map(<[_]>::first).for_each(&mut *visit);
            }
            (TokenTree::Ident(word), Some(name)) if word == "crate" => visit(name),
            _ => {}
        }
    }
}

fn reaches(imports: &Imports<'_>, from: &str, to: &str) -> bool {
    let (mut visited, mut pending) = (BTreeSet::new(), vec![from]);
    while let Some(module) = pending.pop() {
        if visited.insert(module) {
            pending.extend(imports.get(module).into_iter().flat_map(BTreeMap::keys).map(String::as_str));
        }
    }
    visited.contains(to)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_imports_of_a_cycle_are_reported() {
        let found = check(&Tree::of(&[
            ("actors/src/top.rs", "use crate::a::A;"),
            ("actors/src/a/mod.rs", "use crate::a::inner; use crate::{base::top, b::{self, B}};"),
            ("actors/src/b.rs", "pub(crate) fn f() {\n crate::c::g() }"),
            ("actors/src/c/inner.rs", "use crate::a;"),
            ("actors/src/base.rs", "//! See [`crate::top`]."),
            ("node/src/a.rs", "use crate::top;"),
            ("node/src/x.rs", "use crate::y;"),
            ("node/src/y.rs", "use crate::x;"),
        ]));
        let places: Vec<_> = found.iter().map(|finding| (finding.path.as_str(), finding.line)).collect();
        assert_eq!(places[..3], [("actors/src/a/mod.rs", 1), ("actors/src/b.rs", 2), ("actors/src/c/inner.rs", 1)]);
        assert_eq!(places[3..], [("node/src/x.rs", 1), ("node/src/y.rs", 1)]);
    }
}
