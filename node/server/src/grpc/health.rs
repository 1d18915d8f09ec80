//! The `grpc.health.v1` service. All services of a node share one status.
//!
//! tonic's implementation is not used, because it fails a `Watch` call for an unknown service. The protocol requires
//! such a call to return the status `SERVICE_UNKNOWN`.

use axum::body::Body;
use futures::stream::{self, BoxStream, StreamExt};
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{Health, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tower::ServiceExt;

use super::error::status;
use crate::error::{Code, Error};

/// Size limit of a health request. The limit is low, because the request needs no credential and holds only a service
/// name.
const REQUEST_BYTES_MAX: usize = 1_024;

/// Publishes the node's readiness through `grpc.health.v1`.
#[derive(Clone, Debug)]
pub struct HealthPublisher(watch::Sender<ServingStatus>);

impl HealthPublisher {
    /// Sets the serving status.
    pub async fn set(&self, serving: bool) {
        let new = if serving { ServingStatus::Serving } else { ServingStatus::NotServing };
        self.0.send_if_modified(|status| std::mem::replace(status, new) != new);
    }

    pub(crate) fn new() -> Self {
        Self(watch::Sender::new(ServingStatus::Serving))
    }

    /// Serves a call of `Check` or `Watch`.
    pub(crate) async fn serve(self, request: axum::extract::Request) -> axum::response::Response {
        let server = HealthServer::new(HealthService(self.0)).max_decoding_message_size(REQUEST_BYTES_MAX);
        server.oneshot(request).await.unwrap_or_else(|never| match never {}).map(Body::new)
    }
}

struct HealthService(watch::Sender<ServingStatus>);

/// True if the node has this service. The empty name stands for the whole node.
fn is_known(service: &str) -> bool {
    service.is_empty() || super::reflection::service_names().any(|name| name == service)
}

fn response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status.into() }
}

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(&self, request: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        let service = &request.get_ref().service;
        if !is_known(service) {
            let message = format!("there is no service {service:?}; leave the name empty to check the node");
            return Err(status(&Error::new(Code::NotFound, message)));
        }
        Ok(Response::new(response(*self.0.borrow())))
    }

    async fn watch(&self, request: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        if !is_known(&request.get_ref().service) {
            // Keep the call open, as the health protocol requires.
            let unknown = stream::iter([Ok(response(ServingStatus::ServiceUnknown))]);
            return Ok(Response::new(unknown.chain(stream::pending()).boxed()));
        }
        let mut changes = self.0.subscribe();
        changes.mark_changed();
        let statuses = stream::unfold(changes, |mut changes| async {
            changes.changed().await.ok()?;
            let status = *changes.borrow_and_update();
            Some((Ok(response(status)), changes))
        });
        Ok(Response::new(statuses.boxed()))
    }
}
