//! Interceptors, traces and stack traces.

use std::future::ready;
use std::time::Duration;

use opentelemetry::trace::{SpanKind, Status, TraceContextExt};
use opentelemetry::{Context as TraceContext, KeyValue};
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SdkTracerProvider, Span, SpanData, SpanProcessor};
use orbit_sdk::interceptor::{BoxFuture, Bytes, Call, Interceptor, NextCall, NextTask, Reply};
use orbit_sdk::otel::TracingInterceptor;
use orbit_sdk::{Context, Error, Failure, Worker, api};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::support::{connect, dev_node};
use crate::worker::{echo, finish};

/// Wraps the input of a start or a task in an object with this key.
struct Nest(&'static str);

impl Nest {
    fn wrap(&self, input: &[u8]) -> Bytes {
        json!({self.0: serde_json::from_slice::<Value>(input).unwrap()}).to_string().into()
    }
}

impl Interceptor for Nest {
    fn intercept_task<'a>(
        &'a self,
        input: Bytes,
        _: &'a Context,
        next: NextTask<'a>,
    ) -> BoxFuture<'a, Result<Bytes, Failure>> {
        assert!(!self.0.is_empty(), "no key");
        next.run(self.wrap(&input))
    }

    fn intercept_call<'a>(&'a self, mut call: Call, next: NextCall<'a>) -> BoxFuture<'a, Result<Reply, Error>> {
        if let Some(request) = call.request_mut::<api::StartExecutionRequest>() {
            request.input = self.wrap(&request.input);
        }
        next.run(call)
    }
}

#[tokio::test]
async fn the_first_interceptor_is_the_outermost() {
    let node = dev_node().await;
    let client = connect(node.address()).await.interceptor(Nest("a")).interceptor(Nest("b"));
    let worker = echo(node.address()).interceptor(Nest("c")).interceptor(Nest("d"));
    assert_eq!(finish(worker, client.start("one", 1)).await.unwrap(), json!({"d": {"c": {"b": {"a": 1}}}}));
}

#[tokio::test]
async fn errors_and_panics_have_a_stack_trace_unless_it_is_turned_off() {
    let node = dev_node().await;
    let client = connect(node.address()).await;
    let once = "{name: once, version: 1.0.0, tasks: {test.run: {version: 1.0.0}}, \
                steps: [{id: work, task: test.run, retry: {max_attempts: 1}}]}";
    client.deploy(once).await.unwrap();
    let failing =
        || Worker::new(node.address()).task("test.run", "1.0.0", |_: Value, _| ready(Err::<(), _>("x".into())));
    let panicking = echo(node.address()).interceptor(Nest(""));
    for (worker, has_stack) in [(failing(), true), (panicking, true), (failing().stack_traces(false), false)] {
        let result = finish(worker, client.start("once", json!({}))).await;
        let Err(Error::Execution { code, details, .. }) = result else { panic!("{result:?}") };
        assert_eq!(code, "UNHANDLED_ERROR");
        assert_eq!(details.to_string().contains("\"stack\""), has_stack, "{details}");
    }
}

#[tokio::test]
async fn log_lines_of_a_handler_name_its_attempt() {
    // Global, because the span is created on the connection thread.
    let file = tempfile::NamedTempFile::new().unwrap();
    tracing_subscriber::fmt().with_ansi(false).with_writer(file.reopen().unwrap()).init();
    let node = dev_node().await;
    let worker = Worker::new(node.address()).task("test.run", "1.0.0", |_: Value, _| async {
        tracing::info!("charging");
        Ok(())
    });
    finish(worker, connect(node.address()).await.start("one", json!({})).id("l-1")).await.unwrap();
    let log = std::fs::read_to_string(file.path()).unwrap();
    let fields = r#"name="test.run" workflow="one" execution_id="l-1" run=1 step="work" attempt=1"#;
    assert!(log.lines().any(|line| line.contains(fields) && line.ends_with("charging")), "{log}");
}

#[tokio::test]
async fn a_redrive_logs_the_warnings_of_the_node() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let _subscriber =
        tracing::subscriber::set_default(tracing_subscriber::fmt().with_writer(file.reopen().unwrap()).finish());
    let node = dev_node().await;
    let client = connect(node.address()).await;
    let steps = "[{id: a, sleep: 1h}, {id: b, await: {signal: go, timeout: 1ms}}]";
    client.deploy(&format!("name: partly\nversion: 1.0.0\nsignals: {{go: {{}}}}\nsteps: {steps}")).await.unwrap();
    let execution = client.start("partly", json!({})).await.unwrap();
    execution.result::<()>().await.unwrap_err();
    execution.redrive().step("b").await.unwrap();
    let log = std::fs::read_to_string(file.path()).unwrap();
    assert!(log.contains("also run again: `a`"), "{log}");
}

#[derive(Debug)]
struct Recorder(mpsc::UnboundedSender<SpanData>);

impl SpanProcessor for Recorder {
    fn on_start(&self, _: &mut Span, _: &TraceContext) {}

    fn on_end(&self, span: SpanData) {
        let _ = self.0.send(span);
    }

    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}

#[tokio::test]
async fn a_task_joins_the_trace_of_its_start() {
    let node = dev_node().await;
    let (sender, mut ended) = mpsc::unbounded_channel();
    let provider = SdkTracerProvider::builder().with_span_processor(Recorder(sender)).build();
    let client = connect(node.address()).await.interceptor(TracingInterceptor::new(&provider));
    let handler = |_: Value, _| {
        let span = TraceContext::current().span().span_context().span_id();
        ready(Err::<(), _>(Failure::new("REFUSED", span).non_retryable()))
    };
    let worker = Worker::new(node.address()).interceptor(TracingInterceptor::new(&provider));
    let error = finish(worker.task("test.run", "1.0.0", handler), client.start("one", json!({})).id("t-1")).await;

    let spans: Vec<_> = std::iter::from_fn(|| ended.try_recv().ok()).collect();
    let [start, task] = ["orbit.api.v1.OrbitService/StartExecution", "task test.run"]
        .map(|name| spans.iter().find(|span| span.name == name).unwrap());
    assert_eq!(task.span_context.trace_id(), start.span_context.trace_id());
    assert_eq!((&start.span_kind, &task.span_kind), (&SpanKind::Client, &SpanKind::Consumer));
    assert!(error.unwrap_err().to_string().contains(&task.span_context.span_id().to_string()));
    assert!([start, task].iter().all(|span| span.attributes.contains(&KeyValue::new("orbit.execution.id", "t-1"))));
    assert!(task.attributes.contains(&KeyValue::new("error.type", "REFUSED")) && task.status == Status::error(""));
}
