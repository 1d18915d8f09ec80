//! The consequences of a redrive or a rerun for earlier work, read from the ledgers before and after it.

use std::collections::HashSet;

use crate::command::recovery::AffectedWork;
use crate::command::run::Run;
use crate::definition::extras::LoadedDefinition;
use crate::event::Seq;
use crate::key::{self, Key};
use crate::ledger::{EffectRow, EffectState, Handover, ItemKind, Ledger, LedgerFold, SignalRow, SignalState};

const EXIT: &str = "on:exit";

/// The changes in one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// If all further work succeeds: the units in force that run again under new keys.
    pub repeated: Vec<Key>,
    /// If all further work succeeds: the units that count as done, although they may have been undone.
    pub kept_undone: Vec<Key>,
    /// In either case: the units in force of the `exit` handler, which runs again under new keys.
    pub repeated_at_exit: Vec<Key>,
    /// If further work fails: the same for the other end handlers.
    pub repeated_on_failure: Vec<Key>,
    /// In either case: the signals that are dropped, by sequence number and name.
    pub dropped_signals: Vec<(Seq, String)>,
    /// If further work fails: the units in force that are compensated. Those that are always released are left out.
    pub undone_on_failure: Vec<Key>,
}

impl Run {
    /// The ledger of this run, whose events `fold` has taken.
    #[must_use]
    pub fn ledger(&self, fold: LedgerFold, handover: Option<&Handover>) -> Ledger {
        let notes = Vec::from_iter(self.notes().cloned());
        fold.finish(&notes, handover, &|scope| self.facts(0).compensation(scope).is_some())
    }
}

impl Forecast {
    /// The forecast for `affected`, after which the work goes on under `definition`.
    #[must_use]
    pub fn new(run: &Run, mut fold: LedgerFold, affected: &AffectedWork, definition: &LoadedDefinition) -> Self {
        let before = run.ledger(fold.clone(), None);
        let restarted: HashSet<&Key> = affected.restarted.iter().collect();
        let (again, kept): (Vec<_>, Vec<_>) = before.effects.iter().partition(|row| restarted.contains(&row.unit));
        let facts = run.facts(0).with_definition(definition);
        let is_undone_on_failure = |row: &EffectRow| {
            let scope = row.pending_compensation(&|scope| facts.compensation(scope).is_some());
            scope.and_then(|scope| facts.compensation(&scope)).is_some_and(|undo| !undo.always)
        };
        let units = |rows: &[&EffectRow], matches: &dyn Fn(&EffectRow) -> bool| {
            rows.iter().filter(|row| matches(row)).map(|row| row.unit.clone()).collect()
        };
        affected.events.iter().for_each(|event| fold.assume(event.clone()));
        let dropped_signals = match affected.events.is_empty() {
            true => left_behind(&before, &restarted),
            false => newly_dropped(&before, &run.ledger(fold, None)),
        };
        let is_of_end_handler = |row: &EffectRow, is_exit: bool| {
            let handler = key::segments(&row.unit).next().filter(|top| key::is_handler(top) && !top.contains('@'));
            run.state().is_over() && row.may_be_in_force && handler.is_some_and(|it| it.starts_with(EXIT) == is_exit)
        };
        Self {
            repeated_at_exit: units(&kept, &|row| is_of_end_handler(row, true)),
            repeated_on_failure: units(&kept, &|row| is_of_end_handler(row, false)),
            repeated: units(&again, &|row| row.may_be_in_force),
            kept_undone: units(&kept, &|row| row.state == EffectState::PossiblyUndone),
            dropped_signals,
            undone_on_failure: units(&kept, &is_undone_on_failure),
        }
    }

    /// True if the command may repeat work, or does harm even if all further work succeeds.
    #[must_use]
    pub fn needs_consent(&self) -> bool {
        let lists = [&self.repeated, &self.repeated_at_exit, &self.repeated_on_failure, &self.kept_undone];
        lists.iter().any(|units| !units.is_empty()) || !self.dropped_signals.is_empty()
    }
}

/// The signals that are already items.
fn reported_signals(ledger: &Ledger) -> HashSet<Seq> {
    ledger.items.iter().filter(|item| item.kind == ItemKind::DroppedSignal).filter_map(|item| item.signal).collect()
}

fn newly_dropped(before: &Ledger, after: &Ledger) -> Vec<(Seq, String)> {
    let new = &reported_signals(after) - &reported_signals(before);
    after.signals.iter().filter(|row| new.contains(&row.seq)).map(|row| (row.seq, row.name.clone())).collect()
}

/// The signals that the run did not handle to the end, and that a rerun does not get. It has no buffered signal and no
/// event handler of its origin.
fn left_behind(ledger: &Ledger, restarted: &HashSet<&Key>) -> Vec<(Seq, String)> {
    let reported = reported_signals(ledger);
    let is_lost = |row: &&SignalRow| match &row.receiver {
        _ if reported.contains(&row.seq) => false,
        Some(unit) => row.state == SignalState::Dropped && (key::is_handler(unit) || restarted.contains(unit)),
        None => true,
    };
    ledger.signals.iter().filter(is_lost).map(|row| (row.seq, row.name.clone())).collect()
}
