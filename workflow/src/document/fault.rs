//! Errors and warnings of a document, and suggestions for misspelled names.

use std::fmt;

use serde::Serialize;

use super::marked::SourcePosition;

/// Maximum faults reported. Further ones are only counted, which bounds the response.
pub const FAULTS_MAX: usize = 100;

/// Maximum number of faults collected before they are sorted. It exceeds [`FAULTS_MAX`] because the checks do not find
/// faults in source order.
const KEPT_MAX: usize = 10 * FAULTS_MAX;

/// Maximum characters of one path or message.
pub(super) const TEXT_MAX: usize = 1_000;

/// One error in a document, as `details.faults` of the API shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Fault {
    /// A description for the author.
    pub message: String,
    /// Line number, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
    /// JSON pointer (RFC 6901) inside the document, `""` for the document itself.
    pub path: String,
    /// The name that was probably meant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suggestion: Option<String>,
}

impl Fault {
    pub(super) fn new(place: SourcePosition, path: impl Into<String>, message: impl Into<String>) -> Fault {
        let (message, path) = (bounded(message.into()), bounded(path.into()));
        Fault { message, line: place.line, column: place.column, path, suggestion: None }
    }

    pub(crate) fn suggest(mut self, suggestion: Option<impl Into<String>>) -> Fault {
        self.suggestion = suggestion.map(Into::into);
        self
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: ", self.line, self.column)?;
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)?;
        match &self.suggestion {
            Some(name) => write!(f, " (did you mean `{name}`?)"),
            None => Ok(()),
        }
    }
}

/// Collects the faults of a document.
#[derive(Debug, Default)]
pub(crate) struct FaultCollector {
    list: Vec<Fault>,
    /// The number of faults that did not fit.
    more: usize,
}

impl FaultCollector {
    pub(crate) fn push(&mut self, fault: Fault) {
        if self.is_full() {
            self.more += 1;
        } else {
            self.list.push(fault);
        }
    }

    pub(crate) fn append(&mut self, found: FaultCollector) {
        self.more += found.more;
        found.list.into_iter().for_each(|fault| self.push(fault));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// The number of faults kept.
    pub(crate) fn len(&self) -> usize {
        self.list.len()
    }

    /// True if further faults are only counted, so callers need not compute their details.
    pub(crate) fn is_full(&self) -> bool {
        self.list.len() >= KEPT_MAX
    }
}

impl From<Fault> for FaultCollector {
    fn from(fault: Fault) -> FaultCollector {
        FaultCollector { list: vec![fault], more: 0 }
    }
}

/// Truncates a text to [`TEXT_MAX`] characters.
fn bounded(text: String) -> String {
    match text.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// The faults of a rejected source, in source order. There is at least one. Displays one line per fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Faults {
    list: Vec<Fault>,
}

impl Faults {
    /// Sorts the collected faults and keeps the first [`FAULTS_MAX`]. Returns `None` if there are no faults.
    pub(crate) fn of(FaultCollector { mut list, more }: FaultCollector) -> Option<Faults> {
        if list.is_empty() {
            return None;
        }
        list.sort_by_key(|fault| (fault.line, fault.column));
        list.dedup();
        if list.len() > FAULTS_MAX {
            let more = list.len() - FAULTS_MAX + more;
            let place = SourcePosition { line: list[FAULTS_MAX].line, column: list[FAULTS_MAX].column };
            list.truncate(FAULTS_MAX);
            list.push(Fault::new(place, "", format!("{more} more errors from here on")));
        }
        Some(Faults { list })
    }

    /// The faults in the order of the source.
    #[must_use]
    pub fn list(&self) -> &[Fault] {
        &self.list
    }

    /// Replaces each fault, keeping the list sorted and free of duplicates.
    pub(super) fn map(self, replace: impl FnMut(Fault) -> Fault) -> Faults {
        let mut list: Vec<_> = self.list.into_iter().map(replace).collect();
        list.sort_by_key(|fault| (fault.line, fault.column));
        list.dedup();
        Faults { list }
    }
}

impl From<Fault> for Faults {
    fn from(fault: Fault) -> Faults {
        Faults { list: vec![fault] }
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, fault) in self.list.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{fault}")?;
        }
        Ok(())
    }
}

impl std::error::Error for Faults {}

/// A construct that is valid but probably a mistake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Warning {
    /// A description for the author.
    pub message: String,
    /// Line number, from 1. It is 0 if the source is not available.
    pub line: u32,
    /// Column, from 1. It is 0 if the source is not available.
    pub column: u32,
    /// JSON pointer (RFC 6901) inside the document.
    pub path: String,
}

impl Warning {
    pub(super) fn new(place: SourcePosition, path: impl Into<String>, message: impl Into<String>) -> Warning {
        let (message, path) = (bounded(message.into()), bounded(path.into()));
        Warning { message, line: place.line, column: place.column, path }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}: {}", self.line, self.column, self.path, self.message)
    }
}
