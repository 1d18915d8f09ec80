//! Checks the notes and marks of ledgers.

use orbit_raft::state_store::read::Reader;

use super::{Findings, Rule, Scope};
use crate::definitions::Definitions;
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::ledger;
use crate::storage::run_snapshot::RunSnapshot;

/// Checks that the notes of a run can be read, and that reports find its open items.
pub(super) fn check_run(
    reader: &Reader<'_>,
    definitions: &Definitions,
    (id, run): (&str, u32),
    findings: &mut Findings,
) -> Result<()> {
    let at = Scope::run(id, run);
    if let Err(error) = ledger::notes(reader, id, run) {
        findings.add(Rule::Fold, at, "ledger notes", error.message, "readable notes");
        return Ok(());
    }
    // Another rule reports a run that cannot be read.
    let Ok(snapshot) = RunSnapshot::open(reader, id, Some(run)) else { return Ok(()) };
    let Ok(folded) = ledger::read(reader, Some(definitions), &snapshot, &mut |_| {}) else { return Ok(()) };
    let expected = ledger::folded_items(&folded, snapshot.head().seq);
    let mark = reader.get(&ledger::mark_key(id, run)).map_err(of_storage)?;
    let found = match mark.map(|row| ledger::decode_mark(&row)).transpose() {
        Err(error) => error.message,
        Ok(None) if !expected.items.is_empty() && ledger::is_complete(reader)? => "no mark".to_owned(),
        Ok(Some(mark)) if mark.folded.as_ref().is_some_and(|it| it.seq == expected.seq && *it != expected) => {
            "a mark with other items".to_owned()
        }
        Ok(_) => return Ok(()),
    };
    findings.add(Rule::Fold, at, "ledger mark", found, format!("a mark for {} open items", expected.items.len()));
    Ok(())
}
