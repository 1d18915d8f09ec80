//! Inputs and outputs that are too large for an execution's state.

use bytes::Bytes;
use orbit_proto::api::payload_service_server::PayloadService;
use orbit_proto::api::{GetPayloadRequest, GetPayloadResponse};
use orbit_raft::Environment;
use tonic::Request;
use workflow::value::Payload;

use super::for_caller;
use super::orbit::{Clients, RpcResult, respond};
use crate::gateway::caller::CALLER;

#[tonic::async_trait]
impl<E: Environment> PayloadService for Clients<E> {
    async fn get_input(&self, request: Request<GetPayloadRequest>) -> RpcResult<GetPayloadResponse> {
        let GetPayloadRequest { execution_id, run } = request.get_ref();
        respond(for_caller(&self.0, &request)?.input(CALLER, execution_id, *run).await.map(|input| response(&input)))
    }

    async fn get_output(&self, request: Request<GetPayloadRequest>) -> RpcResult<GetPayloadResponse> {
        let GetPayloadRequest { execution_id, run } = request.get_ref();
        respond(for_caller(&self.0, &request)?.output(CALLER, execution_id, *run).await.map(|output| response(&output)))
    }
}

fn response(payload: &Payload) -> GetPayloadResponse {
    GetPayloadResponse { payload: Bytes::copy_from_slice(payload.as_str().as_bytes()) }
}
