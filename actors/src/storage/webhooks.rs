//! Webhooks in the metadata group, and their deliveries on the shards.
//!
//! ```text
//!   table 39   'r'                                                       WebhookRevision
//!              'w' │ name                                                WebhookRecord
//!   table 24   'd' │ webhook identity │ !time │ !sequence │ node id      WebhookDeliveryRecord: the delivery log
//!              'r' │ effect id                                           WebhookDeliveryRecord: a receipt
//! ```
//!
//! A receipt says that a delivery has had its effect. Each row of table 24 has an expiry hint.

use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{NodeId, Part, Write};
use orbit_wire::api::WebhookDelivery;
use orbit_wire::engine::{WebhookDeliveryRecord, WebhookRecord};
use workflow::internal::CollectTree;

use super::catalog::MetadataCatalog;
use super::expiry::{self, Subject};
use super::table::{self, put, table};
use crate::error::Result;
use crate::failure::of_storage;
use crate::webhook::{Catalog, Webhook};

const DELIVERIES: Table = table(24);
/// Lifetimes of the rows. They are part of the format, because the consistency check derives the hints from them.
const LOG_RETENTION_MS: u64 = 7 * 86_400_000;
pub(crate) const RECEIPT_RETENTION_MS: u64 = 30 * 86_400_000;

impl MetadataCatalog for Catalog {
    type Record = WebhookRecord;
    const NOUN: &'static str = "webhook";
    const NAME: &'static str = "webhooks";
    const TABLE: Table = table(39);
    const TAG: u8 = b'w';
    const PART: PartKind = PartKind::Webhook;

    fn from_records(revision: u64, records: Vec<(String, WebhookRecord)>) -> Self {
        let webhooks = records.into_iter().map(|(name, record)| (name.clone(), Arc::new(Webhook::new(name, record))));
        Self { revision, webhooks: webhooks.collect_tree() }
    }
}

pub(crate) fn all_deliveries() -> KeyRange {
    KeyRange::prefix(&ordered(DELIVERIES, &[]))
}

pub(crate) fn receipt_key(effect_id: &str) -> Vec<u8> {
    ordered(DELIVERIES, &[b"r", effect_id.as_bytes()].concat())
}

fn log_prefix(identity: &[u8]) -> Vec<u8> {
    ordered(DELIVERIES, &[b"d", identity].concat())
}

/// The key of a log row. `sequence` orders the deliveries that one node receives in a millisecond.
pub(crate) fn log_key(webhook: &Webhook, received_at_ms: u64, sequence: u64, node: NodeId) -> Vec<u8> {
    [log_prefix(&webhook.identity()), [!received_at_ms, !sequence, node.0].map(u64::to_be_bytes).concat()].concat()
}

/// The newest log rows of the webhook with this identity.
pub(crate) fn log(reader: &Reader<'_>, identity: &[u8], limit: usize) -> Result<Vec<(Bytes, Bytes)>> {
    reader.range(&KeyRange::prefix(&log_prefix(identity)), limit).map_err(of_storage)
}

pub(crate) fn receipt(reader: &Reader<'_>, effect_id: &str) -> Result<Option<WebhookDelivery>> {
    reader.get(&receipt_key(effect_id)).map_err(of_storage)?.map(|row| decode_delivery(&row)).transpose()
}

pub(crate) fn decode_delivery(row: &[u8]) -> Result<WebhookDelivery> {
    let record: WebhookDeliveryRecord = table::decode("webhook deliveries", row).map_err(of_storage)?;
    record.delivery.ok_or_else(|| of_storage("a webhook delivery is empty"))
}

pub(crate) fn expiry_hint(key: &[u8], received_at_ms: u64) -> Write {
    let retention_ms = if key.starts_with(&receipt_key("")) { RECEIPT_RETENTION_MS } else { LOG_RETENTION_MS };
    expiry::hint(received_at_ms.saturating_add(retention_ms), &Subject::Row { key: key.to_vec() }, received_at_ms)
}

/// The part that writes a log row, and optionally a receipt. It is skipped if that receipt exists.
pub(crate) fn delivery_part(delivery: &WebhookDelivery, log_key: &[u8], receipt_key: Option<&[u8]>) -> Part {
    let row = table::encode(&WebhookDeliveryRecord { delivery: Some(delivery.clone()) });
    let with_hint = |key: &[u8]| [put(key.to_vec(), row.clone()), expiry_hint(key, delivery.received_at_ms)];
    let writes = receipt_key.into_iter().chain([log_key]).flat_map(with_hint).collect();
    super::part_if(PartKind::Webhook, receipt_key.unwrap_or(log_key).to_vec(), None, writes)
}

/// The part that points a receipt to the key of a resent signal. The receipt keeps its time, and thus its expiry hint.
pub(crate) fn redirect_part(effect_id: &str, receipt: WebhookDelivery, resent: &WebhookDelivery) -> Part {
    let new = WebhookDelivery { key: resent.key.clone(), execution_id: resent.execution_id.clone(), ..receipt.clone() };
    let [old, new] = [receipt, new].map(|delivery| table::encode(&WebhookDeliveryRecord { delivery: Some(delivery) }));
    super::part_if(PartKind::Webhook, receipt_key(effect_id), Some(old), vec![put(receipt_key(effect_id), new)])
}
