//! DNS lookups that tolerate a slow or failing name server.
//!
//! Every connection looks its host up again, because addresses change. A lookup runs on its own thread and stores its
//! result, so the next attempt can use the result even if the first caller has timed out. If a lookup is slow or fails,
//! the caller gets the last known addresses.

use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::race;
use crate::util::LogThrottle;

/// A DNS lookup that takes longer than this is logged, and the caller gets the last known addresses.
const SLOW: Duration = Duration::from_millis(500);
/// Time that a caller waits for a lookup if no address is known.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(30);

type LookUp = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// A resolver for a small set of hosts: its cache never evicts a host. Clones share the cache.
#[derive(Clone)]
#[allow(missing_debug_implementations, reason = "it is public only for the client")]
pub struct Resolver {
    hosts: Arc<Mutex<HashMap<String, watch::Sender<Host>>>>,
    look_up: Arc<LookUp>,
    log: Arc<LogThrottle>,
}

#[derive(Clone, Default)]
struct Host {
    /// The result of the last successful lookup, with port 0.
    addresses: Vec<SocketAddr>,
    /// The error of the last lookup.
    error: Option<String>,
    is_looking_up: bool,
}

impl Default for Resolver {
    fn default() -> Self {
        Self::new(Arc::new(|host| (host, 0).to_socket_addrs().map(Iterator::collect)))
    }
}

impl Resolver {
    fn new(look_up: Arc<LookUp>) -> Self {
        Self { hosts: Arc::default(), look_up, log: Arc::default() }
    }

    /// Connects to a `host:port`. The timeout `time_max` does not include the DNS lookup.
    pub(crate) async fn connect(&self, address: &str, time_max: Duration) -> io::Result<TcpStream> {
        let addresses = match address.parse() {
            Ok(address) => vec![address],
            Err(_) => {
                let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
                let (host, port) = parts.ok_or_else(|| io::Error::other(format!("{address} has no port")))?;
                let mut addresses = self.addresses(host).await?;
                addresses.iter_mut().for_each(|address| address.set_port(port));
                addresses
            }
        };
        let attempts: Vec<_> = race::interleave(addresses).into_iter().map(TcpStream::connect).collect();
        let stream = timeout(time_max, race::first_success(attempts)).await??;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn addresses(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        let mut updates = self.start_lookup(name)?;
        if timeout(SLOW, updates.wait_for(|host| !host.is_looking_up)).await.is_err() {
            self.warn(name, &format!("no answer within {SLOW:?}"), &updates.borrow());
            let is_settled = |host: &Host| !host.is_looking_up || !host.addresses.is_empty();
            let _ = timeout(LOOKUP_TIME_MAX, updates.wait_for(is_settled)).await;
        }
        let host = updates.borrow().clone();
        host.error.iter().for_each(|error| self.warn(name, error, &host));
        if host.addresses.is_empty() {
            let cause = host.error.unwrap_or_else(|| "timed out".to_owned());
            return Err(io::Error::other(format!("the DNS lookup of {name} failed: {cause}")));
        }
        Ok(host.addresses)
    }

    /// Starts a lookup, unless one for this name is running.
    fn start_lookup(&self, name: &str) -> io::Result<watch::Receiver<Host>> {
        let mut hosts = self.hosts.lock().unwrap_or_else(PoisonError::into_inner);
        let host = hosts.entry(name.to_owned()).or_default();
        // Spawn the thread under the channel's lock, so that a fast lookup cannot finish before `is_looking_up` is set.
        let mut started = Ok(());
        host.send_if_modified(|state| {
            if !state.is_looking_up {
                let (host, look_up, name) = (host.clone(), Arc::clone(&self.look_up), name.to_owned());
                // Use a plain thread, because the runtime would wait for a blocking task at shutdown.
                let thread = std::thread::Builder::new().name("dns".to_owned());
                started = thread.spawn(move || store(&host, look_up(&name))).map(drop);
                state.is_looking_up = started.is_ok();
            }
            false
        });
        started.map(|()| host.subscribe())
    }

    fn warn(&self, host: &str, cause: &str, known: &Host) {
        if self.log.allows(&format!("{host} {cause}")) {
            let last_address = known.addresses.first().map(|address| address.ip().to_string());
            let effect = if last_address.is_some() { "; using the last known address" } else { "" };
            tracing::warn!(host, cause, last_address, "a DNS lookup is slow or has failed{effect}");
        }
    }
}

fn store(host: &watch::Sender<Host>, result: io::Result<Vec<SocketAddr>>) {
    host.send_modify(|host| {
        host.is_looking_up = false;
        host.error = result.map(|addresses| host.addresses = addresses).err().map(|error| error.to_string());
    });
}

impl reqwest::dns::Resolve for Resolver {
    fn resolve(&self, name: reqwest::dns::Name) -> reqwest::dns::Resolving {
        let resolver = self.clone();
        Box::pin(async move { Ok(Box::new(resolver.addresses(name.as_str()).await?.into_iter()) as _) })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::FutureExt;

    use super::*;

    /// A resolver whose lookups block until the test sends their results.
    fn scripted() -> (Resolver, mpsc::Sender<io::Result<Vec<SocketAddr>>>) {
        let (sender, results) = mpsc::channel();
        let results = Mutex::new(results);
        (Resolver::new(Arc::new(move |_| results.lock().unwrap().recv().map_err(io::Error::other)?)), sender)
    }

    async fn lookup_finished(resolver: &Resolver) {
        let mut host = resolver.hosts.lock().unwrap()["peer"].subscribe();
        host.wait_for(|host| !host.is_looking_up).await.unwrap();
    }

    #[tokio::test]
    async fn result_of_an_abandoned_lookup_is_used_when_the_next_lookup_is_slow_or_fails() {
        let (resolver, results) = scripted();
        let [old, new] = [1, 2].map(|host| vec![SocketAddr::from(([127, 0, 0, host], 0))]);
        assert!(resolver.addresses("peer").now_or_never().is_none());
        results.send(Ok(old.clone())).unwrap();
        lookup_finished(&resolver).await;
        assert_eq!(resolver.addresses("peer").await.unwrap(), old, "the second lookup is still running");

        results.send(Ok(new.clone())).unwrap();
        lookup_finished(&resolver).await;
        results.send(Err(io::Error::other("no server"))).unwrap();
        assert_eq!(resolver.addresses("peer").await.unwrap(), new);
    }

    #[tokio::test]
    async fn error_mentions_dns_if_a_lookup_fails_and_no_address_is_known() {
        let (resolver, results) = scripted();
        results.send(Err(io::Error::other("no server"))).unwrap();
        let error = resolver.connect("peer:1", SLOW).await.unwrap_err();
        assert_eq!(error.to_string(), "the DNS lookup of peer failed: no server");
    }
}
