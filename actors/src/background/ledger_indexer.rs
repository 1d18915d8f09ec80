//! Folds the marked runs. It removes the marks of those without an open item, and passes on the work that another
//! execution owns: a cancelled rerun releases its origin, and a child's items go to the ancestor that compensated it.
//!
//! A mark stays until that is done, so each step is repeated after a failure and is safe to repeat.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::{ChangeKind, ChangeRow, FoldedItems, LedgerMark, Successor};
use orbit_wire::node::{CloseItems, SetSuccessor};
use tokio::time::{Instant, sleep, timeout};
use workflow::event::Parent;
use workflow::internal::CollectTree;
use workflow::internal::ledger::{ItemKind, Ledger};
use workflow::state::RunStatus;
use xxhash_rust::xxh3::xxh3_64;

use super::problem_indexer::{CHUNK_SIZE, PASS_INTERVAL, PAUSE, UPGRADE_DELAY, commit, part};
use crate::context::Context;
use crate::definitions::Definitions;
use crate::error::{Code, Result};
use crate::execution::request::Request;
use crate::failure::of_storage;
use crate::format;
use crate::queries::migration::ReadParentUnit;
use crate::routing::Router;
use crate::shard::Shard;
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::{changes, ledger, part_if, table};

/// Minimum time from a commit that marks a run to the pass that it causes, so that one pass serves many.
const WAKE_DELAY: Duration = Duration::from_millis(200);
/// Each mark that stays adds this to the time until the next full pass.
const DELAY_PER_MARK: Duration = Duration::from_millis(100);

/// The marks that a pass examines.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    All,
    New,
}

/// A marked run, as one snapshot shows it.
struct MarkedRun {
    id: String,
    run: u32,
    created_at_ms: u64,
    seq: u64,
    workflow: String,
    version: String,
    parent: Option<Parent>,
    /// The execution that this cancelled rerun has to release.
    predecessor: Option<String>,
    /// `None` if the mark has the current items.
    ledger: Option<Ledger>,
}

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, shard: Arc<Shard>) {
    let both = || async {
        tokio::join!(maintain(&router, &shard.context), backfill(&shard.context));
    };
    shard.while_leader(both).await;
}

async fn maintain(router: &Arc<Router>, context: &Arc<Context>) {
    let mut full_pass_at = Instant::now();
    loop {
        let scope = if Instant::now() >= full_pass_at { Scope::All } else { Scope::New };
        let began = Instant::now();
        let kept = pass(router, context, scope).await.unwrap_or_else(|error| {
            tracing::debug!(shard = context.shard, %error, "failed to fold the marked runs; retrying");
            0
        });
        if scope == Scope::All {
            full_pass_at = Instant::now() + PASS_INTERVAL + DELAY_PER_MARK * kept;
        }
        // A run that is marked again and again must not keep the node folding it.
        let rest = WAKE_DELAY + 4 * began.elapsed();
        let _ = timeout(full_pass_at.saturating_duration_since(Instant::now()), context.ledger_marks.notified()).await;
        sleep(rest).await;
    }
}

/// Returns the number of marks that it has seen.
async fn pass(router: &Arc<Router>, context: &Arc<Context>, scope: Scope) -> Result<u32> {
    let (mut range, mut seen) = (ledger::marks(), 0_u32);
    loop {
        let rows = context.group.read(|reader| reader.range(&range, CHUNK_SIZE)).map_err(of_storage)?;
        let Some((last, _)) = rows.last() else { return Ok(seen) };
        range.from = [&last[..], &[0]].concat();
        seen = seen.saturating_add(rows.len() as u32);
        let mut parts = Vec::new();
        for (key, row) in rows {
            let mark = ledger::decode_mark(&row)?;
            if scope == Scope::New && mark.folded.is_some() {
                continue;
            }
            match review(router, context, &key, mark).await {
                Ok(writes) if writes.is_empty() => {}
                Ok(writes) => parts.push(part_if(PartKind::Retention, key.to_vec(), Some(row), writes)),
                Err(error) => tracing::debug!(shard = context.shard, %error, "failed to fold a marked run; retrying"),
            }
        }
        if !parts.is_empty() {
            commit(context, parts).await?;
            context.feed.notify_waiters();
        }
    }
}

