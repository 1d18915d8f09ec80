//! Response bodies of migrations and previews. `orbit.proto` documents their fields.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

/// Maximum example ids in a [`FindingGroup`].
const EXAMPLES_MAX: usize = 5;

/// A fact about a run that is stored beside its history. A field is empty if it does not apply to the type.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Annotation {
    pub r#type: String,
    pub seq: u64,
    pub timestamp_ms: u64,
    pub from_version: String,
    pub version: String,
    pub definition_hash: String,
    pub revised_steps: Vec<String>,
    pub message: String,
    pub origin_execution_id: String,
    pub origin_run: u32,
    pub from_step: String,
    pub with_input: bool,
}

impl Annotation {
    /// True for a migration within the run, as opposed to one between two runs.
    pub fn is_migration_in_place(&self) -> bool {
        self.r#type == "migration" && self.seq > 0
    }
}

/// An obstacle, a warning or an effect.
#[derive(Debug, Deserialize)]
pub struct Finding {
    /// The kind of an effect.
    pub kind: Option<String>,
    pub step: Option<String>,
    pub message: String,
}

/// The executions that share a finding.
#[derive(Debug, Serialize, Deserialize)]
pub struct FindingGroup {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    pub message: String,
    pub count: u64,
    pub execution_ids: Vec<String>,
}

/// Adds `more` to `groups`, and puts the most frequent first.
pub fn merge_groups(groups: &mut Vec<FindingGroup>, more: impl IntoIterator<Item = FindingGroup>) {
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
