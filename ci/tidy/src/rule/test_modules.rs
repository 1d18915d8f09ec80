//! Crates with a `tests/main.rs` turn off test discovery, so a file that is not declared there would never run.

use crate::{Finding, tree::Tree};

/// Test files that are neither a module of `tests/main.rs` nor a target in the manifest.
#[must_use]
pub fn check(tree: &Tree) -> Vec<Finding> {
    let undeclared = tree.ending(".rs").filter(|(path, _)| is_declared(tree, path) == Some(false));
    undeclared.map(|(path, _)| Finding::about("test-modules", path, "is not declared in tests/main.rs")).collect()
}

/// True if the test file is declared. `None` if the rule does not apply to it.
fn is_declared(tree: &Tree, path: &str) -> Option<bool> {
    let (package, file) = path.split_once("/tests/")?;
    let main = tree.text(&format!("{package}/tests/main.rs"))?;
    let name = ["/mod.rs", "/main.rs", ".rs"].iter().find_map(|suffix| file.strip_suffix(suffix))?;
    let manifest = tree.text(&format!("{package}/Cargo.toml")).unwrap_or_default();
    let declared = main.contains(&format!("mod {name};")) || manifest.contains(&format!("name = \"{name}\""));
    (name != "main" && !name.contains('/')).then_some(declared)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undeclared_files_and_folders_are_found() {
        let found = check(&Tree::of(&[
            ("a/Cargo.toml", "[[test]]\nname = \"target\""),
            ("a/tests/main.rs", "mod module;"),
            ("a/tests/module.rs", ""),
            ("a/tests/module/part.rs", ""),
            ("a/tests/target.rs", ""),
            ("a/tests/file.rs", ""),
            ("a/tests/folder/mod.rs", ""),
            ("b/tests/discovered.rs", ""),
        ]));
        let paths: Vec<_> = found.iter().map(|finding| finding.path.as_str()).collect();
        assert_eq!(paths, ["a/tests/file.rs", "a/tests/folder/mod.rs"]);
    }
}
