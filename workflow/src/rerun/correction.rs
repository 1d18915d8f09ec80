//! Plans a rerun with another input than its origin's.

use super::{Extent, KeptUnit, RerunPlan, plan_edited};
use crate::command::run::Run;
use crate::decide::facts::Facts;
use crate::definition::extras::LoadedDefinition;
use crate::value::Payload;

/// Like [`plan_rerun`](super::plan_rerun), with warnings about the kept work. `input` must have its defaults.
///
/// # Errors
/// The reason for a refusal, for the user.
pub fn plan_corrected_rerun(
    origin: &Run,
    new: &LoadedDefinition,
    from_step: &str,
    input: &Payload,
    change_compensations: bool,
) -> Result<(RerunPlan, Vec<String>), String> {
    let facts = origin.facts(origin.state().head.updated_at_ms).with_definition(new);
    let (facts, mut warnings) = (Facts { new_input: Some(input), ..facts }, Vec::new());
    let plan = plan_edited(origin.state(), origin.definition(), new, from_step, |units| {
        for kept in units.iter_mut().filter(|kept| kept.extent != Extent::Abandoned) {
            facts.check_decisions(&kept.source, kept.extent == Extent::Partial)?;
            if !change_compensations && (kept.extent == Extent::Partial || kept.unit.happened()) {
                facts.check_compensation_input(&kept.source)?;
            }
            if resumes_function(kept) {
                kept.function_input = Some(facts.new_function_input(&kept.source).map_err(|error| error.message)?);
            }
        }
        let others = units.iter().filter(|kept| kept.extent != Extent::Abandoned && !resumes_function(kept));
        warnings.extend(facts.outdated_steps(others.map(|kept| &kept.source)));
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

fn resumes_function(kept: &KeptUnit<'_>) -> bool {
    kept.extent == Extent::Partial && kept.activation.is_some()
}
