//! The registry of API operations. For each operation, it holds the [`Spec`], the handlers and a description of the
//! HTTP request and response.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use prost::Name;
use prost_reflect::{DynamicMessage, MessageDescriptor};
use tonic::{Status, Streaming};

use super::redaction::PayloadGuard;
use crate::access::{Access, Gateway};
use crate::connection::streams::StreamSlot;
use crate::error::{Error, Result};
use crate::grpc::{self, EncodedResponse, Replies};
use crate::http::{self, BodyKind, Call, response, transcode};
use crate::operation::{Payloads, Spec};
use crate::schema;

type HttpHandler<S> = Arc<dyn Fn(S, Call) -> BoxFuture<'static, Result<Response>> + Send + Sync>;
/// The handler of a gRPC method. Its `usize` argument is the size limit of a request message.
type GrpcHandler<S> = Arc<dyn Fn(S, Request, usize, PayloadGuard) -> BoxFuture<'static, Response> + Send + Sync>;
/// The handler of a unary method, on encoded messages.
type EncodedHandler<S> = Arc<dyn Fn(S, Bytes, &PayloadGuard) -> EncodedResponse + Send + Sync>;
/// The handler of a derived HTTP operation. Its `bool` is true if the request created something.
type ReflectedHandler<S> =
    Arc<dyn Fn(S, DynamicMessage) -> Result<BoxFuture<'static, Result<(bool, DynamicMessage)>>> + Send + Sync>;
type Descriptor = fn() -> Result<MessageDescriptor>;

/// The operations that a node serves. `S` is the state that handlers get.
pub(crate) struct Registry<S>(Vec<Entry<S>>);

/// One operation.
pub(crate) struct Entry<S> {
    spec: &'static Spec,
    shape: Shape,
    http: HttpHandler<S>,
    /// The handler of each method in [`Spec::grpc`], in that order.
    grpc: Vec<GrpcHandler<S>>,
}

/// Describes an operation's HTTP request and responses. Parameter and schema names refer to `openapi/components.json`.
#[derive(Default)]
pub(super) struct Shape {
    /// The protobuf request and response messages. Set only if the HTTP request and response are derived from them.
    pub(super) messages: Option<(Descriptor, Descriptor)>,
    /// True if a response that is derived from a message can have the status 201.
    pub(super) creates: bool,
    pub(super) body_kind: Option<BodyKind>,
    pub(super) body: Option<Body>,
    pub(super) parameters: &'static [&'static str],
    pub(super) responses: Vec<(u16, Content)>,
}

