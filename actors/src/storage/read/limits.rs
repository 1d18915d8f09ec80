//! Reads the usage of the limit keys that a shard owns, and the permits that its executions wait for.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Claim, LimitKey, LimitKeyState, LimitTotals, Message, PermitAction, PermitRow};

use crate::error::Result;
use crate::failure::of_storage;
use crate::limit::settings::rate_text;
use crate::limit::{INVALID_KEY, Limit};
use crate::storage::permits::{self, Role};
use crate::storage::table::MessageNumber;
use crate::storage::{UnitRef, claims, table};

/// Maximum keys with waiters that a shard adds to its sample. Each takes a seek.
const WAITING_KEYS_MAX: usize = 100;
/// Maximum waiters that are counted per shard.
const WAITERS_MAX: usize = 10_000;
/// Maximum claims that are read to find them.
const CLAIMS_MAX: usize = 50_000;

/// The claim of a task, if the claim waits for a permit. Run 0 with an empty unit selects the claim of the whole
/// execution.
pub(crate) fn waiting_claim(reader: &Reader<'_>, id: &str, run: u32, unit: &str) -> Result<Option<Claim>> {
    let claim = claims::read(reader, &UnitRef { execution_id: id.into(), run, unit: unit.into() })?;
    Ok(claim.filter(|claim| claims::awaited(claim).is_some()))
}

/// Visits the tasks and executions of a shard that wait for a permit. Returns true if there may be more.
pub(super) fn visit_waiters(reader: &Reader<'_>, mut visit: impl FnMut(UnitRef, &Claim)) -> Result<bool> {
    let (mut claims, mut waiters, mut has_more) = (0, 0, false);
    let scanned = reader.scan(&claims::all_claims(), |key, row| {
        has_more = claims == CLAIMS_MAX || waiters == WAITERS_MAX;
        if has_more {
            return ControlFlow::Break(());
        }
        claims += 1;
        let claim = table::decode::<Claim>("claims", row).ok().filter(|claim| claims::awaited(claim).is_some());
        if let Some((claim, unit)) = claim.zip(claims::claim_unit(key)) {
            waiters += 1;
            visit(unit, &claim);
        }
        ControlFlow::Continue(())
    });
    scanned.map(|()| has_more).map_err(of_storage)
}

/// The number of the last message in the outbox that asks `address` for a permit, if it is later than `after`.
pub(crate) fn last_request(
    reader: &Reader<'_>,
    address: &str,
    after: Option<MessageNumber>,
) -> Result<Option<MessageNumber>> {
    let (mut range, mut last) = (table::outbox_of(table::slot(address)), None);
    range.from.extend(after.unwrap_or_default().into_iter().chain([0]));
    let scanned = reader.scan(&range, |key, row| {
        if let Ok(Message { to, body: Some(Body::PermitRequest(request)), .. }) = table::decode("messages", row)
            && to == address
            && request.action() == PermitAction::Acquire
        {
            last = table::outbox_parts(key).map(|(_, number)| number);
        }
        ControlFlow::Continue(())
    });
    scanned.map(|()| last).map_err(of_storage)
}

pub(crate) fn key_state(reader: &Reader<'_>, key: &LimitKey) -> Result<Option<LimitKeyState>> {
    table::get(reader, "permits", &permits::state_key(key))
}

fn totals(reader: &Reader<'_>, limit_id: u64) -> Result<LimitTotals> {
    Ok(table::get(reader, "permits", &permits::totals_key(limit_id))?.unwrap_or_default())
}

/// Adds this shard's share of a limit's usage.
pub(crate) fn add_usage(reader: &Reader<'_>, limit_id: u64, usage: &mut pb::LimitUsage) -> Result<()> {
    let totals = totals(reader, limit_id)?;
    usage.held += totals.held;
    usage.waiting += totals.waiting;
    usage.keys += totals.keys;
    if totals.keys > 0
        && let Some(invalid) = key_state(reader, &LimitKey { limit_id, key: INVALID_KEY.to_owned() })?
    {
        usage.key_error = invalid.key_error;
    }
    Ok(())
}

