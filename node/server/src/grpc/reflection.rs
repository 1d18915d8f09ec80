//! gRPC reflection.

use std::sync::LazyLock;

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use tonic::service::Routes;
use tonic_reflection::pb::{v1, v1alpha};
use tonic_reflection::server::Builder;
use tower::ServiceExt;

use super::{error, json_text};
use crate::error::{Code, Error};
use crate::schema::public_services;

/// Services that any gRPC server may have.
const STANDARD: [&str; 3] =
    ["grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"];

/// The built-in descriptors are invalid.
#[derive(Debug, thiserror::Error)]
#[error("cannot set up gRPC reflection: {0}")]
pub struct DescriptorError(#[from] tonic_reflection::server::Error);

/// The names of the public services and of their JSON text variants.
pub(super) fn service_names() -> impl Iterator<Item = String> {
    public_services().flat_map(|service| [service.full_name().into(), json_text::in_json_package(service.full_name())])
}

/// Serves a reflection call. Both `v1` and `v1alpha` are supported, because many clients know only `v1alpha`.
pub(crate) async fn reflection(request: Request) -> Response {
    static SERVICES: LazyLock<Result<Router, DescriptorError>> = LazyLock::new(|| {
        Ok(Routes::new(builder()?.build_v1()?).add_service(builder()?.build_v1alpha()?).into_axum_router())
    });
    match &*SERVICES {
        Ok(services) => services.clone().oneshot(request).await.unwrap_or_else(|never| match never {}),
        Err(cause) => error::response(&Error::new(Code::Internal, cause.to_string())),
    }
}

/// Configures reflection to list only the services of the gRPC port. The descriptors also contain the services of the
/// peer port.
fn builder() -> Result<Builder<'static>, tonic_reflection::server::Error> {
    let descriptors = [
        orbit_wire::DESCRIPTORS,
        // The types of error details, such as `google.rpc.ErrorInfo`.
        tonic_types::pb::FILE_DESCRIPTOR_SET,
        tonic_health::pb::FILE_DESCRIPTOR_SET,
        v1::FILE_DESCRIPTOR_SET,
        v1alpha::FILE_DESCRIPTOR_SET,
    ];
    let builder = Builder::configure().include_reflection_service(false);
    let builder = descriptors.into_iter().fold(builder, Builder::register_encoded_file_descriptor_set);
    let builder = builder.register_file_descriptor_set(json_text::descriptors()?);
    Ok(service_names().chain(STANDARD.map(str::to_owned)).fold(builder, Builder::with_service_name))
}
