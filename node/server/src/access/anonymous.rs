//! Bounds the cost of requests whose body is read before the caller is known.
//!
//! A request has two phases. While its body is arriving, it is a *reader*. After that, it holds a slot until it has its
//! response. The sender controls only the duration of the first phase. If there are too many readers, or they hold too
//! much memory, the oldest is evicted. Stalled senders therefore cannot lock others out.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use bytes::Bytes;
use futures::TryStreamExt;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};

use super::body::{BodyReservation, charged_kib, discard, read_body};
use crate::error::{Code, Error, Result};

const READERS_MAX: usize = 1_024;
const SLOTS: usize = 256;
const BODIES_KIB_MAX: usize = 32 << 10;
/// The part of [`BODIES_KIB_MAX`] that readers may hold. The rest leaves room for a new body while the body of an
/// evicted reader is being dropped.
const READERS_KIB_MAX: usize = BODIES_KIB_MAX / 2;
/// Time for an evicted sender to finish. Closing its connection earlier would hide the response that asks for a retry.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(10);

/// The resources of one kind of anonymous request.
pub(crate) struct Budget {
    /// Oldest first.
    readers: Mutex<VecDeque<Reader>>,
    bodies_kib: Semaphore,
    slots: Semaphore,
}

/// A request whose body is still arriving. Dropping the `Reader` evicts the request.
struct Reader {
    eviction: oneshot::Sender<()>,
    kib: Arc<AtomicUsize>,
}

/// A request's share of a [`Budget`], released on drop.
pub(crate) struct Permit {
    _body: BodyReservation,
    _slot: SemaphorePermit<'static>,
}

impl Budget {
    pub(crate) const fn new() -> Self {
        Self {
            readers: Mutex::new(VecDeque::new()),
            bodies_kib: Semaphore::const_new(BODIES_KIB_MAX),
            slots: Semaphore::const_new(SLOTS),
        }
    }

    /// Reads a body. Keep the permit until the request has its response.
    pub(crate) async fn read(
        &'static self,
        headers: &HeaderMap,
        body: Body,
        bytes_max: usize,
    ) -> Result<(Bytes, Permit)> {
        let full = || Error::new(Code::Overloaded, "too many concurrent anonymous requests; retry the request");
        let (mut body, evicted) = self.add_reader(body, bytes_max);
        let (body, reservation) = tokio::select! {
            biased;
            read = read_body(headers, &mut body, bytes_max, &self.bodies_kib) => read?,
            _ = evicted => {
                discard(body, bytes_max, DISCARD_TIME_MAX);
                return Err(full());
            }
        };
        Ok((body, Permit { _body: reservation, _slot: self.slots.try_acquire().map_err(|_| full())? }))
    }

    /// Adds a reader. Returns its metered body, and a future that resolves if it is evicted.
    fn add_reader(&'static self, body: Body, bytes_max: usize) -> (Body, oneshot::Receiver<()>) {
        let ((eviction, evicted), kib) = (oneshot::channel(), Arc::<AtomicUsize>::default());
        let mut readers = self.readers();
        if readers.len() >= READERS_MAX {
            readers.pop_front();
        }
        readers.push_back(Reader { eviction, kib: Arc::clone(&kib) });
        let mut length = 0;
        let metered = body.into_data_stream().inspect_ok(move |data| {
            length = bytes_max.min(length + data.len());
            if kib.swap(charged_kib(length), Ordering::Relaxed) < charged_kib(length) {
                self.evict_for_memory();
            }
        });
        (Body::from_stream(metered), evicted)
    }

    /// Evicts the oldest readers that hold memory, until the others fit into [`READERS_KIB_MAX`].
    fn evict_for_memory(&self) {
        let (mut readers, kib) = (self.readers(), |reader: &Reader| reader.kib.load(Ordering::Relaxed));
        while readers.iter().map(kib).sum::<usize>() > READERS_KIB_MAX
            && let Some(oldest) = readers.iter().position(|reader| kib(reader) > 0)
        {
            readers.remove(oldest);
        }
    }

    /// Locks the readers, and removes those that have finished.
    fn readers(&self) -> MutexGuard<'_, VecDeque<Reader>> {
        let mut readers = self.readers.lock().unwrap_or_else(PoisonError::into_inner);
        readers.retain(|reader| !reader.eviction.is_closed());
        readers
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, StreamExt, stream};
    use tokio::task::unconstrained;

    use super::*;

    async fn read(budget: &'static Budget, body: impl Into<Body>) -> Result<Permit, Code> {
        let read = unconstrained(budget.read(&HeaderMap::new(), body.into(), 4 << 20)).await;
        read.map(|(_, permit)| permit).map_err(|error| error.code)
    }

    #[tokio::test]
    async fn a_new_request_evicts_only_the_oldest_stalled_one() {
        static BUDGET: Budget = Budget::new();
        let stall = |_| read(&BUDGET, Body::from_stream(stream::pending::<Result<Bytes>>())).boxed();
        let mut stalled: Vec<_> = (0..READERS_MAX).map(stall).collect();
        assert!(stalled.iter_mut().all(|read| read.now_or_never().is_none()));
        for _ in 0..3 {
            assert!(read(&BUDGET, "{}").await.is_ok());
        }
        assert_eq!(stalled.remove(0).now_or_never().unwrap().err(), Some(Code::Overloaded));
        assert!(stalled.iter_mut().all(|read| read.now_or_never().is_none()));
    }

    #[tokio::test]
    async fn stalled_large_bodies_make_room_for_a_new_one() {
        static BUDGET: Budget = Budget::new();
        let (large, mut stalled) = (Bytes::from(vec![0; 4 << 20]), Vec::new());
        for length in [1].into_iter().chain([large.len(); 10]) {
            let body = stream::iter([Ok::<_, Error>(large.slice(..length))]).chain(stream::pending());
            // Poll the newest reader first, so that the same pass also polls the older reader that was evicted for it.
            stalled.insert(0, read(&BUDGET, Body::from_stream(body)).boxed());
            stalled.retain_mut(|read| read.now_or_never().is_none());
        }
        assert_eq!(stalled.len(), 5, "the small body and four large ones");
        assert!(read(&BUDGET, large).await.is_ok());
    }

    #[tokio::test]
    async fn memory_and_slots_are_bounded_until_permits_are_dropped() {
        static BUDGET: Budget = Budget::new();
        let (large, mut held) = (Bytes::from(vec![0; 4 << 20]), Vec::new());
        for (body, total) in [(large.clone(), 8), (Bytes::from("{}"), SLOTS)] {
            while held.len() < total {
                held.push(read(&BUDGET, body.clone()).await.unwrap());
            }
            assert_eq!(read(&BUDGET, body).await.err(), Some(Code::Overloaded));
        }
        held.clear();
        assert!(read(&BUDGET, large).await.is_ok());
    }
}
