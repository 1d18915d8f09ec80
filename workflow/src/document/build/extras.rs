//! Reads the document fields that [`Definition`] lacks from a normal form.

use serde_json::{Map, Value as Json};

use super::parts::{input, template};
use crate::collect::CollectTree;
use crate::contract::Contract;
use crate::definition::Definition;
use crate::definition::extras::{DefinitionExtras, StepExtras};
use crate::definition::function::FunctionCall;

impl DefinitionExtras {
    /// Rebuilds the extras for a released function, which receives only the definition. This parses the normal form.
    pub(crate) fn rebuild(definition: &Definition) -> Self {
        read(&serde_json::from_str(&definition.normal_form).unwrap_or_default(), definition)
    }
}

pub(super) fn checks_formats(document: &Map<String, Json>) -> bool {
    document.get("check_formats") == Some(&Json::Bool(true))
}

/// This cannot fail, because building `definition` has compiled every template of `document`.
pub(super) fn read(document: &Map<String, Json>, definition: &Definition) -> DefinitionExtras {
    let mut steps = document.get("steps").and_then(Json::as_array).into_iter().flatten();
    let is_mutable = |name: &String| document.get("attributes").is_some_and(|all| all[name]["mutable"] == true);
    let mutable = definition.attributes.iter().filter(|(name, _)| is_mutable(name));
    let expected = document.get("expected_failures").and_then(Json::as_array).into_iter().flatten();
    let mut extras = DefinitionExtras {
        check_formats: checks_formats(document),
        next_version: steps.find_map(|step| step["continue_as_new"]["version"].as_str()).map(str::to_owned),
        has_default_on_failure: document.get("on_failure").and_then(Json::as_str) == Some("suspend"),
        newer_schema_feature: definition.contracts().find_map(Contract::newer_feature),
        has_relative_references: definition.contracts().any(Contract::has_relative_reference),
        has_stable_keys: document.get("stable_keys") == Some(&Json::Bool(true)),
        retains_open_items: document.get("retain_open_items") == Some(&Json::Bool(true)),
        has_replies: false,
        mutable_attributes: mutable.map(|(name, attribute)| (name.clone(), attribute.kind)).collect_tree(),
        expected_failures: expected.filter_map(Json::as_str).map(str::to_owned).collect_tree(),
        functions: Default::default(),
        priority: template(document, "priority").ok().flatten(),
        fairness_key: template(document, "fairness_key").ok().flatten(),
        steps: vec![StepExtras::default(); definition.steps.len()],
    };
    let mut pending: Vec<_> = ["steps", "handlers"].into_iter().filter_map(|name| document.get(name)).collect();
    while let Some(group) = pending.pop() {
        // Objects group the step lists of handlers.
        pending.extend(group.as_object().into_iter().flat_map(Map::values));
        for node in group.as_array().into_iter().flatten() {
            pending.extend(node.get("steps"));
            let index = node["id"].as_str().and_then(|id| definition.by_id.get(id));
            if let Some(step) = index.and_then(|index| extras.steps.get_mut(index.0 as usize)) {
                step.function = node["function"].as_str().and_then(|name| {
                    Some(FunctionCall { name: name.to_owned(), input: input(node.as_object()?).ok()? })
                });
                step.attribute_update = node.as_object().and_then(|node| template(node, "set_attributes").ok()?);
                step.reply_to = node["reply_to"].as_str().map(str::to_owned);
                extras.has_replies |= step.reply_to.is_some();
                step.has_failure_rules = node["on_failure"].as_array().is_some_and(|rules| !rules.is_empty());
                step.correlation_key = node["await"].as_object().and_then(|wait| template(wait, "key").ok()?);
            }
        }
    }
    if extras.has_default_on_failure {
        extras.apply_default_on_failure(definition);
    }
    extras
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::extras::StepRef;
    use crate::document::fixture::definition;

    const BODY: &str = "
on_failure: suspend
signals: {k: {}, s: {}, steps: {}}
steps:
  - {id: block, steps: [{id: inner, await: {signal: k, key: a}}]}
  - {id: own, await: {signal: s, where: 'false'}, on_failure: continue}
handlers:
  exit: [{id: last, task: t}]
  event: {steps: [{id: handled, await: {signal: k, key: b}}]}
";

    #[test]
    fn step_extras_are_found_at_every_depth_and_can_be_rebuilt() {
        let loaded = definition(BODY);
        let ids = |has: fn(&StepRef<'_>) -> bool| {
            Vec::from_iter(loaded.extras.steps_of(&loaded).filter(has).map(|found| &found.step.id))
        };
        assert_eq!(ids(|found| found.extras.correlation_key.is_some()), ["inner", "handled"]);
        assert_eq!(ids(|found| found.extras.has_default_on_failure), ["block", "inner"]);
        assert_eq!(DefinitionExtras::rebuild(&loaded), loaded.extras);
    }
}
