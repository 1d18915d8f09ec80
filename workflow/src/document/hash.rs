//! The definition hash, which identifies a definition by its content.

use serde_json::Value as Json;
use sha2::{Digest, Sha256};

use crate::value::large_number::has_large_number;

/// Fields that do not affect behaviour.
const UNHASHED: [&str; 4] = ["source", "source_map", "definition_hash", "description"];

/// `sha256:<hex>` over the canonical JSON (RFC 8785) of a normal form.
pub(super) fn definition_hash(normal_form: &Json) -> String {
    let mut hashed = normal_form.clone();
    if let Json::Object(members) = &mut hashed {
        members.retain(|name, _| !UNHASHED.contains(&name.as_str()));
    }
    format!("sha256:{}", hex::encode(Sha256::digest(canonical(&hashed))))
}

/// Canonical JSON (RFC 8785), except that 64-bit integers keep the digits that the RFC would round.
pub(super) fn canonical(json: &Json) -> String {
    match json {
        Json::Number(number) if !number.is_f64() && has_large_number(json) => number.to_string(),
        Json::Array(items) if has_large_number(json) => {
            format!("[{}]", items.iter().map(canonical).collect::<Vec<_>>().join(","))
        }
        Json::Object(members) if has_large_number(json) => {
            let mut members = Vec::from_iter(members);
            members.sort_by(|(left, _), (right, _)| left.encode_utf16().cmp(right.encode_utf16()));
            let members =
                members.iter().map(|(name, value)| canonical(&name.as_str().into()) + ":" + &canonical(value));
            format!("{{{}}}", members.collect::<Vec<_>>().join(","))
        }
        // Canonicalization fails only for non-finite numbers, which a `Json` cannot hold.
        _ => serde_json_canonicalizer::to_string(json).unwrap_or_else(|_| json.to_string()),
    }
}
