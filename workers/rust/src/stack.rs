//! Stack traces of unhandled errors and panics.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::sync::{Arc, Once};
use std::{fmt, panic};

const MAX_BYTES: usize = 8 << 10;

tokio::task_local! {
    /// The stack of the current handler's last panic.
    static PANIC: Cell<Stack>;
}

/// An optional stack trace, which comparisons and debug output ignore.
#[derive(Clone, Default)]
pub(crate) struct Stack(Option<Arc<Backtrace>>);

impl Stack {
    pub(crate) fn capture() -> Self {
        Self(Some(Arc::new(Backtrace::force_capture())))
    }

    pub(crate) fn of_last_panic() -> Self {
        PANIC.try_with(Cell::take).unwrap_or_default()
    }

    /// The innermost frames. Resolving their symbols can read files, so it runs on a blocking thread.
    pub(crate) async fn text(&self) -> Option<String> {
        let trace = self.0.clone()?;
        let mut text = tokio::task::spawn_blocking(move || trace.to_string()).await.ok()?;
        text.truncate(text.floor_char_boundary(MAX_BYTES));
        Some(text)
    }
}

/// Keeps the stack of a panic in `call` for [`Stack::of_last_panic`]. The application's panic hook still runs.
pub(crate) fn recording_panics<F: Future>(call: F) -> impl Future<Output = F::Output> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let _ = PANIC.try_with(|stack| stack.set(Stack::capture()));
            previous(info);
        }));
    });
    PANIC.scope(Cell::default(), call)
}

impl PartialEq for Stack {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Stack {}

impl fmt::Debug for Stack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
