//! Document fields that the released [`Definition`] cannot hold.

use std::sync::Arc;

use super::Definition;

/// The companion of a [`Definition`]. It holds every document field that was added after that struct was released.
///
/// Both are built in one pass over the normal form, by the compiler and when a stored definition is loaded.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct DefinitionExtras {
    /// Contracts check the `format` keyword. Releases before 0.6.0 would ignore this.
    pub check_formats: bool,
}

/// A definition that was loaded from its normal form, with its companion.
#[derive(Debug)]
#[non_exhaustive]
pub struct LoadedDefinition {
    /// The fields that the released API exposes.
    pub definition: Arc<Definition>,
    /// The fields that were added after that release.
    pub extras: DefinitionExtras,
}
