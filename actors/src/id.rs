//! Execution ids: validation, and the shard that an id belongs to.

use crate::error::{Code, Error, Result};

/// Maximum length of a caller-chosen id.
const ID_MAX: usize = 200;

/// Maximum length of a child id, which derives from its parent's (L8).
const DERIVED_ID_MAX: usize = 1_000;

/// Number of a shard.
pub(crate) type ShardId = u16;

/// The shard of an id, given the shard count.
pub(crate) fn shard_of(id: &str, shards: u16) -> ShardId {
    let slot = u32::from(orbit_raft::state_store::key::slot_of(id.as_bytes()));
    let slots = u32::from(orbit_raft::state_store::key::SLOTS);
    // The result is below the number of shards, so it fits in a `u16`.
    (slot * u32::from(shards) / slots) as u16
}

/// Validates an execution id. Derived child ids are accepted too, and may be longer than caller-chosen ones.
pub(crate) fn valid_id(id: String) -> Result<String> {
    of_length(id, DERIVED_ID_MAX)
}

pub(crate) fn valid_new_id(id: String) -> Result<String> {
    of_length(id, ID_MAX)
}

/// True for a valid execution id.
pub(crate) fn is_id(id: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
    (1..=DERIVED_ID_MAX).contains(&id.len()) && id.bytes().all(fits) && id.bytes().any(|byte| byte != b'.')
}

fn of_length(id: String, max: usize) -> Result<String> {
    if id.len() <= max && is_id(&id) {
        return Ok(id);
    }
    let message = format!("an execution id must have 1 to {max} characters of A-Z a-z 0-9 - _ . : and not only dots");
    Err(Error::new(Code::InvalidExecutionId, message + &workflow::internal::invalid_character(&id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn execution_ids_are_validated_as_documented() {
        for good in ["a", "order:7", "A-Z_0.9", "...a", &"x".repeat(200)] {
            assert!(valid_new_id(good.to_owned()).is_ok(), "{good}");
        }
        for bad in ["", ".", "..", "a/b", "a b", "ä", "a\0b", &"x".repeat(201)] {
            assert_eq!(valid_new_id(bad.to_owned()).unwrap_err().code, Code::InvalidExecutionId, "{bad}");
        }
    }

    #[test]
    fn ids_are_spread_evenly_over_the_shards() {
        for shards in [1_u16, 4, 16, 64] {
            let mut counts = vec![0_u32; usize::from(shards)];
            for n in 0..20_000 {
                counts[usize::from(shard_of(&format!("order-{n}"), shards))] += 1;
            }
            let even = 20_000 / u32::from(shards);
            assert!(counts.iter().all(|count| *count > even / 2 && *count < even * 2), "{counts:?}");
        }
    }
}
