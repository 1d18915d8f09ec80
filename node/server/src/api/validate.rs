//! Validates requests before the engine sees them. A number above its limit is lowered to the limit. Other invalid
//! values are refused.

use std::time::Duration;

use orbit_actors::api::{ListExecutions, Register, SIGNAL_NAME_BYTES_MAX, StartExecution};
use orbit_actors::internal::ANY_ATTRIBUTE;
use orbit_actors::internal::SCHEDULE_ATTRIBUTE;
use workflow::event::is_own_code;
use workflow::internal::{invalid_character, time_mistake};
use workflow::value::Payload;

use crate::error::{Code, Error, Result};

/// Longest execution id that a caller may choose.
const ID_CHARS_MAX: usize = 200;
/// Maximum length of a child execution's id, which Orbit generates.
const DERIVED_ID_CHARS_MAX: usize = 1_000;
/// Longest name, code, key or version.
pub(super) const NAME_BYTES_MAX: usize = 256;
/// Longest token, cursor or session.
const OPAQUE_BYTES_MAX: usize = 2_048;
/// Longest free text.
pub(super) const TEXT_BYTES_MAX: usize = 16 << 10;
/// Maximum number of task versions in a worker's registration.
const CONTRACTS_MAX: usize = 1_000;
/// Maximum number of step keys that one request may name.
const STEPS_MAX: usize = 10_000;
/// Maximum number of attributes in a filter.
const ATTRIBUTES_MAX: usize = 16;
/// Maximum length of an attribute name (language rule L2).
const ATTRIBUTE_BYTES_MAX: usize = 64;
/// Maximum number of task tokens that a worker may list.
const TOKENS_MAX: usize = 20_000;

/// The default and the maximum of a number in a request. A larger number is capped.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    pub(super) default: u64,
    pub(super) max: u64,
}

impl Bounds {
    /// Applies the default and the maximum to a page size or another count. Refuses 0.
    pub(super) fn count(self, field: &str, requested: Option<u64>) -> Result<u64> {
        match requested {
            Some(0) => refused(format!("`{field}` is 0; it must be at least 1")),
            _ => Ok(requested.unwrap_or(self.default).min(self.max)),
        }
    }

    pub(super) fn duration(self, requested_ms: Option<u64>) -> Duration {
        Duration::from_millis(requested_ms.unwrap_or(self.default).min(self.max))
    }
}

pub(super) fn refused<T>(message: impl Into<String>) -> Result<T> {
    Err(Error::invalid(message))
}

fn is_id(id: &str, chars_max: usize) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
    !id.is_empty() && id.len() <= chars_max && id.bytes().all(fits) && !id.bytes().all(|byte| byte == b'.')
}

/// Validates the id of a new execution.
pub(super) fn new_id(id: &str) -> Result<()> {
    if is_id(id, ID_CHARS_MAX) {
        return Ok(());
    }
    let message =
        format!("an execution id must have 1 to {ID_CHARS_MAX} characters of A-Z a-z 0-9 - _ . : and not only dots");
    Err(Error::new(Code::InvalidExecutionId, message + &invalid_character(id)))
}

/// Refuses a time that is probably not in milliseconds. A request that changes something must not misread it.
pub(super) fn time(field: &str, ms: u64) -> Result<u64> {
    time_mistake(field, ms).map_or(Ok(ms), refused)
}

/// Parses the time of a request that changes something. Only a number can have the wrong unit.
pub(super) fn time_text(field: &str, text: &str) -> Result<u64> {
    let ms = super::filter::time_ms(field, text)?;
    if text.parse::<u64>().is_ok() { time(field, ms) } else { Ok(ms) }
}

/// Validates the id of an existing execution. The length limit is higher than for new ids, because generated child ids
/// can be longer.
pub(super) fn known_id(id: &str) -> Result<()> {
    if is_id(id, DERIVED_ID_CHARS_MAX) { Ok(()) } else { new_id(id) }
}

/// Validates the id of a batch. A malformed id is reported as not found.
pub(super) fn batch_id(id: &str) -> Result<()> {
    if is_id(id, ID_CHARS_MAX) {
        return Ok(());
    }
    Err(Error::new(Code::NotFound, format!("there is no batch {id:?}; check the id")))
}

/// Validates a name, code, key or version.
pub(super) fn name(field: &str, text: &str) -> Result<()> {
    name_of(field, text, NAME_BYTES_MAX)
}

