//! Accepted connections and their handshakes.
//!
//! - [`handshake`]: secures a connection with TLS or the cluster secret
//! - [`challenge`]: the proof of the cluster secret
//! - [`streams`]: limits on live streams

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;

pub(crate) mod challenge;
pub(crate) mod handshake;
pub(crate) mod streams;

use crate::tls::{Certificates, ClientCertificate, Validity};
use crate::util::unix_time;

/// Interval at which the wall clock is read again while waiting for a certificate to expire, in case it was adjusted.
const CLOCK_CHECK: Duration = Duration::from_secs(600);

/// The state of an accepted connection. Each of its requests carries it as an extension.
pub(crate) struct Connection {
    pub(crate) remote: SocketAddr,
    /// The client's certificates, set by the handshake.
    chain: OnceLock<Vec<CertificateDer<'static>>>,
    /// A peer's proof of the cluster secret, set by the handshake.
    proof: OnceLock<challenge::Proof>,
    pub(crate) evicted: CancellationToken,
    /// Cancelled once the client certificate fails verification. The connection must then close, because a client can
    /// present another certificate only on a new connection.
    certificate_invalid: CancellationToken,
    authenticated: AtomicBool,
    /// The cached result of verifying the client certificate. Valid until the node's certificates are reloaded.
    verified: Mutex<Option<(Weak<Certificates>, Arc<ClientCertificate>)>>,
    /// One clone of the connection counter of each caller that has used this connection.
    counters: Mutex<Vec<Arc<()>>>,
    /// The limits on live streams: one for this connection and one for its listener.
    stream_limits: Option<[streams::StreamLimit; 2]>,
}

impl Connection {
    pub(crate) fn new(remote: SocketAddr) -> Self {
        let (chain, proof, evicted, certificate_invalid, authenticated, verified, counters) = Default::default();
        // Convert the address, because a dual-stack listener reports an IPv4 client as an IPv4-mapped IPv6 address.
        let remote = SocketAddr::new(remote.ip().to_canonical(), remote.port());
        Self {
            remote,
            chain,
            proof,
            evicted,
            certificate_invalid,
            authenticated,
            verified,
            counters,
            stream_limits: None,
        }
    }

    pub(crate) fn mark_authenticated(&self) {
        self.authenticated.store(true, Ordering::Relaxed);
    }

    /// Closes the connection unless it has authenticated. Returns true if it is closed.
    pub(crate) fn evict_if_anonymous(&self) -> bool {
        if !self.authenticated.load(Ordering::Relaxed) {
            self.evicted.cancel();
        }
        self.evicted.is_cancelled()
    }

    pub(crate) fn has_certificate(&self) -> bool {
        self.chain.get().is_some_and(|chain| !chain.is_empty())
    }

    pub(crate) fn verified_certificate(&self, current: &Arc<Certificates>) -> Result<Arc<ClientCertificate>, String> {
        let mut verified = self.verified.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, certificate)) = verified.as_ref().filter(|(with, _)| with.as_ptr() == Arc::as_ptr(current)) {
            return Ok(Arc::clone(certificate));
        }
        let certificate = current.verify_client(self.chain.get().map_or(&[], Vec::as_slice));
        let certificate = Arc::new(certificate.inspect_err(|_| self.certificate_invalid.cancel())?);
        *verified = Some((Arc::downgrade(current), Arc::clone(&certificate)));
        Ok(certificate)
    }

    /// Resolves once the client certificate has expired or is no longer trusted.
    pub(crate) async fn certificate_ended(&self) {
        let expires = self.chain.get().and_then(|chain| chain.first()).map_or(u64::MAX, |leaf| Validity::of(leaf).end);
        let expired = async {
            while let Some(left) = Duration::from_secs(expires).checked_sub(unix_time()) {
                tokio::time::sleep(left.min(CLOCK_CHECK)).await;
            }
        };
        self.certificate_invalid.run_until_cancelled(expired).await;
    }

    /// Counts this connection towards a caller's limit by holding a clone of `counter`. Returns false if the caller
    /// already has `max` other connections.
    pub(crate) fn count_towards(&self, counter: &Arc<()>, max: usize) -> bool {
        let mut counters = self.counters.lock().unwrap_or_else(PoisonError::into_inner);
        if counters.iter().any(|held| Arc::ptr_eq(held, counter)) {
            return true;
        }
        let has_room = Arc::strong_count(counter) <= max;
        counters.extend(has_room.then(|| Arc::clone(counter)));
        has_room
    }
}
