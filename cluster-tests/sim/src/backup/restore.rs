//! Restores the backups of a finished run. Each restore point gets a simulation of its own, with one new node.
//!
//! A cut can break I24 in two ways. A message that is received but not sent leaves an inbox watermark beyond the
//! sender's cut. A message that is deleted but not received leaves a step that waits forever, which `admin check`
//! finds.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use orbit_actors::engine::Engine;
use orbit_actors::error::Code;
use orbit_actors::internal::{Catalog, Restore, Selection};
use orbit_cluster_tests::ledger::Start;
use orbit_cluster_tests::{History, family, messages};
use orbit_harness::Recorder;
use orbit_harness::load::schedules::{self, ScheduleClient};
use orbit_harness::load::{RetryingClient, Shared, callbacks, caller, history_faults, limits, unexpected_ends};
use orbit_raft::disk::{KeyRange, MemoryDisk};
use orbit_raft::internal::GroupRebuild;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::{GroupId, PeerAddress};
use tokio::time::{sleep, timeout};

use super::messenger;
use super::store::MemoryStore;
use crate::Plan;
use crate::environment::{Simulated, dial};
use crate::faults::JUDGE;
use crate::machine::Machine;
use crate::run::{network, workers};
use crate::verdict::Coverage;

/// Time limit for new restore points after healing. It exceeds the time limit of an upload.
const ARCHIVES_WITHIN: Duration = Duration::from_secs(120);
/// Time limit for all checks of a restored node.
const CHECKED_WITHIN: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The table of inbox watermarks in `orbit-actors`.
const INBOX: u8 = 12;

/// Waits for a restore point that includes all writes so far. That is the second new one, because the cut of the first
/// may have been taken already.
pub(crate) async fn wait_for_last_point(store: &MemoryStore) -> Option<String> {
    let newest = async || Catalog(store).select(None, None, None).await.ok().map(|newest| newest.point.time_ms);
    let two_more = async {
        for _ in 0..2 {
            let before = newest().await;
            while newest().await <= before {
                sleep(POLL_INTERVAL).await;
            }
        }
    };
    let late = |_| format!("there are no new restore points {ARCHIVES_WITHIN:?} after all executions ended");
    timeout(ARCHIVES_WITHIN, two_more).await.err().map(late)
}

/// The finished run that was backed up.
#[derive(Debug)]
pub(crate) struct Original {
    pub(crate) plan: Plan,
    pub(crate) store: Arc<MemoryStore>,
    pub(crate) starts: BTreeMap<String, Start>,
    pub(crate) histories: BTreeMap<String, History>,
    /// The simulated duration.
    pub(crate) elapsed: Duration,
}

/// The checks of one restored node, in addition to the consistency check.
#[derive(Debug, Clone, Copy)]
struct Checks {
    /// True if the restored node must have every event of the run.
    is_complete: bool,
    /// True if the restored node is resumed, after which its executions must finish.
    resumes: bool,
}

/// Checks every backup, the last restore point and a sample of the others. Returns the first violation.
pub(crate) fn check(original: Original, dir: &Path, coverage: &mut Coverage) -> Result<(), String> {
    let Some(points_max) = original.plan.backups.as_ref().map(|backups| backups.points_max) else { return Ok(()) };
    let runtime = tokio::runtime::Builder::new_current_thread().build().map_err(|error| error.to_string())?;
    let points = runtime.block_on(sample(&original.store, points_max)).map_err(|error| error.to_string())?;
    let (original, count) = (Rc::new(original), points.len());
    for (number, selection) in points.into_iter().enumerate() {
        let name = format!("backup {} at {}", selection.backup, selection.point.time_ms);
        let checks = Checks { is_complete: number + 1 == count, resumes: number == count / 2 };
        let in_transit = simulate(&original, selection, checks, dir).map_err(|error| format!("{error} ({name})"))?;
        coverage.restores += 1;
        coverage.messages_restored += in_transit;
    }
    Ok(())
}

/// Verifies all complete backups, and selects the restore points to check, oldest first.
async fn sample(store: &MemoryStore, points_max: usize) -> turmoil::Result<Vec<Selection>> {
    let (catalog, mut points) = (Catalog(store), Vec::new());
    for backup in catalog.list().await?.into_iter().filter(|backup| backup.status != "INCOMPLETE") {
        if let Some(problem) = catalog.verify(&backup.id).await?.problems.first() {
            return Err(format!("backup {} fails its verification: {problem}", backup.id).into());
        }
        let mut until_ms = u64::MAX;
        while Some(until_ms) >= backup.restore_from_ms {
            let selection = catalog.select(Some(&backup.id), None, Some(until_ms)).await?;
            until_ms = selection.point.time_ms - 1;
            points.push(selection);
        }
    }
    points.sort_by_key(|selection| selection.point.time_ms);
    let stride = points.len().div_ceil(points_max.max(1));
    let is_backup = |selection: &Selection| selection.manifest.point.as_ref() == Some(&selection.point);
    let chosen = points.into_iter().rev().enumerate().filter(|(age, point)| age % stride == 0 || is_backup(point));
    Ok(chosen.map(|(_, point)| point).rev().collect())
}

