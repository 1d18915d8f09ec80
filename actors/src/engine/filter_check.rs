//! Finds the conditions of a filter that probably do not mean what the caller wants.

use std::collections::{BTreeMap, BTreeSet};

use workflow::definition::AttributeKind;
use workflow::internal::{invalid_character, nearest_name, parse_rfc3339_ms, time_mistake};

use super::EngineCore;
use crate::api::query::{ANY_ATTRIBUTE, Comparison, ExecutionQuery};
use crate::error::Result;
use crate::storage::search_index::SCHEDULE_ATTRIBUTE;

/// With more versions to examine, the attributes of a filter are not checked.
const DEFINITIONS_MAX: usize = 200;

/// For each attribute, the types that the selected versions give it.
type Declared = BTreeMap<String, Vec<AttributeKind>>;

impl EngineCore {
    /// A message for each time in a filter that is probably not in milliseconds.
    pub async fn misread_times(&self, query: &ExecutionQuery) -> Result<Vec<String>> {
        let times = [
            ("since", query.filter.since_ms),
            ("until", query.filter.until_ms),
            ("finished_since", query.conditions.finished_since_ms),
            ("finished_until", query.conditions.finished_until_ms),
        ];
        let mut found = Vec::from_iter(times.into_iter().filter_map(|(field, ms)| time_mistake(field, ms?)));
        for (key, operand) in attribute_conditions(query) {
            let whole = operand.parse::<f64>().ok().map(|number| number as u64);
            let Some(mistake) = whole.and_then(|ms| time_mistake(&format!("attr.{key}"), ms)) else {
                continue;
            };
            let declared = self.declared_attributes(query).await?.unwrap_or_default();
            let kinds = declared.get(key.split('.').next().unwrap_or_default());
            let is_time = kinds.is_some_and(|kinds| kinds.iter().all(|kind| *kind == AttributeKind::Time));
            found.extend(is_time.then_some(mistake));
        }
        Ok(found)
    }

    /// A message for each condition that no execution of a deployed workflow can meet.
    pub async fn unmet_conditions(&self, query: &ExecutionQuery) -> Result<Vec<String>> {
        if let Some(contradiction) = contradiction(query) {
            return Ok(vec![contradiction]);
        }
        for name in query.named_workflows() {
            let names = self.selectable_workflows(query).await?;
            if !names.contains(name) {
                return Ok(vec![format!("there is no workflow `{name}`{}", suggestion(name, &names))]);
            }
            let versions = self.router()?.definitions.version_names(name)?;
            if let Some(version) = query.filter.version.as_ref().filter(|version| !versions.contains(version)) {
                return Ok(vec![format!("the workflow `{name}` has no version `{version}`")]);
            }
        }
        let conditions = attribute_conditions(query);
        let declared = if conditions.is_empty() { None } else { self.declared_attributes(query).await? };
        let Some(declared) = declared else { return Ok(Vec::new()) };
        Ok(conditions
            .iter()
            .filter(|(key, _)| key != ANY_ATTRIBUTE)
            .filter_map(|(key, operand)| mismatch(key, operand, &declared))
            .collect())
    }

    async fn selectable_workflows(&self, query: &ExecutionQuery) -> Result<Vec<String>> {
        match &query.workflows {
            Some(names) => Ok(names.clone()),
            None => self.workflow_names().await,
        }
    }

    /// A message if an attribute of a filter is mutable in any selected version. A deletion by such a filter
    /// misses the executions that had the value earlier.
    pub async fn mutable_conditions(&self, query: &ExecutionQuery) -> Result<Vec<String>> {
        let conditions = attribute_conditions(query);
        let names = Vec::from_iter(conditions.iter().filter_map(|(key, _)| key.split('.').next()));
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let mut mutable = BTreeSet::new();
        for (workflow, version) in self.selected_versions(query).await? {
            let definition = self.router()?.definitions.resolve(&workflow, Some(&version)).await?;
            let is_named = |name: &&String| names.contains(&name.as_str()) || names.contains(&ANY_ATTRIBUTE);
            mutable.extend(definition.extras.mutable_attributes.keys().filter(is_named).cloned());
        }
        let message = |name| {
            format!(
                "`{name}` is mutable, so this misses executions that had the value earlier; to delete a person's \
                 data, filter on a fixed attribute"
            )
        };
        Ok(Vec::from_iter(mutable.first().map(message)))
    }

