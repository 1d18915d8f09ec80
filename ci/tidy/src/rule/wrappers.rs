//! The product must not use the wrappers that keep its released API. They know only the released types, so they omit
//! newer fields, events and rows without an error.
//!
//! A wrapper is whatever a crate re-exports from its modules `released` and `deprecated`, or a public function that
//! these add to a type. Only paths are checked, so a call of the form `value.method()` is not found.

use std::collections::{BTreeMap, BTreeSet};

use syn::{ImplItem, Item, Type, Visibility};

use crate::{
    Finding,
    product::{self, Source},
    rust_paths::Reference,
    tree::Tree,
};

/// The segments of a path, which starts with the name of a crate.
type Path = Vec<String>;

/// Paths that name a wrapper, outside tests and outside the wrappers themselves.
pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let crates: Vec<_> = product::CRATES
        .iter()
        .filter_map(|folder| Some((library_name(tree, folder)?, product::sources(tree, folder))))
        .collect();
    let wrappers: BTreeSet<_> = crates.iter().flat_map(|(name, sources)| wrappers(name, sources)).collect();
    let mut findings = Vec::new();
    for (name, sources) in &crates {
        for source in sources.iter().filter(|source| !source.is_test() && !is_compatibility(&source.module)) {
            findings.extend(uses(name, source, &wrappers));
        }
    }
    findings
}

fn library_name(tree: &Tree, folder: &str) -> Option<String> {
    let manifest: toml::Table = tree.text(&format!("{folder}/Cargo.toml"))?.parse().ok()?;
    let name = ["lib", "package"].iter().find_map(|section| manifest.get(*section)?.get("name")?.as_str())?;
    Some(name.replace('-', "_"))
}

fn is_compatibility(path: &[String]) -> bool {
    path.first().is_some_and(|module| product::is_compatibility_module(module))
}

fn uses(crate_name: &str, source: &Source<'_>, wrappers: &BTreeSet<Path>) -> Vec<Finding> {
    let mut references = source.references();
    references.retain(|found| !found.context.is_test && !found.context.is_export);
    let imports = imports(crate_name, &references);
    let finding = |found: &Reference| {
        let mut path = absolute(crate_name, &found.segments);
        // The import of a wrapper is reported, and its uses are not.
        let mut known = 0;
        if let Some(imported) = imports.get(path.first()?).filter(|_| !found.context.is_import) {
            path.splice(..1, imported.iter().cloned());
            known = imported.len();
        }
        let is_glob = path.pop_if(|last| last == "*").is_some();
        let is_named = |wrapper: &&Path| path.starts_with(wrapper) || is_glob && wrapper[..wrapper.len() - 1] == path;
        let wrapper = wrappers.iter().filter(|wrapper| wrapper.len() > known).find(is_named)?.join("::");
        let message = format!("`{wrapper}` is kept only for released programs; use the item that it forwards to");
        Some(Finding::at("wrappers", source.path, found.line, message))
    };
    references.iter().filter_map(finding).collect()
}

/// The paths that a file imports, by the name that it gives them.
fn imports(crate_name: &str, references: &[Reference]) -> BTreeMap<String, Path> {
    let import = |found: &Reference| Some((found.binding.clone()?, absolute(crate_name, &found.segments)));
    references.iter().filter_map(import).collect()
}

fn absolute(crate_name: &str, segments: &[String]) -> Path {
    segments.iter().map(|segment| if segment == "crate" { crate_name } else { segment }.to_owned()).collect()
}

