//! Plans a rerun with another input than its origin's.

use std::collections::HashMap;

use super::{Extent, KeptUnit, RerunPlan, plan_edited};
use crate::command::run::Run;
use crate::decide::correction::{Fate, fixed_item};
use crate::decide::facts::Facts;
use crate::definition::extras::LoadedDefinition;
use crate::event::working::Recorded;
use crate::function::function_of;
use crate::key::{self, Key};
use crate::value::Payload;

/// Like [`plan_rerun`](super::plan_rerun), with warnings about the kept work. `input` must have its defaults.
///
/// # Errors
/// The reason for a refusal, for the user.
pub fn plan_corrected_rerun(
    origin: &Run,
    history: &[Recorded],
    new: &LoadedDefinition,
    from_step: &str,
    input: &Payload,
    change_compensations: bool,
) -> Result<(RerunPlan, Vec<String>), String> {
    let facts = origin.facts(origin.state().head.updated_at_ms).with_definition(new);
    let facts = Facts { new_input: Some(input), ..facts };
    let changes = facts.list_changes();
    let facts = Facts { new_items: Some(&changes.items), ..facts };
    let mut warnings = Vec::new();
    let plan = plan_edited(origin.state(), origin.definition(), new, from_step, |units| {
        let fates = fates(units);
        let fate = |key: &str| {
            // A function that is kept whole keeps the input of its first activation.
            let is_whole = |function: &str| fates.get(key::unit_of(function)) == Some(&Fate::Finished);
            let of_function = function_of(key).filter(|function| is_whole(function)).map(|_| Fate::Finished);
            fates.get(key::unit_of(key)).copied().or(of_function).unwrap_or(Fate::Discarded)
        };
        let mut outdated = facts.replay_corrected(history, &fate)?;
        for kept in units.iter_mut().filter(|kept| kept.extent != Extent::Abandoned) {
            match changes.lists.get(&kept.source) {
                Some(list) if kept.extent == Extent::Whole => {
                    outdated.insert(facts.check_finished_list(&kept.source, list)?);
                }
                Some(list) => {
                    let fixed = facts.changed_elements(&kept.source, list).find(|(key, _)| fates.contains_key(key));
                    fixed.map_or(Ok(()), |(element, _)| Err(fixed_item(&element)))?;
                    kept.items = Some(list.clone());
                }
                None => {}
            }
            if !change_compensations && (kept.extent == Extent::Partial || kept.unit.happened()) {
                facts.check_compensation_input(&kept.source)?;
            }
            if resumes_function(kept) {
                kept.function_input = Some(facts.new_function_input(&kept.source).map_err(|error| error.message)?);
            }
        }
        let others = units.iter().filter(|kept| kept.extent != Extent::Abandoned && !resumes_function(kept));
        warnings.extend(facts.correction_warnings(&outdated, others.map(|kept| &kept.source)));
        warnings.extend(units.iter().find(|kept| resumes_function(kept)).map(|kept| {
            let advice = "then cancel it with --force, which undoes nothing, and rerun with another input or step";
            format!(
                "if `{}` now passes other values to a kept step, it is suspended as diverged; {advice}",
                kept.source
            )
        }));
        Ok(())
    })?;
    Ok((plan, warnings))
}

fn fates(units: &[KeptUnit<'_>]) -> HashMap<Key, Fate> {
    let fate = |kept: &KeptUnit<'_>| match kept.extent {
        Extent::Whole => Some((kept.source.clone(), Fate::Finished)),
        Extent::Partial => Some((kept.source.clone(), Fate::Open)),
        Extent::Abandoned => None,
    };
    units.iter().filter_map(fate).collect()
}

fn resumes_function(kept: &KeptUnit<'_>) -> bool {
    kept.extent == Extent::Partial && kept.activation.is_some()
}
