//! The settings that decide which nodes store a shard.

use super::key::duration;
use super::{Key, Kind, NodeConfig};
use crate::replicas::parse_count;

/// Maximum length of a zone. It equals the maximum length of a DNS name, so that a host name can serve as a zone.
const ZONE_BYTES_MAX: usize = 253;

pub(super) const PLACEMENT_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "node.zone",
        kind: Kind::Text,
        default: "",
        help: "Failure domain of the node, such as an availability zone or a rack; replicas are spread over zones",
        set: |config, text| zone(text).map(|zone| config.zone = zone),
    },
    Key {
        name: "cluster.replicas",
        kind: Kind::Number,
        default: "3",
        help: "Replicas per shard in a new cluster: 1, 3 or 5; change it later with orbit cluster replicas",
        set: |config, text| parse_count(text).map(|count| config.replicas = count),
    },
    Key {
        name: "cluster.replace_after",
        kind: Kind::Text,
        default: "10m",
        help: "Time after which the replicas of an unreachable node are rebuilt on other nodes",
        set: |config, text| duration(text).map(|time| config.replace_after = time),
    },
];

/// Parses a zone. Empty text means no zone, because Kubernetes passes a missing label as an empty variable.
fn zone(text: &str) -> Result<Option<String>, String> {
    if text.len() > ZONE_BYTES_MAX || !text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/".contains(c)) {
        return Err(format!(
            "{text:?} is not a valid zone; use up to {ZONE_BYTES_MAX} characters of A-Z a-z 0-9 - _ . : /"
        ));
    }
    Ok((!text.is_empty()).then(|| text.to_owned()))
}
