//! Checks that webhooks are usable, and that their deliveries are readable and will expire.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use orbit_wire::store::write::Op;

use super::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::catalog::MetadataCatalog;
use crate::storage::webhooks;
use crate::webhook::Catalog;

const CHUNK_ROWS: usize = 500;

/// Checks a chunk of deliveries from the key `from` on. Returns the key at which to continue.
pub(super) fn scan_chunk(reader: &Reader<'_>, from: Vec<u8>, findings: &mut Findings) -> Result<Option<Vec<u8>>> {
    let all = webhooks::all_deliveries();
    let rows = reader.range(&KeyRange { from: from.max(all.from), to: all.to }, CHUNK_ROWS + 1).map_err(of_storage)?;
    for (key, row) in rows.iter().take(CHUNK_ROWS) {
        let found = match webhooks::decode_delivery(row).map(|one| webhooks::expiry_hint(key, one.received_at_ms).op) {
            Err(error) => error.message,
            Ok(Some(Op::Put(hint))) if reader.get(&hint.key).map_err(of_storage)?.is_some() => continue,
            Ok(_) => "no row in the expiry index".to_owned(),
        };
        findings.add(Rule::Webhook, Scope::SHARD, key.escape_ascii(), found, "a webhook delivery that expires");
    }
    Ok(rows.get(CHUNK_ROWS).map(|(key, _)| key.to_vec()))
}

/// Checks the webhooks in the metadata group.
pub(super) fn check_catalog(meta: &Reader<'_>, findings: &mut Findings) {
    let catalog = Catalog::read(meta).unwrap_or_else(|error| {
        findings.add(Rule::Webhook, Scope::SHARD, "webhooks", error.message, "readable webhooks");
        Default::default()
    });
    for (name, webhook) in &catalog.webhooks {
        let found = match webhook.mapping() {
            Err(error) => error.message,
            Ok(_) if webhook.record.secret.is_empty() => "no secret".to_owned(),
            Ok(_) if webhook.record.revision > catalog.revision => format!("revision {}", webhook.record.revision),
            Ok(_) => continue,
        };
        let expected = format!("valid expressions, a secret, and at most revision {}", catalog.revision);
        findings.add(Rule::Webhook, Scope::SHARD, format!("webhook {name}"), found, expected);
    }
}
