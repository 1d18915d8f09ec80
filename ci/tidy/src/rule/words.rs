//! Bans markers of unfinished code, machine-specific paths and hosts, and references to the development process. The
//! patterns are split with `concat!`, so that this file does not match them.

use std::sync::LazyLock;

use regex::Regex;

use crate::{Finding, tree::Tree};

/// Each banned pattern with its advice.
const BANNED: &[(&str, &str)] = &[
    (concat!(r"\btodo", r"!\s*[(\[{]"), "an unfinished place: finish it, or return an error that says what is missing"),
    (concat!(r"\bunimplemented", r"!\s*[(\[{]"), "an unfinished place: finish it, or return an error that says so"),
    (concat!(r"\bFIX", r"ME\b"), "an unfinished place: finish it"),
    (concat!(r"\bX", r"XX\b"), "an unfinished place: finish it"),
    (concat!(r"(?i)\bissue ", r"#?[0-9]"), "say what the reason is; a reader has no tracker at hand"),
    (concat!(r"(?i)\bissue ", r"#"), "say what the reason is; a reader has no tracker at hand"),
    (concat!(r"(?i)\b(work|coding|developer'?s'?) ", r"session\b"), "the repository speaks of Orbit alone"),
    (concat!(r"(?m)(^|[^\w.~})/-])/(work|root|farm)", r"/"), "a path of one machine"),
    (
        concat!(r"(index|static)\.crates", r"\.io|pypi", r"\.org|pythonhosted", r"\.org|registry\.npmjs", r"\.org"),
        "a registry's host: the tools know where to ask",
    ),
];

/// Generated lock files, which must name their registry.
const EXEMPT: &[&str] = &["Cargo.lock"];

static PATTERNS: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    // Skip a pattern that does not compile. A test in this file checks that all patterns compile.
    BANNED.iter().filter_map(|(pattern, why)| Some((Regex::new(pattern).ok()?, *why))).collect()
});

/// Finds banned patterns in all files.
#[must_use]
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut found = Vec::new();
    for (path, text) in tree.files().filter(|(path, _)| !EXEMPT.contains(path)) {
        for (index, line) in text.lines().enumerate() {
            let mut hits = PATTERNS.iter().filter_map(|(pattern, why)| Some((pattern.find(line)?, why)));
            if let Some((word, why)) = hits.next() {
                found.push(Finding::at("words", path, index + 1, format!("`{}`: {why}", word.as_str().trim())));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_banned_word_is_reported() {
        assert_eq!(PATTERNS.len(), BANNED.len(), "a pattern does not compile");
        let offenders = [
            concat!("    todo", "!()"),
            concat!("    unimplemented", "!(\"later\")"),
            concat!("// FIX", "ME: later"),
            concat!("// X", "XX"),
            concat!("see issue ", "#12"),
            concat!("as Issue ", "3 asks"),
            concat!("in this work ", "session"),
            concat!("cd /wo", "rk/main"),
            concat!("\"/ro", "ot/x\""),
            concat!("https://pypi", ".org/simple"),
        ];
        for text in offenders {
            assert_eq!(check(&Tree::of(&[("a.md", text)])).len(), 1, "{text}");
        }
    }

    #[test]
    fn ordinary_words_that_resemble_banned_ones_are_accepted() {
        let fine = "a worker session resumes; docs/work/a.md; an issue of trust; \"$dir/work/\"; xxxXXXX";
        assert_eq!(check(&Tree::of(&[("a.md", fine)])), []);
    }
}