/// Restores one point and checks the node. Returns the number of messages in its outboxes.
fn simulate(original: &Rc<Original>, selection: Selection, checks: Checks, dir: &Path) -> turmoil::Result<u64> {
    let owned = Rc::clone(original);
    let client = async move |engine, shared| judge(&owned, engine, &shared, checks).await;
    on_restored_node(&original.plan, Arc::clone(&original.store), selection, original.elapsed, dir, client)
}

/// Restores one point on a new node, whose clock is ahead by `elapsed`. Runs `client` once the node is ready.
pub(crate) fn on_restored_node<T: 'static>(
    plan: &Plan,
    store: Arc<MemoryStore>,
    selection: Selection,
    elapsed: Duration,
    dir: &Path,
    client: impl AsyncFnOnce(Engine<Simulated>, Arc<Shared>) -> turmoil::Result<T> + 'static,
) -> turmoil::Result<T> {
    let clock = || turmoil::sim_elapsed().unwrap_or_default();
    let recorder = Recorder::timed(&dir.join("restored.jsonl"), clock)?;
    let (shared, machine) = (Arc::new(Shared::new(recorder, Some(dial()))), Machine::for_restore(plan));
    machine.clock.set_ahead_ms(i64::try_from(elapsed.as_millis())?);
    shared.at.send_replace(vec![machine.addresses()]);

    let mut sim = network(plan);
    let node = Arc::clone(&machine);
    sim.host(machine.name.clone(), move || restore_and_run(Arc::clone(&node), Arc::clone(&store), selection.clone()));
    let result = Rc::new(RefCell::new(None));
    let (outcome, node) = (Rc::clone(&result), Arc::clone(&machine));
    sim.client(JUDGE, async move {
        let late = |_| Err(format!("I24: a restored node has not finished within {CHECKED_WITHIN:?}").into());
        let work = async { client(ready_engine(&node).await?, shared).await };
        let checked = timeout(CHECKED_WITHIN, work).await.unwrap_or_else(late);
        *outcome.borrow_mut() = Some(checked);
        Ok(())
    });
    sim.run()?;
    sim.crash(machine.name.as_str());
    machine.ended();
    result.take().ok_or("the client of a restored node has not run")?
}

async fn restore_and_run(machine: Arc<Machine>, store: Arc<MemoryStore>, selection: Selection) -> turmoil::Result {
    let (disks, address) = (machine.disks().clone(), PeerAddress(machine.addresses().peer));
    let (log, state, on_progress) = (&disks.log, &disks.state, &|_: u16, _: u64| {});
    let restore =
        Restore::<Simulated> { store: &*store, selection: &selection, log, state, address: &address, on_progress };
    restore.run().await?;
    // A finished restore must survive a power cut.
    log.rows.cut_power(0);
    state.cut_power(0);
    check_watermarks(state, &selection)?;
    machine.run().await
}

/// Checks that every received message was sent before its sender's cut. `admin check` can miss this, because a node
/// adds entries to its logs as soon as it starts.
fn check_watermarks(state: &MemoryDisk, selection: &Selection) -> turmoil::Result {
    let inbox = KeyRange::prefix(&ordered(Table::new(INBOX).ok_or("no such table")?, &[]));
    for group in 1..selection.groups() {
        let shard = GroupRebuild::new(GroupId::new(group).ok_or("no such group")?, state.clone());
        for (key, value) in shard.read(|reader| reader.range(&inbox, usize::MAX))? {
            // The key ends with the sender's shard. The value has a format byte, and then the sender's log index.
            let parts = key.last_chunk().zip(value.get(1..).and_then(<[u8]>::first_chunk));
            let (sender, index) = parts.ok_or("an inbox row is unreadable")?;
            let (sender, index) = (u16::from_be_bytes(*sender), u64::from_be_bytes(*index));
            let cut = selection.point.indexes[usize::from(sender) + 1];
            if index > cut {
                let what = format!("entry {index} of shard {sender}, whose cut is at {cut}");
                return Err(format!("I24: a message is received but not sent: {what}").into());
            }
        }
    }
    Ok(())
}

async fn ready_engine(machine: &Machine) -> turmoil::Result<Engine<Simulated>> {
    let engine = loop {
        match machine.engine() {
            Some(engine) => break engine,
            None => sleep(POLL_INTERVAL).await,
        }
    };
    engine.ready().wait_for(|ready| *ready).await?;
    Ok(engine)
}

