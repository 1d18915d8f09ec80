//! Removes deleted data from the files of all nodes. The reachable node with the lowest id coordinates:
//!
//! ```text
//!   all nodes purge their logs ──▶ one node after the other compacts its files, and records the request's time
//! ```
//!
//! All logs go first, because a replica that moves could otherwise bring old entries to a node that is done. Only the
//! recorded time is durable. An interrupted erasure is requested again.
//!
//! - `local`: the two steps on one node

mod local;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use opentelemetry::metrics::Meter;
use orbit_raft::NodeId;
use orbit_wire::api as pb;
use orbit_wire::node::{Erase, EraseStep, ErasureState, answer, question};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::EngineCore;
use super::replica_manager::SharedManager;
use super::webhooks::drop_expired_secrets;
use crate::cluster::members;
use crate::error::{Code, Error, Result};
use crate::failure::shutting_down;
use crate::peer::RpcError;
use crate::routing::Router;
use local::LocalSteps;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest time between two checks of whether an automatic erasure is due.
const CHECK_INTERVAL: Duration = Duration::from_mins(10);
const QUEUED_MAX: usize = 16;

impl EngineCore {
    /// Starts an erasure, after the one that is running. Fails unless all nodes respond.
    pub async fn start_erasure(&self) -> Result<pb::Erasure> {
        let eraser = Arc::clone(&self.running()?.eraser);
        let nodes = eraser.survey().await?;
        if let Some((name, error)) = nodes.iter().find_map(|node| Some((&node.name, node.state.as_ref().err()?))) {
            return Err(Error::new(error.code, format!("cannot erase node {name}: {}", error.message)));
        }
        let requested_at_ms = Some(eraser.request(&nodes, None).await?);
        Ok(pb::Erasure { running: true, requested_at_ms, ..report(&nodes) })
    }

    /// The state of the erasure on every node.
    pub async fn erasure(&self) -> Result<pb::Erasure> {
        let eraser = Arc::clone(&self.running()?.eraser);
        Ok(report(&eraser.survey().await?))
    }
}

struct Member {
    id: NodeId,
    name: String,
    state: Result<ErasureState>,
}

fn report(members: &[Member]) -> pb::Erasure {
    let view = |member: &Member| {
        let unknown = |error: Error| ErasureState { error: Some(error.message), ..ErasureState::default() };
        let state = member.state.clone().unwrap_or_else(unknown);
        pb::NodeErasure {
            node: member.id.0,
            name: member.name.clone(),
            running: state.local_steps > 0,
            erased_before_ms: Some(state.erased_before_ms).filter(|time| *time > 0),
            error: state.error,
        }
    };
    let (nodes, states) = (members.iter().map(view).collect::<Vec<_>>(), || members.iter().flat_map(|one| &one.state));
    pb::Erasure {
        running: states().any(|state| state.coordinations + state.local_steps > 0),
        requested_at_ms: states().map(|state| state.requested_ms).max().filter(|time| *time > 0),
        erased_before_ms: nodes.iter().map(|node| node.erased_before_ms).min().flatten(),
        nodes,
    }
}

pub(super) struct Eraser {
    router: Arc<Router>,
    state: Mutex<ErasureState>,
    coordinations: mpsc::Sender<Erase>,
    local_steps: mpsc::Sender<Erase>,
}

impl Eraser {
    /// Returns the eraser and its background work.
    pub(super) fn new(
        router: Arc<Router>,
        manager: SharedManager,
        data_dir: Option<PathBuf>,
        interval: Option<Duration>,
    ) -> (Arc<Self>, impl Future<Output = ()>) {
        let local = LocalSteps::new(Arc::clone(&router), manager, data_dir);
        let ((coordinations, requests), (local_steps, steps)) = (mpsc::channel(QUEUED_MAX), mpsc::channel(QUEUED_MAX));
        let time = local.recorded_ms();
        let state = Mutex::new(ErasureState { requested_ms: time, erased_before_ms: time, ..ErasureState::default() });
        let eraser = Arc::new(Self { router, state, coordinations, local_steps });
        eraser.observe(eraser.router.telemetry.instruments.meter(), interval);
        (Arc::clone(&eraser), async move {
            tokio::join!(eraser.coordinate(requests), eraser.run_steps(local, steps), eraser.repeat(interval));
        })
    }

    fn state(&self) -> MutexGuard<'_, ErasureState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a step on this node, and returns the node's state.
    pub(super) fn handle(&self, request: Erase) -> Result<ErasureState> {
        let mut state = self.state();
        let (queue, count) = match request.step() {
            EraseStep::Unspecified => return Ok(state.clone()),
            EraseStep::Coordinate => (&self.coordinations, &mut state.coordinations),
            EraseStep::Purge | EraseStep::Compact => (&self.local_steps, &mut state.local_steps),
        };
        queue
            .try_send(request)
            .map_err(|_| Error::new(Code::Overloaded, "too many erasures are queued; retry later"))?;
        *count += 1;
        state.requested_ms = state.requested_ms.max(request.before_ms);
        Ok(state.clone())
    }

