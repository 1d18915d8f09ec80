//! Decompresses a response body, for servers that ignore `accept-encoding: identity`.

use std::collections::BTreeMap;
use std::io::Read;

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// Undoes a gzip or deflate `content-encoding`, and removes the headers that describe the compressed body. Returns
/// `None` if the result exceeds `bytes_max`. A body with another encoding, or a damaged one, is returned as it is.
pub(super) fn decompress(headers: &mut BTreeMap<String, String>, body: Vec<u8>, bytes_max: usize) -> Option<Vec<u8>> {
    let encoding = headers.get("content-encoding").filter(|_| !body.is_empty());
    let plain = match encoding.map(|name| name.trim().to_ascii_lowercase()).as_deref() {
        Some("gzip" | "x-gzip") => read(MultiGzDecoder::new(&body[..]), bytes_max),
        // Accept both forms of `deflate`: the standard requires the zlib header, but some servers omit it.
        Some("deflate") => {
            read(ZlibDecoder::new(&body[..]), bytes_max).or_else(|| read(DeflateDecoder::new(&body[..]), bytes_max))
        }
        _ => None,
    };
    let Some(plain) = plain else { return Some(body) };
    headers.retain(|name, _| name != "content-encoding" && name != "content-length");
    (plain.len() <= bytes_max).then_some(plain)
}

/// Reads up to `bytes_max + 1` bytes. The extra byte lets the caller detect an oversized body.
fn read(decoder: impl Read, bytes_max: usize) -> Option<Vec<u8>> {
    let mut plain = Vec::new();
    decoder.take(bytes_max as u64 + 1).read_to_end(&mut plain).ok().map(|_| plain)
}
