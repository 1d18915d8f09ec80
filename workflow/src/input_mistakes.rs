//! Recognises common mistakes in times and ids, so that every interface names them alike.

/// Unix times in seconds from 2001 to 5138. As milliseconds, they would lie between 1970 and 1973.
const UNIX_SECONDS: std::ops::RangeInclusive<u64> = 1_000_000_000..=100_000_000_000;

/// The message for a time in milliseconds that is probably one in seconds.
pub(crate) fn seconds_mistake(field: &str, ms: u64) -> Option<String> {
    UNIX_SECONDS.contains(&ms).then(|| {
        format!(
            "`{field}` is {ms}, which looks like Unix seconds, but is read as milliseconds since 1970; write {ms}000"
        )
    })
}

/// The message for a time in milliseconds that is probably in another unit, or a date without separators.
#[must_use]
pub fn time_mistake(field: &str, ms: u64) -> Option<String> {
    // The years from 2004 to 2100. Round numbers and maxima stay valid, because they stand for "no limit".
    let is_recent = |per_second: u64| (1_100_000_000..4_100_000_000).contains(&(ms / per_second));
    let is_date = |number: u64| {
        (1970..=2100).contains(&(number / 10_000))
            && (1..=12).contains(&(number / 100 % 100))
            && (1..=31).contains(&(number % 100))
    };
    let form = match () {
        () if is_recent(1_000_000) => "Unix microseconds",
        () if is_recent(1_000_000_000) => "Unix nanoseconds",
        () if is_date(ms) || is_date(ms / 1_000_000) => "a date",
        () => return seconds_mistake(field, ms),
    };
    Some(format!("`{field}` is {ms}, which looks like {form}, but is read as milliseconds since 1970"))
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