/// The writes that a mark needs.
async fn review(router: &Arc<Router>, context: &Arc<Context>, key: &Bytes, mark: LedgerMark) -> Result<Vec<Write>> {
    let removal = table::delete(key.to_vec());
    let Some(mut marked) = read(context, key, mark.folded.as_ref().map(|folded| folded.seq)).await? else {
        return Ok(vec![removal]);
    };
    let mut writes = feed_writes(context, &marked)?;
    if let Some(predecessor) = marked.predecessor.take() {
        release(router, &marked, predecessor).await?;
    }
    let folded = marked.ledger.as_ref().map(|ledger| ledger::folded_items(ledger, marked.seq));
    let items = folded.as_ref().or(mark.folded.as_ref()).map_or(0, |folded| folded.items.len());
    if items == 0 && marked.ledger.as_ref().is_some_and(|ledger| !ledger.is_pending) {
        writes.push(removal);
        return Ok(writes);
    }
    if let Some(folded) = folded.as_ref().or(mark.folded.as_ref()).filter(|_| items > 0) {
        hand_to_ancestor(router, context, key, &marked, folded).await?;
    }
    writes.extend(folded.map(|folded| ledger::with_items(key, &mark, folded)));
    Ok(writes)
}

/// Adds a change to the feed if the open items differ from those that it last reported.
fn feed_writes(context: &Context, marked: &MarkedRun) -> Result<Vec<Write>> {
    let Some(ledger) = &marked.ledger else { return Ok(Vec::new()) };
    let names = Vec::from_iter(ledger.open_items().map(|item| item.name()));
    let digest = (!names.is_empty()).then(|| [&[1], &xxh3_64(names.join("\0").as_bytes()).to_be_bytes()[..]].concat());
    let key = changes::reported_key(&marked.id, marked.run);
    if context.group.read(|reader| reader.get(&key)).map_err(of_storage)?.as_deref() == digest.as_deref() {
        return Ok(Vec::new());
    }
    let kinds: BTreeSet<_> = ledger.open_items().map(|item| item.kind.name().to_owned()).collect_tree();
    let change = ChangeRow {
        kind: ChangeKind::OpenItems.into(),
        time_ms: context.group.now_ms(),
        execution_id: marked.id.clone(),
        created_at_ms: marked.created_at_ms,
        run: marked.run,
        seq: marked.seq,
        workflow: marked.workflow.clone(),
        version: marked.version.clone(),
        open_items: Some(names.len() as u64),
        item_kinds: Vec::from_iter(kinds),
        ..ChangeRow::default()
    };
    let reported = match digest {
        Some(digest) => table::put(key, digest),
        None => table::delete(key),
    };
    Ok(vec![reported, changes::append(&change)])
}

/// `None` if the run is gone. It is not folded if `folded_seq` is its last event.
async fn read(context: &Arc<Context>, key: &Bytes, folded_seq: Option<u64>) -> Result<Option<MarkedRun>> {
    let (own, key) = (Arc::clone(context), key.clone());
    let read = move || own.group.read(|reader| MarkedRun::read(reader, &own.definitions, &key, folded_seq));
    context.budgets.reads.for_scan(read).await.ok_or_else(|| of_storage("a scan failed"))?
}

impl MarkedRun {
    fn read(
        reader: &Reader<'_>,
        definitions: &Definitions,
        key: &[u8],
        folded_seq: Option<u64>,
    ) -> Result<Option<Self>> {
        let Some((id, run)) = ledger::mark_parts(key) else { return Ok(None) };
        let snapshot = match RunSnapshot::open(reader, id, Some(run)) {
            Err(error) if error.code == Code::NotFound => return Ok(None),
            snapshot => snapshot?,
        };
        let (head, record) = (snapshot.head(), snapshot.record());
        let is_stale = folded_seq != Some(head.seq);
        let ledger = is_stale.then(|| ledger::read(reader, Some(definitions), &snapshot, &mut |_| {})).transpose()?;
        let is_released = match &record.successor {
            Some(next) => next.is_released,
            None => head.status == RunStatus::Cancelled && ledger.as_ref().is_some_and(Ledger::releases_origin),
        };
        let origin = ledger::rerun_origin(&record.annotations).filter(|_| is_released);
        Ok(Some(Self {
            id: id.to_owned(),
            run,
            created_at_ms: head.first_created_at_ms,
            seq: head.seq,
            workflow: record.workflow.clone(),
            version: record.version.clone(),
            parent: head.parent.clone(),
            predecessor: origin.and_then(|origin| origin.predecessor.clone()),
            ledger,
        }))
    }
}

/// Closes a cancelled rerun for further reruns, and then makes the execution before it the end of its chain again.
async fn release(router: &Arc<Router>, rerun: &MarkedRun, predecessor: String) -> Result<()> {
    let (own, other) = (router.shard(&rerun.id), router.shard(&predecessor));
    let link = match other.run_record(&predecessor, None).await {
        Err(error) if error.code == Code::NotFound => None,
        record => record?.successor,
    };
    if link.is_none_or(|link| link.execution_id != rerun.id) {
        return Ok(());
    }
    let back =
        Successor { execution_id: predecessor.clone(), is_redriven: true, is_released: true, ..Default::default() };
    let close = SetSuccessor { expected_seq: Some(rerun.seq), successor: Some(back), ..SetSuccessor::default() };
    own.request(&rerun.id, Request::SetSuccessor(Box::new(close))).await?;
    // A backup that has the release must also have the cancel.
    other.epochs().raise(own.epochs().epoch().await?).await?;
    let open = SetSuccessor { expected_id: Some(rerun.id.clone()), releases: true, ..SetSuccessor::default() };
    other.request(&predecessor, Request::SetSuccessor(Box::new(open))).await?;
    own.epochs().raise(other.epochs().epoch().await?).await
}

