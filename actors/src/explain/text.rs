//! Text formatting helpers for explanations.

use workflow::event::TaskError;

/// Maximum length of a user's text in a summary or a sentence.
const TEXT_BYTES_MAX: usize = 200;
/// Maximum length of a divergence, whose message ends with the repair.
const DIVERGENCE_BYTES_MAX: usize = 1_000;

/// The beginning of a text, on one line.
pub(super) fn shorten(text: &str) -> String {
    shorten_to(text, TEXT_BYTES_MAX)
}

fn shorten_to(text: &str, bytes_max: usize) -> String {
    let end = text.floor_char_boundary(bytes_max);
    let line = text[..end].replace(char::is_control, " ");
    format!("{}{}", line.trim(), if end < text.len() { "…" } else { "" })
}

/// A user's text in parentheses after a space, or nothing if it is empty.
pub(super) fn aside(text: &str) -> String {
    let text = shorten(text);
    if text.is_empty() { text } else { format!(" ({})", text.trim_end_matches('.')) }
}

/// ` with CODE (message)`, or nothing.
pub(super) fn with_error(error: Option<&TaskError>) -> String {
    match error {
        Some(TaskError { code, message, .. }) if matches!(&**code, "FUNCTION_DIVERGED" | "FUNCTION_INVALID") => {
            format!(" with {code} ({})", shorten_to(message, DIVERGENCE_BYTES_MAX))
        }
        Some(error) => format!(" with {}{}", error.code, aside(&error.message)),
        None => String::new(),
    }
}

/// Makes a sentence of a clause that begins with an English word.
pub(super) fn sentence(clause: &str) -> String {
    let mut text = format!("{clause}.");
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

/// The inverse of [`sentence`].
pub(super) fn clause(sentence: &str) -> String {
    let mut text = sentence.strip_suffix('.').unwrap_or(sentence).to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_lowercase();
    }
    text
}

/// A number with thousands separators.
pub(super) fn number(count: u64) -> String {
    if count < 1_000 { count.to_string() } else { format!("{},{:03}", number(count / 1_000), count % 1_000) }
}

/// A number with its noun: `1 unit`, `2 units`.
pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", number(count), if count == 1 { "" } else { "s" })
}

/// A duration, rounded to the largest unit that it contains at least twice.
pub(crate) fn duration(ms: u64) -> String {
    let units = [("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1_000)];
    let (name, size) = units.into_iter().find(|(_, size)| ms >= 2 * size).unwrap_or(("second", 1_000));
    if ms < size { format!("{ms} ms") } else { counted(ms.saturating_add(size / 2) / size, name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_rounded_to_one_unit() {
        let texts = [0, 1_000, 90_000, 3_599_000, 604_799_000, u64::MAX].map(duration);
        assert_eq!(texts, ["0 ms", "1 second", "90 seconds", "60 minutes", "7 days", "213,503,982,334 days"]);
    }

    #[test]
    fn long_text_is_cut_between_characters_and_put_on_one_line() {
        assert_eq!(shorten(&"€".repeat(100)), format!("{}…", "€".repeat(66)));
        assert_eq!(aside("no\nfunds.\n"), " (no funds)");
        assert_eq!(aside("\n"), "");
    }
}
