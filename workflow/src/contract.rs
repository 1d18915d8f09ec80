//! JSON Schemas (2020-12) of inputs, outputs and payloads.
//!
//! A contract is compiled once and shared. Nothing is ever fetched: a reference must lie inside its own schema.
//! Patterns run on an engine without backtracking, so a foreign payload cannot make them slow. Integers compare exactly
//! up to the whole of i64 and u64.

use std::fmt;
use std::sync::Arc;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, PatternOptions, ValidationError, Validator};
use serde::Serialize;
use serde_json::Value as Json;

use crate::decide::PAYLOAD_BYTES_MAX;
use crate::value::{Payload, Value, with_numbers_of};

mod fill;
mod references;
mod schema;
mod shape;
mod stack;

pub(crate) use shape::Shape;

/// Faults of one value that are told; the first ones are enough to find the rest.
pub const VALUE_FAULTS_MAX: usize = 20;

/// Characters of one message.
const MESSAGE_MAX: usize = 300;

/// Bytes that one compiled pattern may take, and again its cache.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// Patterns of all schemas of one document.
pub(crate) const PATTERNS_MAX: usize = schema::PATTERNS_MAX;

/// Rounds of filling required properties. A default can make another property required, through `if` or
/// `dependentRequired`.
const FILL_ROUNDS_MAX: usize = 8;

/// The meaning of the `format` keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Formats {
    Ignored,
    Checked,
}

/// Whether [`Formats::Checked`] checks a format of this name.
pub(crate) fn is_known_format(name: &str) -> bool {
    jsonschema::options().is_known_format(Draft::Draft202012, name)
}

/// What is wrong with a schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", before(pointer))]
pub struct ContractFault {
    /// JSON pointer into the schema.
    pub pointer: String,
    /// For people.
    pub message: String,
}

/// What is wrong with a value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize)]
#[error("{}{message}", before(path))]
pub struct ValueFault {
    /// JSON pointer into the value.
    pub path: String,
    /// For people; never shows the value itself, which may be secret or long.
    pub message: String,
}

/// A place in front of a message; the value itself needs none.
fn before(pointer: &str) -> String {
    if pointer.is_empty() { String::new() } else { format!("{pointer}: ") }
}

/// A compiled schema; clones share it.
#[derive(Clone)]
pub struct Contract {
    inner: Arc<Inner>,
}

struct Inner {
    schema: Json,
    validator: Validator,
    /// Whether `default` occurs at all.
    has_defaults: bool,
    recursion: stack::Recursion,
}

