//! Recognises common mistakes in times and ids, so that every interface names them alike.

/// Unix times in seconds from 2001 to 5138. As milliseconds, they would lie between 1970 and 1973.
const UNIX_SECONDS: std::ops::RangeInclusive<u64> = 1_000_000_000..=100_000_000_000;

/// The message for a time in milliseconds that is probably one in seconds.
#[must_use]
pub fn seconds_mistake(field: &str, ms: u64) -> Option<String> {
    UNIX_SECONDS.contains(&ms).then(|| {
        format!(
            "`{field}` is {ms}, which looks like Unix seconds, but is read as milliseconds since 1970; write {ms}000"
        )
    })
}

/// The end of a message about an invalid id or name. It shows the first character that no id may have.
#[must_use]
pub fn invalid_character(id: &str) -> String {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.:".contains(letter);
    let Some((index, letter)) = id.chars().enumerate().find(|(_, letter)| !is_allowed(*letter)) else {
        return String::new();
    };
    let name = match letter {
        '\r' => " (a carriage return, as in a file with Windows line ends)",
        '\n' => " (a line end)",
        ' ' => " (a space)",
        '\u{feff}' => " (a byte order mark)",
        _ => "",
    };
    format!("; character {} is '{}'{name}", index + 1, letter.escape_default())
}
