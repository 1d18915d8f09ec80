//! Request and response bodies of limits. `orbit.proto` documents their fields.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The settings of a limit. The node treats `null` as absent.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Settings {
    pub(crate) task: Option<String>,
    pub(crate) workflow: Option<String>,
    pub(crate) key: Option<String>,
    /// This field and the next six are omitted unless they are set, because an older node refuses them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) key_per_run: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) fair: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) within: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) locked: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) quiet_period: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) max_delay: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) queue_timeout: Option<String>,
    pub(crate) when_full: Option<String>,
    pub(crate) overrides: BTreeMap<String, Capacity>,
    #[serde(flatten)]
    pub(crate) capacity: Capacity,
}

/// The values of a limit or of one override.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Capacity {
    pub(crate) concurrency: Option<u32>,
    pub(crate) rate: Option<String>,
    pub(crate) burst: Option<u32>,
    /// Fields that only a newer node knows. An update must send them back, or their values would be lost.
    #[serde(flatten)]
    unknown: Map<String, Value>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Limit {
    pub(crate) name: String,
    pub(crate) settings: Settings,
    pub(crate) revision: u64,
    pub(crate) updated_at_ms: u64,
    pub(crate) usage: Option<Usage>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Usage {
    pub(crate) held: u64,
    pub(crate) waiting: u64,
    pub(crate) keys: u64,
    pub(crate) partial: bool,
    pub(crate) key_error: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct LimitChange {
    pub(crate) limit: Limit,
    pub(crate) outcome: String,
    pub(crate) warnings: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Limits {
    pub(crate) limits: Vec<Limit>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct LimitDetails {
    pub(crate) limit: Limit,
    pub(crate) keys: Vec<KeyUsage>,
    pub(crate) sampled: bool,
}

#[derive(Debug, Deserialize)]
pub(crate) struct KeyUsage {
    pub(crate) key: String,
    pub(crate) concurrency: Option<u32>,
    pub(crate) rate: Option<String>,
    pub(crate) held: u64,
    pub(crate) waiting: u64,
    pub(crate) holders: Vec<Permit>,
    pub(crate) waiters: Vec<Permit>,
    pub(crate) next_grant_at_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Permit {
    pub(crate) execution_id: String,
    pub(crate) workflow: String,
    pub(crate) unit: Option<String>,
    pub(crate) since_ms: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct LimitWait {
    pub(crate) name: String,
    pub(crate) key: String,
    pub(crate) key_error: Option<String>,
    pub(crate) usage: Option<KeyUsage>,
}