/// Validates the name of a signal or query, or a `dedup_id`. These have a lower length limit than other names, because
/// they become row keys.
pub(super) fn signal(field: &str, text: &str) -> Result<()> {
    name_of(field, text, SIGNAL_NAME_BYTES_MAX)
}

fn name_of(field: &str, text: &str, bytes_max: usize) -> Result<()> {
    if text.trim().is_empty() {
        return refused(format!("`{field}` is empty; a value is required"));
    }
    if text.len() > bytes_max || text.contains(char::is_control) {
        return refused(format!("`{field}` is longer than {bytes_max} bytes or contains control characters"));
    }
    Ok(())
}

/// Validates a token, cursor or session id that a node issued.
pub(super) fn opaque(field: &str, text: &str) -> Result<()> {
    if text.is_empty() {
        return refused(format!("`{field}` is empty; send the value that the node returned"));
    }
    if text.len() > OPAQUE_BYTES_MAX {
        return refused(format!("`{field}` is too long; send the value that the node returned"));
    }
    Ok(())
}

/// Validates free text, such as a reason.
pub(super) fn text(field: &str, text: &str) -> Result<()> {
    if text.len() > TEXT_BYTES_MAX {
        return refused(format!("`{field}` is longer than {TEXT_BYTES_MAX} bytes; shorten it"));
    }
    Ok(())
}

/// Checks that a payload has at most `bytes_max` bytes.
pub(super) fn payload(field: &str, payload: &Payload, bytes_max: usize) -> Result<()> {
    if payload.len() > bytes_max {
        let message = format!(
            "`{field}` has {} bytes, the limit is {bytes_max}; store it elsewhere and pass a link",
            payload.len()
        );
        return Err(Error::new(Code::PayloadTooLarge, message));
    }
    Ok(())
}

/// Validates a start request, except for its input.
pub(super) fn start(request: &StartExecution) -> Result<()> {
    name("workflow", &request.workflow)?;
    for (field, text) in [("version", &request.version), ("fairness_key", &request.fairness_key)] {
        if let Some(text) = text {
            name(field, text)?;
        }
    }
    if let Some(id) = &request.execution_id {
        new_id(id)?;
    }
    if request.priority.is_some_and(|priority| !(1..=5).contains(&priority)) {
        return refused("`priority` must be from 1 (highest) to 5");
    }
    Ok(())
}

/// Validates a list of unit keys. Refuses an empty list, so that a list that is empty by mistake does not select every
/// unit.
pub(super) fn steps(keys: &[String]) -> Result<()> {
    if keys.is_empty() {
        return refused("`steps` is empty; list unit keys, or omit it to redrive all units");
    }
    if keys.len() > STEPS_MAX {
        return refused(format!("`steps` names more than {STEPS_MAX} units; redrive them in several calls"));
    }
    keys.iter().try_for_each(|key| text("steps", key))
}

/// Refuses a field that belongs to another action. Each entry has a field's name, its action, and true if it is set.
pub(super) fn own_fields(action: &str, fields: &[(&str, &str, bool)]) -> Result<()> {
    fields.iter().find(|(_, of, is_set)| *is_set && *of != action).map_or(Ok(()), |(field, of, _)| {
        refused(format!("`{field}` belongs to the action {of}, not to {action}; leave it out"))
    })
}

/// Validates the filter of a list, count or batch.
pub(super) fn filter(request: &ListExecutions) -> Result<()> {
    for (field, text) in [("workflow", &request.workflow), ("version", &request.version)] {
        if let Some(text) = text {
            name(field, text)?;
        }
    }
    attribute_count(request.attributes.len())?;
    request.attributes.iter().try_for_each(|(name, value)| attribute(name, value))?;
    if let Some(cursor) = &request.cursor {
        opaque("cursor", cursor)?;
    }
    Ok(())
}

pub(super) fn attribute_count(count: usize) -> Result<()> {
    if count > ATTRIBUTES_MAX {
        return refused(format!("a filter may have at most {ATTRIBUTES_MAX} attributes"));
    }
    Ok(())
}

pub(super) fn attribute(name: &str, value: &str) -> Result<()> {
    if !is_attribute(name) && ![SCHEDULE_ATTRIBUTE, ANY_ATTRIBUTE].contains(&name) {
        let form = format!("[a-z_][a-z0-9_]{{0,{}}}", ATTRIBUTE_BYTES_MAX - 1);
        return refused(format!("invalid attribute name {name:?}; use attr.NAME with a name of the form {form}"));
    }
    if value.len() > OPAQUE_BYTES_MAX {
        return refused(format!("`attr.{name}` is longer than {OPAQUE_BYTES_MAX} bytes; shorten it"));
    }
    Ok(())
}

