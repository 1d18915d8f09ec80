//! The top-level modules of each crate of the product are layers, so their imports must not form a cycle.
//!
//! A module may re-export items of `released` and `deprecated` at their released paths. That is no dependency, because
//! the rule in `wrappers.rs` forbids their use.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Finding, product, rust_paths::Reference, tree::Tree};

/// For each module, the modules that it refers to, each with the file and line of one such reference.
type Imports<'t> = BTreeMap<String, BTreeMap<String, (&'t str, usize)>>;

/// Imports that are part of a cycle.
pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    product::CRATES.iter().flat_map(|folder| cycles(&imports(tree, folder))).collect()
}

fn cycles(imports: &Imports<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (from, targets) in imports {
        for (to, (path, line)) in targets.iter().filter(|(to, _)| *to != from && reaches(imports, to, from)) {
            findings.push(Finding::at("layers", path, *line, format!("`{from}` uses `{to}`, which depends on it")));
        }
    }
    findings
}

fn imports<'t>(tree: &'t Tree, folder: &str) -> Imports<'t> {
    let sources = product::sources(tree, folder);
    let references: Vec<_> =
        sources.iter().flat_map(|source| source.references().into_iter().map(|found| (source.path, found))).collect();
    let modules: BTreeSet<_> = sources.iter().filter_map(|source| source.module.first()).collect();
    // The root's imports give items a second path, such as `crate::Group` for `crate::group::Group`.
    let root_imports: BTreeMap<_, _> = references
        .iter()
        .filter(|(_, found)| found.context.module.is_empty())
        .filter_map(|(_, found)| Some((found.binding.as_ref()?, top_level_name(found)?)))
        .collect();
    let mut imports = Imports::new();
    for (path, found) in &references {
        let Some((from, name)) = found.context.module.first().zip(top_level_name(found)) else { continue };
        let targets = match root_imports.get(name) {
            _ if name == "*" => modules.iter().copied().collect(),
            Some(module) if !modules.contains(name) => vec![*module],
            _ => vec![name],
        };
        for to in targets.into_iter().filter(|to| !(found.context.is_export && product::is_compatibility_module(to))) {
            imports.entry(from.clone()).or_default().entry(to.clone()).or_insert((path, found.line));
        }
    }
    imports
}

fn top_level_name(reference: &Reference) -> Option<&String> {
    reference.in_own_crate()?.first()
}

fn reaches(imports: &Imports<'_>, from: &str, to: &str) -> bool {
    let mut visited = BTreeSet::new();
    let mut pending = vec![from];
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

    /// True if `code` in `file` closes a cycle with a module `high` that imports `low`.
    fn closes_cycle(folder: &str, high: &str, file: &str, code: &str) -> bool {
        let files = [
            ("lib.rs".to_owned(), format!("pub use {high}::Exported;")),
            ("low.rs".to_owned(), "#[path = \"low_test.rs\"] mod tests;".to_owned()),
            (format!("{high}.rs"), "use crate::low::Low;".to_owned()),
            (file.to_owned(), code.to_owned()),
        ];
        let files = files.map(|(name, text)| (format!("{folder}/src/{name}"), text));
        !check(&Tree::of(&files.each_ref().map(|(path, text)| (path.as_str(), text.as_str())))).is_empty()
    }

    #[test]
    fn every_layered_crate_is_checked() {
        for folder in ["actors", "node", "node/server", "raft", "workflow"] {
            assert!(closes_cycle(folder, "high", "low.rs", "use crate::high;"), "{folder}");
        }
    }

    #[test]
    fn relative_paths_and_root_exports_do_not_hide_a_cycle() {
        for (file, code, is_reported) in [
            ("low.rs", "use super::high::High;", true),
            ("low/mod.rs", "fn f() { super::high::g() }", true),
            ("low/part.rs", "use super::super::{high::High};", true),
            ("low.rs", "mod tests { use super::super::high; }", true),
            ("low.rs", "use super::*;", true),
            ("low.rs", "use crate::Exported;", true),
            ("low/part.rs", "use super::high::High;", false),
            ("low.rs", "mod tests { use super::*; }", false),
            ("low_test.rs", "use super::*;", false),
        ] {
            assert_eq!(closes_cycle("raft", "high", file, code), is_reported, "{file}: {code}");
        }
    }

    #[test]
    fn only_a_re_export_of_a_released_item_may_point_upwards() {
        for (high, code, is_reported) in [
            ("released", "pub use crate::released::Run;", false),
            ("deprecated", "pub use crate::deprecated::Turn;", false),
            ("released", "use crate::released::Run;", true),
            ("released", "pub(crate) use crate::released::Run;", true),
            ("high", "pub use crate::high::Run;", true),
        ] {
            assert_eq!(closes_cycle("workflow", high, "low.rs", code), is_reported, "{code}");
        }
    }
}
