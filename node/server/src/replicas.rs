//! Rules for the number of replicas per shard, which the settings, the API and the command line share.

/// The allowed numbers of replicas. An even number would tolerate no more failures than the odd number below it.
pub(crate) const REPLICA_COUNTS: [u32; 3] = [1, 3, 5];

/// Voters per shard in a cluster in which every node stores every shard.
const VOTERS_WITHOUT_PLACEMENT: u32 = 3;

pub fn parse_count(text: &str) -> Result<u32, String> {
    let count = text.parse().ok().filter(|count| REPLICA_COUNTS.contains(count));
    count.ok_or_else(|| format!("{text:?} is not a valid number of replicas per shard; use 1, 3 or 5"))
}

/// Describes the fault tolerance that a change gives up, if any. Such a change needs a confirmation.
pub fn redundancy_loss(current: Option<u32>, requested: u32) -> Option<&'static str> {
    match requested {
        _ if requested >= current.unwrap_or(VOTERS_WITHOUT_PLACEMENT) => None,
        1 => Some("with 1 replica, a stopped node stops its shards, and a lost disk loses their data"),
        _ => Some("with 3 replicas, a shard survives one failed node instead of two"),
    }
}
