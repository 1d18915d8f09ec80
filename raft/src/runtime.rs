//! Tokio with timer coalescing, and the spawning of background tasks.
//!
//! Each group has timers for its commit notices and its log retention. With 64 groups the process could wake every
//! millisecond. Rounding deadlines up to a common interval lets groups share wake-ups.

use std::future::Future;
use std::sync::LazyLock;
use std::time::Duration;

use futures::FutureExt;
use openraft::async_runtime::Instant;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};

/// The coalescing interval.
const INTERVAL: Duration = Duration::from_millis(20);

/// Tokio without timer coalescing, for simulations. Coalescing would make them nondeterministic, because its boundaries
/// depend on the process's start time rather than on the seed.
pub type PlainRuntime = TokioRuntime;

type TokioInstant = <TokioRuntime as AsyncRuntime>::Instant;

static ORIGIN: LazyLock<TokioInstant> = LazyLock::new(TokioInstant::now);

/// Spawns a detached task. Tokio's task code is compiled for each type of future, so tasks outside the write path share
/// the boxed type.
pub(crate) fn spawn_boxed<RT: AsyncRuntime>(task: impl Future<Output = ()> + Send + 'static) {
    drop(RT::spawn(task.boxed()));
}

/// Rounds `deadline` up to the next boundary, unless it is less than one interval away.
fn coalesce(deadline: TokioInstant, now: TokioInstant, first: TokioInstant) -> TokioInstant {
    if deadline < now + INTERVAL || deadline < first {
        return deadline;
    }
    let intervals = (deadline - first).as_micros().div_ceil(INTERVAL.as_micros());
    first + INTERVAL * u32::try_from(intervals).unwrap_or(u32::MAX)
}

/// A tokio runtime that rounds `sleep_until` deadlines up to 20 ms boundaries.
#[derive(Debug)]
pub struct CoalescingRuntime(TokioRuntime);

impl AsyncRuntime for CoalescingRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = TokioInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: TokioInstant) -> Self::Sleep {
        TokioRuntime::sleep_until(coalesce(deadline, TokioInstant::now(), *ORIGIN))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: TokioInstant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_sleeps_are_rounded_up_and_short_ones_are_exact() {
        let now = TokioInstant::now();
        let ms = |ms| now + Duration::from_millis(ms);
        assert_eq!([60, 61, 79, 80, 81].map(|after| coalesce(ms(after), now, now)), [60, 80, 80, 80, 100].map(ms));
        assert_eq!([0, 1, 19].map(|after| coalesce(ms(after), now, now)), [0, 1, 19].map(ms));
        assert_eq!(coalesce(ms(50), now, ms(60)), ms(50), "before there was a grid");
    }

    #[tokio::test(start_paused = true)]
    async fn nearby_deadlines_share_a_wake_up_and_none_is_early() {
        let start = TokioInstant::now().max(*ORIGIN);
        let mut sleepers = tokio::task::JoinSet::new();
        for deadline in (100..120).map(|ms| start + Duration::from_millis(ms)) {
            sleepers.spawn(async move {
                CoalescingRuntime::sleep_until(deadline).await;
                let woken = TokioInstant::now();
                assert!((deadline..=deadline + INTERVAL).contains(&woken), "{deadline:?} fired at {woken:?}");
                woken
            });
        }
        let wake_ups = std::collections::BTreeSet::from_iter(sleepers.join_all().await);
        assert!(wake_ups.len() <= 2, "{wake_ups:?}");
    }
}
