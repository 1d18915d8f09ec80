//! Fast scans of long JSON strings.

/// Bytes that are tested at once.
pub(crate) const BLOCK_BYTES: usize = 64;

/// True if no byte needs an escape in a JSON string. The loop has no early exit, so that the compiler vectorizes it.
pub(crate) fn is_plain(block: &[u8]) -> bool {
    !block.iter().fold(false, |found, &byte| found | (byte < 0x20) | (byte == b'"') | (byte == b'\\'))
}
