//! JSON Schemas of inputs, outputs and payloads.
//!
//! A contract is compiled once and shared. Nothing is fetched: a reference must point into its own schema. Integers
//! compare exactly over the full range of i64 and u64.
//!
//! Validation and defaults have a deterministic budget, so no schema or payload takes unbounded time or memory. To
//! enforce the budget, this module applies subschemas itself, and uses the `jsonschema` crate only for single
//! assertions (decision 0211).
//!
//! ```text
//! schema ─ schema::faults ─ compile ─▶ Graph ─┬─ validate ─▶ verdict
//!                                             └─ report ───▶ faults
//! ```

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use jsonschema::Draft;
use serde::Serialize;
use serde_json::Value as Json;

use crate::footprint::Footprint;
use crate::value::large_number::has_large_number;
use crate::value::{Payload, Value, with_numbers_of};
use budget::Exceeded;
use compile_budget::Patterns;
use graph::Graph;
use validate::{Instance, Validation};

mod assertions;
mod budget;
mod compile;
mod compile_budget;
mod constants;
mod dialect;
mod fill;
mod graph;
mod look_around;
mod pattern;
mod references;
mod report;
mod schema;
mod shape;
mod stack;
mod unevaluated;
mod unique;
mod validate;

pub(crate) use budget::Limits;
pub(crate) use compile_budget::CompileBudget;
pub(crate) use dialect::ignored_keywords;
pub(crate) use shape::Shape;

/// Maximum faults reported for one value.
pub const VALUE_FAULTS_MAX: usize = 20;

/// Maximum characters of one message.
const MESSAGE_MAX: usize = 300;

/// Maximum patterns in all schemas of one document.
pub(crate) const PATTERNS_MAX: usize = schema::PATTERNS_MAX;

/// Maximum number of passes that fill in the defaults of required properties. Several passes may be needed, because a
/// default can make another property required through `if` or `dependentRequired`.
const FILL_ROUNDS_MAX: usize = 8;

/// The meaning of the `format` keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Formats {
    Ignored,
    Checked,
}

/// The meaning of OpenAPI's `nullable: true`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Nullable {
    Ignored,
    AllowsNull,
}

/// True if [`Formats::Checked`] checks a format of this name.
pub(crate) fn is_known_format(name: &str) -> bool {
    jsonschema::options().is_known_format(Draft::Draft202012, name)
}

/// An error in a schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", before(pointer))]
pub struct ContractFault {
    /// JSON pointer into the schema.
    pub pointer: String,
    /// A human-readable description.
    pub message: String,
}

impl ContractFault {
    fn new(pointer: &str, message: impl Into<String>) -> Self {
        Self { pointer: pointer.to_owned(), message: short(message.into()) }
    }
}

/// A validation error in a value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize)]
#[error("{}{message}", before(path))]
pub struct ValueFault {
    /// JSON pointer into the value.
    pub path: String,
    /// A human-readable description. It never includes the value, which may be secret or long.
    pub message: String,
}

impl From<Exceeded> for Vec<ValueFault> {
    fn from(exceeded: Exceeded) -> Self {
        vec![ValueFault { path: String::new(), message: exceeded.message() }]
    }
}

/// True if a payload was rejected because its defaults make it too large.
pub(crate) fn is_too_large(faults: &[ValueFault]) -> bool {
    faults == Vec::from(Exceeded::FilledBytes)
}

/// The prefix of a message: the pointer and a colon, or nothing for the root.
fn before(pointer: &str) -> String {
    if pointer.is_empty() { String::new() } else { format!("{pointer}: ") }
}

/// A compiled schema; clones share it.
#[derive(Clone)]
pub struct Contract {
    inner: Arc<Inner>,
    limits: Limits,
    nullable: Nullable,
}

struct Inner {
    schema: Json,
    graph: Graph,
    /// The schema contains a `default`.
    has_defaults: bool,
    recursion: stack::Recursion,
}

