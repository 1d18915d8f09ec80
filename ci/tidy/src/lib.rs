//! The house rules of this repository, enforced by an ordinary test.
//!
//! Read the modules in this order:
//!
//! - [`tree`]: loads the repository's text files;
//! - [`rust_source`] and `rust_paths`: the functions and the paths of a Rust file; `product`: the crates of a node;
//! - [`rule`]: one rule per file, each a function from the tree to its [`Finding`]s;
//! - [`exceptions`]: removes the findings that `ci/tidy.toml` allows, and reports unused exceptions;
//! - [`language_index`]: checks the index that maps the language reference to its tests.

pub mod exceptions;
pub mod language_index;
mod product;
pub mod rule;
mod rust_paths;
pub mod rust_source;
pub mod tree;

use std::fmt;

/// One violation of a rule.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// The rule's name, as exceptions cite it.
    pub rule: &'static str,
    /// The file's path, relative to the repository root.
    pub path: String,
    /// The line number, from 1. 0 means the whole file.
    pub line: usize,
    /// A description that makes sense without knowing the rule.
    pub message: String,
}

impl Finding {
    /// A finding about one line.
    #[must_use]
    pub fn at(rule: &'static str, path: &str, line: usize, message: impl Into<String>) -> Self {
        Self { rule, path: path.to_owned(), line, message: message.into() }
    }

    /// A finding about a file as a whole.
    #[must_use]
    pub fn about(rule: &'static str, path: &str, message: impl Into<String>) -> Self {
        Self::at(rule, path, 0, message)
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}: {} [{}]", self.path, self.message, self.rule),
            line => write!(f, "{}:{line}: {} [{}]", self.path, self.message, self.rule),
        }
    }
}

/// Runs all rules and returns their findings, sorted by path and line.
#[must_use]
pub fn findings(tree: &tree::Tree) -> Vec<Finding> {
    let mut all: Vec<Finding> = rule::ALL.iter().flat_map(|rule| rule(tree)).collect();
    all.extend(language_index::Index::read(tree).findings(tree));
    all.sort();
    all
}
