//! Reports the failures of workers, and drains a worker.

use std::collections::{BTreeMap, BTreeSet};

use orbit_wire::api as pb;
use workflow::internal::CollectTree;

use super::EngineCore;
use super::update::update_with_retry;
use crate::api::{TaskVersion, WorkerSummary};
use crate::dispatch::BUILT_IN_WORKER;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::routing::Router;
use crate::storage::{backup, drained_workers, table};

/// Maximum drained workers.
const DRAINED_MAX: usize = 1_000;
/// Maximum tasks in a warning.
const NAMED_MAX: usize = 10;

impl EngineCore {
    /// Like [`Self::workers`], with their recent results. A drained worker is listed even without a session.
    pub async fn worker_reports(&self) -> Result<Vec<pb::WorkerSummary>> {
        let router = self.router()?;
        let directory = self.worker_directory()?;
        let (workers, results) = futures::future::join(self.workers(), directory.recent_results()).await;
        let mut all: BTreeMap<_, _> = workers?.into_iter().map(|it| (it.worker_id.clone(), message(it))).collect_tree();
        for id in router.dispatcher.drained_workers() {
            all.entry(id.clone())
                .or_insert_with(|| pb::WorkerSummary { worker_id: id, ..Default::default() })
                .drained = true;
        }
        for (id, counts) in results {
            all.entry(id).and_modify(|it| {
                it.recent_results = counts.results;
                it.recent_failures = counts.failures;
                it.slots = counts.slots;
            });
        }
        Ok(all.into_values().collect())
    }

    /// Stops or resumes the dispatch of new tasks to all sessions of a worker, including later ones.
    pub async fn drain_worker(&self, request: &pb::DrainWorkerRequest) -> Result<pb::DrainWorkerResponse> {
        let (router, id) = (self.router()?, &request.worker_id);
        if id == BUILT_IN_WORKER {
            let message = format!("worker_id: `{id}` is the node itself; a limit can hold its built-in tasks");
            return Err(Error::new(Code::InvalidRequest, message));
        }
        let drained = update_with_retry("the drained workers are", || store(&router, request)).await?;
        router.dispatcher.set_drained_workers(drained);
        let worker = self.workers().await?.into_iter().find(|worker| worker.worker_id == *id);
        let warning = match &worker {
            _ if request.undo => None,
            None => Some(format!("no worker {id} is connected; it is drained once it connects")),
            Some(worker) => unserved_warning(&router, &worker.contracts),
        };
        let in_flight = worker.map_or(0, |worker| worker.in_flight);
        Ok(pb::DrainWorkerResponse {
            worker_id: id.clone(),
            drained: !request.undo,
            in_flight,
            warnings: Vec::from_iter(warning),
        })
    }
}

/// Returns all drained workers, or `None` if another request has changed them meanwhile.
async fn store(router: &Router, request: &pb::DrainWorkerRequest) -> Result<Option<BTreeSet<String>>> {
    let meta = router.definitions.meta();
    router.peers.read_index(meta, None).await?;
    format::require(
        format::FAIR_DISPATCH,
        meta.read(|reader| reader.get(&table::cluster())).map_err(of_storage)?.as_deref(),
    )?;
    let mut row = meta.read(drained_workers::read)?;
    let mut ids: BTreeSet<_> = row.value.ids.drain(..).collect_tree();
    let is_changed = if request.undo { ids.remove(&request.worker_id) } else { ids.insert(request.worker_id.clone()) };
    if ids.len() > DRAINED_MAX {
        let message = format!("{DRAINED_MAX} workers are drained; undo that for those that no longer exist");
        return Err(Error::new(Code::InvalidRequest, message));
    }
    row.value.ids.extend(ids.iter().cloned());
    let is_stored = !is_changed
        || router.peers.propose(meta, "", vec![backup::update(drained_workers::key(), &row)]).await? == [true];
    Ok(is_stored.then_some(ids))
}

fn unserved_warning(router: &Router, contracts: &[TaskVersion]) -> Option<String> {
    let unserved = contracts.iter().filter(|it| !router.dispatcher.is_served(&it.task_name, &it.contract_version));
    let names: Vec<_> = unserved.map(|it| format!("{} {}", it.task_name, it.contract_version)).collect();
    let (named, others) = names.split_at(names.len().min(NAMED_MAX));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    (!named.is_empty()).then(|| format!("no other worker serves {}{more}", named.join(", ")))
}

fn message(worker: WorkerSummary) -> pb::WorkerSummary {
    let contract = |TaskVersion { task_name, contract_version }| pb::WorkerContract { task_name, contract_version };
    pb::WorkerSummary {
        worker_id: worker.worker_id,
        runtime: worker.runtime,
        sdk: worker.sdk,
        contracts: worker.contracts.into_iter().map(contract).collect(),
        online: worker.online,
        sessions: worker.sessions,
        in_flight: worker.in_flight,
        last_seen_ms: worker.last_seen_ms,
        ..Default::default()
    }
}