    async fn call(&self, node: NodeId, request: Erase) -> Result<ErasureState> {
        if node == self.router.peers.me {
            return self.handle(request);
        }
        match timeout(CALL_TIMEOUT, self.router.peers.call(node, question::What::Erase(request))).await {
            Ok(Ok(answer::What::Erasure(state))) => Ok(state),
            Ok(Err(RpcError::Fault(Error { code: Code::InvalidRequest, .. }))) => {
                Err(Error::new(Code::ClusterFormat, "its version cannot erase; upgrade it"))
            }
            Ok(Err(RpcError::Fault(error))) => Err(error),
            _ => Err(Error::new(Code::NoLeader, "it does not respond; start it, or remove it from the cluster")),
        }
    }

    async fn survey(&self) -> Result<Vec<Member>> {
        self.router.definitions.catch_up().await?;
        let nodes = members::present(&members::nodes(self.router.definitions.meta())?).into_iter();
        let ask = |id, name| async move { Member { id, name, state: self.call(id, Erase::default()).await } };
        Ok(join_all(nodes.map(|(id, record)| ask(id, record.name))).await)
    }

    /// Passes a request to the coordinator. Returns its time, which exceeds that of all earlier requests.
    async fn request(&self, nodes: &[Member], unless_since_ms: Option<u64>) -> Result<u64> {
        let before_ms = self.router.definitions.meta().wall_ms().max(report(nodes).requested_at_ms() + 1);
        drop_expired_secrets(&self.router).await?;
        let coordinator = nodes.iter().find(|node| node.state.is_ok()).ok_or_else(shutting_down)?;
        let (step, unless_since_ms) = (EraseStep::Coordinate.into(), unless_since_ms.unwrap_or(before_ms));
        self.call(coordinator.id, Erase { step, before_ms, unless_since_ms }).await.map(|_| before_ms)
    }

    async fn coordinate(&self, mut requests: mpsc::Receiver<Erase>) {
        while let Some(request) = requests.recv().await {
            let nodes = self.survey().await.unwrap_or_default();
            let purged = join_all(nodes.iter().map(|node| self.run_on(node.id, EraseStep::Purge, request))).await;
            for (node, state) in nodes.iter().zip(purged) {
                if state.is_some_and(|state| state.error.is_none() && state.erased_before_ms < request.unless_since_ms)
                {
                    self.run_on(node.id, EraseStep::Compact, request).await;
                }
            }
            self.state().coordinations -= 1;
        }
    }

    /// Runs a step on a node. Returns its state afterwards, unless it stops responding.
    async fn run_on(&self, node: NodeId, step: EraseStep, request: Erase) -> Option<ErasureState> {
        let mut state = self.call(node, Erase { step: step.into(), ..request }).await.ok()?;
        while state.local_steps > 0 {
            sleep(POLL_INTERVAL).await;
            state = self.call(node, Erase::default()).await.ok()?;
        }
        Some(state)
    }

    async fn run_steps(&self, mut local: LocalSteps, mut steps: mpsc::Receiver<Erase>) {
        while let Some(request) = steps.recv().await {
            let (before_ms, compacts) = (request.before_ms, request.step() == EraseStep::Compact);
            let result = if compacts { local.compact(before_ms).await } else { local.purge(before_ms).await };
            let mut state = self.state();
            state.local_steps -= 1;
            state.error = result.err().map(|error| error.message);
            if let Some(error) = &state.error {
                tracing::warn!(error, "the erasure failed");
            } else if compacts {
                state.erased_before_ms = before_ms;
                tracing::info!(before_ms, "erased deleted data");
            }
        }
    }

    /// Requests an erasure once per period. Periods count from 1970, so all nodes agree on them.
    async fn repeat(&self, interval: Option<Duration>) {
        let Some(interval) = interval else { return };
        loop {
            sleep(interval.min(CHECK_INTERVAL)).await;
            let now_ms = self.router.definitions.meta().wall_ms();
            let period_start_ms = now_ms - now_ms % (interval.as_millis() as u64).max(1);
            let is_due = self.state().erased_before_ms < period_start_ms;
            if is_due
                && let Ok(nodes) = self.survey().await
                && !report(&nodes).running
                && let Err(error) = self.request(&nodes, Some(period_start_ms)).await
            {
                tracing::warn!(%error, "the erasure did not start; retrying");
            }
        }
    }

    fn observe(self: &Arc<Self>, meter: &Meter, interval: Option<Duration>) {
        let gauge = |name, text| meter.u64_observable_gauge(name).with_unit("s").with_description(text);
        let eraser = Arc::downgrade(self);
        gauge("orbit.storage.erased_before", "Unix time before which deleted data has left this node's files, or 0.")
            .with_callback(move |gauge| {
                if let Some(eraser) = eraser.upgrade() {
                    gauge.observe(eraser.state().erased_before_ms / 1_000, &[]);
                }
            })
            .build();
        gauge("orbit.storage.erase_interval", "Time between automatic erasures, or 0.")
            .with_callback(move |gauge| gauge.observe(interval.unwrap_or_default().as_secs(), &[]))
            .build();
    }
}
