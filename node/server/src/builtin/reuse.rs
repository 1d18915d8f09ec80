//! Detects a request that was sent on a pooled connection just as the server closed it.
//!
//! A server may close an idle connection at any time. hyper resends a request only if it had not written any of it.

use std::error::Error as StdError;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::{Extensions, Response, StatusCode, header};
use hyper::body::Incoming;
use hyper_util::client::legacy;
use tokio::time::Instant;

/// Tracks whether a connection was used before. hyper attaches a clone to each of its responses and errors.
#[derive(Clone, Debug)]
pub(super) struct Usage {
    opened_at: Instant,
    has_responded: Arc<AtomicBool>,
}

impl Usage {
    pub(super) fn new() -> Self {
        Self { opened_at: Instant::now(), has_responded: Arc::default() }
    }
}

/// Marks the request's connection as used. Returns true if the request, which began at `start`, failed because the
/// server closed a pooled connection.
pub(super) fn met_closing_connection(result: &Result<Response<Incoming>, legacy::Error>, start: Instant) -> bool {
    let was_pooled = |extensions: &Extensions| {
        let usage = extensions.get::<Usage>();
        usage.is_some_and(|usage| usage.has_responded.swap(true, Ordering::Relaxed) || usage.opened_at < start)
    };
    match result {
        Ok(response) => was_pooled(response.extensions()) && announces_idle_timeout(response),
        Err(error) => {
            let mut extensions = Extensions::new();
            error.connect_info().inspect(|connection| connection.get_extras(&mut extensions));
            was_pooled(&extensions) && std::iter::successors(error.source(), |&cause| cause.source()).any(is_close)
        }
    }
}

/// True for a 408 with `Connection: close`, which some servers send before they close an idle connection.
fn announces_idle_timeout(response: &Response<Incoming>) -> bool {
    let connection = response.headers().get(header::CONNECTION);
    response.status() == StatusCode::REQUEST_TIMEOUT
        && connection.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"close"))
}

fn is_close(cause: &(dyn StdError + 'static)) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    let of_http = |error: &hyper::Error| error.is_incomplete_message() || error.is_canceled() || error.is_closed();
    let of_socket =
        |error: &io::Error| matches!(error.kind(), BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof);
    cause.downcast_ref().is_some_and(of_http) || cause.downcast_ref().is_some_and(of_socket)
}