/// A request body, with the name of its schema.
#[derive(Clone, Copy)]
pub(super) enum Body {
    Required(&'static str),
    /// An optional JSON body. An absent body is read as `{}`.
    Optional(&'static str),
    /// A workflow document.
    Document,
}

/// A response body, with the name of its schema.
#[derive(Clone, Copy)]
pub(super) enum Content {
    Json(&'static str),
    Text,
    JsonOrText(&'static str),
    /// Server-sent events, with their description.
    Events(&'static str),
    /// An empty body, with a description of what the response means.
    None(&'static str),
}

impl<S: Clone + Send + Sync + 'static> Registry<S> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds an operation with one handler for both HTTP and gRPC. Its JSON encoding and OpenAPI schemas are derived
    /// from the protobuf messages, as [`transcode`] describes.
    pub(super) fn add<Req, Resp, Fut>(&mut self, spec: &'static Spec, handler: fn(S, Req) -> Fut) -> &mut Entry<S>
    where
        Req: Name + Default + 'static,
        Resp: Name + Default + 'static,
        Fut: Future<Output = Result<Resp>> + Send + 'static,
    {
        self.add_creating(spec, handler, None)
    }

    /// Like [`Self::add`], but the HTTP status is 201 for a response for which `is_created` returns true.
    pub(super) fn add_creating<Req, Resp, Fut>(
        &mut self,
        spec: &'static Spec,
        handler: fn(S, Req) -> Fut,
        is_created: Option<fn(&Resp) -> bool>,
    ) -> &mut Entry<S>
    where
        Req: Name + Default + 'static,
        Resp: Name + Default + 'static,
        Fut: Future<Output = Result<Resp>> + Send + 'static,
    {
        let reflected = move |state, request: DynamicMessage| {
            let respond = move |result: Result<Resp>| {
                let message = result?;
                Ok((is_created.is_some_and(|is_created| is_created(&message)), schema::reflect(&message)?))
            };
            Ok(handler(state, request.transcode_to().map_err(schema::mismatch)?).map(respond).boxed())
        };
        let entry =
            self.add_reflected(spec, (schema::descriptor::<Req>, schema::descriptor::<Resp>), Arc::new(reflected));
        entry.shape.creates = is_created.is_some();
        entry.grpc(handler)
    }

    /// The part of [`Self::add_creating`] that is compiled once for all operations.
    fn add_reflected(
        &mut self,
        spec: &'static Spec,
        messages: (Descriptor, Descriptor),
        handler: ReflectedHandler<S>,
    ) -> &mut Entry<S> {
        let entry = self.add_http(spec, move |state, call| {
            let handler = Arc::clone(&handler);
            async move {
                let request = transcode::request(&call, messages.0()?).await?;
                let (is_created, message) = handler(state, request)?.await?;
                let status = if is_created { StatusCode::CREATED } else { StatusCode::OK };
                response::json(status, &transcode::Json(&message))
            }
        });
        entry.shape.messages = Some(messages);
        entry.shape.body_kind = (!["GET", "DELETE"].contains(&spec.method())).then_some(BodyKind::Json);
        entry
    }

    /// Adds an operation whose HTTP handler encodes its own response, which can be a stream or a file. Use the returned
    /// entry to describe the HTTP form and to add the gRPC handlers.
    pub(super) fn add_http<Fut>(
        &mut self,
        spec: &'static Spec,
        handler: impl Fn(S, Call) -> Fut + Send + Sync + 'static,
    ) -> &mut Entry<S>
    where
        Fut: Future<Output = Result<Response>> + Send + 'static,
    {
        let (index, http) = (self.0.len(), Arc::new(move |state, call| handler(state, call).boxed()));
        self.0.push(Entry { spec, shape: Shape::default(), http, grpc: Vec::new() });
        &mut self.0[index]
    }

    /// Registers each operation of `specs` that is not yet in the registry, with a handler that returns `error`.
    /// Permissions are still checked first.
    pub(super) fn refuse_others(&mut self, specs: impl Iterator<Item = &'static Spec>, error: fn() -> Error) {
        for spec in specs {
            if self.specs().all(|known| known.id != spec.id) {
                let entry = self.add_http(spec, move |_, _| ready(Err(error())));
                for _ in spec.grpc {
                    entry.grpc_service(move |_, _| ready(grpc::error_response(&error())));
                }
            }
        }
    }

    pub(super) fn specs(&self) -> impl Iterator<Item = &'static Spec> {
        self.0.iter().map(|entry| entry.spec)
    }

    pub(super) fn shapes(&self) -> impl Iterator<Item = (&'static Spec, &Shape)> {
        self.0.iter().map(|entry| (entry.spec, &entry.shape))
    }

    /// Builds the HTTP and gRPC routers. `state` creates a handler's state from the caller's access rights.
    pub(crate) fn into_routers(
        self,
        gateway: Gateway,
        state: impl Fn(Arc<Access>) -> S + Clone + Send + Sync + 'static,
    ) -> (Router, Router) {
        let (mut routes, mut methods, bytes_max) = (Vec::new(), Vec::new(), gateway.request_bytes_max);
        for Entry { spec, shape, http, grpc } in self.0 {
            for (path, handler) in spec.grpc.iter().zip(grpc) {
                let state = state.clone();
                let handler = Arc::new(move |access, request| {
                    let guard = PayloadGuard::new(spec, &access);
                    handler(state(access), request, bytes_max, guard)
                });
                methods.push(grpc::Method { spec, path, handler });
            }
            let state = state.clone();
            let handler = Arc::new(move |access, call| {
                let guard = PayloadGuard::new(spec, &access).for_call(&call);
                http(state(access), call).then(|result| guard.response(result)).boxed()
            });
            routes.push(http::Route { spec, body: shape.body_kind.unwrap_or(BodyKind::None), handler });
        }
        let gateway = Arc::new(gateway);
        (http::router(routes, &gateway), grpc::router(methods, &gateway))
    }
}

impl<S: Clone + Send + Sync + 'static> Entry<S> {
    /// Sets the names of the path, query and header parameters, in that order.
    pub(super) fn parameters(&mut self, names: &'static [&'static str]) -> &mut Self {
        self.shape.parameters = names;
        self
    }

    pub(super) fn body(&mut self, body: Body) -> &mut Self {
        self.shape.body_kind = Some(if matches!(body, Body::Document) { BodyKind::Document } else { BodyKind::Json });
        self.shape.body = Some(body);
        self
    }

    /// Reads the body as JSON whatever its `content-type` is.
    pub(super) fn any_media_type(&mut self) -> &mut Self {
        self.shape.body_kind = Some(BodyKind::AnyMediaType);
        self
    }

    pub(super) fn returns(&mut self, statuses: &[u16], content: Content) -> &mut Self {
        self.shape.responses.extend(statuses.iter().map(|status| (*status, content)));
        self
    }

    /// Adds a unary handler for the next method in [`Spec::grpc`].
    pub(super) fn grpc<Req, Resp, Fut>(&mut self, handler: fn(S, Req) -> Fut) -> &mut Self
    where
        Req: Name + Default + 'static,
        Resp: Name + Default + 'static,
        Fut: Future<Output = Result<Resp>> + Send + 'static,
    {
        self.check_messages(Req::full_name, Resp::full_name);
        self.grpc_encoded(Arc::new(move |state, bytes, guard| {
            let message = Req::decode(bytes)?;
            let guard = guard.for_request(&message);
            Ok(handler(state, message).map(move |result| Ok(guard.message(result)?.encode_to_vec())).boxed())
        }))
    }

    /// The part of [`Self::grpc`] that is compiled once for all methods.
    fn grpc_encoded(&mut self, handler: EncodedHandler<S>) -> &mut Self {
        self.grpc.push(Arc::new(move |state: S, request, bytes_max, guard| {
            let handler = Arc::clone(&handler);
            let handler = move |bytes| handler(state.clone(), bytes, &guard);
            async move { grpc::unary(request, bytes_max, &handler).await }.boxed()
        }));
        self
    }

    /// Adds a bidirectional streaming handler for the next method in [`Spec::grpc`].
    pub(super) fn grpc_stream<Req, Resp, Fut>(&mut self, handler: fn(S, Streaming<Req>) -> Fut) -> &mut Self
    where
        Req: Name + Default + 'static,
        Resp: Name + Default + 'static,
        Fut: Future<Output = Result<Replies<Resp>, Status>> + Send + 'static,
    {
        self.check_messages(Req::full_name, Resp::full_name);
        debug_assert_ne!(self.spec.payloads, Payloads::Redacted, "this kind of handler cannot be redacted");
        self.grpc.push(Arc::new(move |state: S, request, bytes_max, _| {
            grpc::streaming(request, bytes_max, move |messages| handler(state.clone(), messages)).boxed()
        }));
        self
    }

    /// Adds a server-streaming handler for the next method in [`Spec::grpc`].
    pub(super) fn grpc_server_stream<Req, Resp, Fut>(&mut self, handler: fn(S, Req, StreamSlot) -> Fut) -> &mut Self
    where
        Req: Name + Default + 'static,
        Resp: Name + Default + 'static,
        Fut: Future<Output = Result<BoxStream<'static, Result<Resp>>>> + Send + 'static,
    {
        self.check_messages(Req::full_name, Resp::full_name);
        self.grpc.push(Arc::new(move |state: S, request, bytes_max, guard| {
            let handler = move |message, slot| {
                let guard = guard.for_request(&message);
                let guarded = |opened: Result<BoxStream<'static, _>>| {
                    Ok(guard.outcome(opened)?.map(move |result| guard.message(result)).boxed())
                };
                handler(state.clone(), message, slot).map(guarded)
            };
            grpc::server_streaming(request, bytes_max, handler).boxed()
        }));
        self
    }

    /// Adds a raw handler for the next method in [`Spec::grpc`]. The handler must decode the gRPC request itself.
    pub(super) fn grpc_service<Fut>(&mut self, service: impl Fn(S, Request) -> Fut + Send + Sync + 'static) -> &mut Self
    where
        Fut: Future<Output = Response> + Send + 'static,
    {
        self.grpc.push(Arc::new(move |state, request, _, _| service(state, request).boxed()));
        self
    }

    /// Asserts in debug builds that a handler's types match its method in the `.proto` file.
    fn check_messages(&self, request: fn() -> String, response: fn() -> String) {
        debug_assert_eq!(
            self.spec.grpc.get(self.grpc.len()).and_then(|path| schema::messages_of(path)),
            Some((request(), response())),
            "the gRPC handler of `{}` does not fit its method in the .proto file",
            self.spec.id
        );
    }
}

#[cfg(test)]
mod tests;
