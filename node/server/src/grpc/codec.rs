//! Decodes and encodes messages, and the JSON payloads in them.

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt};
use orbit_actors::parse_within_budget;
use prost::{DecodeError, Message};
use serde::Serialize;
use tonic::server::Grpc;
use tonic::{Status, Streaming};
use tonic_prost::ProstCodec;
use tower::service_fn;
use workflow::value::Payload;

use super::error::status;
use crate::connection::streams::StreamSlot;
use crate::error::{Code, Error, Result};
use crate::net::codec::Encoded;
use crate::{encoding, parse_error};

/// The response of a streaming method.
pub(crate) type Replies<T> = tonic::Response<BoxStream<'static, Result<T, Status>>>;

/// The encoded response to a request, unless that cannot be decoded.
pub(crate) type EncodedResponse = Result<BoxFuture<'static, Result<Vec<u8>>>, DecodeError>;

/// Serves a call of a unary method. The handler decodes and encodes, so that tonic's server is compiled once.
pub(crate) fn unary<'a>(
    request: Request,
    bytes_max: usize,
    handler: &'a (dyn Fn(Bytes) -> EncodedResponse + Sync),
) -> BoxFuture<'a, Response> {
    let service = service_fn(move |request: tonic::Request<Bytes>| {
        // gRPC prescribes `INTERNAL` for a request that cannot be decoded.
        let call = handler(request.into_inner()).map_err(|error| Status::internal(error.to_string()));
        async { call?.await.map(tonic::Response::new).map_err(|error| status(&error)) }
    });
    let mut grpc = Grpc::new(Encoded).max_decoding_message_size(bytes_max);
    Box::pin(async move { grpc.unary(service, request).await.map(Body::new) })
}

/// Serves a call of a bidirectional streaming method.
pub(crate) async fn streaming<Req, Resp, Fut>(
    request: Request,
    bytes_max: usize,
    handler: impl Fn(Streaming<Req>) -> Fut + Send,
) -> Response
where
    Req: Message + Default + 'static,
    Resp: Message + 'static,
    Fut: Future<Output = Result<Replies<Resp>, Status>> + Send,
{
    let service = service_fn(move |request: tonic::Request<Streaming<Req>>| handler(request.into_inner()));
    let mut grpc = Grpc::new(ProstCodec::<Resp, Req>::default()).max_decoding_message_size(bytes_max);
    grpc.streaming(service, request).await.map(Body::new)
}

/// Serves a call of a server-streaming method, within the limits on streams.
pub(crate) async fn server_streaming<Req, Resp, Fut>(
    request: Request,
    bytes_max: usize,
    handler: impl Fn(Req, StreamSlot) -> Fut + Send,
) -> Response
where
    Req: Message + Default + 'static,
    Resp: Message + 'static,
    Fut: Future<Output = Result<BoxStream<'static, Result<Resp>>>> + Send + 'static,
{
    let service = service_fn(move |request: tonic::Request<Req>| {
        let slot = StreamSlot::take(http::Version::HTTP_2, request.extensions());
        replies(slot.map(|slot| handler(request.into_inner(), slot))).boxed()
    });
    let mut grpc = Grpc::new(ProstCodec::<Resp, Req>::default()).max_decoding_message_size(bytes_max);
    grpc.server_streaming(service, request).await.map(Body::new)
}

async fn replies<T: 'static>(
    opening: Result<impl Future<Output = Result<BoxStream<'static, Result<T>>>>>,
) -> Result<Replies<T>, Status> {
    let failed = |error: Error| status(&error);
    let messages = opening.map_err(failed)?.await.map_err(failed)?;
    Ok(tonic::Response::new(messages.map_err(failed).boxed()))
}

/// Converts a message that may hold large payloads. A large message first waits for the node-wide parsing budget.
pub(crate) async fn within_budget<M: Message, T>(message: M, convert: impl FnOnce(M) -> Result<T>) -> Result<T> {
    parse_within_budget(message.encoded_len(), || convert(message)).await
}

/// Parses the JSON in a `bytes` field. An empty field means `default`.
pub(crate) fn payload(field: &str, bytes: &Bytes, default: &str) -> Result<Payload> {
    let invalid = |reason: String| Error::invalid(format!("`{field}` is not valid JSON: {reason}"));
    let text = encoding::decode(bytes).map_err(|error| invalid(error.to_string()))?;
    Payload::parse(if text.is_empty() { default } else { &text }).map_err(|error| invalid(parse_error::of_json(&error)))
}

/// Encodes a value as JSON, for a `bytes` field.
pub(crate) fn json(value: &impl Serialize) -> Result<Bytes> {
    let text = serde_json::to_vec(value);
    text.map(Bytes::from).map_err(|error| Error::new(Code::Internal, format!("cannot encode the response: {error}")))
}
