//! The change feed.

use std::time::Duration;

use orbit_actors::internal::{ChangeFilter, FeedStart};
use orbit_wire::api as pb;

use crate::api::validate::{Bounds, refused};
use crate::api::{Registry, Service, filter};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};

const PAGE_SIZE: Bounds = Bounds { default: 100, max: 1_000 };
const WAIT_MS: Bounds = Bounds { default: 0, max: 60_000 };

const READ: Spec = Spec {
    id: "readChanges",
    summary: "Read the changes of executions after a cursor",
    http: "POST /v1/changes:read",
    grpc: &["/orbit.api.v1.OrbitService/ReadChanges"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::CursorExpired, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&READ, read);
}

async fn read(service: Service, request: pb::ReadChangesRequest) -> Result<pb::ReadChangesResponse> {
    let filter = change_filter(&service, &request)?;
    let limit = PAGE_SIZE.count("limit", request.limit.map(u64::from))? as usize;
    let start = match request.start.as_deref() {
        None | Some("now") => FeedStart::Now,
        Some("oldest") => FeedStart::Oldest,
        Some(other) => return refused(format!("`start` is {other:.100?}; expected now or oldest")),
    };
    let cursor = match request.cursor {
        Some(cursor) => cursor,
        None => service.engine().change_cursor(start).await?,
    };
    let read = |wait| service.engine().read_changes(&cursor, &filter, limit, wait);
    let page = tokio::select! {
        page = read(WAIT_MS.duration(request.wait_ms)) => page,
        () = service.closing() => read(Duration::ZERO).await,
    };
    page.map_err(Error::from).map_err(|error| match error.code {
        // The engine gives a reason only for a cursor that has become unusable.
        Code::InvalidRequest if error.details.is_some() => Error { code: Code::CursorExpired, ..error },
        _ => error,
    })
}

fn change_filter(service: &Service, request: &pb::ReadChangesRequest) -> Result<ChangeFilter> {
    filter::check_workflows("workflows", &request.workflows)?;
    filter::check_workflows("exclude_workflows", &request.exclude_workflows)?;
    let known = Vec::from_iter(ChangeFilter::kind_names());
    if let Some(kind) = request.kinds.iter().find(|kind| !known.contains(&kind.as_str())) {
        return refused(format!("`kinds` has {kind:.100?}; expected one of {}", known.join(", ")));
    }
    let kinds = Vec::from_iter(known.into_iter().map(str::to_owned).filter(|kind| request.kinds.contains(kind)));
    let statuses = request.statuses.iter().map(|text| filter::parse_status("`statuses` has", text).map(str::to_owned));
    let mut statuses = statuses.collect::<Result<Vec<_>>>()?;
    statuses.sort();
    statuses.dedup();
    if !statuses.is_empty() && !kinds.is_empty() && !kinds.iter().any(|kind| kind == "status") {
        return refused("`statuses` applies only to the kind `status`; add that to `kinds`");
    }
    Ok(ChangeFilter {
        scope: service.workflow_patterns(),
        workflows: request.workflows.clone(),
        exclude_workflows: request.exclude_workflows.clone(),
        kinds,
        statuses,
        attention: request.attention,
    })
}
