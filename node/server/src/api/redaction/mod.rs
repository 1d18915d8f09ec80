//! Applies an operation's [`Payloads`] to its results. The registry does so for every handler, so none can forget it.
//!
//! - `fields`: the fields that a client with `payloads = false` may see; `sentences`: the messages that it gets

mod fields;
mod sentences;

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::http::header;
use axum::response::Response;
use bytes::Bytes;
use futures::StreamExt;
use prost::Name;
use prost_reflect::{DynamicMessage, ReflectMessage, Value as Field};
use serde_json::Value;

pub use self::fields::HIDDEN;
use crate::access::Access;
use crate::access::audit::Change;
use crate::error::{Code, Error, Result};
use crate::http::{Call, transcode};
use crate::operation::{Payloads, Spec};
use crate::{grpc, schema};

/// The errors whose messages quote only names and the caller's own request.
const SHOWN_ERRORS: &[Code] = &[
    Code::InvalidRequest,
    Code::InvalidExecutionId,
    Code::InvalidSignal,
    Code::Unauthenticated,
    Code::Forbidden,
    Code::NotFound,
    Code::WorkflowNotFound,
    Code::ScheduleNotFound,
    Code::LimitNotFound,
    Code::UnknownSignal,
    Code::ExecutionExists,
    Code::ExecutionFinished,
    Code::ExecutionRunning,
    Code::NotRedrivable,
    Code::ClusterFormat,
    Code::PayloadTooLarge,
    Code::Overloaded,
    Code::NoLeader,
    Code::OutcomeUnknown,
];

/// Guards the payloads in the results of one request.
#[derive(Clone)]
pub(super) struct PayloadGuard {
    spec: &'static Spec,
    hides: bool,
    /// The caller, if its read is audited.
    reader: Option<Arc<Access>>,
    execution_id: Option<String>,
}

impl PayloadGuard {
    pub(super) fn new(spec: &'static Spec, access: &Arc<Access>) -> Self {
        let hides = spec.payloads != Payloads::None && !access.sees_payloads();
        Self { spec, hides, reader: access.audits_read().then(|| Arc::clone(access)), execution_id: None }
    }

    pub(super) fn for_call(self, call: &Call) -> Self {
        let has_id = self.reader.is_some() && self.spec.path().starts_with("/v1/executions/{id}");
        Self { execution_id: has_id.then(|| call.path("id").to_owned()), ..self }
    }

    pub(super) fn for_request(&self, request: &impl Name) -> Self {
        self.for_reflected(&|| schema::reflect(request))
    }

    /// The part of [`Self::for_request`] that is compiled once for all messages.
    fn for_reflected(&self, request: &dyn Fn() -> Result<DynamicMessage>) -> Self {
        let id = |_| Some(request().ok()?.get_field_by_name("execution_id")?.as_str()?.to_owned());
        Self { execution_id: self.reader.as_ref().and_then(id), ..self.clone() }
    }

    /// Audits a read, and hides an error that may quote a payload.
    pub(super) fn outcome<T>(&self, result: Result<T>) -> Result<T> {
        match self.audit(result.as_ref().err()) {
            Some(hidden) => Err(hidden),
            None => result,
        }
    }

    /// Audits a read that ended with `error`, or without one. Returns the replacement for an error that must be hidden.
    fn audit(&self, error: Option<&Error>) -> Option<Error> {
        let reveals = error.is_none_or(|error| !SHOWN_ERRORS.contains(&error.code));
        let refusal = error.map(|error| error.code).filter(|code| *code == Code::Forbidden);
        if let Some(reader) = self.reader.as_ref().filter(|_| refusal.is_some() || (reveals && !self.hides)) {
            reader.record_read(
                &Change { execution_id: self.execution_id.clone(), ..Change::of_read(self.spec) },
                refusal,
            );
        }
        let hidden = "the message is hidden, because it may quote a payload";
        error.filter(|_| self.hides && reveals).map(|error| Error::new(error.code, hidden))
    }

    pub(super) fn message<M: Name + Default>(&self, result: Result<M>) -> Result<M> {
        let message = self.outcome(result)?;
        if !self.hides {
            return Ok(message);
        }
        redact_message(schema::reflect(&message)?)?.transcode_to().map_err(schema::mismatch)
    }

    pub(super) async fn response(self, result: Result<Response>) -> Result<Response> {
        let response = self.outcome(result)?;
        if !self.hides {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let body = if head.headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream") {
            Body::from_stream(body.into_data_stream().map(|event| redact_event(&event.map_err(failed)?)))
        } else {
            let json = to_bytes(body, usize::MAX).await.map_err(failed)?;
            if json.is_empty() { Body::empty() } else { fields::redact(&json).map_err(failed)?.to_string().into() }
        };
        Ok(Response::from_parts(head, body))
    }
}

fn failed<E>(_: E) -> Error {
    Error::new(Code::Internal, "the payloads of the response could not be hidden")
}

/// Redacts one server-sent event, whose last line is its data.
fn redact_event(event: &Bytes) -> Result<Bytes> {
    match std::str::from_utf8(event).map_err(failed)?.split_once("\ndata: ") {
        Some((head, json)) => {
            Ok(format!("{head}\ndata: {}\n\n", fields::redact(json.as_bytes()).map_err(failed)?).into())
        }
        None if event.starts_with(b": keepalive") => Ok(event.clone()),
        None => Err(failed(())),
    }
}

/// Redacts the JSON form of a message, so that both protocols follow the same rules.
fn redact_message(mut message: DynamicMessage) -> Result<DynamicMessage> {
    let shown = fields::redact(&grpc::json(&transcode::Json(&message))?).map_err(failed)?;
    copy_message(&mut message, &shown);
    Ok(message)
}

fn copy_message(message: &mut DynamicMessage, shown: &Value) {
    for field in message.descriptor().fields() {
        match shown.get(field.name()) {
            Some(shown) if message.has_field(&field) => copy_field(message.get_field_mut(&field), shown),
            _ => message.clear_field(&field),
        }
    }
}

fn copy_field(field: &mut Field, shown: &Value) {
    match field {
        Field::String(text) => shown.as_str().unwrap_or(HIDDEN).clone_into(text),
        Field::Bytes(json) => *json = shown.to_string().into(),
        Field::Message(message) => copy_message(message, shown),
        Field::List(items) => {
            items.truncate(shown.as_array().map_or(0, Vec::len));
            items.iter_mut().enumerate().for_each(|(index, item)| copy_field(item, &shown[index]));
        }
        Field::Map(entries) => entries.clear(),
        _ => {}
    }
}
