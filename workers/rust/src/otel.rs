//! OpenTelemetry spans for handlers and client calls. Needs the cargo feature `opentelemetry`.

use opentelemetry::global::{self, BoxedTracer};
use opentelemetry::trace::{
    FutureExt, SpanContext, SpanId, SpanKind, Status, TraceContextExt, TraceFlags, TraceId, TraceState, Tracer,
    TracerProvider,
};
use opentelemetry::{Context as TraceContext, InstrumentationScope, KeyValue};

use crate::interceptor::{BoxFuture, Bytes, Call, Interceptor, NextCall, NextTask, Reply};
use crate::{Context, Error, Failure, api};

/// Puts each attempt into its execution's trace, and sends the current trace context with each request.
///
/// Spans carry error codes, but no payloads or messages. The default uses the global tracer provider,
/// which must be set first.
#[derive(Debug)]
pub struct TracingInterceptor(BoxedTracer);

fn scope() -> InstrumentationScope {
    InstrumentationScope::builder("orbit-sdk").with_version(env!("CARGO_PKG_VERSION")).build()
}

impl Default for TracingInterceptor {
    fn default() -> Self {
        Self(global::tracer_with_scope(scope()))
    }
}

impl TracingInterceptor {
    /// Uses this provider instead of the global one.
    pub fn new<T>(provider: &impl TracerProvider<Tracer = T>) -> Self
    where
        T: Tracer<Span: Send + Sync + 'static> + Send + Sync + 'static,
    {
        Self(BoxedTracer::new(Box::new(provider.tracer_with_scope(scope()))))
    }

    fn start(&self, name: String, kind: SpanKind, attributes: Vec<KeyValue>, parent: &TraceContext) -> TraceContext {
        let builder = self.0.span_builder(name).with_kind(kind).with_attributes(attributes);
        parent.with_span(builder.start_with_context(&self.0, parent))
    }
}

impl Interceptor for TracingInterceptor {
    fn intercept_task<'a>(
        &'a self,
        input: Bytes,
        context: &'a Context,
        next: NextTask<'a>,
    ) -> BoxFuture<'a, Result<Bytes, Failure>> {
        let task = context.task();
        let attributes = vec![
            KeyValue::new("orbit.workflow.name", task.workflow.clone()),
            KeyValue::new("orbit.execution.id", task.execution_id.clone()),
            KeyValue::new("orbit.execution.run", i64::from(task.run)),
            KeyValue::new("orbit.step.key", task.step_id.clone()),
            KeyValue::new("orbit.task.name", task.name.clone()),
            KeyValue::new("orbit.attempt", i64::from(task.attempt)),
        ];
        let parent = task.traceparent.as_deref().and_then(parse).unwrap_or_default();
        let trace = self.start(format!("task {}", task.name), SpanKind::Consumer, attributes, &parent);
        Box::pin(async move {
            let result = async { next.run(input).await }.with_context(trace.clone()).await;
            end(&trace, result.as_ref().err().map(|failure| failure.code.as_str()));
            result
        })
    }

    fn intercept_call<'a>(&'a self, mut call: Call, next: NextCall<'a>) -> BoxFuture<'a, Result<Reply, Error>> {
        let trace = self.start(call.method().into(), SpanKind::Client, attributes(&call), &TraceContext::current());
        let span = trace.span().span_context().clone();
        if span.is_valid()
            && !call.metadata.contains_key("traceparent")
            && let Ok(value) = format!("00-{}-{}-{:02x}", span.trace_id(), span.span_id(), span.trace_flags()).parse()
        {
            call.metadata.insert("traceparent", value);
        }
        Box::pin(async move {
            let result = async { next.run(call).await }.with_context(trace.clone()).await;
            end(&trace, result.as_ref().err().map(|error| error.code().unwrap_or("_OTHER")));
            result
        })
    }
}

/// Reads a W3C `traceparent`, whichever propagator the application has configured.
fn parse(traceparent: &str) -> Option<TraceContext> {
    let mut fields = traceparent.split('-').skip(1);
    let (trace, span) = (TraceId::from_hex(fields.next()?).ok()?, SpanId::from_hex(fields.next()?).ok()?);
    let flags = TraceFlags::new(u8::from_str_radix(fields.next()?, 16).ok()?);
    let parent = SpanContext::new(trace, span, flags, true, TraceState::NONE);
    parent.is_valid().then(|| TraceContext::new().with_remote_span_context(parent))
}

fn end(trace: &TraceContext, error_code: Option<&str>) {
    let span = trace.span();
    if let Some(code) = error_code {
        span.set_status(Status::error(""));
        span.set_attribute(KeyValue::new("error.type", code.to_owned()));
    }
    span.end();
}

fn attributes(call: &Call) -> Vec<KeyValue> {
    macro_rules! field {
        ($field:ident of $($message:ident)*) => {
            None::<String>$(.or_else(|| call.request::<api::$message>()?.$field.clone().into()))*
        };
    }
    let id = field!(execution_id of
        StartExecutionRequest GetExecutionRequest GetHistoryRequest WaitExecutionRequest CancelExecutionRequest
        SignalExecutionRequest QueryExecutionRequest PauseExecutionRequest ResumeExecutionRequest
        RedriveExecutionRequest DeleteExecutionRequest GetPayloadRequest ListUnitsRequest ListRunsRequest
        StreamExecutionRequest WaitReplyRequest
    );
    let workflow = field!(workflow of StartExecutionRequest ListExecutionsRequest SignalByKeyRequest);
    let attributes = [("orbit.execution.id", id), ("orbit.workflow.name", workflow)];
    attributes.into_iter().filter_map(|(key, value)| Some(KeyValue::new(key, value?))).collect()
}
