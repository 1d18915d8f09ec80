//! Handles that hide a node's [`Environment`] behind trait objects.
//!
//! Generic code is compiled again in every crate that chooses an environment. The engine uses these handles instead, so
//! it is compiled once. An async method costs one allocation.

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use crate::Environment;
use crate::state_store::read::Reader;

/// Declares a trait, and implements it for `$concrete` by calling the inherent methods of the same names. Methods whose
/// signatures differ have their bodies under `adapted`.
macro_rules! erase {
    (
        $(#[$doc:meta])* $name:ident for $concrete:ty;
        sync { $($method:ident($($argument:ident: $type:ty),*) $(-> $output:ty)?;)* }
        async { $($async_method:ident($($async_argument:ident: $async_type:ty),*) -> $async_output:ty;)* }
        adapted { $(fn $adapter:ident $(<$life:lifetime>)? ($($parameter:tt)*) $(-> $adapted:ty)? $body:block)* }
    ) => {
        $(#[$doc])*
        pub trait $name: std::fmt::Debug + Send + Sync {
            $(fn $method(&self, $($argument: $type),*) $(-> $output)?;)*
            $(fn $async_method(&self, $($async_argument: $async_type),*) -> BoxFuture<'_, $async_output>;)*
            $(fn $adapter $(<$life>)? ($($parameter)*) $(-> $adapted)?;)*
        }

        #[doc(hidden)]
        impl<E: crate::Environment> $name for $concrete {
            $(fn $method(&self, $($argument: $type),*) $(-> $output)? {
                Self::$method(self, $($argument),*)
            })*
            $(fn $async_method(&self, $($async_argument: $async_type),*) -> BoxFuture<'_, $async_output> {
                Box::pin(Self::$async_method(self, $($async_argument),*))
            })*
            $(fn $adapter $(<$life>)? ($($parameter)*) $(-> $adapted)? $body)*
        }
    };
}

pub(crate) mod group;
pub(crate) mod node;
pub(crate) mod snapshot;

type Job = Box<dyn FnOnce() + Send>;

/// Runs jobs with [`Environment::spawn_blocking`].
#[derive(Clone, Copy, Debug)]
pub struct BlockingPool(fn(Job) -> BoxFuture<'static, Option<()>>);

impl BlockingPool {
    /// The pool of an environment.
    pub fn of<E: Environment>() -> Self {
        Self(|job| Box::pin(E::spawn_blocking(job)))
    }

    /// Runs blocking or CPU-heavy work outside the async runtime. Returns `None` if it panicked.
    pub async fn run<R: Send + 'static>(self, job: impl FnOnce() -> R + Send + 'static) -> Option<R> {
        let (sender, mut result) = oneshot::channel();
        self.0(Box::new(move || drop(sender.send(job())))).await?;
        result.try_recv().ok()
    }
}

type Visit<'a> = &'a mut dyn FnMut(&Reader<'_>);

/// Passes `reader` through a trait object's `visit`, and returns its result without an allocation.
fn read_through<R>(visit: impl FnOnce(Visit<'_>), reader: impl FnOnce(&Reader<'_>) -> R) -> R {
    let (mut reader, mut result) = (Some(reader), None);
    visit(&mut |view| result = reader.take().map(|reader| reader(view)));
    #[allow(clippy::expect_used, reason = "`visit` forwards to a method that returns the result of an `FnOnce`")]
    result.expect("the reader is called exactly once")
}
