//! The follower's side of appends and heartbeats.

use bytes::Bytes;
use futures::stream::FuturesOrdered;
use futures::{FutureExt, StreamExt};
use openraft::async_runtime::WatchReceiver;
use orbit_proto::peer::Frame;
use tokio::sync::mpsc;

use super::server::{refused, replied};
use super::wire;
use crate::environment::{Environment, Raft};

/// Maximum number of a group's appends in flight on the follower.
const IN_FLIGHT_MAX: usize = 64;

/// Passes a group's appends to openraft in order, pipelined, and sends the replies. Ends with the connection or the
/// replica.
pub(super) async fn answer_appends<E: Environment>(
    raft: Raft<E>,
    mut frames: mpsc::Receiver<Frame>,
    replies: mpsc::Sender<Frame>,
) {
    let mut in_flight = FuturesOrdered::new();
    let mut metrics = raft.server_metrics();
    let mut stopped = std::pin::pin!(async move { while metrics.changed().await.is_ok() {} });
    loop {
        let reply = tokio::select! {
            biased;
            Some(reply) = in_flight.next(), if !in_flight.is_empty() => reply,
            frame = frames.recv(), if in_flight.len() < IN_FLIGHT_MAX => match frame {
                Some(frame) => {
                    // Appends reach the group in order: each future enqueues its request when it is first polled, and
                    // `in_flight` first polls them in push order.
                    in_flight.push_back(append::<E>(raft.clone(), frame).boxed());
                    continue;
                }
                None => return,
            },
            () = &mut stopped, if in_flight.is_empty() => return,
        };
        if replies.send(reply).await.is_err() {
            return;
        }
    }
}

async fn append<E: Environment>(raft: Raft<E>, frame: Frame) -> Frame {
    let question = Frame { body: Bytes::new(), ..frame };
    let request = match wire::read(frame.body).and_then(wire::append_in::<E::Runtime>) {
        Ok(request) => request,
        Err(error) => return refused(&question, error),
    };
    match raft.append_entries(request).await {
        Ok(reply) => replied(&question, wire::append_reply_out(reply)),
        Err(error) => refused(&question, error),
    }
}
