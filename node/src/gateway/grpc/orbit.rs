//! The calls of clients.

use orbit_actors::api::StartExecution;
use orbit_actors::engine::FormatUpgrade;
use orbit_actors::error::{Code, Error};
use orbit_proto::api::orbit_service_server::OrbitService;
use orbit_proto::api::{
    Batch, CancelExecutionRequest, CheckClusterRequest, CheckReport, Cluster, ClusterPlan, DeleteExecutionRequest,
    DeleteExecutionResponse, DrainNodeRequest, DrainNodeResponse, ExecutionState, GetBatchRequest,
    GetClusterPlanRequest, GetClusterRequest, GetExecutionRequest, GetHistoryRequest, GetHistoryResponse,
    GetWorkflowRequest, GetWorkflowResponse, LeaveClusterRequest, ListExecutionsRequest, ListExecutionsResponse,
    ListWorkflowsRequest, ListWorkflowsResponse, PauseExecutionRequest, QueryExecutionRequest, QueryExecutionResponse,
    RaiseClusterRequest, RaiseClusterResponse, RedriveExecutionRequest, RegisterWorkflowsRequest,
    RegisterWorkflowsResponse, ResumeExecutionRequest, SignalExecutionRequest, SignalExecutionResponse,
    StartBatchRequest, StartBatchResponse, StartExecutionRequest, StartExecutionResponse, StopBatchRequest,
    TransferLeadershipRequest, TransferLeadershipResponse, WaitExecutionRequest,
};
use orbit_raft::Environment;
use tonic::{Request, Response, Status};
use workflow::document::Format;

use super::convert;
use super::error::status;
use super::for_caller;
use crate::gateway::Service;
use crate::gateway::caller::CALLER;
use crate::gateway::cluster::intent;

/// Answers clients.
pub(super) struct Clients<E: Environment>(pub(super) Service<E>);

pub(super) type RpcResult<T> = Result<Response<T>, Status>;

pub(super) fn respond<T>(result: orbit_actors::error::Result<T>) -> RpcResult<T> {
    result.map(Response::new).map_err(|error| status(&error))
}

fn traceparent<T>(request: &Request<T>) -> Option<String> {
    request.metadata().get("traceparent").and_then(|value| value.to_str().ok()).map(str::to_owned)
}

#[tonic::async_trait]
impl<E: Environment> OrbitService for Clients<E> {
    async fn register_workflows(
        &self,
        request: Request<RegisterWorkflowsRequest>,
    ) -> RpcResult<RegisterWorkflowsResponse> {
        let service = for_caller(&self.0, &request)?;
        let RegisterWorkflowsRequest { source, format } = request.into_inner();
        let format = match format.as_str() {
            "yaml" => Format::Yaml,
            "json" => Format::Json,
            other => {
                let message = format!("`format` is {other:?}; expected `yaml` or `json`");
                return respond(Err(Error::new(Code::InvalidRequest, message)));
            }
        };
        let registered = service.deploy(CALLER, &source, format).await;
        respond(registered.map(|workflows| RegisterWorkflowsResponse {
            workflows: workflows.into_iter().map(convert::workflow).collect(),
        }))
    }

    async fn list_workflows(&self, request: Request<ListWorkflowsRequest>) -> RpcResult<ListWorkflowsResponse> {
        let service = for_caller(&self.0, &request)?;
        let workflows = service.workflows(CALLER).await;
        respond(workflows.map(|workflows| ListWorkflowsResponse {
            workflows: workflows.into_iter().map(convert::workflow_summary).collect(),
        }))
    }

    async fn get_workflow(&self, request: Request<GetWorkflowRequest>) -> RpcResult<GetWorkflowResponse> {
        let service = for_caller(&self.0, &request)?;
        let GetWorkflowRequest { name, version, source } = request.into_inner();
        let stored = service.workflow(CALLER, &name, version.as_deref()).await;
        respond(stored.map(|stored| GetWorkflowResponse {
            name: stored.name,
            version: stored.version,
            definition_hash: stored.definition_hash,
            document: if source { stored.source } else { stored.normal_form },
        }))
    }