async fn judge(
    original: &Original,
    engine: Engine<Simulated>,
    shared: &Arc<Shared>,
    checks: Checks,
) -> turmoil::Result<u64> {
    let (events, in_transit) = (check_consistency(&engine).await?, engine.messages_under_way()?);
    let expected: usize = original.histories.values().map(|history| history.events.len()).sum();
    if checks.is_complete && events < expected as u64 {
        return Err(format!("I11: the last restore point has {events} of {expected} events").into());
    }
    if checks.resumes {
        resume(original, &engine, shared).await?;
        check_consistency(&engine).await?;
    }
    Ok(in_transit)
}

/// Runs `admin check`, and returns the number of events.
pub(crate) async fn check_consistency(engine: &Engine<Simulated>) -> turmoil::Result<u64> {
    let report = loop {
        match engine.check_cluster(None).await {
            Err(error) if error.code == Code::NoLeader => sleep(POLL_INTERVAL).await,
            report => break report?,
        }
    };
    match report.shards.iter().flat_map(|shard| &shard.findings).next() {
        Some(finding) => Err(format!("a restored node breaks the rule `{}`: {}", finding.rule, finding.found).into()),
        None => Ok(report.shards.iter().map(|shard| shard.events).sum()),
    }
}

/// Resumes the cluster, waits for the executions of the messengers, schedules, limits and keys, and checks them.
async fn resume(original: &Original, engine: &Engine<Simulated>, shared: &Arc<Shared>) -> turmoil::Result {
    shared.ledger().starts.clone_from(&original.starts);
    shared.ledger().starts.retain(|id, _| id.starts_with(messenger::ID));
    let restored = shared.histories().await;
    for (key, history) in &restored {
        if !original.histories.get(key).is_some_and(|whole| whole.events.starts_with(&history.events)) {
            return Err(format!("I13 {key}: its restored history is not a prefix of the original").into());
        }
    }
    shared.ledger().starts.retain(|id, _| restored.get(id).is_some_and(|history| history.end().is_none()));
    let running: Vec<_> = shared.ledger().starts.keys().cloned().collect();

    let schedules = if original.plan.schedules { waiting_schedules(shared).await? } else { Vec::new() };
    limits::prepare_restored(shared);
    let _workers = workers(shared, 1, &Arc::default());
    if !engine.resume_cluster(false).await?.was_paused {
        return Err("a restored node was not paused".into());
    }
    let mut client = RetryingClient::of(shared, 0);
    for id in &running {
        caller::follow(shared, &mut client, id).await;
    }
    join_all(schedules.into_iter().map(|schedule| schedule.finish(original.plan.skew_ms()))).await;
    if original.plan.limits {
        limits::finish_restored(Arc::clone(shared), original.plan.skew_ms()).await;
    }
    if original.plan.callbacks {
        callbacks::finish_restored(shared, original.plan.skew_ms()).await;
    }
    let histories = shared.histories().await;
    check_keys(&original.histories, &histories)?;
    let faults = [family::check(&histories), messages::check(&histories), history_faults(&histories)].concat();
    let ends = unexpected_ends(&shared.ledger(), &histories);
    let first = faults.iter().map(ToString::to_string).chain(ends).chain(shared.surprises()).next();
    first.map_or(Ok(()), |fault| Err(format!("after a restore: {fault}").into()))
}

/// Returns the active schedules, after checking that they do not fire while the cluster is paused.
async fn waiting_schedules(shared: &Arc<Shared>) -> turmoil::Result<Vec<ScheduleClient>> {
    let mut active = Vec::new();
    for id in schedules::IDS {
        let mut client = ScheduleClient::new(shared, id);
        let Some(before) = client.read().await.filter(|schedule| schedule["paused"] != true) else { continue };
        sleep(Duration::from_millis(1_500)).await;
        if client.read().await.is_none_or(|after| after["recent"] != before["recent"]) {
            return Err(format!("I31 {id}: it advanced before the restored cluster was resumed").into());
        }
        active.push(client);
    }
    Ok(active)
}

/// Checks that work that runs again keeps its idempotency key, also in children that start again.
fn check_keys(original: &BTreeMap<String, History>, restored: &BTreeMap<String, History>) -> Result<(), String> {
    fn keys(history: &History) -> impl Iterator<Item = (&str, &str)> {
        let scheduled = history.events.iter().filter(|event| event.kind() == "StepScheduled");
        scheduled.map(|event| (event.text("step"), event.text("idempotency_key")))
    }
    for (id, history) in restored {
        let before: BTreeMap<_, _> = original.get(id).into_iter().flat_map(keys).collect();
        if let Some((unit, _)) = keys(history).find(|(unit, key)| before.get(unit).is_some_and(|old| old != key)) {
            return Err(format!("after a restore, unit {unit} of {id} has a new idempotency key"));
        }
    }
    Ok(())
}
