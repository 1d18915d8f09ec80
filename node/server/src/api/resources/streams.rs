//! The live stream of an execution, as server-sent events and as a gRPC stream.

use std::time::Duration;

use axum::response::Response;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use orbit_actors::internal::ExecutionStream;
use orbit_actors::internal::working::{Update, UpdateKind};
use orbit_wire::api as pb;

use super::runs::ShownEvent;
use crate::api::registry::Content;
use crate::api::relay::relay;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::connection::streams::StreamSlot;
use crate::error::{Code, Error, Result};
use crate::http::{Call, response, sse, transcode};
use crate::operation::{Payloads, Permission, Spec};
use crate::{grpc, schema};

/// A keepalive is sent after this time without a message.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// The suffix that distinguishes the id of the `end` message from the id of the last history event.
const END_SUFFIX: &str = ":end";

const STREAM: Spec = Spec {
    id: "streamExecution",
    summary: "Stream the events and heartbeat details of an execution",
    http: "GET /v1/executions/{id}/stream",
    grpc: &["/orbit.api.v1.OrbitService/StreamExecution"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&STREAM, stream_http)
        .parameters(&["id", "run", "from", "omit_payloads", "last_event_id"])
        .returns(&[200], Content::Events("Server-sent events, each with an `ExecutionUpdate` as JSON"))
        .returns(&[204], Content::None("`Last-Event-ID` is that of the `end` event"))
        .grpc_server_stream(open);
}

async fn open(
    service: Service,
    request: pb::StreamExecutionRequest,
    slot: StreamSlot,
) -> Result<BoxStream<'static, Result<pb::ExecutionUpdate>>> {
    service.check_execution(&request.execution_id).await?;
    let updates = service.engine().stream(&request).await?;
    // Check the scope again: since the first check, an execution of another workflow may have reused the id.
    if !service.sees(updates.workflow()) {
        return Err(service.access().forbidden(format_args!("access the execution {}", request.execution_id)));
    }
    let (first, omit_payloads) = (bare("keepalive", updates.position()), request.omit_payloads);
    let rest = stream::unfold(updates, move |mut updates| async move {
        let message = next(&mut updates, omit_payloads).await.transpose()?;
        Some((message, updates))
    });
    let interrupted = async move {
        tokio::select! {
            biased;
            error = service.access().revoked() => error,
            () = service.closing() => Error::new(Code::NoLeader, "this node is shutting down; try another node"),
        }
    };
    Ok(relay(stream::iter([Ok(first)]).chain(rest), interrupted, slot))
}

fn bare(kind: &str, (run, seq): (u32, u64)) -> pb::ExecutionUpdate {
    pb::ExecutionUpdate { kind: kind.to_owned(), run, seq, ..Default::default() }
}

async fn next(updates: &mut ExecutionStream, omit_payloads: bool) -> Result<Option<pb::ExecutionUpdate>> {
    let Ok(update) = tokio::time::timeout(KEEPALIVE_INTERVAL, updates.next_update()).await else {
        return Ok(Some(bare("keepalive", updates.position())));
    };
    let Some(Update { run, seq, kind }) = update? else { return Ok(None) };
    Ok(Some(match kind {
        UpdateKind::Event(recorded) => {
            let event = grpc::json(&ShownEvent { recorded: *recorded, omit_payloads })?;
            pb::ExecutionUpdate { event: Some(event), ..bare("event", (run, seq)) }
        }
        UpdateKind::Heartbeat { unit, details } => {
            let details = Bytes::copy_from_slice(details.as_str().as_bytes());
            pb::ExecutionUpdate { unit: Some(unit), details: Some(details), ..bare("heartbeat", (run, seq)) }
        }
        UpdateKind::End { status } => pb::ExecutionUpdate { status: Some(status.into()), ..bare("end", (run, seq)) },
    }))
}

async fn stream_http(service: Service, call: Call) -> Result<Response> {
    let request = transcode::request(&call, schema::descriptor::<pb::StreamExecutionRequest>()?).await?;
    let mut request: pb::StreamExecutionRequest = request.transcode_to().map_err(schema::mismatch)?;
    let head = call.head();
    if let Some(id) = head.headers.get("last-event-id").filter(|id| !id.is_empty()) {
        let id = id.to_str().unwrap_or_default();
        let invalid = || Error::invalid("`Last-Event-ID` must be an id from this stream, such as 1:42");
        let (run, seq) = position(id.strip_suffix(END_SUFFIX).unwrap_or(id)).ok_or_else(invalid)?;
        if id.ends_with(END_SUFFIX) {
            // The client has already received `end`. Respond with 204, which stops an `EventSource` from reconnecting.
            return service.check_execution(&request.execution_id).await.map(|()| response::empty());
        }
        (request.run, request.from) = (Some(run), Some(seq.saturating_add(1)));
    }
    let updates = open(service, request, StreamSlot::take(head.version, &head.extensions)?).await?;
    Ok(sse::response(head.version, updates.map(|update| encode(&update?))))
}

fn position(id: &str) -> Option<(u32, u64)> {
    let (run, seq) = id.split_once(':')?;
    run.parse().ok().zip(seq.parse().ok())
}

fn encode(update: &pb::ExecutionUpdate) -> Result<Bytes> {
    let pb::ExecutionUpdate { kind, run, seq, .. } = update;
    let id = format!("{run}:{seq}{}", if kind == "end" { END_SUFFIX } else { "" });
    if kind == "keepalive" {
        return Ok(sse::keepalive(&id));
    }
    Ok(sse::event(Some(&id), kind, &grpc::json(&transcode::Json(&schema::reflect(update)?))?))
}
