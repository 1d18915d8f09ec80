//! A function worker on the gRPC stream. It may crash or lose its session before any message.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::mpsc::{self, UnboundedSender};
use hyper_util::rt::TokioIo;
use orbit_harness::load::{RetryingClient, Shared};
use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use orbit_wire::worker::{NodeMessage, RegisterRequest, TaskContract, Tokens, WorkerMessage};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::time::{interval, sleep, timeout};
use tonic::transport::Endpoint;
use tonic::{Status, Streaming};

use super::host::Host;
use crate::bank::document::VERSIONS;
use crate::bank::features::Feature;
use crate::bank::ledger::Bank;
use crate::bank::shop::post;
use crate::bank::worker::CALL_TIME_MAX;
use crate::environment::connect;

const TICK: Duration = Duration::from_millis(10);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// The maximum number of results and updates between two mishaps.
const MISHAP_INTERVAL_MAX: u32 = 600;

struct Process {
    shared: Arc<Shared>,
    bank: Arc<Mutex<Bank>>,
    rng: SmallRng,
    hello: RegisterRequest,
    host: Host,
    messages_until_mishap: u32,
}

/// Serves all versions of these functions for ever.
pub(in crate::bank) async fn run(shared: Arc<Shared>, bank: Arc<Mutex<Bank>>, functions: Vec<String>, seed: u64) {
    let contracts = functions.iter().flat_map(|name| {
        VERSIONS.map(|version| TaskContract { task_name: format!("{name}()"), contract_version: version.to_owned() })
    });
    let (worker_id, runtime) = (format!("functions-{seed:x}"), "rust".to_owned());
    let hello = RegisterRequest { worker_id, runtime, contracts: contracts.collect(), ..RegisterRequest::default() };
    let (nodes, mut rng) = (shared.at.borrow().clone(), SmallRng::seed_from_u64(seed));
    let (first, messages_until_mishap) = (rng.random_range(0..nodes.len()), rng.random_range(1..MISHAP_INTERVAL_MAX));
    let host = Host::new(&shared, &bank, SmallRng::from_rng(&mut rng));
    let mut process = Process { shared, bank, rng, hello, host, messages_until_mishap };
    for node in nodes.iter().cycle().skip(first) {
        if let Ok(Some((sender, stream))) = timeout(2 * SILENCE_MAX, process.open(node.grpc.clone())).await {
            process.serve(&sender, stream).await;
        }
        process.host.disconnect();
        if process.messages_until_mishap == 0 {
            process.suffer_mishap();
        }
        sleep(2 * TICK).await;
    }
}

impl Process {
    async fn open(&mut self, address: String) -> Option<(UnboundedSender<WorkerMessage>, Streaming<NodeMessage>)> {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).ok()?.connect_timeout(SILENCE_MAX);
        let endpoint = endpoint.http2_keep_alive_interval(SILENCE_MAX / 3).keep_alive_timeout(SILENCE_MAX);
        let connector = tower::service_fn(move |_| {
            let opening = connect(address.clone());
            async move { opening.await.map(TokioIo::new) }
        });
        let channel = endpoint.connect_with_connector(connector).await.ok()?;
        let (sender, messages) = mpsc::unbounded();
        let hello = Some(RegisterRequest { tokens: self.host.tokens(), ..self.hello.clone() });
        sender.unbounded_send(WorkerMessage { hello, slots: 16, ..WorkerMessage::default() }).ok()?;
        let response = WorkerServiceClient::new(channel).max_decoding_message_size(usize::MAX).work(messages).await;
        Some((sender, response.inspect_err(|status| self.handle_error(status)).ok()?.into_inner()))
    }

    /// Returns `None` when the stream ends or a mishap is due.
    async fn serve(
        &mut self,
        sender: &UnboundedSender<WorkerMessage>,
        mut stream: Streaming<NodeMessage>,
    ) -> Option<()> {
        let (mut heartbeats, mut is_draining) = (interval(HEARTBEAT_INTERVAL), false);
        while !is_draining {
            let mut reply = WorkerMessage::default();
            tokio::select! {
                biased;
                message = stream.message() => {
                    let message = message.inspect_err(|status| self.handle_error(status)).ok()??;
                    if let Some(welcome) = &message.welcome {
                        self.hello.worker_session_id = Some(welcome.worker_session_id.clone());
                    }
                    reply.receipts = message.tasks.iter().map(|task| task.token.clone()).collect();
                    (reply.slots, is_draining) = (message.tasks.len() as u32, message.drain);
                    self.host.receive(message);
                }
                _ = heartbeats.tick() => reply.heartbeat = Some(Tokens { tokens: self.host.tokens() }),
                () = sleep(TICK) => {}
            }
            if reply != WorkerMessage::default() {
                sender.unbounded_send(reply).ok()?;
            }
            for message in self.host.outgoing() {
                self.messages_until_mishap = self.messages_until_mishap.checked_sub(1)?;
                sender.unbounded_send(message).ok()?;
            }
        }
        None
    }

    fn handle_error(&mut self, status: &Status) {
        match status.metadata().get("orbit-error-code").and_then(|code| code.to_str().ok()) {
            Some("UNKNOWN_SESSION") => self.hello.worker_session_id = None,
            Some("INTERNAL" | "INVALID_REQUEST") => self.shared.surprise(format!("a function worker got {status:?}")),
            _ => {}
        }
    }

    fn suffer_mishap(&mut self) {
        self.messages_until_mishap = self.rng.random_range(1..MISHAP_INTERVAL_MAX);
        match self.rng.random_range(0..40) {
            // The session expires. That is rare, because its 30 s are slow to simulate.
            0 => self.hello.worker_session_id = None,
            // The next process resumes the session, without its tokens.
            1..10 => {}
            10..25 => self.unregister(),
            // The process goes on with functions that others take over.
            _ => {
                self.host.cover(Feature::StaleHolder);
                return self.unregister();
            }
        }
        self.host.cover(Feature::WorkerCrash);
        self.host = Host::new(&self.shared, &self.bank, SmallRng::from_rng(&mut self.rng));
    }

    fn unregister(&mut self) {
        let request = post("workers/unregister", json!({"worker_session_id": self.hello.worker_session_id.take()}));
        let mut client = RetryingClient::of(&self.shared, 0);
        tokio::spawn(async move { timeout(CALL_TIME_MAX, client.call(&request)).await });
    }
}
