//! The steps and results that a function's code reads.
//!
//! A *cursor* is the sequence number of the last result that the worker has received, or 0.

use std::collections::BTreeSet;

use crate::event::Seq;
use crate::function::function_of;
use crate::function::spec::AddedKind;
use crate::key::{self, Key, iteration_key};
use crate::state::run_state::RunState;
use crate::state::{Status, Unit};

/// A recorded step or iteration.
#[derive(Debug)]
pub struct JournalStep<'a> {
    /// The unit's key.
    pub key: Key,
    /// The JSON that the worker has sent.
    pub spec: &'a str,
    /// The unit, if it had a result at the cursor.
    pub result: Option<&'a Unit>,
}

impl RunState {
    /// The cursor after all results so far.
    #[must_use]
    pub fn newest_cursor(&self, function: &str) -> Seq {
        self.tables.functions.get(function).map_or(0, |row| row.last_result)
    }

    /// False for a worker that has seen another history, as after a restore.
    #[must_use]
    pub fn is_cursor(&self, function: &str, cursor: Seq) -> bool {
        cursor == self.newest_cursor(function) || self.tables.result_after(function, cursor).is_some()
    }

    /// The results after a cursor, in history order.
    pub fn results_after<'a>(&'a self, function: &'a str, cursor: Seq) -> impl Iterator<Item = (&'a Key, &'a Unit)> {
        // A redrive or a cancel may have taken a result back.
        self.tables.results_since(function, cursor).filter_map(|link| {
            let unit = self.unit(&link.step)?;
            (self.tables.result_seq(&link.step, unit) == Some(link.seq)).then_some((&link.step, unit))
        })
    }

    /// True if this build has added the function's newest step, and so agrees with all its finished blocks.
    #[must_use]
    pub fn is_newest_build(&self, function: &str, build_id: &str) -> bool {
        !build_id.is_empty() && self.tables.functions.get(function).is_some_and(|row| row.build_id == build_id)
    }

    /// The steps and finished iterations at `cursor`. It continues behind the key `after`, unless that is empty.
    pub fn journal<'a>(
        &'a self,
        function: &'a str,
        cursor: Seq,
        after: &str,
        is_sampled: bool,
    ) -> impl Iterator<Item = JournalStep<'a>> {
        let keys: Box<dyn Iterator<Item = Key>> = if is_sampled {
            Box::new(self.sampled_keys(function, cursor, after).into_iter())
        } else {
            let first = self.next_key(function, if after.is_empty() { function } else { after });
            Box::new(std::iter::successors(first, move |key| self.next_key(function, key)))
        };
        keys.filter_map(move |key| {
            let (spec, result) = (&self.tables.added_step(&key)?.spec, self.result_at(&key, cursor));
            (result.is_some() || key::last_segment(&key).iteration.is_none()).then_some(JournalStep {
                key,
                spec,
                result,
            })
        })
    }

    /// Walks the steps and iterations depth first, so that a page reads only its own rows.
    fn next_key(&self, function: &str, key: &str) -> Option<Key> {
        if key == function {
            return self.tables.added_to(function).next();
        }
        let child = match self.tables.added_kind(key).filter(|_| function_of(key) == Some(function))? {
            AddedKind::Repeat if key::last_segment(key).iteration.is_none() => Some(iteration_key(key, 1)),
            kind if kind.is_block() => self.tables.added_to(key).next(),
            _ => None,
        };
        let sibling = |at: &str| match key::last_segment(at).iteration {
            Some(number) => {
                let last_finished = self.unit(key::step_of(at))?.iteration?;
                (number <= last_finished).then(|| iteration_key(key::step_of(at), number + 1))
            }
            None => self.tables.next_sibling(at),
        };
        child.or_else(|| key::chain(key).take_while(|at| at.len() > function.len()).find_map(sibling))
    }

    /// The direct steps of the open and the sampled scopes, and the last finished iteration of each open `repeat`.
    fn sampled_keys(&self, function: &str, cursor: Seq, after: &str) -> Vec<Key> {
        let (mut keys, mut scopes) = (Vec::new(), vec![Key::from(function)]);
        let mut sample = self.sampled_scopes(function);
        while let Some(scope) = scopes.pop() {
            sample.remove(&*scope);
            for key in self.tables.added_to(&scope) {
                let block = self.tables.added_kind(&key).filter(|kind| kind.is_block());
                match block.filter(|_| self.result_at(&key, cursor).is_none()) {
                    Some(AddedKind::Repeat) => {
                        let newest = self.unit(&key).and_then(|unit| unit.iteration).unwrap_or(0);
                        let has_result = |number: &u32| self.result_at(&iteration_key(&key, *number), cursor).is_some();
                        let finished = (1..=newest).rfind(has_result);
                        keys.extend(finished.map(|number| iteration_key(&key, number)));
                        scopes.push(iteration_key(&key, finished.unwrap_or(0) + 1));
                    }
                    Some(_) => scopes.push(key.clone()),
                    None => {}
                }
                keys.push(key);
            }
        }
        for scope in sample {
            keys.extend(self.tables.added_to(scope));
            if let Some(number) = key::last_segment(scope).iteration {
                // The result of the iteration before it is its state.
                let iterations = [number.saturating_sub(1), number].map(|it| iteration_key(key::step_of(scope), it));
                keys.extend(iterations.into_iter().filter(|key| self.result_at(key, cursor).is_some()));
            }
        }
        keys.retain(|key| &**key > after);
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    /// The newest scope for each path of names, and the scopes around it. Only a new step changes them, so all pages
    /// of a journal agree.
    fn sampled_scopes(&self, function: &str) -> BTreeSet<&str> {
        let mut sample = BTreeSet::new();
        for (_, newest) in self.tables.sampled_scopes.with_prefix(format!("{function}/")) {
            let mut scope: &str = newest;
            while scope.len() > function.len() && sample.insert(scope) {
                scope = key::parent(scope);
            }
        }
        sample
    }

    /// True if a failed step may have taken effect or, for a scope, if a step in it has an unknown outcome.
    /// A failed child always counts, because its error does not say how far it got.
    #[must_use]
    pub fn has_unknown_outcome(&self, key: &str, unit: &Unit) -> bool {
        let is_unknown = |key: &str, unit: &Unit| {
            unit.status != Status::Succeeded
                && (unit.unknown
                    || self.tables.compiled_step(key).is_some_and(|step| {
                        step.spec.kept_unknown
                            || step.spec.kind == AddedKind::Workflow
                                && unit.status == Status::Failed
                                && !key::is_undo(key)
                    }))
        };
        unit.status == Status::Failed
            && (is_unknown(key, unit) || unit.opened && self.units.under(key).any(|(key, unit)| is_unknown(key, unit)))
    }

    fn result_at(&self, key: &str, cursor: Seq) -> Option<&Unit> {
        let unit = self.unit(key).filter(|unit| unit.status != Status::Cancelled)?;
        self.tables.result_seq(key, unit).is_some_and(|seq| seq <= cursor).then_some(unit)
    }
}
