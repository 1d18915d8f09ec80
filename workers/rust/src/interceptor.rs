//! Hooks around handlers and client calls.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

pub use bytes::Bytes;
pub use futures::future::BoxFuture;
pub use tonic::metadata::MetadataMap;

use crate::handler::Handler;
use crate::{Context, Error, Failure};

/// Code that runs around handlers or client calls. Both methods pass through by default.
///
/// Add it with [`Worker::interceptor`](crate::Worker::interceptor) or
/// [`Client::interceptor`](crate::Client::interceptor). The first one added is the outermost.
pub trait Interceptor: Send + Sync + 'static {
    /// Wraps one attempt, including the decoding of its input. The input and the output are JSON.
    ///
    /// A panic or cancel of the handler arrives as a failure. After a cancel, this future is polled once more.
    fn intercept_task<'a>(
        &'a self,
        input: Bytes,
        _context: &'a Context,
        next: NextTask<'a>,
    ) -> BoxFuture<'a, Result<Bytes, Failure>> {
        next.run(input)
    }

    /// Wraps one request with all its retries.
    fn intercept_call<'a>(&'a self, call: Call, next: NextCall<'a>) -> BoxFuture<'a, Result<Reply, Error>> {
        next.run(call)
    }
}

/// The remaining interceptors and the handler.
pub struct NextTask<'a> {
    pub(crate) interceptors: &'a [Arc<dyn Interceptor>],
    pub(crate) handler: &'a Handler,
    pub(crate) context: &'a Context,
}

impl<'a> NextTask<'a> {
    /// Continues with this input.
    pub fn run(self, input: Bytes) -> BoxFuture<'a, Result<Bytes, Failure>> {
        match self.interceptors.split_first() {
            Some((first, interceptors)) => first.intercept_task(input, self.context, Self { interceptors, ..self }),
            None => (self.handler)(input, self.context.clone()),
        }
    }
}

/// One request of a client.
#[derive(Debug)]
#[non_exhaustive]
pub struct Call {
    /// The gRPC metadata. The token is added later.
    pub metadata: MetadataMap,
    pub(crate) method: String,
    pub(crate) request: Box<dyn Any + Send + Sync>,
}

impl Call {
    /// The gRPC method, such as `orbit.api.v1.OrbitService/StartExecution`.
    pub fn method(&self) -> &str {
        &self.method
    }

    /// The request, if it is the message `T` of [`api`](crate::api).
    pub fn request<T: Any>(&self) -> Option<&T> {
        self.request.downcast_ref()
    }

    /// Like [`request`](Self::request), for changing the message.
    pub fn request_mut<T: Any>(&mut self) -> Option<&mut T> {
        self.request.downcast_mut()
    }
}

/// The response to a [`Call`].
#[derive(Debug)]
pub struct Reply(pub(crate) Box<dyn Any + Send + Sync>);

impl Reply {
    /// The response, if it is the message `T` of [`api`](crate::api).
    pub fn response<T: Any>(&self) -> Option<&T> {
        self.0.downcast_ref()
    }
}

/// The remaining interceptors and the retry loop.
pub struct NextCall<'a> {
    pub(crate) interceptors: &'a [Arc<dyn Interceptor>],
    pub(crate) send: Box<dyn FnOnce(Call) -> BoxFuture<'a, Result<Reply, Error>> + Send + 'a>,
}

impl<'a> NextCall<'a> {
    /// Continues with this call.
    pub fn run(self, call: Call) -> BoxFuture<'a, Result<Reply, Error>> {
        match self.interceptors.split_first() {
            Some((first, interceptors)) => first.intercept_call(call, Self { interceptors, ..self }),
            None => (self.send)(call),
        }
    }
}

impl fmt::Debug for NextTask<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NextTask").finish_non_exhaustive()
    }
}

impl fmt::Debug for NextCall<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NextCall").finish_non_exhaustive()
    }
}
