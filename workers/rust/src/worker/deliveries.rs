//! The tasks that a worker holds, from their arrival until their results are acknowledged.

use std::collections::{HashMap, HashSet};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt, join_all};
use orbit_wire::worker::{self as proto, Ack};
use serde_json::json;
use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::outbox::Outbox;
use super::stream::Stream;
use super::{Event, Worker};
use crate::backoff::Backoff;
use crate::deferral::TokenSource;
use crate::handler::{Outcome, intercepted, with_stack_trace};
use crate::{CancelReason, Client, Context, Failure, Task};

const BLOCKED_AFTER: Duration = Duration::from_secs(1);
/// A cancel this close to the deadline is a timeout, because the node's timer starts earlier.
const TIMEOUT_MARGIN: Duration = Duration::from_millis(250);

struct Delivery {
    context: Context,
    started: Instant,
    heartbeat_interval: Duration,
    next_heartbeat: Instant,
    /// `None` while the handler runs.
    outcome: Option<Outcome>,
    resend_at: Option<Instant>,
    backoff: Backoff,
    /// The last logged reason for resending the result.
    delay_reason: Option<String>,
}

impl Delivery {
    /// Queues the result, if there is one, after the details that another attempt would need.
    fn report(&mut self, token: &str, outbox: &mut Outbox) {
        self.resend_at = None;
        let details = self.context.progress().details.clone();
        let is_deferred = self.context.is_deferred();
        if details.is_some() && (is_deferred || !matches!(self.outcome, Some(Ok(_)))) {
            outbox.push_heartbeat(token, details);
        }
        match &self.outcome {
            Some(Ok(_)) if is_deferred => outbox.push_deferral(token),
            Some(outcome) => outbox.push_result(token, outcome.clone()),
            None => {}
        }
    }

    fn log_refusal(&self, reason: &str) {
        let task = self.context.task();
        tracing::warn!(
            task = task.name,
            execution_id = task.execution_id,
            step = task.step_id,
            reason,
            "output refused"
        );
    }

    /// Logs a final acknowledgement that does not accept the result.
    fn log_rejection(&self, ack: &Ack) {
        let (code, reason) = (ack.error_code(), ack.reason());
        if matches!(reason, "PAYLOAD_TOO_LARGE" | "OUTPUT_CONTRACT_VIOLATION") {
            self.log_refusal(reason);
        } else if !code.is_empty() && matches!(self.outcome, Some(Ok(_))) && !self.context.is_deferred() {
            self.log_refusal(&format!("{code}: {reason}"));
        } else {
            tracing::info!(task = self.context.task.name, code, reason, "result not accepted");
        }
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        if self.outcome.is_none() {
            self.context.cancel(CancelReason::Shutdown);
        }
    }
}

pub(super) struct Deliveries<'a> {
    worker: &'a Worker,
    /// Requests completion tokens. It connects on first use.
    client: Client,
    runtime: Handle,
    outcomes: UnboundedSender<(String, Outcome)>,
    by_token: HashMap<String, Delivery>,
    running: u32,
    /// Per idempotency key, the token of each unfinished handler and a signal of its end.
    by_key: HashMap<String, Vec<(String, CancellationToken)>>,
    pub(super) shutdown: CancellationToken,
    /// Task names already reported as blocking.
    blocking: HashSet<String>,
}

impl<'a> Deliveries<'a> {
    pub(super) fn new(
        worker: &'a Worker,
        client: Client,
        runtime: Handle,
        outcomes: UnboundedSender<(String, Outcome)>,
    ) -> Self {
        Self {
            worker,
            client,
            runtime,
            outcomes,
            by_token: HashMap::new(),
            running: 0,
            by_key: HashMap::new(),
            shutdown: CancellationToken::new(),
            blocking: HashSet::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_token.is_empty()
    }

    pub(super) fn contains(&self, token: &str) -> bool {
        self.by_token.contains_key(token)
    }

    pub(super) fn tokens(&self) -> Vec<String> {
        self.by_token.keys().cloned().collect()
    }

    pub(super) fn free_slots(&self) -> u32 {
        self.worker.slots - self.running
    }

    fn set_running(&mut self, busy: u32) {
        self.running = busy;
        (self.worker.hook)(Event::Slots { busy, total: self.worker.slots });
    }

    pub(super) fn start(&mut self, mut task: proto::Task, stream: &Stream) {
        let (token, input) = (take(&mut task.token), take(&mut task.input));
        let interval_ms = task.heartbeat_timeout_ms.map_or(1000, |timeout| (timeout / 4).min(1000));
        let mut context = Context::new(Task::received(task), stream.outbox.payload_limit);
        context.shutdown = self.shutdown.clone();
        context.progress().deferral.source =
            TokenSource::Cluster { client: self.client.clone(), task_token: token.clone() };
        let Task { name, workflow, execution_id, run, step_id: step, attempt, traceparent, .. } = context.task();
        let span = tracing::info_span!("task", name, workflow, execution_id, run, step, attempt, traceparent);
        let call = self.call(input, &context);
        let call = self.after_earlier_attempts(&token, context.clone(), call);
        let started = Instant::now();
        let delivery = Delivery {
            context,
            started,
            heartbeat_interval: Duration::from_millis(interval_ms.min(stream.welcome.heartbeat_interval_ms)),
            next_heartbeat: started,
            outcome: None,
            resend_at: None,
            delay_reason: None,
            backoff: Backoff::default(),
        };
        self.by_token.insert(token.clone(), delivery);
        self.set_running(self.running + 1);
        let outcomes = self.outcomes.clone();
        self.runtime.spawn(call.instrument(span).map(move |outcome| outcomes.send((token, outcome)).ok()));
    }

    fn call(&self, input: Bytes, context: &Context) -> BoxFuture<'static, Outcome> {
        let Task { name, version, .. } = context.task();
        let Some(handler) = self.worker.handlers.get(&(name.clone(), version.clone())) else {
            let message = format!("this worker has no handler for {name}@{version}");
            return std::future::ready(Err(Failure::new("NO_HANDLER", message))).boxed();
        };
        let call = intercepted(Arc::clone(handler), Arc::clone(&self.worker.interceptors), input, context.clone());
        if self.worker.stack_traces { with_stack_trace(call).boxed() } else { call.boxed() }
    }

