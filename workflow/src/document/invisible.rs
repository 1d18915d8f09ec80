//! Finds the invisible character that makes a source invalid.
//!
//! Text copied from a web page or a chat often has no-break or zero-width spaces. Parsers take them for content and
//! then report an unrelated error, often on another line. Such characters are valid in strings and comments, so a
//! character is blamed only if the error goes away without it.

use std::fmt;

use super::fault::{Fault, Faults};
use super::marked::SourcePosition;

/// An invisible character and its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvisibleCharacter {
    character: char,
    /// Byte offset in the source.
    offset: usize,
    line: u32,
    column: u32,
}

impl InvisibleCharacter {
    fn message(&self) -> String {
        let (code, name) = (u32::from(self.character), name(self.character).unwrap_or_default());
        let remedy = if self.character.is_whitespace() { "replace it with an ordinary space" } else { "delete it" };
        format!("invisible character U+{code:04X} ({name}); {remedy}")
    }
}

impl fmt::Display for InvisibleCharacter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.line, self.column, self.message())
    }
}

/// The name of a character that looks like a space or like nothing.
fn name(character: char) -> Option<&'static str> {
    Some(match character {
        '\u{a0}' => "no-break space",
        '\u{202f}' => "narrow no-break space",
        '\u{3000}' => "ideographic space",
        '\u{ad}' => "soft hyphen",
        '\u{200b}' => "zero-width space",
        '\u{200c}' => "zero-width non-joiner",
        '\u{200d}' => "zero-width joiner",
        '\u{2060}' => "word joiner",
        '\u{feff}' => "byte order mark",
        '\u{85}' | '\u{2028}' | '\u{2029}' => "Unicode line separator",
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => "direction mark",
        '\u{34f}' | '\u{180e}' | '\u{2061}'..='\u{2064}' | '\u{fe00}'..='\u{fe0f}' => "formatting character",
        '\u{7f}'..='\u{9f}' => "control character",
        _ if character.is_whitespace() && !character.is_ascii() => "Unicode space",
        _ => return None,
    })
}

/// All invisible characters of a source in order, except a leading byte order mark.
fn find_all(source: &str) -> Vec<InvisibleCharacter> {
    let (mut found, mut line, mut column) = (Vec::new(), 1_u32, 1_u32);
    for (offset, character) in source.char_indices().filter(|first| *first != (0, '\u{feff}')) {
        if name(character).is_some() {
            found.push(InvisibleCharacter { character, offset, line, column });
        }
        (line, column) = if character == '\n' { (line.saturating_add(1), 1) } else { (line, column.saturating_add(1)) };
    }
    found
}

/// The source with these characters replaced by a space, or removed if they have no width.
fn repair(source: &str, characters: &[InvisibleCharacter]) -> String {
    let (mut repaired, mut from) = (String::with_capacity(source.len()), 0);
    for InvisibleCharacter { character, offset, .. } in characters {
        repaired.push_str(&source[from..*offset]);
        repaired.extend(character.is_whitespace().then_some(' '));
        from = offset + character.len_utf8();
    }
    repaired + &source[from..]
}

/// Finds the invisible character that makes `parse` fail, if any. The search is a bisection, so it calls `parse`
/// several times.
pub fn invisible_cause<E: PartialEq>(
    source: &str,
    parse: impl Fn(&str) -> Result<(), E>,
) -> Option<InvisibleCharacter> {
    let (all, failure) = (find_all(source), Err(parse(source).err()?));
    let indices: Vec<_> = (0..all.len()).collect();
    all.get(indices.partition_point(|&last| parse(&repair(source, &all[..=last])) == failure)).copied()
}

