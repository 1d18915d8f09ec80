//! Compresses responses with gzip.
//!
//! Only a body that is already complete is compressed, so compression never waits for more data. Large bodies are
//! compressed on a blocking thread, because the async runtime's threads also serve Raft.

use axum::body::{Body, HttpBody};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use orbit_raft::{Environment, Production};

use super::response::error_response;
use crate::error::{Code, Error};
use crate::util::gzip;

/// Bodies up to this size are sent uncompressed.
const PLAIN_BYTES_MAX: u64 = 1 << 10;
/// Bodies up to this size are compressed inline. Larger ones are compressed on a blocking thread.
const INLINE_BYTES_MAX: usize = 32 << 10;

/// The content encoding of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    Identity,
    Gzip,
}

impl Encoding {
    /// The encoding that the request's `accept-encoding` prefers.
    pub(super) fn accepted(headers: &HeaderMap) -> Self {
        let weight = |name| weight(headers, name);
        let gzip = weight("gzip").or_else(|| weight("*")).unwrap_or(0.0);
        if gzip > 0.0 && gzip >= weight("identity").unwrap_or(0.0) { Self::Gzip } else { Self::Identity }
    }

    pub(super) async fn apply(self, mut response: Response) -> Response {
        if response.body().size_hint().exact().is_none_or(|length| length <= PLAIN_BYTES_MAX) {
            return response;
        }
        response.headers_mut().append(header::VARY, HeaderValue::from_static("accept-encoding"));
        if self == Self::Identity {
            return response;
        }
        let (mut parts, body) = response.into_parts();
        let Ok(plain) = axum::body::to_bytes(body, usize::MAX).await else {
            return error_response(&Error::new(Code::Internal, "cannot read the response"));
        };
        let compressed = if plain.len() <= INLINE_BYTES_MAX {
            gzip(&plain).ok()
        } else {
            let plain = plain.clone();
            Production::spawn_blocking(move || gzip(&plain).ok()).await.flatten()
        };
        let Some(compressed) = compressed else { return Response::from_parts(parts, Body::from(plain)) };
        parts.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        parts.headers.insert(header::CONTENT_LENGTH, HeaderValue::from(compressed.len()));
        Response::from_parts(parts, Body::from(compressed))
    }
}

/// The `q` value of an encoding in `accept-encoding`, if the request lists that encoding. A malformed value counts as
/// 0.
fn weight(headers: &HeaderMap, encoding: &str) -> Option<f32> {
    let lines = headers.get_all(header::ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    let mut entries =
        lines.flat_map(|line| line.split(',')).map(|entry| entry.split_once(';').unwrap_or((entry, "q=1")));
    let (_, parameter) = entries.find(|(name, _)| name.trim().eq_ignore_ascii_case(encoding))?;
    let value = parameter.trim().strip_prefix(['q', 'Q']).and_then(|rest| rest.strip_prefix('='));
    Some(value.and_then(|value| value.parse().ok()).unwrap_or(0.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepted(line: &str) -> Encoding {
        Encoding::accepted(&HeaderMap::from_iter([(header::ACCEPT_ENCODING, line.parse().unwrap())]))
    }

    #[test]
    fn gzip_is_used_only_if_the_request_prefers_it() {
        for line in ["gzip", "GZip", "br, gzip ; Q=0.5", "*", "identity;q=0.1, gzip;q=0.2", "*;q=0, gzip"] {
            assert_eq!(accepted(line), Encoding::Gzip, "{line}");
        }
        for line in ["", "br", "gzipped", "gzip;q=0", "gzip;q=0.0, *", "gzip;q=x", "identity, gzip;q=0.5", "*;q=0"] {
            assert_eq!(accepted(line), Encoding::Identity, "{line}");
        }
        assert_eq!(Encoding::accepted(&HeaderMap::new()), Encoding::Identity);
    }

    proptest::proptest! {
        #[test]
        fn unrelated_encodings_are_ignored(before in "[a-f;=q0-9., ]{0,20}", after in "[a-f;=q0-9., ]{0,20}") {
            assert_eq!(accepted(&format!("{before},{after}")), Encoding::Identity);
            assert_eq!(accepted(&format!("{before},gzip,{after}")), Encoding::Gzip);
            assert_eq!(accepted(&format!("{before},gzip;q=0,{after},*")), Encoding::Identity);
        }
    }

    #[tokio::test]
    async fn a_stream_is_passed_on_uncompressed_without_waiting() {
        let endless = Body::from_stream(futures::stream::pending::<std::io::Result<Vec<u8>>>());
        let response = futures::FutureExt::now_or_never(Encoding::Gzip.apply(Response::new(endless)));
        assert!(!response.unwrap().headers().contains_key(header::CONTENT_ENCODING));
    }
}