    /// The workflow and the version of each definition that a query can match.
    async fn selected_versions(&self, query: &ExecutionQuery) -> Result<Vec<(String, String)>> {
        let mut versions = Vec::new();
        for name in self.selectable_workflows(query).await?.iter().filter(|name| query.accepts_workflow(name)) {
            let names = self.router()?.definitions.version_names(name)?;
            let wanted =
                names.into_iter().filter(|version| query.filter.version.as_ref().is_none_or(|it| it == version));
            versions.extend(wanted.map(|version| (name.clone(), version)));
        }
        Ok(versions)
    }

    async fn declared_attributes(&self, query: &ExecutionQuery) -> Result<Option<Declared>> {
        let definitions = &self.router()?.definitions;
        let versions = self.selected_versions(query).await?;
        if versions.len() > DEFINITIONS_MAX {
            return Ok(None);
        }
        let mut declared = Declared::new();
        for (name, version) in versions {
            for (attribute, spec) in &definitions.resolve(&name, Some(&version)).await?.attributes {
                declared.entry(attribute.clone()).or_default().push(spec.kind);
            }
        }
        Ok(Some(declared))
    }
}

/// A condition that nothing can meet, whatever is deployed.
fn contradiction(query: &ExecutionQuery) -> Option<String> {
    let (filter, conditions) = (&query.filter, &query.conditions);
    let periods = [
        ("`since` is not before `until`", filter.since_ms.zip(filter.until_ms)),
        (
            "`finished_since` is not before `finished_until`",
            conditions.finished_since_ms.zip(conditions.finished_until_ms),
        ),
    ];
    let empty = periods.into_iter().find(|(_, period)| period.is_some_and(|(from, to)| from >= to));
    empty.map(|(cause, _)| format!("the period is empty, because {cause}")).or_else(|| {
        let character = invalid_character(conditions.id_prefix.as_deref()?);
        (!character.is_empty()).then(|| format!("no id begins with this `id_prefix`{character}"))
    })
}

/// Each `NAME` or `NAME.OPERATOR`, with its operand. A list gives a `NAME` for each of its values.
fn attribute_conditions(query: &ExecutionQuery) -> Vec<(String, String)> {
    let equal = query.filter.attributes.clone().into_iter().filter(|(name, _)| name != SCHEDULE_ATTRIBUTE);
    let pairs = |comparison: &Comparison| match comparison.as_list() {
        Some((name, values)) => values.into_iter().map(|value| (name.to_owned(), value)).collect(),
        None => vec![comparison.to_pair()],
    };
    equal.chain(query.conditions.comparisons.iter().flat_map(pairs)).collect()
}

fn suggestion<'a>(written: &str, known: impl IntoIterator<Item = &'a String>) -> String {
    let nearest = nearest_name(written, known.into_iter().map(String::as_str));
    nearest.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default()
}

fn mismatch(key: &str, operand: &str, declared: &Declared) -> Option<String> {
    let (name, operator) = key.split_once('.').unwrap_or((key, ""));
    let Some(kinds) = declared.get(name) else {
        return Some(format!("no selected workflow has the attribute `{name}`{}", suggestion(name, declared.keys())));
    };
    let is_number = operand.parse::<f64>().is_ok() || parse_rfc3339_ms(operand).is_some();
    let fits = |kind: &AttributeKind| match kind {
        AttributeKind::String => ["", "prefix"].contains(&operator),
        AttributeKind::Boolean => operator.is_empty() && ["true", "false"].contains(&operand),
        AttributeKind::Integer if operator.is_empty() => operand.parse::<f64>().is_ok_and(|it| it.fract() == 0.0),
        AttributeKind::Integer | AttributeKind::Number | AttributeKind::Time => operator != "prefix" && is_number,
    };
    let kind = format!("{:?}", kinds.last()?).to_lowercase();
    (!kinds.iter().any(fits))
        .then(|| format!("`attr.{key}={operand}` never matches, because `{name}` has the type {kind}"))
}
