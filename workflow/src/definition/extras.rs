//! Document fields that were added after [`Definition`] was released. A released struct cannot gain fields, so they are
//! kept in a companion struct.

use std::sync::Arc;

use super::Definition;

/// The companion of a [`Definition`]. It holds every document field that was added after that struct was released.
///
/// Both are built in one pass over the normal form, by the compiler and when a stored definition is loaded.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct DefinitionExtras {
    /// True if contracts check the `format` keyword. Releases before 0.6.0 would ignore this setting.
    pub check_formats: bool,
    /// The `version` of the `continue_as_new` steps: a version, or `latest`.
    pub next_version: Option<String>,
    /// True if the document has the top-level `on_failure: suspend`.
    pub has_default_on_failure: bool,
}

/// A definition that was loaded from its normal form, together with its [`DefinitionExtras`].
#[derive(Debug)]
#[non_exhaustive]
pub struct LoadedDefinition {
    /// The fields that the released API exposes.
    pub definition: Arc<Definition>,
    /// The document fields that were added after [`Definition`] was released.
    pub extras: DefinitionExtras,
}
