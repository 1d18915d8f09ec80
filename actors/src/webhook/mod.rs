//! Webhooks and the identity of their deliveries (decision 0606). The gateway checks the signatures.
//!
//! - `mapping`: the expressions that turn a request into a start or a signal; `headers`: the header names in them
//! - `settings`: validation

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, LazyLock, OnceLock};

use orbit_wire::api::WebhookSettings;
use orbit_wire::engine::WebhookRecord;
use sha2::{Digest, Sha256};

use crate::error::Result;
use mapping::Mapping;

pub(crate) mod headers;
pub(crate) mod mapping;
pub(crate) mod settings;

/// A stored webhook.
pub struct Webhook {
    /// The last segment of its URL.
    pub name: String,
    /// Its settings and secrets.
    pub record: WebhookRecord,
    /// Compiled at the first authenticated request.
    mapping: OnceLock<Result<Mapping>>,
}

impl Webhook {
    pub(crate) fn new(name: String, record: WebhookRecord) -> Self {
        Self { name, record, mapping: OnceLock::new() }
    }

    /// The settings in the record.
    pub fn settings(&self) -> &WebhookSettings {
        static EMPTY: LazyLock<WebhookSettings> = LazyLock::new(WebhookSettings::default);
        self.record.settings.as_ref().unwrap_or(&EMPTY)
    }

    pub(crate) fn mapping(&self) -> Result<&Mapping> {
        self.mapping.get_or_init(|| Mapping::compile(self.settings())).as_ref().map_err(Clone::clone)
    }

    /// A value that uniquely identifies this webhook. It includes the creation time, because a quorum recovery can
    /// reuse an id.
    pub(crate) fn identity(&self) -> Vec<u8> {
        [self.record.id.to_be_bytes(), self.record.created_at_ms.to_be_bytes()].concat()
    }

    /// The id of a delivery's effect: the default execution id, or the signal's `dedup_id`. It is part of the format.
    pub(crate) fn effect_id(&self, delivery_id: &str) -> String {
        let digest = Sha256::new().chain_update(self.identity()).chain_update(delivery_id).finalize();
        format!("{}-{}", self.name, hex::encode(&digest[..16]))
    }
}

/// Omits the secrets.
impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Webhook").field(&self.name).finish()
    }
}

/// All webhooks at one revision.
#[derive(Debug, Default)]
pub(crate) struct Catalog {
    pub(crate) revision: u64,
    pub(crate) webhooks: BTreeMap<String, Arc<Webhook>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effect_id_never_changes() {
        let webhook = Webhook::new("pay".into(), WebhookRecord { id: 1, created_at_ms: 2, ..WebhookRecord::default() });
        assert_eq!(webhook.effect_id("evt_1"), "pay-aad825b5db32ba0e9ef43915e58b69b5");
    }
}
