//! Reads the ledgers of one execution's runs, and finds the items that a request names.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::node::{self, CloseItems};
use serde::{Deserialize, Serialize};
use workflow::internal::CollectTree;
use workflow::internal::ledger::{EffectRow, Item, Ledger, Receiver, Resolution, SignalRow};
use workflow::internal::working::{Redeliver, Run};

use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::execution::request::Request;
use crate::failure::{of_command, of_storage};
use crate::format;
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::ledger::RunDefinitions;
use crate::storage::rows::RowSubset;
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::{annotations, ledger, read};
use crate::wire_format::Proto;

/// Maximum newest runs of an execution that are shown, and maximum older ones with items.
const RUNS_MAX: usize = 20;
/// Maximum effects, signals, items and children that one read returns of each.
const ROWS_MAX: usize = 1_000;
/// Maximum items that one request closes.
const CLOSED_MAX: usize = 10_000;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadLedgers>();
    reads.add::<FindItems>();
    reads.add::<PrepareRedelivery>();
}

impl ShardClient {
    pub(crate) async fn close_items(&self, id: &str, request: CloseItems) -> Result<()> {
        self.require_format(format::LEDGER)?;
        self.request(id, Request::CloseItems(Box::new(request))).await.map(drop)
    }
}

impl LocalReplica {
    /// A fold reads a whole history, so it runs beside the node's other work.
    async fn fold<T: Send + 'static>(
        &self,
        id: &str,
        read: impl FnOnce(&Reader<'_>, &Definitions) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.catch_up_on(id).await?;
        let (group, definitions) = (self.group().clone(), self.router.definitions.clone());
        let folded = self.router.budgets.reads.for_scan(move || group.read(|reader| read(reader, &definitions))).await;
        folded.ok_or_else(|| of_storage("folding the ledger failed"))?
    }
}

/// Opens the runs that still exist.
fn open_runs<'a>(reader: &'a Reader<'a>, id: &'a str, runs: BTreeSet<u32>) -> Result<Vec<RunSnapshot<'a>>> {
    let opened = runs.into_iter().map(|run| RunSnapshot::open(reader, id, Some(run)));
    opened.filter(|run| !run.as_ref().is_err_and(|error| error.code == Code::NotFound)).collect()
}