    /// Delays `call` until the handlers that arrived earlier with the same idempotency key have ended.
    fn after_earlier_attempts(
        &mut self,
        token: &str,
        context: Context,
        call: BoxFuture<'static, Outcome>,
    ) -> BoxFuture<'static, Outcome> {
        let key = &context.task.idempotency_key;
        if key.is_empty() {
            return call;
        }
        let queue = self.by_key.entry(key.clone()).or_default();
        let earlier: Vec<_> = queue.iter().map(|(_, ended)| ended.clone().cancelled_owned()).collect();
        queue.push((token.to_owned(), CancellationToken::new()));
        if earlier.is_empty() {
            return call;
        }
        Box::pin(async move {
            tracing::info!("waiting for an earlier attempt to end");
            tokio::select! {
                biased;
                () = context.cancelled() => Err(Failure::stopped()),
                _ = join_all(earlier) => call.await,
            }
        })
    }

    pub(super) fn cancel(&self, token: &str) {
        if let Some(Delivery { context, .. }) = self.by_token.get(token) {
            let is_due = context.task.deadline.is_some_and(|deadline| deadline <= Instant::now() + TIMEOUT_MARGIN);
            context.cancel(if is_due { CancelReason::Timeout } else { CancelReason::Requested });
        }
    }

    pub(super) fn cancel_all(&self) {
        for delivery in self.by_token.values().filter(|delivery| delivery.outcome.is_none()) {
            delivery.context.cancel(CancelReason::Shutdown);
        }
    }

    /// The newest heartbeat details of each task that has some.
    pub(super) fn checkpoints(&self) -> Vec<proto::TaskHeartbeatRequest> {
        let checkpoint = |(token, delivery): (&String, &Delivery)| {
            let details = delivery.context.progress().details.clone();
            details.is_some().then(|| proto::TaskHeartbeatRequest { token: token.clone(), details })
        };
        self.by_token.iter().filter_map(checkpoint).collect()
    }

    pub(super) fn finish(&mut self, token: &str, outcome: Outcome, stream: Option<&mut Stream>) {
        self.set_running(self.running - 1);
        let Some(delivery) = self.by_token.get_mut(token) else { return };
        let key = &delivery.context.task.idempotency_key;
        if let Some(queue) = self.by_key.get_mut(key) {
            queue.extract_if(.., |(other, _)| other == token).for_each(|(_, ended)| ended.cancel());
            if queue.is_empty() {
                self.by_key.remove(key);
            }
        }
        let (task, failure) = (delivery.context.task(), outcome.as_ref().err());
        if let Some(failure) = failure.filter(|failure| failure.code == "UNHANDLED_ERROR") {
            tracing::error!(task = task.name, execution_id = task.execution_id, %failure, "task failed");
        }
        if let Some(failure) = failure.filter(|it| it.code == "INVALID_OUTPUT" || it.code == "OUTPUT_TOO_LARGE") {
            delivery.log_refusal(&format!("{}: {}", failure.code, failure.message));
        }
        (self.worker.hook)(Event::TaskFinished { task, duration: delivery.started.elapsed(), failure });
        delivery.outcome = Some(outcome);
        if let Some(stream) = stream {
            delivery.report(token, &mut stream.outbox);
        }
    }

    pub(super) fn report_all(&mut self, outbox: &mut Outbox) {
        for (token, delivery) in &mut self.by_token {
            delivery.report(token, outbox);
        }
    }

    /// Logs a new reason for which a result must be resent.
    fn log_delay(&mut self, ack: &Ack) {
        if let (Some(delivery), "OVERLOADED") = (self.by_token.get_mut(&ack.token), ack.error_code())
            && ack.reason != delivery.delay_reason
        {
            delivery.delay_reason.clone_from(&ack.reason);
            tracing::warn!(task = delivery.context.task.name, reason = ack.reason, "resending a result");
        }
    }

    pub(super) fn acknowledge(&mut self, ack: &Ack, stream: &mut Stream) {
        self.log_delay(ack);
        let Some(delivery) = self.by_token.get_mut(&ack.token) else { return };
        match (ack.error_code(), &mut delivery.outcome) {
            (_, None) => {}
            ("NO_LEADER" | "OVERLOADED" | "OUTCOME_UNKNOWN", _) => {
                delivery.resend_at = Some(Instant::now() + delivery.backoff.next_delay());
            }
            // A legacy node rejects an unusable error code, so resend the failure as `TASK_FAILED`. Newer nodes replace
            // the code themselves.
            ("INVALID_REQUEST", Some(Err(failure))) if stream.legacy && failure.code != "TASK_FAILED" => {
                failure.details = Some(json!({"error_code": failure.code, "details": failure.details}));
                failure.code = "TASK_FAILED".into();
                delivery.report(&ack.token, &mut stream.outbox);
            }
            _ => {
                if !ack.accepted {
                    delivery.log_rejection(ack);
                }
                self.by_token.remove(&ack.token);
            }
        }
    }

    /// Cancels handlers that have timed out, and reports those that block.
    pub(super) fn check_handlers(&mut self, now: Instant) {
        for Delivery { context, .. } in self.by_token.values().filter(|delivery| delivery.outcome.is_none()) {
            let task = context.task();
            if task.deadline.is_some_and(|deadline| deadline <= now) {
                context.cancel(CancelReason::Timeout);
            }
            let is_blocked = context.progress().polled_at.is_some_and(|since| since + BLOCKED_AFTER <= now);
            if is_blocked && self.blocking.insert(task.name.clone()) {
                tracing::warn!(task = task.name, "the handler blocks its thread; use spawn_blocking");
                (self.worker.hook)(Event::Blocked(task));
            }
        }
    }

    /// Queues the task heartbeats and repeated results that are due.
    pub(super) fn queue_due(&mut self, now: Instant, outbox: &mut Outbox) {
        // Queue nothing if the outbox has a backlog, so that it stays bounded while the node is not reading.
        if outbox.len() > self.by_token.len() {
            return;
        }
        for (token, delivery) in &mut self.by_token {
            if delivery.resend_at.is_some_and(|time| time <= now) {
                delivery.report(token, outbox);
            }
            let mut progress = delivery.context.progress();
            if delivery.outcome.is_none() && delivery.next_heartbeat <= now && take(&mut progress.heartbeat_due) {
                outbox.push_heartbeat(token, progress.details.clone());
                delivery.next_heartbeat = now + delivery.heartbeat_interval;
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_reasons_for_resending_and_refusing_are_logged_once() {
        let worker = Worker::new("127.0.0.1:1");
        let client = Client::new("127.0.0.1:1").unwrap();
        let mut deliveries =
            Deliveries::new(&worker, client, Handle::current(), tokio::sync::mpsc::unbounded_channel().0);
        let delivery = Delivery {
            context: Context::new(Task::received(proto::Task::default()), 0),
            started: Instant::now(),
            heartbeat_interval: Duration::ZERO,
            next_heartbeat: Instant::now(),
            outcome: None,
            resend_at: None,
            delay_reason: None,
            backoff: Backoff::default(),
        };
        deliveries.by_token.insert("t".into(), delivery);
        let (reason, error_code) = (Some("no space".into()), Some("OVERLOADED".into()));
        let refusal = Ack { token: "t".into(), accepted: false, reason, error_code };

        let file = tempfile::NamedTempFile::new().unwrap();
        let _log =
            tracing::subscriber::set_default(tracing_subscriber::fmt().with_writer(file.reopen().unwrap()).finish());
        [&refusal, &refusal].into_iter().for_each(|ack| deliveries.log_delay(ack));
        for reason in ["too late", "OUTPUT_CONTRACT_VIOLATION"] {
            deliveries.by_token["t"].log_rejection(&Ack { reason: Some(reason.into()), ..Default::default() });
        }
        deliveries.set_running(1);
        deliveries.finish("t", crate::handler::within_limit(Bytes::from_static(b"1"), 0), None);
        let log = std::fs::read_to_string(file.path()).unwrap();
        let counts = ["no space", "too late", "OUTPUT_CONTRACT_VIOLATION", "OUTPUT_TOO_LARGE"]
            .map(|text| log.lines().filter(|line| line.contains("WARN") && line.contains(text)).count());
        assert_eq!(counts, [1, 0, 1, 1], "{log}");
    }
}
