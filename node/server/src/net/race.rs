//! Staggered connection attempts to the addresses of one host ("Happy Eyeballs", RFC 8305).
//!
//! hyper-util's connector is not enough: it races only the two address families, and tries the addresses of each in
//! sequence.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

/// Head start of each attempt over the next.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Alternates between the address families, starting with the resolver's first choice.
pub(crate) fn interleave(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let prefers_v6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (first, second): (Vec<_>, Vec<_>) = addresses.into_iter().partition(|address| address.is_ipv6() == prefers_v6);
    let pairs = (0..first.len().max(second.len())).flat_map(|index| [first.get(index), second.get(index)]);
    pairs.flatten().copied().collect()
}

/// Runs staggered connection attempts, and returns the first success. The other attempts are dropped. When an attempt
/// fails, the next one starts at once. If all fail, returns the last error.
pub(crate) async fn first_success<T>(
    attempts: impl IntoIterator<Item = impl Future<Output = io::Result<T>>>,
) -> io::Result<T> {
    let (mut waiting, mut running) = (attempts.into_iter(), FuturesUnordered::new());
    let mut last_error = io::ErrorKind::NotConnected.into();
    loop {
        running.extend(waiting.next());
        match tokio::time::timeout(ATTEMPT_DELAY, running.next()).await {
            Ok(Some(Ok(connection))) => return Ok(connection),
            Ok(Some(Err(error))) => last_error = error,
            Ok(None) => return Err(last_error),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    /// Races attempts that each take some milliseconds and then succeed or fail. Returns the winner and the total time.
    async fn race(attempts: &[(u64, bool)]) -> (Option<usize>, u128) {
        let start = Instant::now();
        let attempts = attempts.iter().enumerate().map(|(index, (ms, succeeds))| async move {
            tokio::time::sleep(Duration::from_millis(*ms)).await;
            if *succeeds { Ok(index) } else { Err(io::ErrorKind::ConnectionRefused.into()) }
        });
        (first_success(attempts).await.ok(), start.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_start_250_ms_apart_or_after_a_failure() {
        assert_eq!(race(&[(100, true), (1, true)]).await, (Some(0), 100));
        assert_eq!(race(&[(5_000, false), (5_000, false), (10, true)]).await, (Some(2), 510));
        assert_eq!(race(&[(10, false), (10, true)]).await, (Some(1), 20));
        assert_eq!(race(&[(400, true), (5_000, false)]).await, (Some(0), 400), "a slow attempt keeps running");
        assert_eq!(race(&[(5_000, false), (5_000, false)]).await, (None, 5_250));
        assert_eq!(race(&[]).await, (None, 0));
    }

    #[test]
    fn address_families_alternate() {
        let parse = |text: &str| text.split(' ').map(|address| address.parse().unwrap()).collect::<Vec<_>>();
        let resolved = parse("[::1]:1 [::1]:2 [::1]:3 127.0.0.1:4");
        assert_eq!(interleave(resolved), parse("[::1]:1 127.0.0.1:4 [::1]:2 [::1]:3"));
    }
}
