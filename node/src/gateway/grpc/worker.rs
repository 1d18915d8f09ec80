//! The calls of workers.

use std::pin::Pin;

use futures::Stream;
use orbit_proto::worker::worker_service_server::WorkerService;
use orbit_proto::worker::{
    CompleteRequest, FailRequest, HeartbeatRequest, HeartbeatResponse, NodeMessage, PollRequest, PollResponse,
    RegisterRequest, RegisterResponse, ResultResponse, TaskHeartbeatRequest, TaskHeartbeatResponse, UnregisterRequest,
    UnregisterResponse, WorkerMessage,
};
use orbit_raft::Environment;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status, Streaming};

use super::convert::{self, payload};
use super::error::status;
use super::for_caller;
use super::stream::{self, Warnings};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;
use crate::gateway::workers::WARNING_HEADER;

/// The metadata with which a stream asks for warnings. Other workers may rely on one ack per result.
const ACCEPT_WARNINGS: &str = "orbit-accept-warnings";

fn with_warning<E: Environment, T>(service: &Service<E>, message: T) -> Response<T> {
    let mut response = Response::new(message);
    if let Some(warning) = service.worker_warning() {
        response.metadata_mut().insert(WARNING_HEADER, MetadataValue::from_static(warning));
    }
    response
}

/// Answers workers.
pub(super) struct Workers<E: Environment>(pub(super) Service<E>);

#[tonic::async_trait]
impl<E: Environment> WorkerService for Workers<E> {
    type WorkStream = Pin<Box<dyn Stream<Item = Result<NodeMessage, Status>> + Send>>;

    async fn register(&self, request: Request<RegisterRequest>) -> Result<Response<RegisterResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let answer = service.register(CALLER, convert::register(request.into_inner())).await;
        answer.map(|answer| Response::new(convert::registered(answer))).map_err(|error| status(&error))
    }

    async fn heartbeat(&self, request: Request<HeartbeatRequest>) -> Result<Response<HeartbeatResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let HeartbeatRequest { worker_session_id, tokens } = request.into_inner();
        let tokens = tokens.as_ref().map(|list| list.tokens.as_slice());
        let alive = service.heartbeat(CALLER, &worker_session_id, tokens).await.map_err(|error| status(&error))?;
        Ok(with_warning(&service, HeartbeatResponse { accepted: alive.accepted, cancel: alive.cancel }))
    }

    async fn poll(&self, request: Request<PollRequest>) -> Result<Response<PollResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let PollRequest { worker_session_id, wait_ms, max_tasks } = request.into_inner();
        let tasks = service.poll(CALLER, &worker_session_id, max_tasks.map(u64::from), wait_ms).await;
        let tasks = tasks.map_err(|error| status(&error))?;
        Ok(with_warning(&service, PollResponse { tasks: tasks.into_iter().map(convert::task).collect() }))
    }

    async fn complete(&self, request: Request<CompleteRequest>) -> Result<Response<ResultResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let request =
            convert::within_budget(request.into_inner(), convert::complete).await.map_err(|error| status(&error))?;
        let answer = service.complete(CALLER, request).await;
        answer.map(|answer| Response::new(convert::result(answer))).map_err(|error| status(&error))
    }

    async fn fail(&self, request: Request<FailRequest>) -> Result<Response<ResultResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let request =
            convert::within_budget(request.into_inner(), convert::fail).await.map_err(|error| status(&error))?;
        let answer = service.fail(CALLER, request).await;
        answer.map(|answer| Response::new(convert::result(answer))).map_err(|error| status(&error))
    }

    async fn task_heartbeat(
        &self,
        request: Request<TaskHeartbeatRequest>,
    ) -> Result<Response<TaskHeartbeatResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let TaskHeartbeatRequest { token, details } = request.into_inner();
        let details = details.as_ref().map(|details| payload("details", details, "null")).transpose();
        let details = details.map_err(|error| status(&error))?;
        let alive = service.task_heartbeat(CALLER, &token, details).await.map_err(|error| status(&error))?;
        Ok(Response::new(TaskHeartbeatResponse { accepted: alive.accepted, cancel: alive.cancel }))
    }

    async fn unregister(&self, request: Request<UnregisterRequest>) -> Result<Response<UnregisterResponse>, Status> {
        let service = for_caller(&self.0, &request)?;
        let session = request.into_inner().worker_session_id;
        service.unregister(CALLER, &session).await.map_err(|error| status(&error))?;
        Ok(Response::new(UnregisterResponse { accepted: true }))
    }

    async fn work(&self, request: Request<Streaming<WorkerMessage>>) -> Result<Response<Self::WorkStream>, Status> {
        let service = for_caller(&self.0, &request)?;
        let limits = service.limits();
        let warnings = match request.metadata().get(ACCEPT_WARNINGS) {
            Some(value) if value == "true" => Warnings::AsAcks,
            _ => Warnings::InWelcome,
        };
        let stream = stream::open(service, request.into_inner(), warnings).await?;
        let mut response = Response::<Self::WorkStream>::new(Box::pin(stream));
        response.metadata_mut().insert("orbit-max-message-bytes", limits.request_bytes_max.into());
        response.metadata_mut().insert("orbit-max-payload-bytes", limits.payload_bytes_max.into());
        Ok(response)
    }
}
