//! Every example and script must be referenced, because unreferenced ones are dead or go out of date.

use crate::{Finding, tree::Tree};

/// Folders whose files must be mentioned somewhere else.
const FOLDERS: &[&str] = &["examples/", "scripts/", "ci/"];
/// The file that lists the scripts exempt from linting. A mention of a script in that file does not count as a use.
const LINT_EXEMPTIONS: &str = "ci/lint-exempt.txt";

/// Finds unused files in `examples/`, `scripts/` and `ci/`. A file is used if another file mentions its path or one of
/// its enclosing folders.
#[must_use]
pub fn check(tree: &Tree) -> Vec<Finding> {
    let candidates = tree.files().filter(|(path, _)| FOLDERS.iter().any(|folder| path.starts_with(folder)));
    candidates
        .filter(|(path, _)| !is_named(tree, path))
        .map(|(path, _)| Finding::about("unused", path, "no other file mentions it"))
        .collect()
}

fn is_named(tree: &Tree, path: &str) -> bool {
    // A mention of the top folder alone, such as `examples`, is too general to count.
    let names: Vec<&str> =
        path.match_indices('/').skip(1).map(|(end, _)| &path[..end]).chain(std::iter::once(path)).collect();
    tree.files().filter(|(other, _)| *other != LINT_EXEMPTIONS).any(|(other, text)| {
        // A file's mention of its own folder does not count as a use of its siblings.
        let own_folder = other.rsplit_once('/').map(|(folder, _)| folder);
        names.iter().any(|name| other != path && own_folder != Some(name) && text.contains(name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreferenced_files_are_reported() {
        let found = check(&Tree::of(&[
            ("Makefile", "demo:\n\tscripts/demo\n"),
            ("scripts/demo", "orbit test examples/language/*.yaml"),
            ("scripts/dead", "scripts/dead"),
            ("examples/language/01.yaml", ""),
            ("examples/alone/x.yaml", "examples/alone/x.yaml"),
        ]));
        let places: Vec<_> = found.iter().map(|f| f.path.as_str()).collect();
        assert_eq!(places, ["examples/alone/x.yaml", "scripts/dead"]);
    }
}
