//! Tokio, with the long waits of all groups ending at the same moments.
//!
//! Each group looks about twenty times a second whether it has to campaign, at a phase of its own, which the consensus
//! library spreads on purpose. With 64 groups that is a wake-up of the process every millisecond, and nearly all that a
//! node costs that does nothing. Here such a wait ends at the next line of a grid, together with those of other groups.

use std::future::Future;
use std::sync::LazyLock;
use std::time::Duration;

use openraft::async_runtime::Instant;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};

/// Between two moments at which waits end. Groups still look at three different phases, so that when a node is lost not
/// all groups of another one campaign at once.
const INTERVAL: Duration = Duration::from_millis(20);

/// Tokio as it is. For simulations: a grid begins when the process does, which no seed decides.
pub type PlainRuntime = TokioRuntime;

type TokioInstant = <TokioRuntime as AsyncRuntime>::Instant;

static ORIGIN: LazyLock<TokioInstant> = LazyLock::new(TokioInstant::now);

/// The first line of the grid at or after a moment; the moment itself, if it is nearer than two lines are apart.
fn coalesce(deadline: TokioInstant, now: TokioInstant, first: TokioInstant) -> TokioInstant {
    if deadline < now + INTERVAL || deadline < first {
        return deadline;
    }
    let lines = (deadline - first).as_micros().div_ceil(INTERVAL.as_micros());
    first + INTERVAL * u32::try_from(lines).unwrap_or(u32::MAX)
}

/// See the [module](self).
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
    fn long_waits_end_at_lines_and_short_ones_when_they_are_over() {
        let now = TokioInstant::now();
        let ms = |ms| now + Duration::from_millis(ms);
        assert_eq!([60, 61, 79, 80, 81].map(|after| coalesce(ms(after), now, now)), [60, 80, 80, 80, 100].map(ms));
        assert_eq!([0, 1, 19].map(|after| coalesce(ms(after), now, now)), [0, 1, 19].map(ms));
        assert_eq!(coalesce(ms(50), now, ms(60)), ms(50), "before there was a grid");
    }

    #[test]
    fn it_is_tokio() {
        openraft_rt::testing::Suite::<CoalescingRuntime>::test_all();
    }
}
