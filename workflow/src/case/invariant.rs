//! A case's own invariants: conditions over the effects and the final state.

use std::collections::BTreeMap;

use serde::de::{Deserialize, Deserializer, Error};

use super::compare::default_execution;
use super::file::Case;
use super::ledger::{Effect, HTTP_TASK};
use super::world::World;
use crate::collect::CollectTree;
use crate::command::run::Run;
use crate::expression::Expression;
use crate::value::{Payload, Value};

const VARIABLES: [&str; 7] = ["effects", "finished", "input", "status", "output", "error", "steps"];
const EFFECT_FIELDS: [&str; 6] = ["execution", "run", "unit", "input", "output", "undone"];
/// Up to this many unknown outcomes, all their combinations are evaluated.
pub(super) const COMBINED_MAX: usize = 6;

#[derive(Clone, Debug)]
pub(super) struct Invariant {
    pub(super) expression: Expression,
    /// The task of each use of `effects`. `None` stands for any task.
    pub(super) tasks: Vec<Option<String>>,
}

impl<'de> Deserialize<'de> for Invariant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let expression = Expression::compile(&text).map_err(|fault| Error::custom(fault.message))?;
        if let Some(name) = expression.references().variables.keys().find(|name| !VARIABLES.contains(&name.as_str())) {
            let known = VARIABLES.join(", ");
            return Err(Error::custom(format!("`{name}` is not available in an invariant, which can use {known}")));
        }
        if let Some(name) = expression.record_fields("effects").iter().find(|it| !EFFECT_FIELDS.contains(&it.as_str()))
        {
            let known = EFFECT_FIELDS.join(", ");
            return Err(Error::custom(format!("an effect has no field `{name}`; its fields are {known}")));
        }
        Ok(Self { tasks: expression.members_of("effects"), expression })
    }
}

/// An invariant that does not hold.
pub(super) struct BrokenInvariant {
    pub(super) name: String,
    /// The error, if it cannot be evaluated.
    pub(super) error: Option<String>,
    /// The unknown outcomes that were assumed to have taken effect. `None` if there was no choice.
    pub(super) took_effect: Option<Vec<String>>,
}

impl BrokenInvariant {
    /// The result of the evaluation, and what it assumes.
    pub(super) fn actual(&self) -> String {
        let result = self.error.as_ref().map_or("false".to_owned(), |error| format!("an error ({error})"));
        result + &self.assumption()
    }

    pub(super) fn assumption(&self) -> String {
        match self.took_effect.as_deref() {
            None | Some([]) => String::new(),
            Some(units) => format!(" if `{}` took effect", units.join("` and `")),
        }
    }
}

pub(super) fn check(case: &Case, world: &World<'_>, effects: &[Effect<'_>]) -> Vec<BrokenInvariant> {
    let Some(at) = world.newest(default_execution(case, world)) else { return Vec::new() };
    let at = world.last_rerun(at);
    let broken = case.invariants.iter().filter_map(|(name, invariant)| {
        let read: Vec<_> = effects.iter().filter(|it| invariant.reads(it)).map(|it| (it, it.to_value(world))).collect();
        let is_open = |index: &usize| case.took_effect.is_none() && read[*index].0.is_unknown();
        let open: Vec<_> = (0..read.len()).filter(is_open).collect();
        choices(&open).into_iter().find_map(|chosen| {
            let real = (0..read.len()).filter(|index| !is_open(index) || chosen.binary_search(index).is_ok());
            let real = real.map(|index| (read[index].0.task, read[index].1.clone()));
            let error = match invariant.evaluate(world, &world.runs[at.0].run, real) {
                Ok(true) => return None,
                result => result.err(),
            };
            let labels = chosen.iter().map(|index| world.label(read[*index].0.place));
            Some(BrokenInvariant {
                name: name.clone(),
                error,
                took_effect: (!open.is_empty()).then(|| labels.collect()),
            })
        })
    });
    broken.collect()
}

impl Invariant {
    pub(super) fn reads(&self, effect: &Effect<'_>) -> bool {
        self.tasks.iter().any(|task| task.as_ref().is_none_or(|task| task == effect.task))
    }

    fn evaluate<'w>(
        &self,
        world: &'w World<'_>,
        run: &Run,
        effects: impl Iterator<Item = (&'w str, Value)>,
    ) -> Result<bool, String> {
        let tasks = world.definitions.iter().flat_map(|definition| definition.tasks.keys().map(String::as_str));
        let mut by_task: BTreeMap<_, _> = tasks
            .chain(self.tasks.iter().flatten().map(String::as_str))
            .chain([HTTP_TASK])
            .map(|task| (task, Vec::new()))
            .collect_tree();
        effects.for_each(|(task, effect)| by_task.entry(task).or_default().push(effect));
        let head = &run.state().head;
        let variables = [
            ("effects", Value::map(by_task.into_iter().map(|(task, list)| (task, Value::from(list))))),
            ("finished", Value::from(run.state().is_over())),
            ("status", Value::from(head.status.as_str())),
            ("output", Value::from(head.output.as_ref().map(Payload::value))),
        ];
        run.facts(world.now_ms).holds(&self.expression, &variables).map_err(|error| error.message)
    }
}

/// The subsets of `open` to try, smallest first. The elements beyond [`COMBINED_MAX`] are chosen together.
fn choices(open: &[usize]) -> Vec<Vec<usize>> {
    let subset = |bits: u32| {
        let chosen = open.iter().enumerate().filter(|(place, _)| (bits >> place.min(&(COMBINED_MAX - 1))) & 1 == 1);
        chosen.map(|(_, index)| *index).collect()
    };
    let mut subsets: Vec<Vec<usize>> = (0..1 << open.len().min(COMBINED_MAX)).map(subset).collect();
    subsets.sort_by_key(Vec::len);
    subsets
}
