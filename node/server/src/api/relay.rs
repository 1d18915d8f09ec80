//! Passes the messages of a live stream to its response, one at a time.
//!
//! The server stops polling a response while its client is not reading. The source therefore runs in its own task,
//! where it cannot be suspended with a permit of the read budget, and can be dropped at any time.

use std::pin::pin;
use std::time::Duration;

use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt, TryStreamExt};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

use crate::connection::streams::StreamSlot;
use crate::error::{Code, Error, Result};

/// A stream fails if its connection accepts no message for this long.
const STALL_MAX: Duration = Duration::from_secs(60);
/// Time for a client to receive the error of its stream.
const ERROR_GRACE: Duration = Duration::from_secs(1);

/// Yields the messages of `source`, until it ends or fails, `interrupted` returns, or the client stalls.
pub(super) fn relay<T: Send + 'static>(
    source: impl Stream<Item = Result<T>> + Send + 'static,
    interrupted: impl Future<Output = Error> + Send + 'static,
    slot: StreamSlot,
) -> BoxStream<'static, Result<T>> {
    // Messages are boxed, because the channel allocates 32 slots at a time.
    let (sender, receiver) = mpsc::channel(1);
    let (source, interrupted) = (source.map_ok(Box::new).boxed(), Box::pin(interrupted));
    let task = tokio::spawn(async move {
        let error = tokio::select! {
            biased;
            error = interrupted => error,
            () = sender.closed() => return None,
            result = forward(source, &sender) => result.err()?,
        };
        slot.disconnect_after(ERROR_GRACE);
        Some(error)
    });
    let panicked = |_| Some(Error::new(Code::Internal, "the stream failed; see the node's log"));
    let error = stream::once(task).flat_map(move |outcome| stream::iter(outcome.unwrap_or_else(panicked).map(Err)));
    ReceiverStream::new(receiver).map(|message: Box<T>| Ok(*message)).chain(error).boxed()
}

async fn forward<T>(source: impl Stream<Item = Result<T>>, sender: &mpsc::Sender<T>) -> Result<()> {
    let mut source = pin!(source);
    let stalled = |_| Error::new(Code::Overloaded, "the stream was not read for a minute; resume it");
    while let Ok(room) = timeout(STALL_MAX, sender.reserve()).await.map_err(stalled)?
        && let Some(message) = source.next().await
    {
        room.send(message?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::sync::Arc;

    use http::{Extensions, Version};

    use super::*;
    use crate::connection::Connection;
    use crate::connection::streams::StreamLimit;

    #[tokio::test(start_paused = true)]
    async fn a_stalled_reader_queues_one_message_and_loses_its_slot() {
        for version in [Version::HTTP_11, Version::HTTP_2] {
            let connection = Connection::new(([127, 0, 0, 1], 1).into());
            let connection = Arc::new(connection.with_stream_limit(&StreamLimit::of_listener(2)));
            let mut extensions = Extensions::new();
            extensions.insert(Arc::clone(&connection));
            let slot = || StreamSlot::take(version, &extensions);
            let unread = relay(stream::iter(0..100).map(Ok), pending(), slot().unwrap());
            tokio::time::sleep(STALL_MAX / 2).await;
            assert!(slot().is_err());
            tokio::time::sleep(STALL_MAX).await;
            assert!(slot().is_ok());
            assert_eq!(connection.evicted.is_cancelled(), version == Version::HTTP_11);
            assert_eq!(unread.map_err(|error| error.code).collect::<Vec<_>>().await, [Ok(0), Err(Code::Overloaded)]);
        }
    }
}
