//! Design decisions are cited by number, so each decision needs a unique number.

use std::collections::BTreeMap;

use crate::{Finding, tree::Tree};

const FOLDER: &str = "docs/decisions/";
/// Pages in the decisions folder that are not decisions.
const ABOUT: &[&str] = &["README.md", "template.md"];

/// Finds pages without decisions, and duplicate numbers.
#[must_use]
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut taken: BTreeMap<&str, &str> = BTreeMap::new();
    for (path, text) in tree.files() {
        if path.strip_prefix(FOLDER).is_none_or(|name| ABOUT.contains(&name)) {
            continue;
        }
        let numbers: Vec<_> = text.lines().filter_map(decision_number).collect();
        if numbers.is_empty() {
            found.push(Finding::about("decisions", path, "has no heading like `## 0001: What was decided`"));
        }
        for number in numbers {
            if let Some(first) = taken.insert(number, path) {
                found.push(Finding::about("decisions", path, format!("repeats the number {number} of {first}")));
            }
        }
    }
    found
}

fn decision_number(line: &str) -> Option<&str> {
    let (number, _) = line.strip_prefix("## ")?.split_once(':')?;
    (number.len() == 4 && number.bytes().all(|byte| byte.is_ascii_digit())).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_and_missing_numbers_are_reported() {
        let found = check(&Tree::of(&[
            ("docs/decisions/0001-a.md", "## 0001: A"),
            ("docs/decisions/0001-b.md", "## 0003: B\n## 0001: C"),
            ("docs/decisions/0002-c.md", "## 0002: D"),
            ("docs/decisions/later.md", ""),
            ("docs/decisions/template.md", ""),
        ]));
        let places: Vec<_> = found.iter().map(|f| f.path.as_str()).collect();
        assert_eq!(places, ["docs/decisions/0001-b.md", "docs/decisions/later.md"]);
    }
}
