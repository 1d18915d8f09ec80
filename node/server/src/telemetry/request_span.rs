//! Sampled server spans of requests, named by the OpenTelemetry conventions for HTTP and RPC.

use std::sync::LazyLock;

use http::{HeaderMap, Method, StatusCode};
use opentelemetry::Context;
use opentelemetry::trace::{Status, TraceContextExt};
use orbit_actors::telemetry::parse_traceparent;
use orbit_raft::telemetry::SPAN_TARGET;
use tracing::{Span, debug_span};
use tracing_opentelemetry::OpenTelemetrySpanExt;

use super::counters::Counters;
use crate::util::LogThrottle;

static MALFORMED: LazyLock<LogThrottle> = LazyLock::new(LogThrottle::default);

/// Starts the span of a request, if the request is sampled. A caller's `traceparent` header decides the sampling and
/// provides the parent span.
fn start(counters: &Counters, headers: &HeaderMap, name: impl FnOnce() -> String) -> Option<Span> {
    let is_off = counters.sample_ratio? == 0.0;
    let header = headers.get("traceparent");
    let parent = header.and_then(|header| parse_traceparent(header.to_str().ok()?));
    if header.is_some() && parent.is_none() && MALFORMED.allows("") {
        tracing::warn!("ignoring a malformed traceparent header; expected 00-<32 hex digits>-<16 hex digits>-<flags>");
    }
    if is_off || !parent.as_ref().map_or_else(|| counters.instruments().sample(), |parent| parent.is_sampled()) {
        return None;
    }
    let span = debug_span!(target: SPAN_TARGET, parent: None, "request", otel.name = name(), otel.kind = "server");
    if let Some(parent) = parent {
        // Ignore the result: setting the parent fails only for a span that has already been entered.
        let _ = span.set_parent(Context::new().with_remote_span_context(parent));
    }
    Some(span)
}

pub(crate) fn http(counters: &Counters, headers: &HeaderMap, method: &Method, route: &str) -> Span {
    let known = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"].into_iter().find(|known| method == known);
    let name = || format!("{} {route}", known.unwrap_or("HTTP"));
    let Some(span) = start(counters, headers, name) else { return Span::none() };
    span.set_attribute("http.request.method", known.unwrap_or("_OTHER"));
    span.set_attribute("http.route", route.to_owned());
    span
}

pub(crate) fn grpc(counters: &Counters, headers: &HeaderMap, path: &'static str) -> Span {
    let method = path.trim_start_matches('/');
    let Some(span) = start(counters, headers, || method.to_owned()) else { return Span::none() };
    span.set_attribute("rpc.system.name", "grpc");
    span.set_attribute("rpc.method", method);
    span
}

pub(crate) fn finish_http(span: &Span, status: StatusCode, code: Option<&str>) {
    span.set_attribute("http.response.status_code", i64::from(status.as_u16()));
    finish(span, code.filter(|_| status.is_server_error()));
}

pub(crate) fn finish_grpc(span: &Span, status: tonic::Code, code: Option<&str>) {
    use tonic::Code::{DataLoss, DeadlineExceeded, Internal, Unavailable, Unimplemented, Unknown};
    let is_ours = matches!(status, DataLoss | DeadlineExceeded | Internal | Unavailable | Unimplemented | Unknown);
    span.set_attribute("rpc.grpc.status_code", status as i64);
    finish(span, code.filter(|_| is_ours));
}

/// Records the outcome of a request. Only server errors mark the span as failed; a caller's mistake does not.
fn finish(span: &Span, server_error: Option<&str>) {
    if let Some(code) = server_error {
        span.set_attribute("error.type", code.to_owned());
        span.set_status(Status::error(code.to_owned()));
    }
}

/// The `trace_id` field of log lines about a sampled request.
pub(crate) fn trace_id(span: &Span) -> Option<String> {
    (!span.is_none()).then(|| span.context().span().span_context().trace_id().to_string())
}
