//! Compression of stored log entries. RocksDB does not compress its write-ahead log, and an entry repeats its execution
//! id in every key. Entries in memory, on the wire and in backups are not affected.

use bytes::Bytes;
use lz4_flex::block;

use crate::consensus::{Unreadable, unreadable};

/// The first cluster format whose nodes can read compressed entries.
pub(super) const CLUSTER_FORMAT: u32 = 4;
/// The format byte of a compressed value.
const COMPRESSED: u8 = 2;
/// Larger values are stored as they are, because compressing them would delay the group's heartbeats.
const VALUE_BYTES_MAX: usize = 512 << 10;
const HEADER_BYTES: usize = 5;

/// Compresses a value, if that makes it smaller.
pub(super) fn compress(value: Bytes) -> Bytes {
    if value.len() > VALUE_BYTES_MAX {
        return value;
    }
    let mut compressed = vec![0; HEADER_BYTES + block::get_maximum_output_size(value.len())];
    compressed[0] = COMPRESSED;
    compressed[1..HEADER_BYTES].copy_from_slice(&(value.len() as u32).to_be_bytes());
    match block::compress_into(&value, &mut compressed[HEADER_BYTES..]) {
        Ok(length) if HEADER_BYTES + length < value.len() => {
            compressed.truncate(HEADER_BYTES + length);
            compressed.into()
        }
        _ => value,
    }
}

/// Reverses [`compress`].
pub(super) fn decompress(value: Bytes) -> Result<Bytes, Unreadable> {
    let Some(([COMPRESSED, length @ ..], body)) = value.split_first_chunk::<HEADER_BYTES>() else { return Ok(value) };
    let length = u32::from_be_bytes(*length) as usize;
    let plain = block::decompress(body, length.min(VALUE_BYTES_MAX)).map_err(|error| unreadable("log entry", error))?;
    if plain.len() == length { Ok(plain.into()) } else { Err(unreadable("log entry", "its length is wrong")) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn stored_value_of_cluster_format_4_is_readable() {
        let stored = Bytes::from_static(b"\x02\0\0\0\x14\x38\x01ab\x02\0\x50ababa");
        assert_eq!(decompress(stored).unwrap(), b"\x01abababababababababa"[..]);
    }

    proptest! {
        #[test]
        fn value_round_trips_and_shrinks(piece in prop::collection::vec(any::<u8>(), 0..200), times in 1..40_usize) {
            let value = Bytes::from([vec![1], piece.repeat(times)].concat());
            let stored = compress(value.clone());
            let limit = if piece.len() > 20 && times > 10 { value.len() / 2 } else { value.len() };
            prop_assert!(stored.len() <= limit);
            prop_assert_eq!(decompress(stored).unwrap(), value);
        }

        #[test]
        fn wrong_length_is_refused(length in prop_oneof![0..999_u32, 1_001..u32::MAX]) {
            let mut stored = compress(vec![1; 1_000].into()).to_vec();
            stored[1..HEADER_BYTES].copy_from_slice(&length.to_be_bytes());
            prop_assert!(decompress(stored.into()).is_err());
        }
    }
}
