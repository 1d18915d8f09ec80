//! Document fields that were added after [`Definition`] was released. A released struct cannot gain fields, so they are
//! kept in a companion struct.

use std::sync::Arc;

use super::Definition;
use crate::footprint::Footprint;
use crate::value::estimated_bytes;

/// Memory of a definition without content.
const DEFINITION_BYTES: usize = 8 << 10;
/// Memory of a compiled expression, and of each byte of its text.
const EXPRESSION_BYTES: usize = 1 << 10;
const EXPRESSION_TEXT_BYTES: usize = 48;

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

impl LoadedDefinition {
    /// The estimated memory of the definition.
    #[must_use]
    pub fn footprint(&self) -> Footprint {
        let Definition { normal_form, input, output, tasks, signals, steps, .. } = &*self.definition;
        // Templates and contracts keep their parsed source beside the compiled form.
        let text_bytes = normal_form.len() + 2 * estimated_bytes(normal_form);
        let mut footprint = Footprint::new(DEFINITION_BYTES + text_bytes + size_of_val(steps.as_slice()));
        let of_tasks = tasks.values().flat_map(|task| [&task.input, &task.output]);
        for contract in of_tasks.chain([input, output]).flatten().chain(signals.values()) {
            footprint.include(contract.footprint());
        }
        self.definition.each_expression(|expression| {
            footprint.own_bytes += EXPRESSION_BYTES + expression.text().len() * EXPRESSION_TEXT_BYTES;
            footprint.add_patterns(expression.literal_patterns());
        });
        footprint
    }
}
