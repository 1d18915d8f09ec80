//! Generates distinct inputs and outputs, so that deduplication in the node cannot improve the results.

use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;

const START: &[u8] = br#"{"data":""#;
const END: &[u8] = br#""}"#;
/// The lowest bit of each byte in a word.
const LANES: u64 = 0x0101_0101_0101_0101;

/// Builds a JSON object of `bytes` bytes, or an empty object for `None`. Each character of its text has six
/// pseudo-random bits, which depend only on `seed`.
pub(super) fn payload(bytes: Option<u32>, seed: &str) -> Bytes {
    let Some(bytes) = bytes else { return Bytes::from_static(b"{}") };
    let mut hasher = DefaultHasher::new();
    seed.hash(&mut hasher);
    let mut state = hasher.finish() | 1;
    let text_end = (bytes as usize).saturating_sub(END.len()).max(START.len());
    let mut json = Vec::with_capacity(text_end + size_of::<u64>() + END.len());
    json.extend_from_slice(START);
    while json.len() < text_end {
        // Xorshift is cheap, which matters because the load generator shares the cores with the node.
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        json.extend_from_slice(&characters(state));
    }
    json.truncate(text_end);
    json.extend_from_slice(END);
    json.into()
}

/// Maps each byte to one of 64 ASCII characters: the 32 that start at `0`, and the 32 that start at `]`. None of them
/// needs escaping in JSON.
fn characters(random: u64) -> [u8; 8] {
    let (offsets, ranges) = (random & (LANES * 31), (random >> 5) & LANES);
    (LANES * u64::from(b'0') + ranges * u64::from(b']' - b'0') + offsets).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::payload;

    #[test]
    fn a_payload_is_json_of_the_requested_size() {
        for bytes in [16, 1_000, 2 << 20] {
            let payload = payload(Some(bytes), "a");
            assert_eq!(payload.len(), bytes as usize);
            assert!(serde_json::from_slice::<serde_json::Value>(&payload).unwrap().is_object());
        }
    }

    #[test]
    fn payloads_repeat_only_for_the_same_seed() {
        assert_eq!(payload(Some(100), "a"), payload(Some(100), "a"));
        let both = [payload(Some(10_000), "a"), payload(Some(10_000), "b")].concat();
        assert!(lz4_flex::block::compress(&both).len() >= both.len());
    }
}