    async fn start_execution(&self, request: Request<StartExecutionRequest>) -> RpcResult<StartExecutionResponse> {
        let service = for_caller(&self.0, &request)?;
        let traceparent = traceparent(&request);
        let request = request.into_inner();
        let input = convert::within_budget(request.input, |input| convert::payload("input", &input, "{}"));
        let input = input.await.map_err(|error| status(&error))?;
        let started = service.start(
            CALLER,
            StartExecution {
                workflow: request.workflow,
                version: request.version,
                input,
                execution_id: request.execution_id,
                fairness_key: request.fairness_key,
                priority: request.priority.map(|priority| priority.min(5) as u8),
                traceparent,
            },
        );
        respond(started.await.map(|started| StartExecutionResponse {
            execution_id: started.execution_id,
            run: started.run,
            created: started.created,
        }))
    }

    async fn list_executions(&self, request: Request<ListExecutionsRequest>) -> RpcResult<ListExecutionsResponse> {
        let service = for_caller(&self.0, &request)?;
        let request = request.into_inner();
        let limit = request.limit.map(u64::from);
        let request = convert::list(request).map_err(|error| status(&error))?;
        let page = service.list(CALLER, request, limit).await.map_err(|error| status(&error))?;
        let executions: Result<Vec<_>, Error> = page.executions.iter().map(convert::summary).collect();
        respond(executions.map(|executions| ListExecutionsResponse {
            executions,
            next_cursor: page.next_cursor,
            as_of_ms: page.as_of_ms,
        }))
    }

    async fn get_execution(&self, request: Request<GetExecutionRequest>) -> RpcResult<ExecutionState> {
        let service = for_caller(&self.0, &request)?;
        let GetExecutionRequest { execution_id, run } = request.into_inner();
        respond(service.show(CALLER, &execution_id, run).await.and_then(|state| convert::state(&state)))
    }

    async fn get_history(&self, request: Request<GetHistoryRequest>) -> RpcResult<GetHistoryResponse> {
        let service = for_caller(&self.0, &request)?;
        let GetHistoryRequest { execution_id, run, from, limit } = request.into_inner();
        let page = service.history(CALLER, &execution_id, run, from, limit.map(u64::from)).await;
        let page = page.map_err(|error| status(&error))?;
        let events: Result<Vec<_>, Error> = page.events.iter().map(convert::json).collect();
        respond(events.map(|events| GetHistoryResponse {
            execution_id: page.execution_id,
            run: page.run,
            events,
            next: page.next,
        }))
    }

    async fn wait_execution(&self, request: Request<WaitExecutionRequest>) -> RpcResult<ExecutionState> {
        let service = for_caller(&self.0, &request)?;
        let WaitExecutionRequest { execution_id, timeout_ms } = request.into_inner();
        respond(service.wait(CALLER, &execution_id, timeout_ms).await.and_then(|state| convert::state(&state)))
    }

    async fn cancel_execution(&self, request: Request<CancelExecutionRequest>) -> RpcResult<ExecutionState> {
        let service = for_caller(&self.0, &request)?;
        let CancelExecutionRequest { execution_id, reason, force } = request.into_inner();
        respond(service.cancel(CALLER, &execution_id, &reason, force).await.and_then(|state| convert::state(&state)))
    }

    async fn signal_execution(&self, request: Request<SignalExecutionRequest>) -> RpcResult<SignalExecutionResponse> {
        let service = for_caller(&self.0, &request)?;
        let traceparent = traceparent(&request);
        let request = convert::within_budget(request.into_inner(), |request| convert::signal(request, traceparent));
        let request = request.await.map_err(|error| status(&error))?;
        respond(service.signal(CALLER, request).await.map(convert::signalled))
    }

    async fn query_execution(&self, request: Request<QueryExecutionRequest>) -> RpcResult<QueryExecutionResponse> {
        let service = for_caller(&self.0, &request)?;
        let QueryExecutionRequest { execution_id, query, wait_ms } = request.into_inner();
        respond(service.query(CALLER, &execution_id, &query, wait_ms).await.and_then(convert::query_answer))
    }

    async fn pause_execution(&self, request: Request<PauseExecutionRequest>) -> RpcResult<ExecutionState> {
        let service = for_caller(&self.0, &request)?;
        let PauseExecutionRequest { execution_id } = request.into_inner();
        respond(service.pause(CALLER, &execution_id).await.and_then(|state| convert::state(&state)))
    }

    async fn resume_execution(&self, request: Request<ResumeExecutionRequest>) -> RpcResult<ExecutionState> {
        let service = for_caller(&self.0, &request)?;
        let ResumeExecutionRequest { execution_id } = request.into_inner();
        respond(service.resume(CALLER, &execution_id).await.and_then(|state| convert::state(&state)))
    }

