//! Reads the live stream of an execution. It reports no errors, because its caller falls back to polling.

use std::time::Duration;

use bytes::BytesMut;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::time::timeout;

use super::{Call, Client, RESPONSE_BYTES_MAX};

/// A stream that misses two keepalives is broken.
const SILENCE_MAX: Duration = Duration::from_secs(35);

/// A message of the stream. All fields of a keepalive are empty.
#[derive(Debug, Default, Deserialize)]
pub struct Update {
    pub kind: String,
    pub run: u32,
    pub seq: u64,
    pub unit: Option<String>,
    pub details: Option<Box<RawValue>>,
}

/// An open stream.
pub struct Updates {
    response: reqwest::Response,
    buffer: BytesMut,
}

impl Client {
    /// Opens a stream without payloads. Returns `None` if the node is too old, busy or unreachable.
    pub async fn stream(&self, id: &str, run: Option<u32>, from: u64) -> Option<Updates> {
        let call = Call::get(["v1", "executions", id, "stream"]).query("run", run).query("from", Some(from));
        let request = self.prepare(&call.query("omit_payloads", Some(true))).ok()?;
        let response = timeout(SILENCE_MAX, request.send()).await.ok()?.ok()?;
        let is_stream = response.headers().get("content-type")?.as_bytes().starts_with(b"text/event-stream");
        is_stream.then(|| Updates { response, buffer: BytesMut::new() })
    }
}

impl Updates {
    /// The next message, or `None` once the stream has closed or failed.
    pub async fn next(&mut self) -> Option<Update> {
        loop {
            let line = self.line().await?;
            if let Some(json) = line.strip_prefix(b"data:") {
                return serde_json::from_slice(json).ok();
            }
            if line.starts_with(b":") {
                return Some(Update::default());
            }
        }
    }

    async fn line(&mut self) -> Option<BytesMut> {
        let mut searched = 0;
        while searched <= RESPONSE_BYTES_MAX {
            if let Some(end) = self.buffer[searched..].iter().position(|byte| *byte == b'\n') {
                return Some(self.buffer.split_to(searched + end + 1));
            }
            searched = self.buffer.len();
            let chunk = timeout(SILENCE_MAX, self.response.chunk()).await.ok()?.ok()??;
            self.buffer.extend_from_slice(&chunk);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    #[tokio::test]
    async fn messages_are_the_same_for_every_chunk_size() {
        let text = ": keepalive\n\nid: 1:2\nevent: é\ndata: {\"kind\":\"é\",\"run\":1,\"seq\":2}\r\n\ndata: {\"kind\"";
        for size in 1..=text.len() {
            let chunks = stream::iter(text.as_bytes().chunks(size).map(Ok::<_, std::io::Error>));
            let response = http::Response::new(reqwest::Body::wrap_stream(chunks)).into();
            let mut updates = Updates { response, buffer: BytesMut::new() };
            for kind in [Some(""), Some("é"), None] {
                assert_eq!(updates.next().await.map(|update| update.kind).as_deref(), kind, "{size}");
            }
        }
    }
}
