//! Stops a backtest or a preview from another thread.
//!
//! One decision can evaluate thousands of expressions, so a check between decisions is not enough. Once the flag is
//! set, every further expression or costly validation fails at once. The decision in progress is then wrong, and
//! is discarded.
//!
//! The flag is passed in a thread-local variable, because the released types that lead to an expression cannot grow.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

thread_local! {
    static CURRENT: RefCell<Option<StopFlag>> = const { RefCell::new(None) };
}

/// A request to stop. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct StopFlag(Arc<AtomicBool>);

impl StopFlag {
    /// Requests the stop.
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// True once the stop is requested.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Runs `work` under this flag. Nothing that it computes may be stored or cached.
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        let _restore = Restore(CURRENT.replace(Some(self.clone())));
        work()
    }
}

/// Ends a scope even if it panics, because its thread may make real decisions later.
struct Restore(Option<StopFlag>);

impl Drop for Restore {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// True within the scope of a flag that is set.
pub(crate) fn is_stopped() -> bool {
    CURRENT.with_borrow(|flag| flag.as_ref().is_some_and(StopFlag::is_set))
}

/// Runs `work` under a flag that is set.
#[cfg(test)]
pub(crate) fn stopped<T>(work: impl FnOnce() -> T) -> T {
    let flag = StopFlag::default();
    flag.set();
    flag.scope(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_ends_the_scope() {
        assert!(std::panic::catch_unwind(|| stopped(|| assert!(!is_stopped()))).is_err());
        assert!(!is_stopped());
    }
}
