//! The tombstone of a deleted execution whose keys a new start would derive again (L11).
//!
//! A key changes only if its effect is known to be undone. All others stay, so that their receivers ignore the repeat.

use std::collections::BTreeSet;

use super::idempotency::{KeySource, key_hash};
use super::run::Run;
use crate::decide::creation::accept_input;
use crate::decide::facts::NEWEST_RULES;
use crate::definition::extras::LoadedDefinition;
use crate::function::{activation_key, function_of};
use crate::key::{self, Segment};
use crate::ledger::{EffectRow, EffectState, Item, ItemKind, Ledger, Receiver, Resolution};
use crate::state::run_state::CORRECTED_INPUT;
use crate::value::Payload;

/// The knowledge that a repeated start needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tombstone {
    /// Hashes of the keys whose effects were undone, and of the keys of their compensations.
    pub retired_keys: BTreeSet<u64>,
    /// True if work may be in force that a new execution could repeat under another key.
    pub refuses_start: bool,
}

/// The seed of an execution that a client starts, if its document has `stable_keys`. A key also contains the id.
#[must_use]
pub fn stable_key_seed(definition: &LoadedDefinition, input: &Payload) -> Option<u64> {
    let input =
        definition.extras.has_stable_keys.then(|| accept_input(definition, NEWEST_RULES, input.clone()))?.ok()?;
    Some(key_hash(&format!("{}\0{}", definition.name, input.value().to_json())))
}

impl Tombstone {
    /// A tombstone is kept for this many days.
    pub const RETENTION_DAYS: u64 = 400;
    /// The same in ms.
    pub const RETENTION_MS: u64 = Self::RETENTION_DAYS * 86_400_000;

    /// Adds what another run has left.
    pub fn merge(&mut self, other: Self) {
        self.retired_keys.extend(other.retired_keys);
        self.refuses_start |= other.refuses_start;
    }
}

impl Run {
    /// Gives the units with these keys a next one. The caller must store them, like the seed.
    #[must_use]
    pub fn with_retired_keys(self, retired: BTreeSet<u64>) -> Self {
        Self { keys: KeySource { retired, ..self.keys }, ..self }
    }

    /// The hashes that were given to [`with_retired_keys`](Self::with_retired_keys).
    #[must_use]
    pub fn retired_keys(&self) -> &BTreeSet<u64> {
        &self.keys.retired
    }

    /// False for a child or an occurrence.
    #[must_use]
    pub fn is_started_by_client(&self) -> bool {
        self.state.head.parent.is_none() && self.state.head.schedule_id.is_none()
    }

    /// The tombstone of this finished run, without the keys that it has inherited.
    #[must_use]
    pub fn tombstone(&self, ledger: &Ledger, was_rerun: bool) -> Tombstone {
        // Only the ledger of a child tells what it has left behind.
        let may_stand = |row: &EffectRow| {
            !key::is_undo(&row.unit)
                && (row.may_be_in_force || !row.children().is_empty() && row.state != EffectState::Undone)
        };
        // Code may use a random value as a key. Those derive from the key of the function's first activation.
        let functions_with = |matches: &dyn Fn(&EffectRow) -> bool| {
            let rows = ledger.effects.iter().filter(|row| !key::is_undo(&row.unit) && matches(row));
            BTreeSet::from_iter(rows.filter_map(|row| function_of(&row.unit)))
        };
        let undone_functions = &functions_with(&|row| row.state == EffectState::Undone) - &functions_with(&may_stand);
        // A new execution would send a refused key with another input, after a correction or with new random values.
        let is_corrected = self.state.tables.corrections.contains(CORRECTED_INPUT);
        let has_new_input =
            |unit: &str| is_corrected || function_of(unit).is_some_and(|it| undone_functions.contains(it));
        let is_retired = |row: &&EffectRow| match key::is_undo(&row.unit) {
            true => row.state == EffectState::InEffect,
            false => row.state == EffectState::Undone || row.state == EffectState::Refused && has_new_input(&row.unit),
        };
        // A correction may have replaced the first key of a unit.
        let first_key = |row: &EffectRow| self.keys.key_of(&row.unit, &self.execution_id, &self.state);
        let keys = |row: &EffectRow| [key_hash(&row.idempotency_key), key_hash(&first_key(row))];
        let mut retired_keys = BTreeSet::from_iter(ledger.effects.iter().filter(is_retired).flat_map(keys));
        let seed = |function: &&str| self.keys.key_of(&activation_key(function, 1), &self.execution_id, &self.state);
        retired_keys.extend(undone_functions.iter().map(|function| key_hash(&seed(function))));
        // A new execution makes the first attempt of everything, with the first key. Event handlers get their keys
        // from their signals. The receiver of a signal step sees no key.
        let is_repeatable = |row: &EffectRow| {
            let is_first = key::segments(&row.unit).all(|it| match key::is_handler(it) {
                true => !it.contains('~'),
                false => Segment::parse(it).attempt.is_none_or(|it| it <= 1),
            });
            let is_for_signal = key::segments(&row.unit).next().and_then(key::signal_of_handler).is_some();
            let keeps_key = is_first && row.children().len() <= 1 && row.idempotency_key == first_key(row);
            (is_for_signal || keeps_key) && !matches!(row.receiver, Receiver::Signal(_))
        };
        // A refund with an unknown outcome, or whoever has settled an item, may have undone the work.
        let is_in_doubt =
            |item: &Item| item.kind != ItemKind::Failure || matches!(item.resolution, Some(Resolution::Settled { .. }));
        let is_irregular = is_corrected || ledger.items.iter().any(is_in_doubt);
        let has_option = self.definition().extras.has_stable_keys && self.state.head.parent.is_none();
        let mut standing = ledger.effects.iter().filter(|row| may_stand(row));
        let is_unsafe = match self.is_started_by_client() || has_option {
            true => self.state.head.run > 1 || standing.next().is_some(),
            false => standing.any(|row| is_irregular || !is_repeatable(row)),
        };
        Tombstone { retired_keys, refuses_start: was_rerun || is_unsafe }
    }
}
