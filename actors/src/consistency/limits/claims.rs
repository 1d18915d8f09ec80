//! Checks that each claim belongs to work that is ready or running. A claim may be stale while its execution is marked
//! for a review, and work may lack a claim until a new limit has reached it.

use std::ops::ControlFlow;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{Claim, LimitRevision};
use workflow::internal::waits_to_start;
use workflow::internal::working::RunState;

use super::links::Link;
use super::{LimitCheck, Row, exists};
use crate::consistency::{Findings, Rule, Scope};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::read::has_ended;
use crate::storage::{UnitRef, claims, index, table};

const EXPECTED: &str = "a claim that matches the execution's state";

/// Compares the claims of an execution with its newest run.
pub(crate) fn check_run(reader: &Reader<'_>, id: &str, state: &RunState, findings: &mut Findings) -> Result<()> {
    if exists(reader, &claims::review_key(id))? || table::has_pending_rows(reader, id, state.head.run)? {
        return Ok(());
    }
    let is_stopping = has_ended(state) && has_stopping_tasks(reader, id)?;
    let scanned = reader.scan(&claims::claims_of(id), |key, row| {
        // Skip unreadable rows: the table scan reports them.
        if let (Some(unit), Ok(claim)) = (claims::claim_unit(key), table::decode("claims", row))
            && !(is_stopping && unit.run == 0)
            && let Some(found) = mismatch(&unit, &claim, state)
        {
            findings.add(Rule::Permit, Scope::run(id, state.head.run), place(&unit), found, EXPECTED);
        }
        ControlFlow::Continue(())
    });
    scanned.map_err(of_storage)
}

/// True if a worker is still stopping one of the execution's tasks. An ended execution keeps its permits until no such
/// task is left.
fn has_stopping_tasks(reader: &Reader<'_>, id: &str) -> Result<bool> {
    Ok(!reader.range(&claims::stopping_of(id), 1).map_err(of_storage)?.is_empty())
}

fn mismatch(unit: &UnitRef, claim: &Claim, state: &RunState) -> Option<&'static str> {
    if has_ended(state) || claim.created_at_ms != state.head.first_created_at_ms {
        return Some("a claim of an execution that has ended");
    }
    let waits = claims::awaited(claim).is_some();
    if unit.run == 0 {
        let is_held = waits_to_start(state) || claim.redrive.is_some() && state.head.paused;
        return (waits && !is_held).then_some("an execution that runs without its permit");
    }
    let entries = index::unit_entries(state, &unit.unit);
    let is_current = unit.run == state.head.run
        && index::needs_permits(state, &unit.unit, &entries)
        && state.unit(&unit.unit).is_some_and(|unit| unit.attempt == claim.attempt)
        && claim.dispatch_seq == entries.in_flight;
    if !is_current {
        return Some("a claim of an attempt or dispatch that is not current");
    }
    (waits && entries.in_flight.is_some()).then_some("a task that runs without its permit")
}

fn place(unit: &UnitRef) -> String {
    format!("claim of {}", if unit.run == 0 { "the execution" } else { &unit.unit })
}

impl LimitCheck {
    pub(super) fn check_claim_row(&mut self, reader: &Reader<'_>, row: &Row, findings: &mut Findings) -> Result<()> {
        if row.key.starts_with(&claims::review_key("")) {
            return Ok(());
        }
        if row.key == claims::adopted_key() {
            let adopted: LimitRevision = table::decode("claims", &row.value).map_err(of_storage)?;
            self.revision = self.revision.max(adopted.revision);
            return Ok(());
        }
        if let Some(unit) = claims::claim_unit(&row.key) {
            let id = &unit.execution_id;
            if reader.position(id.as_bytes()).map_err(of_storage)?.is_none()
                && !exists(reader, &claims::review_key(id))?
                && !(unit.run == 0 && has_stopping_tasks(reader, id)?)
            {
                findings.add(Rule::Permit, Scope::id(id), place(&unit), "a claim without an execution", EXPECTED);
            }
        } else if claims::stopping_token(&row.key).is_none() {
            return Err(of_storage("a key of the claims is corrupt"));
        }
        let claim: Claim = table::decode("claims", &row.value).map_err(of_storage)?;
        self.revision = self.revision.max(claim.revision);
        self.links.extend(claim.permits.iter().map(|permit| Link::of_claim(row, &claim, permit)));
        Ok(())
    }
}
