//! Limits on live streams. They leave room for other requests, both on a listener and on an HTTP/2 connection.

use std::sync::Arc;
use std::time::Duration;

use http::{Extensions, Version};
use orbit_actors::internal::spawn_boxed;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use super::Connection;
use crate::error::{Code, Error, Result};

/// Streams per connection, out of the 1,024 concurrent requests that HTTP/2 may have.
const PER_CONNECTION_MAX: usize = 1_000;

/// The free stream slots of a listener or a connection. Clones share them.
#[derive(Clone)]
pub(crate) struct StreamLimit {
    free: Arc<Semaphore>,
    max: usize,
}

impl StreamLimit {
    fn new(max: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(max)), max }
    }

    /// Lets streams use half the connections of a listener.
    pub(crate) fn of_listener(connections_max: usize) -> Self {
        Self::new(connections_max.div_ceil(2))
    }

    fn take(&self, owner: &str) -> Result<OwnedSemaphorePermit> {
        Arc::clone(&self.free).try_acquire_owned().map_err(|_| {
            let message = format!("this {owner} has its maximum of {} streams; use another, or retry later", self.max);
            Error::new(Code::Overloaded, message)
        })
    }
}

impl Connection {
    pub(crate) fn with_stream_limit(self, listener: &StreamLimit) -> Self {
        Self { stream_limits: Some([StreamLimit::new(PER_CONNECTION_MAX), listener.clone()]), ..self }
    }
}

/// One stream's share of the limits, released on drop.
#[derive(Default)]
pub(crate) struct StreamSlot {
    _permits: Option<[OwnedSemaphorePermit; 2]>,
    /// A token that closes the connection. `None` for HTTP/2, where other requests share the connection.
    close: Option<CancellationToken>,
}

impl StreamSlot {
    /// Takes a stream slot for a request. The limits apply only to requests from one of the node's listeners.
    pub(crate) fn take(version: Version, extensions: &Extensions) -> Result<Self> {
        let Some(connection) = extensions.get::<Arc<Connection>>() else { return Ok(Self::default()) };
        let _permits = match &connection.stream_limits {
            Some([own, listener]) => Some([own.take("connection")?, listener.take("node")?]),
            None => None,
        };
        Ok(Self { _permits, close: (version < Version::HTTP_2).then(|| connection.evicted.clone()) })
    }

    /// Releases the slot of a failed stream, and later closes its connection, in case the client is not reading.
    pub(crate) fn disconnect_after(self, grace: Duration) {
        if let Some(close) = self.close {
            spawn_boxed(async move {
                tokio::time::sleep(grace).await;
                close.cancel();
            });
        }
    }
}
