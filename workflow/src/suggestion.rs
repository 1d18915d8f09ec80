//! Suggests the name that a misspelling stands for.

/// Maximum edit distance of a suggestion.
const EDITS_MAX: usize = 3;

/// Maximum number of known names that one misspelled name is compared with. Only names of a similar length count.
const CANDIDATES_MAX: usize = 2_000;

/// The closest name in `known`, if `written` looks like a misspelling of it.
pub fn nearest<'a>(written: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // Make no suggestion for a name longer than any valid name.
    if written.len() > 128 {
        return None;
    }
    let length = written.chars().count();
    let allowed = (length / 3).clamp(1, EDITS_MAX);
    known
        .into_iter()
        .filter(|name| *name != written && name.len() <= 128)
        .filter(|name| name.chars().count().abs_diff(length) <= allowed)
        .take(CANDIDATES_MAX)
        .map(|name| (distance(written, name), name))
        .filter(|(far, name)| *far <= allowed && *far < name.chars().count())
        .min()
        .map(|(_, name)| name)
}

/// The optimal string alignment distance, ignoring case. Only results up to [`EDITS_MAX`] are exact.
///
/// Ignoring larger distances keeps the running time linear. `strsim::osa_distance` is quadratic, which is too slow for
/// the two million comparisons that one document can cause.
fn distance(a: &str, b: &str) -> usize {
    let a: Vec<char> = a.to_lowercase().chars().collect();
    let b: Vec<char> = b.to_lowercase().chars().collect();
    let far = EDITS_MAX + 1;
    let mut last: Vec<usize> = (0..=b.len()).collect();
    let mut before = last.clone();
    let mut row = last.clone();
    for i in 1..=a.len() {
        let first = i.saturating_sub(far).min(b.len());
        row[first] = if first == 0 { i } else { far };
        for j in first + 1..=b.len().min(i + EDITS_MAX) {
            let replaced = last[j - 1] + usize::from(a[i - 1] != b[j - 1]);
            let mut best = replaced.min(last[j] + 1).min(row[j - 1] + 1);
            if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                best = best.min(before[j - 2] + 1);
            }
            row[j] = best;
        }
        (before, last, row) = (last, row, before);
    }
    last[b.len()]
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{EDITS_MAX, distance, nearest};

    proptest! {
        #[test]
        fn bounded_distance_agrees_with_strsim(a in "[abä]{0,9}", b in "[abä]{0,9}") {
            prop_assume!(a.chars().count().abs_diff(b.chars().count()) <= EDITS_MAX);
            prop_assert_eq!(distance(&a, &b).min(EDITS_MAX + 1), strsim::osa_distance(&a, &b).min(EDITS_MAX + 1));
        }
    }

    #[test]
    fn only_misspellings_get_a_suggestion() {
        let known = ["compensate", "retry", "timeout", "id"];
        assert_eq!(nearest("compenstae", known), Some("compensate"));
        assert_eq!(nearest("Retry", known), Some("retry"));
        assert_eq!(nearest("time_out", known), Some("timeout"));
        assert_eq!(nearest("colour", known), None);
        assert_eq!(nearest("x", known), None);
    }
}