impl Contract {
    /// Compiles a schema.
    ///
    /// # Errors
    /// Each position at which the schema is not valid JSON Schema, has an external or endlessly recursive
    /// reference, or has an unsupported pattern.
    pub fn compile(schema: &Json) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile_within(schema, Formats::Ignored, &mut CompileBudget::default())
    }

    /// Compiles a schema of a stored definition.
    pub(crate) fn compile_with(schema: &Json, formats: Formats) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile_within(schema, formats, &mut CompileBudget::unlimited())
    }

    pub(crate) fn compile_within(
        schema: &Json,
        formats: Formats,
        budget: &mut CompileBudget,
    ) -> Result<Contract, Vec<ContractFault>> {
        let mut patterns = Patterns::new(budget);
        let faults = schema::faults(schema, &mut patterns);
        if !faults.is_empty() {
            return Err(faults);
        }
        let graph = compile::compile(schema, formats, &mut patterns).map_err(|fault| vec![fault])?;
        budget.check_reach(&graph).map_err(|message| vec![ContractFault::new("", message)])?;
        let has_defaults = schema::mentions_default(schema);
        let recursion = stack::Recursion::of(schema, graph.reach);
        let inner = Arc::new(Inner { schema: schema.clone(), graph, has_defaults, recursion });
        Ok(Contract { inner, limits: Limits::CURRENT, nullable: Nullable::Ignored })
    }

    /// The same contract with other limits.
    pub(crate) fn with_limits(&self, limits: Limits) -> Contract {
        Contract { limits, ..self.clone() }
    }

    /// The same contract as a run with this rules version reads it. Without this call, it follows rules 1.
    pub(crate) fn with_rules(&self, rules: u32) -> Contract {
        let allows_null = rules >= 2 && !self.inner.graph.nullable.is_empty();
        Contract { nullable: if allows_null { Nullable::AllowsNull } else { Nullable::Ignored }, ..self.clone() }
    }

    /// Validates without `nullable` first. Under `oneOf`, `not` or `if`, that keyword could refuse a valid payload.
    fn plain_first<T, E>(&self, validate: impl Fn(&Contract) -> Result<T, E>) -> Result<T, E> {
        match self.nullable {
            Nullable::Ignored => validate(self),
            Nullable::AllowsNull => validate(&self.with_rules(1)).or_else(|_| validate(self)),
        }
    }

    /// True if a reference is relative to a base URI, which releases before 0.10.0 refuse.
    pub(crate) fn has_relative_reference(&self) -> bool {
        references::References::of(&self.inner.schema).first_relative().is_some()
    }

    /// A feature of the schema that releases before 0.9.0 refuse.
    pub(crate) fn newer_feature(&self) -> Option<&'static str> {
        let Inner { schema, graph, .. } = &*self.inner;
        let draft = dialect::is_older(schema).then_some("a schema of an older draft");
        let look_around = graph.has_look_around.then_some("a pattern with look-around");
        draft.or(look_around).or_else(|| has_large_number(schema).then_some("a number beyond 2^53 in a schema"))
    }

    /// Compiles the schema of a workflow's input. Undeclared top-level properties are rejected, unless the schema has
    /// its own rule for them or declares no properties (L1).
    ///
    /// # Errors
    /// As [`Contract::compile`].
    pub fn compile_closed(schema: &Json) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile(schema)?;
        Contract::compile_closed_with(schema, Formats::Ignored)
    }

    pub(crate) fn compile_closed_with(schema: &Json, formats: Formats) -> Result<Contract, Vec<ContractFault>> {
        Contract::compile_with(schema, formats)?;
        Contract::compile_with(&schema::closed(schema), formats)
    }

    /// The number of patterns in a schema. Each takes time and memory to compile.
    pub(crate) fn patterns(schema: &Json) -> usize {
        schema::patterns(schema)
    }

    /// Checks a payload.
    ///
    /// # Errors
    /// The validation errors, up to [`VALUE_FAULTS_MAX`].
    pub fn check(&self, payload: &Payload) -> Result<(), Vec<ValueFault>> {
        self.plain_first(|contract| contract.check_json(&read(payload)))
    }

    /// Checks a value.
    ///
    /// # Errors
    /// As [`Contract::check`].
    pub fn check_value(&self, value: &Value) -> Result<(), Vec<ValueFault>> {
        self.plain_first(|contract| contract.check_json(&Json::from(value)))
    }

    /// Fills in defaults of missing properties, at any depth. The payload is returned unchanged if nothing is missing,
    /// or if the defaults exceed a limit.
    #[must_use]
    pub fn fill_defaults(&self, payload: Payload) -> Payload {
        if !self.inner.has_defaults {
            return payload;
        }
        let mut json = read(&payload);
        match self.fill_json(&mut json, None) {
            Ok(true) => self.written(&json, &payload).unwrap_or(payload),
            Ok(false) | Err(_) => payload,
        }
    }

    /// Fills in defaults, then validates. Every workflow input passes through this (L1).
    ///
    /// # Errors
    /// As [`Contract::check`], for the filled payload; or the defaults make it too large.
    pub fn accept_input(&self, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        self.plain_first(|contract| contract.fill_then_check(payload.clone()))
    }

    fn fill_then_check(&self, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        let mut json = read(&payload);
        let filled = self.inner.has_defaults && self.fill_json(&mut json, None)?;
        self.check_json(&json)?;
        Ok(if filled { self.written(&json, &payload)? } else { payload })
    }

    /// Validates a payload. If it lacks required properties that have a default, those are filled in. A payload that is
    /// already valid is returned unchanged.
    ///
    /// # Errors
    /// As [`Contract::accept_input`].
    pub fn accept(&self, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        self.plain_first(|contract| contract.check_or_fill(payload.clone()))
    }

    fn check_or_fill(&self, payload: Payload) -> Result<Payload, Vec<ValueFault>> {
        let mut json = read(&payload);
        let Some(faults) = self.faults(&json)? else { return Ok(payload) };
        let Some(defaults) = self.with_defaults(&json)? else { return Err(faults) };
        // Share one budget between all rounds of the loop below.
        let mut limits = self.limits;
        for _ in 0..FILL_ROUNDS_MAX {
            if !self.fill_required(&mut json, &defaults, &mut limits)? {
                break;
            }
        }
        self.check_json(&json)?;
        Ok(self.written(&json, &payload)?)
    }

    /// Returns a copy of `value` in which at least the defaults of required properties are filled in. Returns `None` if
    /// there are no defaults to add.
    fn with_defaults(&self, value: &Json) -> Result<Option<Json>, Exceeded> {
        if !self.inner.has_defaults {
            return Ok(None);
        }
        let copy_with = |only| {
            let mut copy = value.clone();
            Ok(self.fill_json(&mut copy, only)?.then_some(copy))
        };
        let required = fill::required_names(&self.inner.schema);
        // If filling every default exceeds a limit, retry with only the required ones. The caller discards optional
        // defaults, so their size must not cause a rejection.
        copy_with(None).or_else(|_: Exceeded| copy_with(Some(&required)))
    }

    /// Copies each missing required property from `defaults` into `json`. Returns true if any property was copied.
    fn fill_required(&self, json: &mut Json, defaults: &Json, limits: &mut Limits) -> Result<bool, Exceeded> {
        let search = || Validation::new(&self.inner.graph, *limits).with_nullable(self.nullable).missing(json, limits);
        let missing = self.inner.recursion.stack_for(json).run(search)?;
        let mut found = false;
        for (object, name) in missing {
            if let Some(default) = defaults.pointer(&object).and_then(|object| object.get(&name))
                && let Some(Json::Object(members)) = json.pointer_mut(&object)
            {
                members.insert(name, default.clone());
                found = true;
            }
        }
        Ok(found)
    }

    /// The schema.
    #[must_use]
    pub fn schema(&self) -> &Json {
        &self.inner.schema
    }

    /// The estimated memory of the compiled form.
    pub(crate) fn footprint(&self) -> &Footprint {
        &self.inner.graph.footprint
    }

    fn fill_json(&self, value: &mut Json, only: Option<&HashSet<&str>>) -> Result<bool, Exceeded> {
        self.inner.recursion.stack_for(value).run(|| fill::fill(&self.inner.schema, value, only, self.limits))
    }

    fn check_json(&self, value: &Json) -> Result<(), Vec<ValueFault>> {
        self.faults(value)?.map_or(Ok(()), Err)
    }

    /// The faults of a value, or `None` if it is valid.
    fn faults(&self, value: &Json) -> Result<Option<Vec<ValueFault>>, Exceeded> {
        self.inner.recursion.stack_for(value).run(|| {
            let mut validation = Validation::new(&self.inner.graph, self.limits).with_nullable(self.nullable);
            if validation.is_valid(self.inner.graph.root, Instance::of(value))? {
                return Ok(None);
            }
            validation.renew(self.limits);
            Ok(Some(validation.faults(value)))
        })
    }

    /// Serializes the filled value. Numbers from `original` keep their notation.
    fn written(&self, json: &Json, original: &Payload) -> Result<Payload, Exceeded> {
        let filled = with_numbers_of(json, original.as_str());
        if filled.len() > self.limits.filled_bytes {
            return Err(Exceeded::FilledBytes);
        }
        // Parsing cannot fail, because serde_json wrote the text. The fallback only avoids a panic.
        Ok(Payload::parse(filled.as_str()).unwrap_or_default())
    }
}

impl fmt::Debug for Contract {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Contract").field(&self.inner.schema).finish()
    }
}

/// Parses a payload. This cannot fail: serde_json has already parsed it once, and the text is unchanged (L12).
fn read(payload: &Payload) -> Json {
    serde_json::from_str(payload.as_str()).unwrap_or(Json::Null)
}

fn short(message: String) -> String {
    match message.char_indices().nth(MESSAGE_MAX) {
        Some((end, _)) => format!("{}…", &message[..end]),
        None => message,
    }
}

#[cfg(test)]
mod differential;
#[cfg(test)]
mod tests;