impl Contract {
    /// Compiles a schema.
    ///
    /// # Errors
    /// Every place at which it is no JSON Schema 2020-12, refers outside itself or to itself without end, or has a
    /// pattern that the engine does not take.
    pub fn compile(schema: &Json) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile_with(schema, Formats::Ignored)
    }

    pub(crate) fn compile_with(schema: &Json, formats: Formats) -> Result<Contract, Vec<ContractFault>> {
        let faults = schema::faults(schema);
        if !faults.is_empty() {
            return Err(faults);
        }
        let validator = build(schema, formats).map_err(|error| vec![contract_fault(&error)])?;
        let has_defaults = schema::mentions_default(schema);
        let recursion = stack::Recursion::of(schema);
        Ok(Contract { inner: Arc::new(Inner { schema: schema.clone(), validator, has_defaults, recursion }) })
    }

    /// Compiles the schema of a workflow's input: top-level properties that it does not declare are refused, unless it
    /// says something about them or declares none (L1).
    ///
    /// # Errors
    /// As [`Contract::compile`].
    pub fn compile_closed(schema: &Json) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile_closed_with(schema, Formats::Ignored)
    }

    pub(crate) fn compile_closed_with(schema: &Json, formats: Formats) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile(schema)?;
        Contract::compile_with(&schema::closed(schema), formats)
    }

    /// How many patterns a schema has: each takes time and room when it is compiled.
    pub(crate) fn patterns(schema: &Json) -> usize {
        schema::patterns(schema)
    }

    /// Checks a payload.
    ///
    /// # Errors
    /// Everything that is wrong with it, up to [`VALUE_FAULTS_MAX`].
    pub fn check(&self, payload: &Payload) -> Result<(), Vec<ValueFault>> {
        self.check_json(&read(payload))
    }

    /// Checks a value.
    ///
    /// # Errors
    /// As [`Contract::check`].
    pub fn check_value(&self, value: &Value) -> Result<(), Vec<ValueFault>> {
        self.check_json(&Json::from(value))
    }

    /// Puts in the defaults of what is missing, at any depth. A payload in which nothing is missing stays byte for
    /// byte what it was.
    #[must_use]
    pub fn fill_defaults(&self, payload: Payload) -> Payload {
        if !self.inner.has_defaults {
            return payload;
        }
        let mut json = read(&payload);
        if self.fill_json(&mut json) { written(&json, &payload) } else { payload }
    }

    /// Fills in defaults, then checks: how every input is taken (L1).
    ///
    /// # Errors
    /// As [`Contract::check`], for the filled payload.
    pub fn accept_input(&self, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        let mut json = read(&payload);
        let filled = self.inner.has_defaults && self.fill_json(&mut json);
        self.check_json(&json)?;
        Ok(if filled { written(&json, &payload) } else { payload })
    }

    /// Checks a payload. If it lacks required properties that have a default, those are filled in. A payload that is
    /// valid as it is stays byte for byte what it was.
    ///
    /// # Errors
    /// As [`Contract::check`], for the filled payload.
    pub fn accept(&self, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        let mut json = read(&payload);
        let Err(faults) = self.check_json(&json) else { return Ok(payload) };
        let mut defaults = json.clone();
        if !(self.inner.has_defaults && self.fill_json(&mut defaults)) {
            return Err(faults);
        }
        for _ in 0..FILL_ROUNDS_MAX {
            if !self.inner.recursion.stack_for(&defaults).run(|| self.fill_required(&mut json, &defaults)) {
                break;
            }
        }
        self.check_json(&json)?;
        // Defaults can make a payload too long or too deep to be stored.
        let filled = Payload::parse(with_numbers_of(&json, payload.as_str()).as_str());
        filled.ok().filter(|filled| filled.len() <= PAYLOAD_BYTES_MAX).ok_or(faults)
    }

    /// Copies each missing required property from `defaults`. Returns whether there was any.
    fn fill_required(&self, json: &mut Json, defaults: &Json) -> bool {
        let missing = self.inner.validator.iter_errors(json).filter_map(|error| {
            let ValidationErrorKind::Required { property: Json::String(name) } = error.kind() else { return None };
            let object = error.instance_path().to_string();
            Some((defaults.pointer(&object)?.get(name)?.clone(), object, name.clone()))
        });
        let missing: Vec<_> = missing.collect();
        let found = !missing.is_empty();
        for (default, object, name) in missing {
            if let Some(Json::Object(members)) = json.pointer_mut(&object) {
                members.insert(name, default);
            }
        }
        found
    }

    /// The schema.
    #[must_use]
    pub fn schema(&self) -> &Json {
        &self.inner.schema
    }

    fn fill_json(&self, value: &mut Json) -> bool {
        self.inner.recursion.stack_for(value).run(|| fill::fill(&self.inner.schema, value))
    }

    fn check_json(&self, value: &Json) -> Result<(), Vec<ValueFault>> {
        self.inner.recursion.stack_for(value).run(|| self.validate(value))
    }

    fn validate(&self, value: &Json) -> Result<(), Vec<ValueFault>> {
        if self.inner.validator.is_valid(value) {
            return Ok(());
        }
        let faults = self.inner.validator.iter_errors(value).take(VALUE_FAULTS_MAX).map(|error| value_fault(&error));
        Err(faults.collect())
    }
}

impl fmt::Debug for Contract {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Contract").field(&self.inner.schema).finish()
    }
}

fn build(schema: &Json, formats: Formats) -> Result<Validator, ValidationError<'static>> {
    jsonschema::options()
        .with_draft(Draft::Draft202012)
        .offline()
        .should_validate_formats(formats == Formats::Checked)
        .with_pattern_options(PatternOptions::regex().size_limit(PATTERN_BYTES_MAX).dfa_size_limit(PATTERN_BYTES_MAX))
        .build(schema)
}

/// A payload is JSON that serde_json has read before (L12: kept byte for byte), so reading it again cannot fail.
fn read(payload: &Payload) -> Json {
    serde_json::from_str(payload.as_str()).unwrap_or(Json::Null)
}

/// The filled payload, with the numbers of the original as they were written.
fn written(json: &Json, original: &Payload) -> Payload {
    // What serde_json wrote, it reads; the fallback keeps the promise not to panic.
    Payload::parse(with_numbers_of(json, original.as_str()).as_str()).unwrap_or_default()
}

fn contract_fault(error: &ValidationError<'_>) -> ContractFault {
    ContractFault { pointer: error.instance_path().to_string(), message: short(error.to_string()) }
}

fn value_fault(error: &ValidationError<'_>) -> ValueFault {
    ValueFault { path: error.instance_path().to_string(), message: short(error.masked_with("this").to_string()) }
}

fn short(message: String) -> String {
    match message.char_indices().nth(MESSAGE_MAX) {
        Some((end, _)) => format!("{}…", &message[..end]),
        None => message,
    }
}

#[cfg(test)]
mod tests;