    async fn redrive_execution(&self, request: Request<RedriveExecutionRequest>) -> RpcResult<ExecutionState> {
        let service = for_caller(&self.0, &request)?;
        let request =
            convert::within_budget(request.into_inner(), convert::redrive).await.map_err(|error| status(&error))?;
        respond(service.redrive(CALLER, request).await.and_then(|state| convert::state(&state)))
    }

    async fn delete_execution(&self, request: Request<DeleteExecutionRequest>) -> RpcResult<DeleteExecutionResponse> {
        let service = for_caller(&self.0, &request)?;
        let DeleteExecutionRequest { execution_id } = request.into_inner();
        respond(service.delete(CALLER, &execution_id).await.map(|()| DeleteExecutionResponse {}))
    }

    async fn start_batch(&self, request: Request<StartBatchRequest>) -> RpcResult<StartBatchResponse> {
        let service = for_caller(&self.0, &request)?;
        let request =
            convert::within_budget(request.into_inner(), convert::start_batch).await.map_err(|error| status(&error))?;
        respond(service.start_batch(CALLER, request).await.map(|started| StartBatchResponse {
            batch_id: started.batch_id,
            total: started.total,
            at_least: started.at_least,
        }))
    }

    async fn get_batch(&self, request: Request<GetBatchRequest>) -> RpcResult<Batch> {
        let service = for_caller(&self.0, &request)?;
        respond(service.batch(CALLER, &request.into_inner().batch_id).await.map(convert::batch))
    }

    async fn stop_batch(&self, request: Request<StopBatchRequest>) -> RpcResult<Batch> {
        let service = for_caller(&self.0, &request)?;
        respond(service.stop_batch(CALLER, &request.into_inner().batch_id).await.map(convert::batch))
    }

    async fn get_cluster(&self, request: Request<GetClusterRequest>) -> RpcResult<Cluster> {
        let service = for_caller(&self.0, &request)?;
        respond(service.cluster(CALLER).await.map(convert::cluster))
    }

    async fn get_cluster_plan(&self, request: Request<GetClusterPlanRequest>) -> RpcResult<ClusterPlan> {
        let service = for_caller(&self.0, &request)?;
        let GetClusterPlanRequest { without, lost } = request.into_inner();
        respond(service.plan(CALLER, without, lost).await.map(convert::plan))
    }

    async fn transfer_leadership(
        &self,
        request: Request<TransferLeadershipRequest>,
    ) -> RpcResult<TransferLeadershipResponse> {
        let service = for_caller(&self.0, &request)?;
        let TransferLeadershipRequest { shard, to, hold_ms } = request.into_inner();
        respond(service.transfer(CALLER, shard, to, hold_ms).await.map(|given| TransferLeadershipResponse {
            shard: given.shard.map(u32::from),
            from: given.from,
            to: given.to,
            hold_ms: given.hold_ms,
        }))
    }

    async fn leave_cluster(&self, request: Request<LeaveClusterRequest>) -> RpcResult<Cluster> {
        let service = for_caller(&self.0, &request)?;
        let LeaveClusterRequest { node_id, lost } = request.into_inner();
        service.leave(CALLER, node_id, lost).await.map_err(|error| status(&error))?;
        respond(service.cluster(CALLER).await.map(convert::cluster))
    }

    async fn raise_cluster(&self, request: Request<RaiseClusterRequest>) -> RpcResult<RaiseClusterResponse> {
        let service = for_caller(&self.0, &request)?;
        let asked = service.upgrade_format(CALLER, intent(request.into_inner().dry_run)).await;
        respond(asked.map(|FormatUpgrade { from, to, raised }| RaiseClusterResponse { from, to, raised }))
    }

    async fn drain_node(&self, request: Request<DrainNodeRequest>) -> RpcResult<DrainNodeResponse> {
        let service = for_caller(&self.0, &request)?;
        respond(service.drain(CALLER).map(|()| DrainNodeResponse {}))
    }

    async fn check_cluster(&self, request: Request<CheckClusterRequest>) -> RpcResult<CheckReport> {
        let service = for_caller(&self.0, &request)?;
        respond(service.check(CALLER, request.into_inner().shard).await.map(convert::check))
    }
}