/// Closes the items of a child that an ancestor's compensation covers. One that arose after that was sent stays open.
async fn hand_to_ancestor(
    router: &Arc<Router>,
    context: &Arc<Context>,
    key: &Bytes,
    child: &MarkedRun,
    folded: &FoldedItems,
) -> Result<()> {
    let (mut id, mut next) = (child.id.clone(), child.parent.clone());
    // The loop ends, because the id of a parent is shorter than that of its child.
    while let Some(link) = next {
        let owner = link.execution_id.clone();
        let unit = router.shard(&owner).read(ReadParentUnit(link)).await?;
        let Some(unit) = unit.filter(|unit| unit.child_id.as_ref() == Some(&id)) else { break };
        let is_covered = |kind: &str, since_ms| {
            ![ItemKind::DroppedSignal, ItemKind::RepeatedSignal].map(ItemKind::name).contains(&kind)
                && unit.undone_since_ms.is_some_and(|undone_ms| since_ms <= undone_ms)
        };
        if folded.items.iter().any(|item| is_covered(&item.kind, item.since_ms)) {
            let ledger = read(context, key, None).await?.and_then(|marked| marked.ledger).unwrap_or_default();
            let covered = ledger.open_items().filter(|item| is_covered(item.kind.name(), item.since_ms));
            let items = covered.map(|item| (item.name(), item.revision)).collect_tree();
            let (run, created_at_ms) = (child.run, child.created_at_ms);
            let request = CloseItems { run, created_at_ms, items, owner: Some(owner), ..CloseItems::default() };
            return router.shard(&child.id).close_items(&child.id, request).await;
        }
        (id, next) = (owner, unit.grandparent);
    }
    Ok(())
}

/// Marks the runs with open items that were stored before the cluster had the marks.
async fn backfill(context: &Arc<Context>) {
    loop {
        if context.formats.current() >= format::LEDGER {
            match fold_all_runs(context).await {
                Ok(()) => return,
                Err(error) => tracing::debug!(shard = context.shard, %error, "failed to mark older runs; retrying"),
            }
        }
        sleep(PASS_INTERVAL).await;
    }
}

async fn fold_all_runs(context: &Arc<Context>) -> Result<()> {
    let mut range = table::whole_list();
    let next_rows = |range: &KeyRange| context.group.read(|reader| reader.range(range, CHUNK_SIZE)).map_err(of_storage);
    if context.group.read(ledger::is_complete)? {
        return Ok(());
    } else if !next_rows(&range)?.is_empty() {
        sleep(UPGRADE_DELAY).await;
    }
    loop {
        context.until_writable().await;
        let rows = next_rows(&range)?;
        let Some((last, _)) = rows.last() else {
            return commit(context, vec![part(table::put(ledger::complete_marker(), vec![1]))]).await;
        };
        range.from = [&last[..], &[0]].concat();
        let own = Arc::clone(context);
        let find = move || {
            let ids = rows.iter().filter_map(|(key, _)| table::list_parts(key));
            ids.flat_map(|(_, id)| own.group.read(|reader| missing_marks(reader, &own.definitions, id))).collect()
        };
        let parts: Vec<Part> = context.budgets.reads.for_scan(find).await.ok_or_else(|| of_storage("a scan failed"))?;
        if !parts.is_empty() {
            commit(context, parts).await?;
            context.ledger_marks.notify_one();
        }
        sleep(PAUSE).await;
    }
}

/// A run that cannot be folded is marked, so that reports do not take it for healthy.
fn missing_marks(reader: &Reader<'_>, definitions: &Definitions, id: &str) -> Vec<Part> {
    let needs_mark = |run: &u32| {
        let snapshot = RunSnapshot::open(reader, id, Some(*run));
        let ledger = snapshot.and_then(|snapshot| ledger::read(reader, Some(definitions), &snapshot, &mut |_| {}));
        !ledger.is_ok_and(|ledger| !ledger.is_pending && ledger.open_items().next().is_none())
    };
    let records = reader.range(&table::runs(id), usize::MAX).unwrap_or_default();
    let runs = records.iter().filter_map(|(key, _)| table::run_of(key)).filter(needs_mark);
    runs.map(|run| part_if(PartKind::Retention, ledger::mark_key(id, run), None, vec![ledger::mark(id, run, [0; 8])]))
        .collect()
}
