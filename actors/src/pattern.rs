//! Name patterns, in which `*` matches any characters.

/// True if the name matches the pattern.
#[must_use]
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let (Some(first), Some(last)) = (parts.next(), parts.next_back()) else { return pattern == name };
    let middle = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    middle.and_then(|middle| parts.try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    fn reference(pattern: &[char], name: &[char]) -> bool {
        match pattern.split_first() {
            None => name.is_empty(),
            Some(('*', rest)) => (0..=name.len()).any(|skipped| reference(rest, &name[skipped..])),
            Some((first, rest)) => name.first() == Some(first) && reference(rest, &name[1..]),
        }
    }

    #[test]
    fn all_short_patterns_agree_with_a_backtracking_matcher() {
        let word =
            |length, number: usize| (0..length).map(|at| ['a', 'é', '*'][number / 3_usize.pow(at) % 3]).collect();
        let words: Vec<Vec<char>> =
            (0..=5).flat_map(|length| (0..3_usize.pow(length)).map(move |n| word(length, n))).collect();
        for pattern in &words {
            for name in &words {
                let found = super::matches_pattern(&String::from_iter(pattern), &String::from_iter(name));
                assert_eq!(found, reference(pattern, name), "{pattern:?} {name:?}");
            }
        }
    }
}