/// Some keys of a limit, each with its number of waiters and of holders.
#[derive(Debug)]
pub(crate) struct KeySample {
    pub(crate) keys: BTreeMap<String, (u64, u64)>,
    pub(crate) is_complete: bool,
}

/// Reads the first `size` keys of a limit. If there are more, also adds keys that have waiters, so that the sample does
/// not consist only of quiet keys.
pub(crate) fn sample_keys(reader: &Reader<'_>, limit_id: u64, size: usize) -> Result<KeySample> {
    let corrupt = || of_storage("a key of the permits is corrupt");
    let (total, mut keys) = (totals(reader, limit_id)?.keys as usize, BTreeMap::new());
    for (row_key, row) in reader.range(&permits::states_of(limit_id), size.min(total)).map_err(of_storage)? {
        let state: LimitKeyState = table::decode("permits", &row).map_err(of_storage)?;
        keys.insert(permits::state_parts(&row_key).ok_or_else(corrupt)?.key, (state.waiting, state.held));
    }
    if total > size {
        let mut waiters = permits::waiters_of(limit_id);
        for _ in 0..WAITING_KEYS_MAX {
            let Some((row_key, _)) = reader.range(&waiters, 1).map_err(of_storage)?.pop() else { break };
            let (_, key) = permits::permit_parts(&row_key).ok_or_else(corrupt)?;
            waiters.from = permits::permits_from(Role::Waiter, &key, &[]).to;
            keys.extend(key_state(reader, &key)?.map(|state| (key.key, (state.waiting, state.held))));
        }
    }
    Ok(KeySample { is_complete: keys.len() >= total, keys })
}

/// The usage of a key, with up to `listed` holders and as many waiters. An idle key has zero counts. The result needs
/// [`with_capacity`].
pub(crate) fn key_usage(reader: &Reader<'_>, key: &LimitKey, listed: u64) -> Result<pb::LimitKey> {
    let state = key_state(reader, key)?.unwrap_or_default();
    let first = |role, from: &[u8], count: u64| -> Result<Vec<pb::Permit>> {
        let rows = reader.range(&permits::permits_from(role, key, from), count.min(listed) as usize);
        rows.map_err(of_storage)?.iter().map(|(_, row)| permit(role, row)).collect()
    };
    Ok(pb::LimitKey {
        key: key.key.clone(),
        held: state.held,
        waiting: state.waiting,
        holders: first(Role::Holder, &[], state.held)?,
        waiters: first(Role::Waiter, &state.queue_start, state.waiting)?,
        next_grant_at_ms: state.due_ms.filter(|_| state.waiting > 0),
        ..pb::LimitKey::default()
    })
}

/// Adds the settings of a limit to the usage of one of its keys.
pub(crate) fn with_capacity(usage: pb::LimitKey, limit: &Limit) -> pb::LimitKey {
    let capacity = limit.capacity(&usage.key);
    let is_timed = capacity.rate.is_some() || limit.record.quiet_period_ms.is_some();
    let has_room = capacity.concurrency.is_none_or(|concurrency| usage.held < u64::from(concurrency));
    pb::LimitKey {
        concurrency: capacity.concurrency,
        rate: capacity.rate.as_ref().map(rate_text),
        next_grant_at_ms: usage.next_grant_at_ms.filter(|_| has_room && is_timed),
        ..usage
    }
}

fn permit(role: Role, row: &[u8]) -> Result<pb::Permit> {
    let row: PermitRow = table::decode("permits", row).map_err(of_storage)?;
    let claimant = row.claimant.unwrap_or_default();
    Ok(pb::Permit {
        execution_id: claimant.execution_id,
        workflow: claimant.workflow,
        unit: Some(claimant.unit).filter(|unit| !unit.is_empty()),
        since_ms: if role == Role::Holder { row.granted_at_ms } else { claimant.since_ms },
    })
}
