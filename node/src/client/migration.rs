//! Response bodies of migrations and previews. `orbit.proto` documents their fields.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

/// Maximum example ids in a [`FindingGroup`].
const EXAMPLES_MAX: usize = 5;

/// A fact about a run that is stored beside its history. A field is empty if it does not apply to the type.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Annotation {
    pub(crate) r#type: String,
    pub(crate) seq: u64,
    pub(crate) timestamp_ms: u64,
    pub(crate) from_version: String,
    pub(crate) version: String,
    pub(crate) definition_hash: String,
    pub(crate) revised_steps: Vec<String>,
    pub(crate) message: String,
    pub(crate) origin_execution_id: String,
    pub(crate) origin_run: u32,
    pub(crate) from_step: String,
    pub(crate) with_input: bool,
}

impl Annotation {
    /// True for a migration within the run, as opposed to one between two runs.
    pub(crate) fn is_migration_in_place(&self) -> bool {
        self.r#type == "migration" && self.seq > 0
    }
}

/// An obstacle, a warning or an effect.
#[derive(Debug, Deserialize)]
pub(crate) struct Finding {
    /// The kind of an effect.
    pub(crate) kind: Option<String>,
    pub(crate) step: Option<String>,
    pub(crate) message: String,
}

/// The executions that share a finding.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FindingGroup {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) step: Option<String>,
    pub(crate) message: String,
    pub(crate) count: u64,
    pub(crate) execution_ids: Vec<String>,
}

/// Adds `more` to `groups`, and puts the most frequent first.
pub(crate) fn merge_groups(groups: &mut Vec<FindingGroup>, more: impl IntoIterator<Item = FindingGroup>) {
    for new in more {
        match groups.iter_mut().find(|group| group.step == new.step && group.message == new.message) {
            Some(group) => {
                group.count += new.count;
                group.execution_ids.extend(new.execution_ids);
                group.execution_ids.truncate(EXAMPLES_MAX);
            }
            None => groups.push(new),
        }
    }
    groups.sort_by_key(|group| Reverse(group.count));
}
