//! Names, attributes and parents of spans. `docs/observability.md` lists them.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use opentelemetry::trace::{Link, SpanContext, SpanKind, Status, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue, SpanId, TraceFlags};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use workflow::event::TaskError;
use workflow::internal::working::{LoadedDefinition, StepAdded, WorkflowCreated};
use workflow::key::{self, COMPENSATE, ROOT};
use workflow::value::Payload;

use super::ids::{Kind, RunIds, calling_span, parse_traceparent};
use crate::telemetry::step_name;

/// Payloads and error messages are truncated to this length.
const TEXT_BYTES_MAX: usize = 2_048;

type IdAndParent = (SpanId, SpanId);

/// The outcome with which a span ends.
#[derive(Clone, Copy, Debug)]
pub(super) enum Outcome<'a> {
    /// Sets the status to `Ok`. Holds the value of the `orbit.outcome` attribute, and the output if there is one.
    Success(&'static str, Option<&'a Payload>),
    /// Sets the status to `Error`.
    Failure { outcome: &'static str, code: &'a str, message: &'a str },
    /// Leaves the status unset, for work that was skipped, cancelled or handed back by its worker.
    Neutral(&'static str),
}

impl<'a> Outcome<'a> {
    pub(super) const CANCELLED: Self = Self::Neutral("cancelled");

    pub(super) fn failed(error: &'a TaskError) -> Self {
        Self::Failure { outcome: "failed", code: &error.code, message: &error.message }
    }
}

pub(super) fn time(ms: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(ms)
}

/// Creates the spans of one run.
#[derive(Clone, Debug)]
pub(super) struct SpanFactory {
    pub(super) ids: RunIds,
    pub(super) definition: Option<Arc<LoadedDefinition>>,
    payloads: bool,
    workflow: Arc<str>,
    execution: Arc<str>,
    version: String,
    calling_span: Option<SpanId>,
    caller: Option<SpanContext>,
}

impl SpanFactory {
    pub(super) fn new(
        ids: RunIds,
        execution: &str,
        created: &WorkflowCreated,
        definition: Option<Arc<LoadedDefinition>>,
        payloads: bool,
    ) -> Self {
        Self {
            ids,
            definition,
            payloads,
            workflow: created.workflow.as_str().into(),
            execution: execution.into(),
            version: created.version.clone(),
            calling_span: created.parent.as_ref().map(calling_span),
            caller: created.traceparent.as_deref().and_then(parse_traceparent),
        }
    }

    fn context(&self, span: SpanId) -> SpanContext {
        SpanContext::new(self.ids.trace, span, TraceFlags::SAMPLED, false, TraceState::NONE)
    }

    fn start(&self, name: String, (id, parent): IdAndParent, key: &str, now_ms: u64) -> SpanData {
        let mut attributes = Vec::with_capacity(10);
        attributes.push(KeyValue::new("orbit.workflow.name", Arc::clone(&self.workflow)));
        attributes.push(KeyValue::new("orbit.execution.id", Arc::clone(&self.execution)));
        if key != ROOT {
            attributes.push(KeyValue::new("orbit.step.name", step_name(key)));
            attributes.push(KeyValue::new("orbit.step.key", key.to_owned()));
        }
        SpanData {
            span_context: self.context(id),
            parent_span_id: parent,
            parent_span_is_remote: false,
            span_kind: SpanKind::Internal,
            name: name.into(),
            start_time: time(now_ms),
            end_time: time(now_ms),
            attributes,
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: Status::Unset,
            instrumentation_scope: InstrumentationScope::builder("orbit").build(),
        }
    }

    /// Starts the span of a run. The spans of later and redriven runs are children of the first run's span, so that a
    /// trace has one root.
    pub(super) fn run(&self, id: SpanId, now_ms: u64) -> SpanData {
        let first = self.ids.first_run().span(Kind::Unit, ROOT, 1);
        let parent = if id == first { self.calling_span } else { Some(first) };
        let name = format!("workflow {}", self.workflow);
        let mut span = self.start(name, (id, parent.unwrap_or(SpanId::INVALID)), ROOT, now_ms);
        span.span_kind = SpanKind::Server;
        span.attributes.push(KeyValue::new("orbit.workflow.version", self.version.clone()));
        span.attributes.push(KeyValue::new("orbit.execution.run", i64::from(self.ids.run)));
        span.links.links.extend(self.caller.clone().filter(|_| parent.is_none()).map(Link::with_context));
        span
    }

    pub(super) fn unit(&self, key: &str, ids: IdAndParent, now_ms: u64) -> SpanData {
        let undone = key.strip_prefix(COMPENSATE);
        let verb = match undone {
            Some(_) => "compensate",
            None if key::is_handler_path(key) => "handler",
            None if key::unit_of(key) != key => "attempt",
            None if self.definition.as_ref().is_some_and(|definition| definition.awaits(key)) => "wait",
            None => "step",
        };
        let name = format!("{verb} {}", step_name(undone.unwrap_or(key)));
        let mut span = self.start(name, ids, key, now_ms);
        let attempt = key::last_segment(key).attempt;
        span.attributes.extend(attempt.map(|attempt| KeyValue::new("orbit.attempt", i64::from(attempt))));
        span
    }

    /// Starts the span of one attempt of a task, child or signal named `target`.
    pub(super) fn attempt(&self, key: &str, ids: IdAndParent, (target, attempt): (&str, u32), now_ms: u64) -> SpanData {
        let mut span = self.start(format!("attempt {target}"), ids, key, now_ms);
        span.span_kind = SpanKind::Client;
        span.attributes.push(KeyValue::new("orbit.attempt", i64::from(attempt)));
        span
    }

    pub(super) fn timer(&self, owner: &str, ids: IdAndParent, purpose: &'static str, now_ms: u64) -> SpanData {
        self.start(format!("timer {purpose}"), ids, owner, now_ms)
    }

    pub(super) fn add_payload(&self, span: &mut SpanData, name: &'static str, payload: Option<&Payload>) {
        let payload = payload.filter(|_| self.payloads);
        span.attributes.extend(payload.map(|payload| KeyValue::new(name, truncated(payload.as_str()))));
    }

    pub(super) fn finish(&self, mut span: SpanData, outcome: Outcome<'_>, now_ms: u64) -> SpanData {
        span.end_time = time(now_ms);
        let word = match outcome {
            Outcome::Success(word, output) => {
                span.status = Status::Ok;
                self.add_payload(&mut span, "orbit.output", output);
                word
            }
            Outcome::Failure { outcome, code, message } => {
                // Include the error message only if payloads are enabled, because messages often quote the data that
                // caused the error.
                span.status =
                    Status::error(truncated(if self.payloads && !message.is_empty() { message } else { code }));
                span.attributes.push(KeyValue::new("error.type", code.to_owned()));
                outcome
            }
            Outcome::Neutral(word) => word,
        };
        span.attributes.push(KeyValue::new("orbit.outcome", word));
        span
    }
}

/// Completes the span of a step that a function has added, with the source line of the call.
pub(super) fn describe_added(span: &mut SpanData, event: &StepAdded) {
    let spec: serde_json::Value = serde_json::from_str(event.spec.as_str()).unwrap_or_default();
    if spec["kind"] == "await" {
        span.name = format!("wait {}", step_name(&event.step)).into();
    }
    if let Some((file, line)) = spec["source"].as_str().and_then(|source| source.rsplit_once(':')) {
        span.attributes.push(KeyValue::new("code.file.path", file.to_owned()));
        span.attributes.extend(line.parse::<i64>().map(|line| KeyValue::new("code.line.number", line)));
    }
}

/// The key of the unit whose span is the parent of this unit's span. Compensations and handlers belong to the run.
pub(super) fn parent_of(key: &str) -> &str {
    key::enclosing(key).filter(|_| !key::is_undo(key)).unwrap_or(ROOT)
}

fn truncated(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}
