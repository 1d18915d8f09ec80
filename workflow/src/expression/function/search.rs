//! Searching and replacing with regular expressions: Kubernetes' `find` and `findAll`, and CEL's regex library.

use regex::{Captures, Regex};

use super::pattern::COST_PER_BYTE;
use super::{limit_in, text_in};
use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::value::Value;

/// Each search may read the whole rest of the text to find a short match. So each pays for that rest again, at one
/// byte for this many.
const BYTES_PER_RESCAN_COST: usize = 4;

pub(in crate::expression) struct SearchArguments<'a> {
    pub name: &'a str,
    pub regex: &'a Regex,
    /// The text, then the arguments after the pattern.
    pub values: &'a [Value],
}

/// The result of a search function.
pub(in crate::expression) enum Found {
    Value(Value),
    Optional(Option<Value>),
}

impl<'a> SearchArguments<'a> {
    fn text(&self) -> Result<&'a str, EvalError> {
        text_in(self.values, 0, self.name)
    }

    /// Visits the first `limit` matches.
    fn each_match(
        &self,
        limit: usize,
        meter: &mut Meter,
        mut visit: impl FnMut(&Captures<'a>, &mut Meter) -> Result<(), EvalError>,
    ) -> Result<(), EvalError> {
        let text = self.text()?;
        meter.bytes(text.len().saturating_mul(COST_PER_BYTE))?;
        for captures in self.regex.captures_iter(text).take(limit) {
            meter.steps(captures.len() as u64)?;
            meter.bytes((text.len() - captures.get_match().end()) / BYTES_PER_RESCAN_COST)?;
            visit(&captures, meter)?;
        }
        Ok(())
    }

    /// One group of the first `limit` matches. Group 0 is the whole match; another is left out if it is empty.
    fn groups(&self, group: usize, limit: usize, meter: &mut Meter) -> Result<Vec<Value>, EvalError> {
        let mut found = Vec::new();
        self.each_match(limit, meter, |captures, _| {
            found.extend(
                captures.get(group).filter(|part| group == 0 || !part.is_empty()).map(|part| part.as_str().into()),
            );
            Ok(())
        })?;
        Ok(found)
    }

    /// The group to extract: the only one, or else the whole match.
    fn extracted_group(&self) -> Result<usize, EvalError> {
        match self.regex.captures_len() - 1 {
            groups @ (0 | 1) => Ok(groups),
            _ => Err(EvalError::new(format!("{}() needs a pattern with at most one capturing group", self.name))),
        }
    }
}

/// The first match, or an empty string.
pub(super) fn find(arguments: &SearchArguments<'_>, meter: &mut Meter) -> Result<Found, EvalError> {
    Ok(Found::Value(arguments.groups(0, 1, meter)?.pop().unwrap_or_else(|| Value::from(""))))
}

pub(super) fn find_all(arguments: &SearchArguments<'_>, meter: &mut Meter) -> Result<Found, EvalError> {
    let limit = limit_in(arguments.values, 1, arguments.name)?;
    Ok(Found::Value(arguments.groups(0, limit, meter)?.into()))
}

pub(super) fn extract(arguments: &SearchArguments<'_>, meter: &mut Meter) -> Result<Found, EvalError> {
    Ok(Found::Optional(arguments.groups(arguments.extracted_group()?, 1, meter)?.pop()))
}

pub(super) fn extract_all(arguments: &SearchArguments<'_>, meter: &mut Meter) -> Result<Found, EvalError> {
    Ok(Found::Value(arguments.groups(arguments.extracted_group()?, usize::MAX, meter)?.into()))
}

pub(super) fn replace(arguments: &SearchArguments<'_>, meter: &mut Meter) -> Result<Found, EvalError> {
    let (text, replacement) = (arguments.text()?, text_in(arguments.values, 1, arguments.name)?);
    let limit = limit_in(arguments.values, 2, arguments.name)?;
    let (mut result, mut copied) = (String::new(), 0);
    arguments.each_match(limit, meter, |captures, meter| {
        meter.append(&mut result, &text[copied..captures.get_match().start()])?;
        copied = captures.get_match().end();
        expand(&mut result, replacement, captures, meter)
    })?;
    meter.append(&mut result, &text[copied..])?;
    Ok(Found::Value(result.into()))
}

/// Appends a replacement, in which `\0` to `\9` stand for groups and `\\` for a backslash.
fn expand(result: &mut String, replacement: &str, captures: &Captures<'_>, meter: &mut Meter) -> Result<(), EvalError> {
    let mut rest = replacement;
    while let Some((before, after)) = rest.split_once('\\') {
        meter.elements(1)?;
        meter.append(result, before)?;
        let piece = match after.bytes().next() {
            Some(b'\\') => "\\",
            Some(digit @ b'0'..=b'9') if usize::from(digit - b'0') < captures.len() => {
                captures.get(usize::from(digit - b'0')).map_or("", |group| group.as_str())
            }
            _ => {
                return Err(EvalError::new(
                    "regex.replace(): a backslash must precede a group's number or a backslash",
                ));
            }
        };
        meter.append(result, piece)?;
        rest = &after[1..];
    }
    meter.append(result, rest)
}