/// Runs `parse`. If an invisible character causes a fault, the fault is replaced with one that names the character.
///
/// To bound the time for hostile sources, this parses at most twice and blames the character nearest to each fault.
pub(crate) fn naming_invisible<T>(source: &str, parse: impl Fn(&str) -> Result<T, Faults>) -> Result<T, Faults> {
    let faults = match parse(source) {
        Err(faults) if source.len() <= super::SOURCE_BYTES_MAX => faults,
        result => return result,
    };
    let all = find_all(source);
    if all.is_empty() {
        return Err(faults);
    }
    let remaining = parse(&repair(source, &all)).err();
    // Compare faults by line and message only, because removing invisible characters shifts the columns.
    let remains = |fault: &Fault| {
        let mut remaining = remaining.iter().flat_map(Faults::list);
        remaining.any(|other| other.line == fault.line && other.message == fault.message)
    };
    Err(faults.map(|fault| match nearest(&all, &fault).filter(|_| !remains(&fault)) {
        Some(cause) => Fault::new(SourcePosition { line: cause.line, column: cause.column }, "", cause.message()),
        None => fault,
    }))
}

fn nearest<'a>(all: &'a [InvisibleCharacter], fault: &Fault) -> Option<&'a InvisibleCharacter> {
    let next = all.partition_point(|found| (found.line, found.column) < (fault.line, fault.column));
    let neighbours = all[next.saturating_sub(1)..].iter().take(2);
    neighbours.min_by_key(|found| (found.line.abs_diff(fault.line), found.column.abs_diff(fault.column)))
}

#[cfg(test)]
mod tests {
    use super::invisible_cause;
    use crate::document::{Format, compile, yaml_payload};

    const DOCUMENT: &str = "name: nap\nversion: 1.0.0\nsteps:\n  - id: a\n    sleep: 1h\n";

    fn faults(source: &str) -> String {
        compile(source, Format::Yaml).unwrap_err().to_string()
    }

    #[test]
    fn invisible_character_that_causes_an_error_is_named_with_its_position() {
        let space = "invisible character U+00A0 (no-break space); replace it with an ordinary space";
        for (from, to, expected) in [
            ("version: ", "version:\u{a0}", format!("2:9: {space}")),
            ("    sleep", "\u{a0}   sleep", format!("5:1: {space}")),
            ("1h", "1h\u{a0}", format!("5:14: {space}")),
            ("steps", "ste\u{200b}ps", "3:4: invisible character U+200B (zero-width space); delete it".to_owned()),
        ] {
            assert_eq!(faults(&DOCUMENT.replace(from, to)), expected);
        }
        assert_eq!(yaml_payload("a: 1\nb:\u{a0}2\n").unwrap_err().to_string(), format!("2:3: {space}"));
    }

    #[test]
    fn harmless_invisible_character_is_not_reported_as_the_cause_of_an_error() {
        let described = |text: &str| format!("description: {text}\n{DOCUMENT}");
        assert!(compile(&described("10\u{a0}km"), Format::Yaml).is_ok());
        let misspelt = |text: &str| faults(&described(text).replace("sleep", "slep"));
        assert_eq!(misspelt("10\u{a0}km"), misspelt("10 km"));
        let unknown_fields: String = (0..150).map(|number| format!("field{number}: 1\n")).collect();
        let very_faulty = |text: &str| faults(&(described(text) + &unknown_fields));
        assert_eq!(very_faulty("10\u{a0}km"), very_faulty("10 km"));
        assert!(faults(&described("10\u{a0}km").replace("1h", "1h\u{a0}")).starts_with("6:14: invisible"));
    }

    #[test]
    fn bisection_finds_the_invisible_character_that_causes_the_error_among_harmless_ones() {
        let parse = |text: &str| serde_json::from_str::<Vec<String>>(text).map(drop).map_err(|error| error.line());
        let cause = invisible_cause("[\"a\u{a0}\",\n\u{200b}\"b\", \"\u{a0}\"]", parse).unwrap();
        assert_eq!(cause.to_string(), "line 2, column 1: invisible character U+200B (zero-width space); delete it");
        assert_eq!(invisible_cause("[\"a\u{a0}\" \"b\"]", parse), None);
        assert_eq!(invisible_cause("[\"a\u{a0}\"]", parse), None);
    }
}
