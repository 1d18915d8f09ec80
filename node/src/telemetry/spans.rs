//! The bounded queue between span producers and the collector.
//!
//! The SDK's batch processor does not report when a span was exported, which the checkpoint of execution traces needs.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use opentelemetry::metrics::{Counter, Meter};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{Span, SpanData, SpanExporter, SpanProcessor};
use orbit_actors::telemetry::SpanSink;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::collector::Collector;

/// Queued spans of the node's own work. Each shard has at most one export of execution spans in flight.
const QUEUE_MAX: usize = 4_096;
/// Spans per request. With payloads, this stays below gRPC's usual limit of 4 MiB.
const BATCH_MAX: usize = 512;

#[derive(Clone, Debug)]
pub(super) struct SpanQueue {
    sender: Arc<Sender>,
    node_spans: mpsc::Sender<SpanData>,
    runtime: Handle,
}

#[derive(Debug)]
struct Sender {
    collector: Collector<opentelemetry_otlp::SpanExporter>,
    exported: Counter<u64>,
    dropped: Counter<u64>,
}

impl Sender {
    async fn send(self: Arc<Self>, mut spans: Vec<SpanData>) {
        while !spans.is_empty() {
            let batch = spans.split_off(spans.len().saturating_sub(BATCH_MAX));
            let count = batch.len();
            if !self.collector.link.deliver(self.collector.exporter.export(batch)).await {
                return self.count_dropped(count + spans.len(), "export_failed");
            }
            self.exported.add(count as u64, &[]);
        }
    }

    fn count_dropped(&self, count: usize, reason: &'static str) {
        self.dropped.add(count as u64, &[KeyValue::new("reason", reason)]);
    }
}

impl SpanQueue {
    pub(super) fn start(
        mut collector: Collector<opentelemetry_otlp::SpanExporter>,
        resource: &Resource,
        meter: &Meter,
        interval: Duration,
    ) -> Self {
        collector.exporter.set_resource(resource);
        let sender = Arc::new(Sender {
            collector,
            exported: meter.u64_counter("orbit.otlp.exported_spans").with_description("Spans delivered.").build(),
            dropped: meter.u64_counter("orbit.otlp.dropped_spans").with_description("Spans lost, by reason.").build(),
        });
        sender.exported.add(0, &[]);
        sender.count_dropped(0, "export_failed");
        sender.count_dropped(0, "queue_full");
        let (node_spans, mut queue) = mpsc::channel(QUEUE_MAX);
        let this = Self { sender: Arc::clone(&sender), node_spans, runtime: Handle::current() };
        tokio::spawn(async move {
            let mut spans = Vec::new();
            while queue.recv_many(&mut spans, QUEUE_MAX).await > 0 {
                Arc::clone(&sender).send(std::mem::take(&mut spans)).await;
                if queue.len() < BATCH_MAX {
                    tokio::time::sleep(interval / 4).await;
                }
            }
        });
        this
    }
}

impl SpanSink for SpanQueue {
    fn export(&self, spans: Vec<SpanData>) -> BoxFuture<'_, ()> {
        let sent = self.runtime.spawn(Arc::clone(&self.sender).send(spans));
        Box::pin(async { drop(sent.await) })
    }
}

impl SpanProcessor for SpanQueue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        if self.node_spans.try_send(span).is_err() {
            self.sender.count_dropped(1, "queue_full");
        }
    }

    // These spans are samples, so the node does not wait for them.
    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}