/// The newest run, and those that may have an open item.
fn runs_with_items(reader: &Reader<'_>, newest: &RunSnapshot<'_>) -> Result<BTreeSet<u32>> {
    let candidates = ledger::candidate_runs(reader, newest.id(), newest.head(), newest.record())?;
    Ok(candidates.into_keys().chain([newest.latest_run]).collect_tree())
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ReadLedgers {
    pub(crate) id: String,
    pub(crate) open_only: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Ledgers {
    /// Oldest first.
    pub(crate) runs: Vec<Proto<pb::RunLedger>>,
    pub(crate) children: Vec<String>,
    pub(crate) successor: Option<String>,
    /// True if a compensation or an end handler may have undone any effect.
    pub(crate) has_undone_work: bool,
    pub(crate) is_truncated: bool,
}

impl ShardRead for ReadLedgers {
    const NAME: &'static str = "execution.ledgers";
    type Output = Ledgers;

    async fn run(&self, replica: &LocalReplica) -> Result<Ledgers> {
        let request = self.clone();
        replica.fold(&self.id, move |reader, definitions| request.read(reader, definitions)).await
    }
}

impl ReadLedgers {
    fn read(&self, reader: &Reader<'_>, definitions: &Definitions) -> Result<Ledgers> {
        let newest = RunSnapshot::open(reader, &self.id, None)?;
        let marked = runs_with_items(reader, &newest)?;
        let numbers = (1..=newest.latest_run).rev().take(RUNS_MAX).chain(marked.into_iter().rev().take(RUNS_MAX));
        let numbers: BTreeSet<u32> = numbers.collect_tree();
        let link = newest.record().successor.as_ref().filter(|next| !next.is_pending && !next.is_redriven);
        let mut found = Ledgers {
            successor: link.map(|next| next.execution_id.clone()),
            is_truncated: numbers.len() < newest.latest_run as usize,
            ..Ledgers::default()
        };
        let mut room = [ROWS_MAX; 3];
        for run in open_runs(reader, &self.id, numbers)?.iter().rev() {
            let mut ledger = ledger::read(reader, Some(definitions), run, &mut |_| {})?;
            found.has_undone_work |= ledger.effects.iter().any(EffectRow::may_be_undone);
            found.children.extend(ledger.effects.iter().flat_map(EffectRow::children).cloned());
            if self.open_only {
                ledger.items.retain(|item| item.resolution.is_none());
                ledger = Ledger { items: ledger.items, ..Ledger::default() };
            }
            found.runs.insert(0, Proto(public_ledger(run, ledger, &mut room)?));
        }
        found.is_truncated |= found.children.len() > ROWS_MAX;
        found.children.truncate(ROWS_MAX);
        Ok(found)
    }
}

/// `room` is the number of effects, signals and items that may still be returned.
fn public_ledger(run: &RunSnapshot<'_>, mut ledger: Ledger, room: &mut [usize; 3]) -> Result<pb::RunLedger> {
    fn take<T>(rows: &mut Vec<T>, room: &mut usize) -> u64 {
        let omitted = rows.len().saturating_sub(*room);
        rows.truncate(*room);
        *room -= rows.len();
        omitted as u64
    }
    let (summary, head) = (run.summary()?, run.head());
    ledger.items.sort_by_key(|item| item.resolution.is_some());
    Ok(pb::RunLedger {
        execution_id: summary.execution_id,
        run: head.run,
        workflow: summary.workflow,
        status: summary.status.to_owned(),
        parent_execution_id: head.parent.as_ref().map(|parent| parent.execution_id.clone()),
        parent_unit: head.parent.as_ref().map(|parent| parent.step.to_string()),
        effects_omitted: take(&mut ledger.effects, &mut room[0]),
        signals_omitted: take(&mut ledger.signals, &mut room[1]),
        items_omitted: take(&mut ledger.items, &mut room[2]),
        effects: ledger.effects.into_iter().map(public_effect).collect(),
        signals: ledger.signals.into_iter().map(public_signal).collect(),
        open_items: ledger
            .items
            .iter()
            .filter(|it| it.resolution.is_none())
            .map(|it| public_item(it, head.run))
            .collect(),
        closed_items: ledger
            .items
            .iter()
            .filter(|it| it.resolution.is_some())
            .map(|it| public_item(it, head.run))
            .collect(),
    })
}

fn public_effect(row: EffectRow) -> pb::LedgerEffect {
    let (kind, task_name, execution_ids) = match row.receiver {
        Receiver::Task(task) => ("task", Some(task), Vec::new()),
        Receiver::Children(ids) => ("child", None, ids),
        Receiver::Signal(id) => ("signal", None, vec![id]),
        Receiver::Kept => ("kept", None, Vec::new()),
    };
    pb::LedgerEffect {
        unit: row.unit.to_string(),
        kind: kind.to_owned(),
        idempotency_key: row.idempotency_key,
        state: row.state.name().to_owned(),
        task_name,
        execution_ids,
        owner_execution_id: row.owner,
        updated_at_ms: row.updated_at_ms,
    }
}

fn public_signal(row: SignalRow) -> pb::LedgerSignal {
    pb::LedgerSignal {
        seq: row.seq,
        name: row.name,
        state: row.state.name().to_owned(),
        unit: row.receiver.map(|unit| unit.to_string()),
        received_at_ms: row.received_at_ms,
    }
}

fn public_item(item: &Item, run: u32) -> pb::LedgerItem {
    let open = pb::LedgerItem {
        id: item.id(run),
        kind: item.kind.name().to_owned(),
        unit: Some(String::from(&*item.unit)).filter(|unit| !unit.is_empty()),
        message: item.message.clone(),
        since_ms: item.since_ms,
        state: "open".to_owned(),
        ..Default::default()
    };
    match item.resolution.clone() {
        None => open,
        Some(Resolution::Redelivered) => pb::LedgerItem { state: "redelivered".to_owned(), ..open },
        Some(Resolution::HandedOver(owner)) => {
            pb::LedgerItem { state: "handed_over".to_owned(), owner_execution_id: Some(owner), ..open }
        }
        Some(Resolution::Settled { reason, by, at_ms }) => pb::LedgerItem {
            state: "settled".to_owned(),
            reason: Some(reason),
            settled_by: by,
            settled_at_ms: Some(at_ms),
            ..open
        },
    }
}

fn unknown_item(id: &str, item: &str) -> Error {
    Error::new(Code::InvalidRequest, format!("{id} has no item {item:.200}; list them with `orbit effects {id}`"))
}

fn run_of(id: &str, item: &str) -> Result<u32> {
    item.split_once('/').and_then(|(run, _)| run.parse().ok()).ok_or_else(|| unknown_item(id, item))
}

/// Finds those of the named items that are open, or else all open items.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FindItems {
    pub(crate) id: String,
    pub(crate) items: BTreeSet<String>,
    /// If set, it finds those that this caller has settled with this reason instead.
    pub(crate) settled_with: Option<(Option<String>, String)>,
}

impl ShardRead for FindItems {
    const NAME: &'static str = "execution.find_items";
    /// One request per run, without its resolution.
    type Output = Vec<Proto<CloseItems>>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let request = self.clone();
        replica.fold(&self.id, move |reader, definitions| request.read(reader, definitions)).await
    }
}

