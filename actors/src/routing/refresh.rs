//! A rate-limited read that concurrent callers share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until};

use crate::error::{Code, Error, Result};

/// Minimum time between the starts of two reads.
const INTERVAL: Duration = Duration::from_millis(25);
/// Maximum number of waiting callers. It is below the gateway's request limit, to leave room for authenticated
/// requests.
const WAITERS_MAX: usize = 128;

pub(crate) struct SharedRefresh {
    waiters: Arc<Semaphore>,
    /// Number of reads that have begun.
    begun: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    next_at: Option<Instant>,
    /// The number of the last read that finished, and its error.
    finished: u64,
    error: Option<Error>,
}

impl Default for SharedRefresh {
    fn default() -> Self {
        Self { waiters: Arc::new(Semaphore::new(WAITERS_MAX)), begun: AtomicU64::new(0), state: Mutex::default() }
    }
}

impl SharedRefresh {
    /// Creates `count` independent instances that share one limit on waiting callers.
    pub(crate) fn several(count: usize) -> Vec<Self> {
        let waiters = Self::default().waiters;
        (0..count).map(|_| Self { waiters: Arc::clone(&waiters), ..Self::default() }).collect()
    }

    /// Returns the result of a read that began after this call: `read`, or that of another caller.
    pub(crate) async fn run(&self, read: impl Future<Output = Result<()>>) -> Result<()> {
        let full =
            |_| Error::new(Code::Overloaded, "too many requests without a valid signature or token; retry later");
        let _permit = self.waiters.try_acquire().map_err(full)?;
        let earlier = self.begun.load(Ordering::SeqCst);
        let mut state = self.state.lock().await;
        if state.finished <= earlier {
            if let Some(next_at) = state.next_at {
                sleep_until(next_at).await;
            }
            state.next_at = Some(Instant::now() + INTERVAL);
            let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
            state.error = read.await.err();
            state.finished = number;
        }
        state.error.clone().map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::FutureExt;
    use futures::future::{join_all, pending, ready};
    use tokio::time::sleep;

    use super::*;
    use crate::failure::no_leader;

    #[tokio::test(start_paused = true)]
    async fn callers_share_reads_that_began_after_them() {
        let (refresh, reads, fresh_at) = (&SharedRefresh::default(), &Cell::new(0), &Cell::new(None));
        let call = async |ms| {
            sleep(Duration::from_millis(ms)).await;
            let arrived = Instant::now();
            let read = async {
                let began = Instant::now();
                reads.set(reads.get() + 1);
                sleep(Duration::from_millis(10)).await;
                fresh_at.set(Some(began));
                Ok(())
            };
            refresh.run(read).await.unwrap();
            assert!(fresh_at.get() >= Some(arrived));
        };
        join_all((0..1_000).map(call)).await;
        assert!(reads.get() <= 41, "{}", reads.get());
    }

    #[tokio::test(start_paused = true)]
    async fn callers_beyond_the_limit_do_not_wait() {
        let refreshes = SharedRefresh::several(2);
        let results = join_all((0..WAITERS_MAX + 3).map(|n| refreshes[n % 2].run(sleep(INTERVAL).map(Ok)))).await;
        let codes: Vec<_> = results.into_iter().filter_map(|result| Some(result.err()?.code)).collect();
        assert_eq!(codes, [Code::Overloaded; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_or_failed_read_does_not_affect_later_callers() {
        let refresh = SharedRefresh::default();
        assert_eq!(refresh.run(pending()).now_or_never(), None);
        assert_eq!(refresh.run(ready(Err(no_leader()))).await, Err(no_leader()));
        assert_eq!(refresh.run(ready(Ok(()))).await, Ok(()));
    }
}