/// True if `name` is a valid attribute name. The syntax is the same as for step ids.
fn is_attribute(name: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let starts = name.bytes().next().is_some_and(|first| !first.is_ascii_digit());
    starts && name.len() <= ATTRIBUTE_BYTES_MAX && name.bytes().all(fits)
}

/// Validates the list of tokens that a worker holds.
pub(super) fn tokens(tokens: &[String]) -> Result<()> {
    if tokens.len() > TOKENS_MAX {
        return refused(format!("a worker may list at most {TOKENS_MAX} tokens"));
    }
    tokens.iter().try_for_each(|token| opaque("tokens", token))
}

/// Validates a worker's registration.
pub(super) fn register(request: &Register) -> Result<()> {
    name("worker_id", &request.worker_id)?;
    name("runtime", &request.runtime)?;
    if let Some(sdk) = &request.sdk {
        text("sdk", sdk)?;
    }
    if request.contracts.is_empty() {
        return refused("`contracts` is empty; list at least one task that the worker serves");
    }
    if request.contracts.len() > CONTRACTS_MAX {
        return refused(format!("`contracts` has more than {CONTRACTS_MAX} entries; share them among several workers"));
    }
    for contract in &request.contracts {
        name("task_name", &contract.task_name)?;
        name("contract_version", &contract.contract_version)?;
        if contract.task_name.starts_with("orbit.") {
            let message = format!("`{}` is reserved for built-in tasks; use another name", contract.task_name);
            return Err(Error::new(Code::ReservedTask, message));
        }
    }
    if let Some(session) = &request.worker_session_id {
        opaque("worker_session_id", session)?;
    }
    tokens(&request.tokens)
}

/// Validates the error code in a worker's failure report. It must match `[A-Z][A-Z0-9_]*`, because workflow documents
/// can refer only to codes of that form.
pub(super) fn error_code(code: &str) -> Result<()> {
    name("error_code", code)?;
    let fits = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
    if !code.starts_with(|first: char| first.is_ascii_uppercase()) || !code.bytes().all(fits) {
        return refused(format!("`error_code` is {code:?}; a code must match [A-Z][A-Z0-9_]*, such as CARD_REFUSED"));
    }
    if is_own_code(code) {
        return refused(format!("`{code}` is a reserved error code; use another one"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_refused_if_it_is_too_long_has_special_characters_or_is_only_dots() {
        for id in ["a", "A-Z_0.9:x", "a..b", &"x".repeat(200)] {
            assert_eq!(new_id(id), Ok(()), "{id}");
        }
        for id in ["", ".", "..", "...", "a/b", "a b", "ä", "a\0", &"x".repeat(201)] {
            assert_eq!(new_id(id).unwrap_err().code, Code::InvalidExecutionId, "{id}");
        }
        assert_eq!(known_id(&"x".repeat(1_000)), Ok(()), "the id of a child");
        assert!(known_id(&"x".repeat(1_001)).is_err());
        assert!(known_id("..").is_err());
    }

    #[test]
    fn attribute_names_have_the_syntax_of_step_ids() {
        let named = |name: &str, value: &str| {
            let attributes = [(name.to_owned(), value.to_owned())].into();
            filter(&ListExecutions { attributes, ..ListExecutions::default() })
        };
        for name in ["a", "_", "customer_id", "a1", &"x".repeat(64)] {
            assert_eq!(named(name, ""), Ok(()), "{name}");
        }
        for name in ["", "A", "1a", "a-b", "a.b", "ä", &"x".repeat(65)] {
            assert_eq!(named(name, "v").unwrap_err().code, Code::InvalidRequest, "{name}");
        }
        assert_eq!(named("a", &"x".repeat(2_049)).unwrap_err().code, Code::InvalidRequest);
        let attributes = (0..17).map(|n| (format!("a{n}"), String::new())).collect();
        assert!(filter(&ListExecutions { attributes, ..ListExecutions::default() }).is_err());
    }

    #[test]
    fn an_error_code_must_be_upper_case_and_not_reserved() {
        for code in ["E", "EXIT_1", "A__", "CARD_REFUSED"] {
            assert_eq!(error_code(code), Ok(()), "{code}");
        }
        for code in ["", " ", "e", "Card_Refused", "1A", "_A", "A-B", "A B", "ÄRGER", "A\n", "TIMEOUT"] {
            let error = error_code(code).unwrap_err();
            assert!(error.code == Code::InvalidRequest && error.message.contains("code"), "{code}: {error}");
        }
    }
}