impl FindItems {
    fn is_wanted(&self, item: &Item) -> bool {
        match (&self.settled_with, &item.resolution) {
            (Some(wanted), Some(Resolution::Settled { reason, by, .. })) => (&wanted.0, &wanted.1) == (by, reason),
            (wanted, resolution) => wanted.is_none() && resolution.is_none(),
        }
    }

    fn read(&self, reader: &Reader<'_>, definitions: &Definitions) -> Result<Vec<Proto<CloseItems>>> {
        let newest = RunSnapshot::open(reader, &self.id, None)?;
        let numbers = match self.items.is_empty() {
            true => runs_with_items(reader, &newest)?,
            false => self.items.iter().map(|item| run_of(&self.id, item)).collect::<Result<_>>()?,
        };
        let (mut requests, mut unknown, mut room) = (Vec::new(), self.items.clone(), CLOSED_MAX);
        for run in open_runs(reader, &self.id, numbers)? {
            let head = run.head();
            let ledger = ledger::read(reader, Some(definitions), &run, &mut |_| {})?;
            let named = ledger.items.iter().filter(|item| unknown.remove(&item.id(head.run)) || self.items.is_empty());
            let open = Vec::from_iter(named.filter(|item| self.is_wanted(item)));
            let items: BTreeMap<_, _> = open.iter().take(room).map(|item| (item.name(), item.revision)).collect_tree();
            room -= items.len();
            let request =
                CloseItems { run: head.run, created_at_ms: head.first_created_at_ms, items, ..Default::default() };
            requests.extend((!request.items.is_empty()).then_some(Proto(request)));
        }
        unknown.first().map_or(Ok(requests), |item| Err(unknown_item(&self.id, item)))
    }
}

/// Builds the request that delivers a dropped signal again.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PrepareRedelivery {
    pub(crate) id: String,
    pub(crate) item: String,
}

impl ShardRead for PrepareRedelivery {
    const NAME: &'static str = "execution.prepare_redelivery";
    /// Also the children that its handler has started.
    type Output = (Proto<CloseItems>, Vec<String>);

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let request = self.clone();
        replica.fold(&self.id, move |reader, definitions| request.read(reader, definitions)).await
    }
}

impl PrepareRedelivery {
    fn read(&self, reader: &Reader<'_>, definitions: &Definitions) -> Result<(Proto<CloseItems>, Vec<String>)> {
        let (id, number) = (&*self.id, run_of(&self.id, &self.item)?);
        let current = definitions.of_run(RunSnapshot::open(reader, id, None)?.record())?;
        let snapshot = open_runs(reader, id, BTreeSet::from([number]))?.pop();
        let snapshot = snapshot.ok_or_else(|| unknown_item(id, &self.item))?;
        let ledger = ledger::read(reader, Some(definitions), &snapshot, &mut |_| {})?;
        let item = ledger.items.iter().find(|item| item.id(number) == self.item);
        let item = item.ok_or_else(|| unknown_item(id, &self.item))?;
        if item.resolution.is_some() {
            return Err(Error::new(Code::NotRedrivable, "the item is already settled or redriven"));
        }
        let rows = RowSubset::new(workflow::internal::RowDetail::Outline);
        rows.load_head(reader, id, number).map_err(of_storage)?;
        let definition = definitions.of_run(snapshot.record())?;
        let run = Run::asleep(definition, id, &(std::sync::Arc::new(rows) as _), false).map_err(of_storage)?;
        let run = annotations::restore(run.ok_or_else(|| read::not_found(id, Some(number)))?, snapshot.record());
        let seq = item.signal.unwrap_or(1);
        let received = read::history::events(reader, (id, number), seq..=seq)?.pop();
        let received = received.ok_or_else(|| of_storage("an event of the run is missing"))?;
        let redeliver = Redeliver::new(&run, &ledger, item, &received, &current);
        let signal = redeliver.map_err(|refusal| of_command(refusal.into()))?.0;
        let payload = signal.payload.as_str().to_owned().into();
        let request = CloseItems {
            run: number,
            created_at_ms: snapshot.head().first_created_at_ms,
            items: BTreeMap::from([(item.name(), item.revision)]),
            signal: Some(node::Signal { name: signal.name, payload, dedup_id: signal.dedup_id, start: None }),
            ..CloseItems::default()
        };
        Ok((Proto(request), Redeliver::work(&ledger, item).flat_map(EffectRow::children).cloned().collect()))
    }
}