/// The public paths of a crate's wrappers.
fn wrappers(crate_name: &str, sources: &[Source<'_>]) -> Vec<Path> {
    let mut found = Vec::new();
    for source in sources {
        if is_compatibility(&source.module) {
            found.extend(added_functions(crate_name, source));
            continue;
        }
        // Most files need not be read.
        if !product::COMPATIBILITY_MODULES.iter().any(|module| source.text.contains(&format!("{module}::"))) {
            continue;
        }
        for export in source.references().iter().filter(|found| found.context.is_export) {
            let Some(target) = export.in_own_crate().filter(|target| is_compatibility(target)) else { continue };
            let names = match target.split_last() {
                Some((last, module)) if last == "*" => public_names(sources, module),
                _ => Vec::from_iter(export.binding.clone()),
            };
            let module = [&[crate_name.to_owned()], export.context.module.as_slice()].concat();
            found.extend(names.into_iter().map(|name| [module.as_slice(), &[name]].concat()));
        }
    }
    found
}

/// The names of the public items of a module, which is a file or is declared in one.
fn public_names(sources: &[Source<'_>], module: &[String]) -> Vec<String> {
    let enclosing = sources.iter().filter(|source| module.starts_with(&source.module));
    let Some(source) = enclosing.max_by_key(|source| source.module.len()) else { return Vec::new() };
    let mut items = items(source);
    for name in &module[source.module.len()..] {
        let content = |item| match item {
            Item::Mod(inner) if inner.ident == name => inner.content.map(|(_, items)| items),
            _ => None,
        };
        items = items.into_iter().find_map(content).unwrap_or_default();
    }
    items.iter().filter_map(public_name).collect()
}

fn public_name(item: &Item) -> Option<String> {
    let (visibility, name) = match item {
        Item::Const(item) => (&item.vis, &item.ident),
        Item::Enum(item) => (&item.vis, &item.ident),
        Item::Fn(item) => (&item.vis, &item.sig.ident),
        Item::Mod(item) => (&item.vis, &item.ident),
        Item::Static(item) => (&item.vis, &item.ident),
        Item::Struct(item) => (&item.vis, &item.ident),
        Item::Trait(item) => (&item.vis, &item.ident),
        Item::Type(item) => (&item.vis, &item.ident),
        _ => return None,
    };
    matches!(visibility, Visibility::Public(_)).then(|| name.to_string())
}

/// The public functions that a file adds to types that it imports, such as `workflow::state::Execution::fold`.
fn added_functions(crate_name: &str, source: &Source<'_>) -> Vec<Path> {
    let imports = imports(crate_name, &source.references());
    let mut found = Vec::new();
    for item in items(source) {
        let Item::Impl(block) = item else { continue };
        let Type::Path(owner) = &*block.self_ty else { continue };
        let segments = Vec::from_iter(owner.path.segments.iter().map(|segment| segment.ident.to_string()));
        let mut owner = absolute(crate_name, &segments);
        if let Some(imported) = owner.first().and_then(|first| imports.get(first)) {
            owner.splice(..1, imported.iter().cloned());
        }
        for item in &block.items {
            if let ImplItem::Fn(function @ syn::ImplItemFn { vis: Visibility::Public(_), .. }) = item {
                found.push([owner.as_slice(), &[function.sig.ident.to_string()]].concat());
            }
        }
    }
    found
}

fn items(source: &Source<'_>) -> Vec<Item> {
    syn::parse_file(source.text).map(|file| file.items).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIBRARY: [(&str, &str); 7] = [
        ("actors/Cargo.toml", "[package]\nname = \"orbit-actors\""),
        ("workflow/Cargo.toml", "[package]\nname = \"orbit-workflow\"\n[lib]\nname = \"workflow\""),
        ("workflow/src/lib.rs", "pub use deprecated::plant;"),
        ("workflow/src/command.rs", "pub use crate::released::run::Run; pub use cancel::Cancel;"),
        ("workflow/src/internal.rs", "pub use crate::released::internal::*; pub use crate::stop::StopFlag;"),
        ("workflow/src/released/internal.rs", "use crate::command::Run; pub fn has_keyed_waits() {} fn private() {}"),
        ("workflow/src/released/state.rs", "use crate::state::Execution; impl Execution { pub fn fold() {} }"),
    ];

    /// The wrappers that are reported for `code`.
    fn reported(path: &str, code: &str) -> Vec<String> {
        let found = check(&Tree::of(&[LIBRARY.as_slice(), &[(path, code)]].concat()));
        found.iter().map(|finding| finding.message.split('`').nth(1).unwrap().to_owned()).collect()
    }

    #[test]
    fn use_of_a_wrapper_is_reported_once() {
        for (code, wrapper) in [
            ("use workflow::{command::{Cancel, Run}}; fn f() { Run::new() }", "workflow::command::Run"),
            ("use workflow::command::*;", "workflow::command::Run"),
            ("fn f() { workflow::internal::has_keyed_waits() }", "workflow::internal::has_keyed_waits"),
            ("use workflow::internal as i; fn f() { i::has_keyed_waits() }", "workflow::internal::has_keyed_waits"),
            ("use workflow::state::Execution; fn f() { Execution::fold() }", "workflow::state::Execution::fold"),
            ("use workflow::plant::Plant;", "workflow::plant"),
        ] {
            assert_eq!(reported("actors/src/a.rs", code), [wrapper], "{code}");
        }
        assert_eq!(reported("workflow/src/command/a.rs", "use super::Run;"), ["workflow::command::Run"]);
    }

    #[test]
    fn working_items_tests_and_other_wrappers_are_not_reported() {
        for (path, code) in [
            ("actors/src/a.rs", "use workflow::internal::{StopFlag, private, working::Run};"),
            ("actors/src/a.rs", "use workflow::state::Execution; fn f() { Execution::default() }"),
            ("actors/src/a.rs", "#[cfg(test)] mod tests { use workflow::command::Run; }"),
            ("actors/src/a_test.rs", "use workflow::command::Run;"),
            ("actors/tests/a.rs", "use workflow::command::Run;"),
            ("actors/src/deprecated.rs", "use workflow::command::Run;"),
        ] {
            assert_eq!(reported(path, code), [""; 0], "{path}: {code}");
        }
    }
}
