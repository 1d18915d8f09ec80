//! Orbit's required stack: each of these crates must be a dependency of the product, and be used in its code.

use std::collections::BTreeSet;

use syn::visit::{self, Visit};

use crate::{Finding, product::CRATES, tree::Tree};

const REQUIRED: &[&str] = &[
    "bincode",
    "openraft",
    "opentelemetry",
    "opentelemetry-otlp",
    "prost",
    "ractor",
    "rocksdb",
    "serde",
    "tokio",
    "tonic",
    "tracing",
];

/// Finds the required crates that no crate of the product both depends on and uses. Tests and comments do not count.
pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let is_used = |name| CRATES.iter().any(|folder| depends_on(tree, folder, name) && uses(tree, folder, name));
    let message = |name| format!("`{name}` is required, but none of {CRATES:?} depends on it and uses it");
    let missing = REQUIRED.iter().copied().filter(|name| !is_used(*name));
    missing.map(|name| Finding::about("stack", "Cargo.toml", message(name))).collect()
}

fn depends_on(tree: &Tree, folder: &str, name: &str) -> bool {
    let manifest = tree.text(&format!("{folder}/Cargo.toml")).and_then(|text| text.parse::<toml::Table>().ok());
    manifest.as_ref().and_then(|manifest| manifest.get("dependencies")?.get(name)).is_some()
}

fn uses(tree: &Tree, folder: &str, name: &str) -> bool {
    let (sources, name) = (format!("{folder}/src/"), name.replace('-', "_"));
    let is_test = |path: &str| ["_test.rs", "tests.rs", "/tests/"].iter().any(|part| path.contains(part));
    tree.ending(".rs")
        .filter(|(path, text)| path.starts_with(&sources) && !is_test(path) && text.contains(&name))
        .filter_map(|(_, text)| syn::parse_file(text).ok())
        .any(|file| {
            let mut roots = PathRoots::default();
            roots.visit_file(&file);
            roots.0.contains(&name)
        })
}

/// The first segments of a file's imports and qualified paths, outside its module `tests`.
#[derive(Default)]
struct PathRoots(BTreeSet<String>);

impl Visit<'_> for PathRoots {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_use_path(&mut self, path: &syn::UsePath) {
        self.0.insert(path.ident.to_string());
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.0.extend(path.segments.first().filter(|_| path.segments.len() > 1).map(|root| root.ident.to_string()));
        visit::visit_path(self, path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn required_crate_must_be_a_dependency_and_be_used_outside_tests() {
        for (section, path, code, is_reported) in [
            ("dependencies", "node/src/a.rs", "use opentelemetry_otlp::A;", false),
            ("dependencies", "node/src/a.rs", "fn a() { opentelemetry_otlp::a() }", false),
            ("dev-dependencies", "node/src/a.rs", "use opentelemetry_otlp::A;", true),
            ("dependencies", "node/src/a.rs", "// use opentelemetry_otlp::A;", true),
            ("dependencies", "node/src/a.rs", "mod tests { use opentelemetry_otlp::A; }", true),
            ("dependencies", "node/src/a_test.rs", "use opentelemetry_otlp::A;", true),
        ] {
            let manifest = format!("[{section}]\nopentelemetry-otlp.workspace = true");
            let found = check(&Tree::of(&[("node/Cargo.toml", &manifest), (path, code)]));
            assert_eq!(found.iter().any(|finding| finding.message.contains("-otlp")), is_reported, "{path}: {code}");
        }
    }
}
