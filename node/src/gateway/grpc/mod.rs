//! gRPC: what workers and clients ask, health and reflection, over the service.
//!
//! - `error`: errors with their code in `google.rpc.ErrorInfo` and in metadata;
//! - `convert`: messages to requests, answers to messages;
//! - `worker` and `stream`: the calls of workers, and all of them over one connection;
//! - `orbit` and `payload`: the calls of clients;
//! - `json_text`: the same services with payloads as strings;
//! - `health`: the standard health service.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state, map_response};
use axum::response::Response;
use orbit_proto::api::orbit_service_server::OrbitServiceServer;
use orbit_proto::api::payload_service_server::PayloadServiceServer;
use orbit_proto::worker::worker_service_server::WorkerServiceServer;
use orbit_raft::Environment;
use tonic::Status;
use tonic::service::Routes;
use tracing::Instrument;

mod convert;
mod error;
mod health;
mod json_text;
pub(crate) mod methods;
mod orbit;
mod payload;
mod stream;
mod worker;

pub use health::HealthPublisher;

use super::access::{AccessControl, MiddlewareState};
use super::caller::Action;
use super::counters::Protocol;
use super::guard::{self, Names};
use super::permission::Permission;
use super::status::error_code;
use super::{Service, request_span};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Serving;

/// Orbit's public services.
const SERVICES: [&str; 3] =
    ["orbit.api.v1.OrbitService", "orbit.api.v1.PayloadService", "orbit.worker.v1.WorkerService"];

/// The public services and their JSON text variants.
fn service_names() -> impl Iterator<Item = String> {
    SERVICES.into_iter().flat_map(|name| [name.to_owned(), json_text::in_json_package(name)])
}

/// Services that any server of gRPC may have.
const STANDARD: [&str; 3] =
    ["grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"];

/// Why the services cannot be put together.
#[derive(Debug, thiserror::Error)]
#[error("cannot set up gRPC reflection: {0}")]
pub struct DescriptorError(#[from] tonic_reflection::server::Error);

/// What a node says of itself: the services of this port, and no others of which it knows the descriptors.
fn reflection() -> Result<tonic_reflection::server::Builder<'static>, tonic_reflection::server::Error> {
    use tonic_reflection::pb::{v1, v1alpha};
    let descriptors = [
        orbit_proto::DESCRIPTORS,
        // The details of errors, such as `google.rpc.ErrorInfo`.
        tonic_types::pb::FILE_DESCRIPTOR_SET,
        tonic_health::pb::FILE_DESCRIPTOR_SET,
        v1::FILE_DESCRIPTOR_SET,
        v1alpha::FILE_DESCRIPTOR_SET,
    ];
    let builder = tonic_reflection::server::Builder::configure().include_reflection_service(false);
    let builder =
        descriptors.into_iter().fold(builder, |builder, set| builder.register_encoded_file_descriptor_set(set));
    let builder = builder.register_file_descriptor_set(json_text::descriptors()?);
    let names = service_names().chain(STANDARD.map(str::to_owned));
    Ok(names.fold(builder, tonic_reflection::server::Builder::with_service_name))
}

/// All services.
///
/// # Errors
/// The descriptors that are built in are no descriptors.
pub fn router<E: Environment>(service: Service<E>, names: Names) -> Result<(Router, HealthPublisher), DescriptorError> {
    secured_router(service, names, Arc::default())
}

pub(crate) fn secured_router<E: Environment>(
    service: Service<E>,
    names: Names,
    access: Arc<AccessControl>,
) -> Result<(Router, HealthPublisher), DescriptorError> {
    let bytes_max = service.limits().request_bytes_max;
    let (publisher, health) = health::service();
    let worker = WorkerServiceServer::new(worker::Workers(service.clone())).max_decoding_message_size(bytes_max);
    let payloads = PayloadServiceServer::new(orbit::Clients(service.clone())).max_decoding_message_size(bytes_max);
    let orbit = OrbitServiceServer::new(orbit::Clients(service.clone())).max_decoding_message_size(bytes_max);
    // Both, for many clients still know the older one only.
    let (newer, older) = (reflection()?.build_v1()?, reflection()?.build_v1alpha()?);
    let routes = Routes::new(worker).add_service(orbit).add_service(health);
    let routes = routes.add_service(payloads).add_service(newer).add_service(older).prepare();
    let state = Arc::new(MiddlewareState { service, names, access });
    let router = routes
        .into_axum_router()
        .layer(map_response(|response| async { error::with_error_code(response) }))
        .layer(from_fn_with_state(state, middleware));
    Ok((json_text::add_routes(router), publisher))
}

/// Applies the host check and access control, and records the request.
async fn middleware<E: Environment>(
    State(state): State<Arc<MiddlewareState<E>>>,
    request: Request,
    next: Next,
) -> Response {
    // Callers can make up any number of paths, so unknown ones share a label.
    let method = methods::find(request.uri().path());
    let route = method.map_or("none", |(path, _)| path);
    let permission = method.map_or(Permission::Needs(Action::Administer), |(_, operation)| Permission::of(operation));
    let counters = state.service.counters();
    let span = request_span::grpc(counters, request.headers(), route);
    let response = match guard::check(&state.names, request.uri(), request.headers()) {
        Err(refused) => Err(refused),
        Ok(()) => {
            let response = state.access.serve(permission, request, next);
            state.service.before_shutdown(permission, response).instrument(span.clone()).await
        }
    };
    let response = response.unwrap_or_else(|refused| error::status(&refused).into_http());
    let status = Status::from_header_map(response.headers()).map_or(tonic::Code::Ok, |status| status.code());
    let code = error_code(&response);
    request_span::finish_grpc(&span, status, code);
    counters.request(Protocol::Grpc, route, status as u16);
    code.inspect(|code| counters.rejection(code));
    response
}

/// The service, acting for the caller of a request.
fn for_caller<E: Environment, T>(service: &Service<E>, request: &tonic::Request<T>) -> Result<Service<E>, Status> {
    service.for_request(request.extensions()).map_err(|refused| error::status(&refused))
}
