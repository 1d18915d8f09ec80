//! Runs the house rules on this repository.

use std::path::Path;

use tidy::{
    exceptions,
    language_index::Index,
    tree::{self, Tree},
};

/// Loads the repository. Its path is read at run time, because a cached test binary may have been compiled in another
/// checkout.
fn repository() -> Result<Tree, tree::Error> {
    let tidy = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default();
    Tree::read(&Path::new(&tidy).join("../.."))
}

#[test]
fn the_house_rules_hold() {
    let tree = repository().expect("the repository is readable");
    let list = exceptions::Exceptions::parse(tree.text(exceptions::PATH).expect("ci/tidy.toml exists"));
    let remaining = list.expect("ci/tidy.toml is valid").apply(tidy::findings(&tree));
    let lines: Vec<String> = remaining.iter().map(ToString::to_string).collect();
    assert!(lines.is_empty(), "{} findings:\n{}", lines.len(), lines.join("\n"));
}

/// Prints how many sentences of the language reference have a test. The index's consistency is checked with the other
/// house rules.
#[test]
fn language_index_coverage_is_printed() {
    let index = Index::read(&repository().expect("the repository is readable"));
    println!("language index: {} of {} sentences covered", index.covered(), index.len());
    assert!(index.len() > 100, "the index has only {} sentences", index.len());
}
