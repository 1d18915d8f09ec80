//! Compiles a YAML or JSON source to definitions.
//!
//! ```text
//! source ─ yaml | json ─▶ marked tree ─ check/ (one rule per file, all faults) ─▶ normal form ─ build ─▶ Definition
//! ```
//!
//! Invariants:
//!
//! - Documents with the same meaning have the same normal form and hash, whatever their notation, key order or layout.
//! - Normalizing a normal form changes nothing.
//! - A [`Definition`] is built from the normal form alone, so every node builds the same one.
//! - No source causes a panic, deep recursion or a long run. A source has at most [`SOURCE_BYTES_MAX`] bytes and 100
//!   levels of nesting, and its aliases add at most a megabyte.
//!
//! Lines and columns count from 1, and columns count characters. Paths are JSON pointers into the document.

use crate::definition::Definition;

mod allow;
mod build;
mod check;
pub(crate) mod compiler;
pub(crate) mod data;
mod fault;
#[cfg(test)]
pub(crate) mod fixture;
mod grammar;
mod hash;
pub(crate) mod invisible;
mod json;
mod large_numbers;
mod marked;
mod normal_form;
mod outline;
mod registered;
pub(crate) mod summary;
mod text;
mod watches;
mod yaml;

pub use crate::task_error::CODES as OWN_CODES;
pub use build::NormalFormError;
pub(crate) use data::Data;
pub use data::yaml_payload;
pub(crate) use fault::FaultCollector;
pub use fault::{FAULTS_MAX, Fault, Faults, Warning};
pub use grammar::BUILT_IN_TASKS;
pub(crate) use grammar::{DURATION_MS_MAX, is_step_id};
pub use registered::{Registry, registry_warnings};

/// The JSON Schema (2020-12) of the document, for editors. It covers the structure only. The compiler checks names,
/// scopes, cycles and versions.
pub const JSON_SCHEMA: &str = include_str!("../../schemas/orbit-workflow.schema.json");

/// Maximum size of a source, in bytes.
pub const SOURCE_BYTES_MAX: usize = 2 << 20;

/// The notation of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// YAML 1.2, one or several documents.
    Yaml,
    /// JSON, one document.
    Json,
}

/// One valid document, ready to be registered.
#[derive(Debug)]
pub struct Compiled {
    /// The compiled definition.
    pub definition: Definition,
    /// The stored form, as canonical JSON.
    pub normal_form: String,
    /// `sha256:<hex>`.
    pub hash: String,
    /// The unchanged source, including its other documents.
    pub source: String,
    /// Constructs that are valid but probably mistakes.
    pub warnings: Vec<Warning>,
}

/// Compiles every document of a source, in source order.
///
/// # Errors
/// Every fault of every document.
pub fn compile(source: &str, format: Format) -> Result<Vec<Compiled>, Faults> {
    let documents = compiler::compile_documents(source, format)?;
    if documents.iter().any(|document| !document.extras.functions.is_empty()) {
        return Err(Fault::new(marked::SourcePosition { line: 1, column: 1 }, "/functions", build::NO_FUNCTIONS).into());
    }
    Ok(documents.into_iter().map(|document| document.compiled).collect())
}

/// Parses a source into trees whose nodes carry their source positions, without validating the documents.
fn read(source: &str, format: Format) -> Result<Vec<marked::Marked>, Faults> {
    let start = marked::SourcePosition { line: 1, column: 1 };
    if source.len() > SOURCE_BYTES_MAX {
        let message = format!("{} bytes; a source has at most {SOURCE_BYTES_MAX}", source.len());
        return Err(Fault::new(start, "", message).into());
    }
    let source = source.strip_prefix('\u{feff}').unwrap_or(source);
    if let Some(place) = control_character(source) {
        return Err(Fault::new(place, "", "a control character that no text has").into());
    }
    let documents = match format {
        Format::Yaml => yaml::read(source)?,
        Format::Json => vec![json::read(source)?],
    };
    if documents.is_empty() {
        return Err(Fault::new(start, "", "there is no document in this source").into());
    }
    Ok(documents)
}

/// The position of the first control character that neither YAML nor JSON allows.
fn control_character(source: &str) -> Option<marked::SourcePosition> {
    let is_bad = |c: char| c < ' ' && !matches!(c, '\t' | '\n' | '\r');
    let at = source.find(is_bad)?;
    let before = &source[..at];
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().map_or(0, |line| line.chars().count()) + 1;
    Some(marked::SourcePosition {
        line: u32::try_from(line).unwrap_or(u32::MAX),
        column: u32::try_from(column).unwrap_or(u32::MAX),
    })
}

#[cfg(test)]
mod tests;
