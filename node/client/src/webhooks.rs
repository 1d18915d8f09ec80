//! Response bodies of webhooks. `orbit.proto` documents their fields.

use serde::Deserialize;
use serde_json::{Map, Value};

/// The settings of a webhook. They are kept as JSON, so that an update preserves fields that only a newer node knows.
pub type Settings = Map<String, Value>;

#[derive(Deserialize)]
pub struct Webhook {
    pub name: String,
    pub settings: Settings,
    pub path: String,
    pub url: Option<String>,
    pub secret: Option<String>,
    pub previous_secret_until_ms: Option<u64>,
    pub revision: u64,
    pub updated_at_ms: u64,
}

impl Webhook {
    /// A setting whose value is text.
    pub fn setting(&self, name: &str) -> Option<String> {
        self.settings.get(name)?.as_str().map(str::to_owned)
    }
}

#[derive(Deserialize)]
pub struct Webhooks {
    pub webhooks: Vec<Webhook>,
}

#[derive(Debug, Deserialize)]
pub struct Deliveries {
    pub deliveries: Vec<Delivery>,
}

#[derive(Debug, Deserialize)]
pub struct Delivery {
    pub received_at_ms: u64,
    pub outcome: String,
    pub delivery_id: Option<String>,
    pub execution_id: Option<String>,
    pub key: Option<String>,
    pub error_code: Option<String>,
    pub error_message: Option<String>,
}
