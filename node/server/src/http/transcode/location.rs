//! The position of a value in a request. It is formatted only when an error is reported.

use std::fmt;

#[derive(Clone, Copy)]
pub(super) enum Step<'a> {
    Key(&'a str),
    Index(usize),
}

/// Displays as `steps[1]` or `filter.status`.
#[derive(Clone, Copy)]
pub(super) struct Location<'a> {
    last: Option<(&'a Location<'a>, Step<'a>)>,
    pub(super) depth: usize,
}

impl<'a> Location<'a> {
    pub(super) const ROOT: Self = Self { last: None, depth: 0 };

    pub(super) fn child(&'a self, step: Step<'a>) -> Self {
        Self { last: Some((self, step)), depth: self.depth + 1 }
    }
}

impl fmt::Display for Location<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.last {
            None => Ok(()),
            Some((parent, Step::Key(key))) if parent.depth == 0 => f.write_str(key),
            Some((parent, Step::Key(key))) => write!(f, "{parent}.{key}"),
            Some((parent, Step::Index(index))) => write!(f, "{parent}[{index}]"),
        }
    }
}
