//! Bounded reads, HTTP helpers, error text, log throttling, the wall clock and randomness.

use std::error::Error;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::Uri;
use http_body_util::{BodyExt, Limited};
use tokio::time::Instant;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Reads a file of at most 4 MiB. The error names the file.
pub(crate) fn read_bytes(path: impl AsRef<Path>) -> Result<Vec<u8>, String> {
    let (mut bytes, shown) = (Vec::new(), path.as_ref().display());
    let read = std::fs::File::open(&path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| format!("cannot read {shown}: {error}"))? as u64 > FILE_BYTES_MAX {
        return Err(format!("{shown} is larger than {FILE_BYTES_MAX} bytes"));
    }
    Ok(bytes)
}

/// Reads a text file of at most 4 MiB, without its byte order mark. The error names the file.
pub fn read_text(path: impl AsRef<Path>) -> Result<String, String> {
    let bytes = read_bytes(&path)?;
    let text = std::str::from_utf8(&bytes).map_err(|_| format!("{} is not UTF-8 text", path.as_ref().display()))?;
    // Remove a byte order mark from the start of every line, because concatenated files can contain several.
    Ok(text.trim_start_matches('\u{feff}').replace("\n\u{feff}", "\n"))
}

/// Parses a `Retry-After` header, which is a number of seconds or a date. A date is compared with the server's `Date`
/// header, or with `now` if there is none.
pub fn retry_after(text: &str, date: Option<&str>, now: SystemTime) -> Option<Duration> {
    let text = text.trim();
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().ok().map(Duration::from_secs);
    }
    let now = date.and_then(|date| httpdate::parse_http_date(date).ok()).unwrap_or(now);
    Some(httpdate::parse_http_date(text).ok()?.duration_since(now).unwrap_or_default())
}

pub(crate) async fn read_body(
    response: reqwest::Response,
    bytes_max: usize,
) -> Result<http::Response<Bytes>, Box<dyn Error + Send + Sync>> {
    let (head, body) = http::Response::from(response).into_parts();
    Ok(http::Response::from_parts(head, Limited::new(body, bytes_max).collect().await?.to_bytes()))
}

pub(crate) fn gzip(plain: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(plain)?;
    encoder.finish()
}

/// Replaces the path of a URI. It keeps the authority, which the host check reads.
pub(crate) fn with_path(uri: &Uri, path: &str) -> Option<Uri> {
    let target = uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.parse().ok()?);
    Uri::from_parts(parts).ok()
}

#[allow(clippy::disallowed_methods, reason = "used by credentials and commands, which are not simulated")]
pub fn unix_time() -> Duration {
    SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
}

pub(crate) fn unix_seconds() -> u64 {
    unix_time().as_secs()
}

pub fn random_bytes() -> io::Result<[u8; 32]> {
    let random = ring::rand::generate(&ring::rand::SystemRandom::new());
    random.map(ring::rand::Random::expose).map_err(|_| io::Error::other("the system provides no randomness"))
}

/// An error followed by its causes.
pub(crate) fn causes(error: &(dyn Error + 'static)) -> String {
    let chain = std::iter::successors(Some(error), |error| (*error).source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Throttles log lines that callers can trigger: each distinct line is logged at most once per minute.
#[derive(Debug, Default)]
pub(crate) struct LogThrottle(Mutex<Vec<(String, Instant)>>);

impl LogThrottle {
    const PERIOD: Duration = Duration::from_secs(60);
    /// Most distinct lines that are logged per period.
    const LINES_MAX: usize = 60;

    pub(crate) fn allows(&self, line: &str) -> bool {
        let (now, mut recent) = (Instant::now(), self.0.lock().unwrap_or_else(PoisonError::into_inner));
        recent.retain(|(_, at)| now - *at < Self::PERIOD);
        let is_new = recent.len() < Self::LINES_MAX && recent.iter().all(|(known, _)| known != line);
        recent.extend(is_new.then(|| (line.to_owned(), now)));
        is_new
    }
}
