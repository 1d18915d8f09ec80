//! Resolves the `version` of `continue_as_new` among the documents of a case (L15).

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use crate::definition::extras::LoadedDefinition;

/// Chooses the definition of the next run after a continue-as-new.
#[derive(Default)]
pub(super) struct NextVersions {
    by_hash: HashMap<String, Arc<LoadedDefinition>>,
    /// A note for each version that is not among the documents.
    pub(super) notes: BTreeSet<String>,
}

impl NextVersions {
    /// The definition of the run that follows a run of `current`.
    pub(super) fn after(
        &mut self,
        current: &Arc<LoadedDefinition>,
        all: &[Arc<LoadedDefinition>],
    ) -> Arc<LoadedDefinition> {
        let next = self.by_hash.entry(current.hash.clone()).or_insert_with(|| {
            let Some(wanted) = current.extras.next_version.as_deref() else { return Arc::clone(current) };
            let (name, version) = (&current.name, &current.version);
            let found = all
                .iter()
                .filter(|other| other.name == *name && (wanted == "latest" || other.version.to_string() == wanted))
                .max_by_key(|other| (other.version.pre.is_empty(), &other.version));
            if found.is_none() {
                self.notes
                    .insert(format!("{name} {wanted} is not among the documents, so the next run stays on {version}"));
            }
            Arc::clone(found.unwrap_or(current))
        });
        Arc::clone(next)
    }
}
