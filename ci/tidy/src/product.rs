//! The crates that make up a node, and their source files.

use crate::{
    rust_paths::{self, Reference},
    tree::Tree,
};

/// The folders of the crates that make up a node.
pub(crate) const CRATES: &[&str] =
    &["actors", "node", "node/bench", "node/client", "node/server", "proto", "raft", "workflow"];

/// The top-level modules that keep released items for other people's programs.
pub(crate) const COMPATIBILITY_MODULES: [&str; 2] = ["deprecated", "released"];

/// One file in the `src/` of a crate.
pub(crate) struct Source<'t> {
    pub path: &'t str,
    pub text: &'t str,
    /// The module that the file defines, from the crate's root.
    pub module: Vec<String>,
}

impl Source<'_> {
    pub(crate) fn references(&self) -> Vec<Reference> {
        rust_paths::references(self.text, &self.module)
    }

    pub(crate) fn is_test(&self) -> bool {
        self.module.iter().any(|name| name == "tests" || name.ends_with("_test"))
    }
}

pub(crate) fn is_compatibility_module(name: &str) -> bool {
    COMPATIBILITY_MODULES.contains(&name)
}

/// The source files of the crate in `folder`.
pub(crate) fn sources<'t>(tree: &'t Tree, folder: &str) -> Vec<Source<'t>> {
    let root = format!("{folder}/src/");
    let source = |(path, text): (&'t str, &'t str)| {
        let file = path.strip_prefix(&root)?.strip_suffix(".rs")?;
        let mut module: Vec<_> = file.split('/').map(str::to_owned).collect();
        module.pop_if(|last| last == "mod" || file == "lib");
        if is_included_by_path(tree, path) {
            let owner = module.pop()?;
            module.extend([owner.trim_end_matches("_test").to_owned(), "tests".to_owned()]);
        }
        Some(Source { path, text, module })
    };
    tree.files().filter_map(source).collect()
}

/// True for an `a_test.rs` that `a.rs` declares as its own module.
fn is_included_by_path(tree: &Tree, path: &str) -> bool {
    let owner = path.strip_suffix("_test.rs").and_then(|stem| tree.text(&format!("{stem}.rs")));
    let name = path.rsplit('/').next().unwrap_or(path);
    owner.is_some_and(|text| text.contains(&format!("#[path = \"{name}\"]")))
}
