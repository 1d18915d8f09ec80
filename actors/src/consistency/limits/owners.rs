//! Checks that the key states, the totals and the due index of an owner match its holders and waiters.

use std::ops::ControlFlow;

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{LimitKey, LimitKeyState, LimitTotals, PermitOwnerState, PermitRow};
use prost::Message;

use super::links::Link;
use super::{LimitCheck, Row, exists};
use crate::consistency::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::permits::{self, Role};
use crate::storage::read::limits::key_state;
use crate::storage::table;

/// The found and the expected value, if they differ.
type Difference = Option<(String, String)>;

impl LimitCheck {
    pub(super) fn check_owner_row(&mut self, reader: &Reader<'_>, row: &Row, findings: &mut Findings) -> Result<()> {
        let (place, difference) = if let Some((role, key)) = permits::permit_parts(&row.key) {
            let permit: PermitRow = decode(row)?;
            self.links.push(Link::of_owner(row, role, &key, &permit));
            (place(&key), check_permit(reader, role, &key, &row.key, &permit)?)
        } else if let Some(key) = permits::state_parts(&row.key) {
            (place(&key), check_state(reader, &key, &decode(row)?)?)
        } else if let Some((due_ms, key)) = permits::due_parts(&row.key) {
            let is_stale = key_state(reader, &key)?.and_then(|state| state.due_ms) != Some(due_ms);
            (place(&key), differs("a stale row in the due index", "no row").filter(|_| is_stale))
        } else if let Some(limit_id) = permits::totals_parts(&row.key) {
            (format!("totals of the limit with id {limit_id}"), check_totals(reader, limit_id, &decode(row)?)?)
        } else if row.key == permits::owner_key() {
            self.revision = self.revision.max(decode::<PermitOwnerState>(row)?.revision);
            return Ok(());
        } else {
            return Err(of_storage("a key of the permits is corrupt"));
        };
        if let Some((found, expected)) = difference {
            findings.add(Rule::Permit, Scope::SHARD, place, found, expected);
        }
        Ok(())
    }
}

fn place(key: &LimitKey) -> String {
    format!("key {:?} of the limit with id {}", key.key, key.limit_id)
}

fn differs(found: &str, expected: &str) -> Difference {
    Some((found.to_owned(), expected.to_owned()))
}

fn decode<M: Message + Default>(row: &Row) -> Result<M> {
    table::decode("permits", &row.value).map_err(of_storage)
}

fn check_permit(
    reader: &Reader<'_>,
    role: Role,
    key: &LimitKey,
    row_key: &[u8],
    row: &PermitRow,
) -> Result<Difference> {
    let position = row.claimant.as_ref().map(|claimant| permits::position(claimant, row.ticket)).unwrap_or_default();
    if permits::permit_key(role, key, &position) != row_key {
        return Ok(differs("a holder or waiter at the wrong position", "the position of its request"));
    }
    Ok(match key_state(reader, key)? {
        None => differs("a holder or waiter without a key state", "a key state"),
        Some(state) if role == Role::Waiter && position < state.queue_start => {
            differs("a waiter before the start of the queue", "no such waiter")
        }
        Some(_) => None,
    })
}

fn check_state(reader: &Reader<'_>, key: &LimitKey, state: &LimitKeyState) -> Result<Difference> {
    if !exists(reader, &permits::totals_key(key.limit_id))? {
        return Ok(differs("a key without totals", "a row of totals"));
    }
    if let Some(due_ms) = state.due_ms
        && !exists(reader, &permits::due_key(due_ms, key))?
    {
        return Ok(differs("no row in the due index", "a row for the key's due time"));
    }
    for position in &state.undecided {
        if !exists(reader, &permits::permit_key(Role::Waiter, key, position))? {
            return Ok(differs("an undecided request without a waiter", "a waiter"));
        }
    }
    let mut counted = LimitKeyState::default();
    for role in [Role::Holder, Role::Waiter] {
        visit(reader, &permits::permits_from(role, key, &[]), |row: PermitRow| {
            counted.held += u64::from(role == Role::Holder);
            counted.waiting += u64::from(role == Role::Waiter);
            counted.reserved += u64::from(row.reserves_token);
            counted.cancelled += u64::from(row.is_cancelled);
        })?;
    }
    let [found, expected] = [state, &counted].map(|LimitKeyState { held, waiting, reserved, cancelled, .. }| {
        format!("{held} held, {waiting} waiting, {reserved} reserved, {cancelled} cancelled")
    });
    Ok((found != expected).then_some((found, expected)))
}

fn check_totals(reader: &Reader<'_>, limit_id: u64, totals: &LimitTotals) -> Result<Difference> {
    let mut sums = LimitTotals::default();
    visit(reader, &permits::states_of(limit_id), |state: LimitKeyState| {
        sums.held = sums.held.saturating_add(state.held);
        sums.waiting = sums.waiting.saturating_add(state.waiting);
        sums.keys += 1;
    })?;
    let [found, expected] = [totals, &sums]
        .map(|LimitTotals { held, waiting, keys, .. }| format!("{held} held, {waiting} waiting, {keys} keys"));
    Ok((found != expected).then_some((found, expected)))
}

/// Visits the readable rows of a range. The scan of the table reports the others.
fn visit<M: Message + Default>(reader: &Reader<'_>, range: &KeyRange, mut add: impl FnMut(M)) -> Result<()> {
    let scanned = reader.scan(range, |_, row| {
        table::decode("permits", row).into_iter().for_each(&mut add);
        ControlFlow::Continue(())
    });
    scanned.map_err(of_storage)
}
