//! The bounded queue between span producers and the collector.
//!
//! The SDK's batch processor is not used, because it does not report when a span has been exported. The exporter of
//! execution traces needs to know that before it writes a checkpoint.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use opentelemetry::metrics::{Counter, Meter};
use opentelemetry::{Context, KeyValue};
use opentelemetry_otlp::SpanExporter;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{Span, SpanData, SpanProcessor};
use orbit_actors::internal::spawn_boxed;
use orbit_actors::telemetry::SpanSink;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::exporters::export_spans;
use super::settings::Batches;

#[derive(Clone, Debug)]
pub(super) struct SpanQueue {
    sender: Arc<Sender>,
    /// The queue for spans of the node's own work. Execution spans need no queue, because they are derived from the
    /// Raft log.
    node_spans: mpsc::Sender<SpanData>,
    runtime: Handle,
}

#[derive(Debug)]
struct Sender {
    exporter: SpanExporter,
    batch_max: usize,
    exported: Counter<u64>,
    dropped: Counter<u64>,
}

impl Sender {
    async fn send(self: Arc<Self>, mut spans: Vec<SpanData>) {
        while !spans.is_empty() {
            let batch = spans.split_off(spans.len().saturating_sub(self.batch_max));
            let count = batch.len() as u64;
            match export_spans(&self.exporter, batch).await {
                Some(rejected) => {
                    self.count_dropped(rejected.min(count), "rejected");
                    self.exported.add(count.saturating_sub(rejected), &[]);
                }
                None => self.count_dropped(count, "export_failed"),
            }
        }
    }

    fn count_dropped(&self, count: u64, reason: &'static str) {
        self.dropped.add(count, &[KeyValue::new("reason", reason)]);
    }
}

impl SpanQueue {
    pub(super) fn start(exporter: SpanExporter, meter: &Meter, batches: Batches) -> Self {
        let Batches { interval, queue_max, batch_max } = batches;
        let sender = Arc::new(Sender {
            exporter,
            batch_max,
            exported: meter.u64_counter("orbit.otlp.exported_spans").with_description("Spans delivered.").build(),
            dropped: meter.u64_counter("orbit.otlp.dropped_spans").with_description("Spans lost, by reason.").build(),
        });
        sender.exported.add(0, &[]);
        for reason in ["export_failed", "queue_full", "rejected"] {
            sender.count_dropped(0, reason);
        }
        let (node_spans, mut queue) = mpsc::channel(queue_max);
        let this = Self { sender: Arc::clone(&sender), node_spans, runtime: Handle::current() };
        spawn_boxed(async move {
            let mut spans = Vec::new();
            while queue.recv_many(&mut spans, queue_max).await > 0 {
                Arc::clone(&sender).send(std::mem::take(&mut spans)).await;
                if queue.len() < batch_max {
                    tokio::time::sleep(interval / 4).await;
                }
            }
        });
        this
    }
}

impl SpanSink for SpanQueue {
    /// Exports execution spans. Dropping the future stops the retries. The future is dropped when the shard's
    /// leadership moves, and the new leader then sends the spans.
    fn export(&self, spans: Vec<SpanData>) -> BoxFuture<'_, ()> {
        let stop = CancellationToken::new();
        let sent = self.runtime.spawn(stop.clone().run_until_cancelled_owned(Arc::clone(&self.sender).send(spans)));
        let stop = stop.drop_guard();
        Box::pin(async { drop((sent.await, stop)) })
    }
}

impl SpanProcessor for SpanQueue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        if self.node_spans.try_send(span).is_err() {
            self.sender.count_dropped(1, "queue_full");
        }
    }

    // Return without waiting for the queue to drain. These spans are only samples, so losing some is acceptable.
    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}
