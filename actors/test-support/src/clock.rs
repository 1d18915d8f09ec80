//! The time of a test, which is either paused or real.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use orbit_raft::clock::{Clock, Reading, SystemClock};
use tokio::runtime::{Handle, Runtime};
use tokio::time::Instant;

// A test with a paused clock runs on one thread.
thread_local! {
    static PAUSED_AT: Option<(Instant, Reading)> = starts_paused().then(|| (Instant::now(), SystemClock.read()));
}

/// With `ORBIT_REAL_TIME`, nodes run here, so that they have several threads although their test has one.
static REAL_RUNTIME: LazyLock<Option<Runtime>> =
    LazyLock::new(|| std::env::var_os("ORBIT_REAL_TIME").map(|_| Runtime::new().unwrap()));

#[allow(clippy::disallowed_methods, reason = "it compares the clock of the runtime with the real one")]
fn starts_paused() -> bool {
    let before = Instant::now();
    let real = std::time::Instant::now();
    while real.elapsed().is_zero() {}
    let is_paused = before.elapsed().is_zero();
    if is_paused && REAL_RUNTIME.is_some() {
        tokio::time::resume();
    }
    is_paused && REAL_RUNTIME.is_none()
}

/// The runtime on which the nodes of this test must start.
pub fn node_runtime() -> Handle {
    // Call `is_paused` in any case: with `ORBIT_REAL_TIME`, its first call resumes the clock of the test.
    let real = if is_paused() { None } else { REAL_RUNTIME.as_ref() };
    real.map_or_else(Handle::current, |runtime| runtime.handle().clone())
}

/// Returns true if the clock of this test is paused.
pub fn is_paused() -> bool {
    PAUSED_AT.with(Option::is_some)
}

/// The clocks of the test, with offsets.
#[derive(Clone, Debug, Default)]
pub struct WrongClock {
    /// Offset of the wall clock.
    pub ahead_ms: Arc<AtomicI64>,
    /// Time spent suspended, which both clocks count and the async runtime does not.
    pub suspended_ms: Arc<AtomicU64>,
}

impl Clock for WrongClock {
    fn read(&self) -> Reading {
        let paused = PAUSED_AT.with(|paused| paused.map(|(since, reading)| (reading, since.elapsed())));
        let (now, skipped) = paused.unwrap_or_else(|| (SystemClock.read(), Duration::ZERO));
        let skipped = skipped + Duration::from_millis(self.suspended_ms.load(Ordering::Relaxed));
        let now = Reading { wall: now.wall + skipped, monotonic: now.monotonic + skipped };
        let ahead_ms = self.ahead_ms.load(Ordering::Relaxed);
        let by = Duration::from_millis(ahead_ms.unsigned_abs());
        Reading { wall: if ahead_ms < 0 { now.wall - by } else { now.wall + by }, ..now }
    }
}
