//! Request and response bodies of limits. `orbit.proto` documents their fields.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The settings of a limit. The node treats `null` as absent.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    pub task: Option<String>,
    pub workflow: Option<String>,
    pub key: Option<String>,
    /// This field and the next six are omitted unless they are set, because an older node refuses them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_per_run: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fair: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locked: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quiet_period: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_delay: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_timeout: Option<String>,
    pub when_full: Option<String>,
    pub overrides: BTreeMap<String, Capacity>,
    #[serde(flatten)]
    pub capacity: Capacity,
}

/// The values of a limit or of one override.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    pub concurrency: Option<u32>,
    pub rate: Option<String>,
    pub burst: Option<u32>,
    /// Fields that only a newer node knows. An update must send them back, or their values would be lost.
    #[serde(flatten)]
    unknown: Map<String, Value>,
}

#[derive(Debug, Deserialize)]
pub struct Limit {
    pub name: String,
    pub settings: Settings,
    pub revision: u64,
    pub updated_at_ms: u64,
    pub usage: Option<Usage>,
}

#[derive(Debug, Deserialize)]
pub struct Usage {
    pub held: u64,
    pub waiting: u64,
    pub keys: u64,
    pub partial: bool,
    pub key_error: Option<String>,
}

#[derive(Debug, Deserialize)]
pub struct LimitChange {
    pub limit: Limit,
    pub outcome: String,
    pub warnings: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub struct Limits {
    pub limits: Vec<Limit>,
}

#[derive(Debug, Deserialize)]
pub struct LimitDetails {
    pub limit: Limit,
    pub keys: Vec<KeyUsage>,
    pub sampled: bool,
}

#[derive(Debug, Deserialize)]
pub struct KeyUsage {
    pub key: String,
    pub concurrency: Option<u32>,
    pub rate: Option<String>,
    pub held: u64,
    pub waiting: u64,
    pub holders: Vec<Permit>,
    pub waiters: Vec<Permit>,
    pub next_grant_at_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub struct Permit {
    pub execution_id: String,
    pub workflow: String,
    pub unit: Option<String>,
    pub since_ms: u64,
}

#[derive(Debug, Deserialize)]
pub struct LimitWait {
    pub name: String,
    pub key: String,
    pub key_error: Option<String>,
    pub usage: Option<KeyUsage>,
}
