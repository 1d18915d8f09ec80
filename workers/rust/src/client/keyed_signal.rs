//! Sends a signal by correlation key.

use std::fmt;
use std::time::Duration;

use futures::future::BoxFuture;
use orbit_wire::api::{SignalByKeyRequest, SignalByKeyResponse};
use serde::Serialize;
use uuid::Uuid;

use super::Client;
use crate::{Error, json};

/// A request from [`Client::signal_by_key`].
#[derive(Debug)]
#[must_use = "the signal is sent only when this is awaited"]
pub struct SignalByKey {
    client: Client,
    request: SignalByKeyRequest,
    payload: serde_json::Result<Vec<u8>>,
}

/// A committed keyed signal.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct KeyedSignal {
    /// `kept`, `delivering`, `delivered`, `expired` or `rejected`.
    pub state: String,
    /// True if an earlier request had the same dedup id, including an attempt whose response was lost.
    pub duplicate: bool,
    /// The receiving execution, if there is one yet.
    pub execution_id: Option<String>,
    /// Unix time at which the signal expires if nothing waits for it.
    pub expires_at_ms: u64,
}

impl Client {
    /// Prepares a signal for the wait that has this correlation key. An early signal is kept until there is one.
    /// It is delivered once, even if the client has to retry.
    pub fn signal_by_key(
        &self,
        workflow: &str,
        signal: &str,
        key: impl fmt::Display,
        payload: impl Serialize,
    ) -> SignalByKey {
        let request = SignalByKeyRequest {
            workflow: workflow.into(),
            signal: signal.into(),
            key: key.to_string(),
            dedup_id: Some(Uuid::now_v7().to_string()),
            ..Default::default()
        };
        SignalByKey { client: self.clone(), request, payload: json::encode(payload) }
    }
}

impl SignalByKey {
    /// Delivers only one of the signals with this id, key and name. The default is a new UUID.
    pub fn dedup_id(mut self, id: impl Into<String>) -> Self {
        self.request.dedup_id = Some(id.into());
        self
    }

    /// Sets the time for which the signal is kept if nothing waits for it. The default is 7 days.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.request.ttl_ms = Some(u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX));
        self
    }
}

impl IntoFuture for SignalByKey {
    type Output = Result<KeyedSignal, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let request = SignalByKeyRequest { payload: self.payload?.into(), ..self.request };
            let SignalByKeyResponse { state, duplicate, execution_id, expires_at_ms, .. } =
                rpc!(self.client, signal_by_key, request)?;
            Ok(KeyedSignal { state, duplicate, execution_id, expires_at_ms })
        })
    }
}
