//! One rule per file. Each is a function from the tree to its findings, and has a test with a sample violation.

pub mod decisions;
pub mod error_pages;
mod layers;
pub mod length;
pub mod shown;
mod stack;
pub mod test_modules;
pub mod unused;
pub mod width;
pub mod words;
mod wrappers;

use crate::{Finding, tree::Tree};

/// A house rule.
pub type Rule = fn(&Tree) -> Vec<Finding>;

/// All rules.
pub const ALL: &[Rule] = &[
    width::check,
    length::functions,
    length::files,
    words::check,
    layers::check,
    decisions::check,
    error_pages::check,
    shown::check,
    stack::check,
    test_modules::check,
    unused::check,
    wrappers::check,
];
