//! Parses the filter that selects executions for a list, a count or a batch.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use orbit_actors::api::{ListExecutions, StatusWord};
use orbit_actors::internal::{
    ANY_ATTRIBUTE, Comparison, Conditions, Coverage, ExecutionQuery, GroupBy, ProblemFilter, SCHEDULE_ATTRIBUTE,
};
use orbit_wire::api as pb;
use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use workflow::internal::parse_rfc3339_ms;

use crate::error::{Error, Result};
use crate::http::Number;

/// Maximum length of an error code or an id in a filter.
const CONDITION_BYTES_MAX: usize = 1_000;
/// Maximum names in a list of workflows.
const WORKFLOWS_MAX: usize = 100;

/// Filters that a message holds among its attributes. An older node refuses these names, but would ignore a new field.
const STEP: &str = "$step";
const WORKFLOWS: &str = "$workflows";
const FINISHED_SINCE: &str = "$finished_since";
const FINISHED_UNTIL: &str = "$finished_until";

/// The keys of a filter over HTTP.
const NAMES: [&str; 26] = [
    "status",
    "statuses",
    "workflow",
    "version",
    "since",
    "until",
    "attention",
    "schedule",
    "limit",
    "cursor",
    "attr",
    "attr.NAME",
    "problem",
    "error_code",
    "parent",
    "id_prefix",
    "oldest_first",
    "explain",
    "group_by",
    "step",
    "finished_since",
    "finished_until",
    "compare",
    "partial",
    "workflows",
    "attr_in",
];

/// The filter of an HTTP request, with its values still as text.
#[derive(Debug, Default)]
pub(super) struct Filter {
    status: Option<String>,
    /// A comma-separated list of statuses.
    statuses: Option<String>,
    workflow: Option<String>,
    version: Option<String>,
    since: Option<String>,
    until: Option<String>,
    attention: Option<String>,
    schedule: Option<String>,
    problem: Option<String>,
    error_code: Option<String>,
    parent: Option<String>,
    id_prefix: Option<String>,
    oldest_first: Option<String>,
    explain: Option<String>,
    group_by: Option<String>,
    partial: Option<String>,
    attributes: BTreeMap<String, String>,
    pub(super) limit: Option<Number>,
    pub(super) cursor: Option<String>,
}

impl Filter {
    fn add_attribute<E: de::Error>(&mut self, name: &str, value: String) -> Result<(), E> {
        match self.attributes.insert(name.to_owned(), value) {
            None => Ok(()),
            Some(_) => Err(E::custom(format_args!("duplicate field `attr.{name}`"))),
        }
    }

    /// Removes `partial`, which only a list or a count may have.
    pub(super) fn take_coverage(&mut self) -> Result<Coverage> {
        flag("partial", self.partial.take().as_deref()).map(Coverage::of_flag)
    }

    /// The query of a list.
    pub(super) fn list_query(mut self) -> Result<ExecutionQuery> {
        let oldest_first = flag("oldest_first", self.oldest_first.take().as_deref())?;
        let explain = flag("explain", self.explain.take().as_deref())?;
        Ok(ExecutionQuery { oldest_first, explain, ..self.query()? })
    }

    /// The query of a count, and its grouping.
    pub(super) fn count_query(mut self) -> Result<(ExecutionQuery, GroupBy)> {
        let by = group_by(self.group_by.take().iter().flat_map(|list| list.split(',')))?;
        Ok((self.query()?, by))
    }

    /// The query of a batch. Unlike in a list or a count, `attention=false` is a condition.
    pub(super) fn batch_query(self) -> Result<ExecutionQuery> {
        let without_attention = self.attention.as_deref() == Some("false");
        let mut query = self.query()?;
        query.conditions.without_attention = without_attention;
        Ok(query)
    }

    fn query(self) -> Result<ExecutionQuery> {
        let options = [
            ("oldest_first", "list", self.oldest_first),
            ("explain", "list", self.explain),
            ("group_by", "count", self.group_by),
            ("partial", "list or a count", self.partial),
        ];
        if let Some((name, operation, _)) = options.iter().find(|(.., value)| value.is_some()) {
            return Err(Error::invalid(format!("`{name}` applies only to a {operation}; remove it")));
        }
        let filter = pb::ExecutionFilter {
            status: self.status,
            workflow: self.workflow,
            version: self.version,
            since_ms: self.since.as_deref().map(|text| time_ms("since", text)).transpose()?,
            until_ms: self.until.as_deref().map(|text| time_ms("until", text)).transpose()?,
            attention: flag("attention", self.attention.as_deref())?,
            without_attention: false,
            problem: self.problem,
            error_code: self.error_code,
            parent: self.parent,
            id_prefix: self.id_prefix,
            attributes: self.attributes,
            schedule: self.schedule,
        };
        let statuses = self.statuses.iter().flat_map(|list| list.split(',')).map(|status| status.trim().to_owned());
        let mut query = from_message(filter, &statuses.collect::<Vec<_>>())?;
        query.filter.cursor = self.cursor;
        Ok(query)
    }
}

/// Converts the filter of a gRPC request.
pub(super) fn from_message(filter: pb::ExecutionFilter, statuses: &[String]) -> Result<ExecutionQuery> {
    let pb::ExecutionFilter { status, workflow, version, since_ms, until_ms, attention, mut attributes, .. } = filter;
    let pb::ExecutionFilter { schedule, problem, error_code, parent, id_prefix, without_attention, .. } = filter;
    let step = attributes.remove(STEP);
    let finished_since_ms =
        attributes.remove(FINISHED_SINCE).map(|text| time_ms("finished_since", &text)).transpose()?;
    let finished_until_ms =
        attributes.remove(FINISHED_UNTIL).map(|text| time_ms("finished_until", &text)).transpose()?;
    let workflows = Vec::from_iter(
        attributes.remove(WORKFLOWS).iter().flat_map(|list| list.split(',')).map(|name| name.trim().to_owned()),
    );
    check_workflows("workflows", &workflows)?;
    if workflow.is_some() && !workflows.is_empty() {
        return Err(Error::invalid("`workflow` and `workflows` cannot be combined; put all of them into `workflows`"));
    }
    let comparisons = take_comparisons(&mut attributes)?;
    for (field, text) in [("error_code", &error_code), ("parent", &parent), ("id_prefix", &id_prefix), ("step", &step)]
    {
        // Refuse an empty value, because an empty prefix would make a batch match everything.
        if text.as_ref().is_some_and(|text| !(1..=CONDITION_BYTES_MAX).contains(&text.len())) {
            return Err(Error::invalid(format!("`{field}` must have 1 to {CONDITION_BYTES_MAX} bytes")));
        }
    }
    let problem = problem.as_deref().map(parse_problem).transpose()?;
    let conditions = Conditions {
        problem,
        error_code,
        parent,
        id_prefix,
        without_attention,
        comparisons,
        step,
        finished_since_ms,
        finished_until_ms,
        workflows,
    };
    if let Some(schedule) = schedule {
        super::validate::name("schedule", &schedule)?;
        attributes.insert(SCHEDULE_ATTRIBUTE.to_owned(), schedule);
    }
    if status.is_some() && !statuses.is_empty() {
        return Err(Error::invalid("`status` and `statuses` cannot be combined; put all of them into `statuses`"));
    }
    let status = status.map(|text| parse_status("`status` is", &text)).transpose()?;
    let statuses = statuses.iter().map(|text| parse_status("`statuses` has", text)).collect::<Result<_>>()?;
    let filter =
        ListExecutions { status, workflow, version, since_ms, until_ms, attention, attributes, ..Default::default() };
    Ok(ExecutionQuery { filter, statuses, conditions, ..ExecutionQuery::default() })
}

pub(super) fn check_workflows(field: &str, names: &[String]) -> Result<()> {
    if names.len() > WORKFLOWS_MAX {
        return Err(Error::invalid(format!("`{field}` has more than {WORKFLOWS_MAX} names")));
    }
    names.iter().try_for_each(|name| super::validate::name(field, name))?;
    // A list that is passed as one name would match nothing, in silence.
    let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"._-*".contains(&byte);
    match names.iter().find(|name| !name.bytes().all(fits)) {
        Some(name) => Err(Error::invalid(format!("`{field}` has {name:?}, which cannot be the name of a workflow"))),
        None => Ok(()),
    }
}

/// Removes the entries of the form `NAME.OPERATOR`, and the one for any attribute.
fn take_comparisons(attributes: &mut BTreeMap<String, String>) -> Result<Vec<Comparison>> {
    super::validate::attribute_count(attributes.len())?;
    if let Some(value) = attributes.remove(ANY_ATTRIBUTE)
        && attributes.insert(format!("{ANY_ATTRIBUTE}.in"), serde_json::json!([value]).to_string()).is_some()
    {
        return Err(Error::invalid("`attr.*` and `attr.*.in` cannot be combined"));
    }
    let mut comparisons = Vec::new();
    for (key, operand) in &*attributes {
        if let Some((name, _)) = key.split_once('.') {
            super::validate::attribute(name, operand)?;
            comparisons.push(Comparison::parse(key, operand)?);
        }
    }
    attributes.retain(|key, _| !key.contains('.'));
    Ok(comparisons)
}

fn flag(field: &str, text: Option<&str>) -> Result<bool> {
    match text {
        None | Some("false") => Ok(false),
        Some("true") => Ok(true),
        Some(other) => Err(Error::invalid(format!("`{field}` is {other:?}; expected true or false"))),
    }
}

fn parse_problem(text: &str) -> Result<ProblemFilter> {
    ProblemFilter::named(text).ok_or_else(|| {
        let names: Vec<_> = ProblemFilter::all().map(ProblemFilter::name).collect();
        Error::invalid(format!("`problem` is {text:?}; expected one of {}", names.join(", ")))
    })
}

/// Parses the fields of `group_by`.
pub(super) fn group_by<'a>(fields: impl Iterator<Item = &'a str>) -> Result<GroupBy> {
    let mut by = GroupBy::default();
    for field in fields {
        match field.trim() {
            "workflow" => by.workflow = true,
            "version" => by.version = true,
            "error_code" => by.error_code = true,
            _ => {
                return Err(Error::invalid(format!(
                    "`group_by` has {field:?}; expected workflow, version or error_code"
                )));
            }
        }
    }
    Ok(by)
}

const STATUSES: [StatusWord; 7] = ["RUNNING", "PAUSED", "COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT", "CONTINUED"];

/// Parses a status, ignoring letter case. An error message begins with `subject`.
pub(super) fn parse_status(subject: &str, text: &str) -> Result<StatusWord> {
    let known = STATUSES.into_iter().find(|known| known.eq_ignore_ascii_case(text));
    known.ok_or_else(|| Error::invalid(format!("{subject} {text:?}; expected one of {}", STATUSES.join(", "))))
}

/// Parses milliseconds since 1970, or RFC 3339.
pub(super) fn time_ms(field: &str, text: &str) -> Result<u64> {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Ok(text.parse().unwrap_or(u64::MAX));
    }
    let time_ms = parse_rfc3339_ms(text).ok_or_else(|| {
        Error::invalid(format!("`{field}` is {text:?}; expected ms since 1970, or a time such as 2026-01-31T12:00:00Z"))
    })?;
    Ok(u64::try_from(time_ms).unwrap_or(0))
}

/// This is not derived, because a derived implementation cannot both refuse unknown keys and accept any `attr.NAME`.
impl<'de> Deserialize<'de> for Filter {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Reader)
    }
}

struct Reader;

impl<'de> Visitor<'de> for Reader {
    type Value = Filter;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of filters")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Filter, A::Error> {
        let (mut filter, mut seen) = (Filter::default(), BTreeSet::new());
        while let Some(name) = members.next_key::<String>()? {
            if !matches!(name.as_str(), "attr" | "attr_in" | "compare") && !seen.insert(name.clone()) {
                return Err(de::Error::custom(format_args!("duplicate field `{name}`")));
            }
            let mut optional = || members.next_value::<Option<Scalar>>().map(|value| value.map(|Scalar(text)| text));
            match name.as_str() {
                "status" => filter.status = optional()?,
                "statuses" => filter.statuses = optional()?,
                "workflow" => filter.workflow = optional()?,
                "version" => filter.version = optional()?,
                "since" => filter.since = optional()?,
                "until" => filter.until = optional()?,
                "attention" => filter.attention = optional()?,
                "schedule" => filter.schedule = optional()?,
                "problem" => filter.problem = optional()?,
                "error_code" => filter.error_code = optional()?,
                "parent" => filter.parent = optional()?,
                "id_prefix" => filter.id_prefix = optional()?,
                "step" => optional()?.map_or(Ok(()), |step| filter.add_attribute(STEP, step))?,
                "workflows" => {
                    let names = members.next_value::<Option<Names>>()?;
                    names.map_or(Ok(()), |names| filter.add_attribute(WORKFLOWS, names.joined()))?;
                }
                "finished_since" => optional()?.map_or(Ok(()), |time| filter.add_attribute(FINISHED_SINCE, time))?,
                "finished_until" => optional()?.map_or(Ok(()), |time| filter.add_attribute(FINISHED_UNTIL, time))?,
                "oldest_first" => filter.oldest_first = optional()?,
                "explain" => filter.explain = optional()?,
                "group_by" => filter.group_by = optional()?,
                "partial" => filter.partial = optional()?,
                "cursor" => filter.cursor = optional()?,
                "limit" => filter.limit = members.next_value()?,
                "attr" | "attr_in" | "compare" => {
                    let suffix = if name == "attr_in" { ".in" } else { "" };
                    for (name, value) in members.next_value::<Option<Pairs>>()?.into_iter().flat_map(|pairs| pairs.0) {
                        filter.add_attribute(&(name + suffix), value)?;
                    }
                }
                other => {
                    let name = other.strip_prefix("attr.").ok_or_else(|| de::Error::unknown_field(other, &NAMES))?;
                    // Refuse a null value, because ignoring the condition would make a batch match more executions.
                    // Typed clients never send null for `attr.NAME`.
                    let value = if name.ends_with(".in") {
                        list_text(members.next_value()?)
                    } else {
                        members.next_value::<Scalar>()?.0
                    };
                    filter.add_attribute(name, value)?;
                }
            }
        }
        Ok(filter)
    }
}

/// The value of `workflows`.
#[derive(serde::Deserialize)]
#[serde(untagged, expecting = "a list of workflow names")]
enum Names {
    Joined(String),
    List(Vec<String>),
}

impl Names {
    fn joined(self) -> String {
        match self {
            Self::Joined(names) => names,
            Self::List(names) => names.join(","),
        }
    }
}

/// A list of values is text in a query string, and may be an array in a JSON body.
fn list_text(list: serde_json::Value) -> String {
    if let serde_json::Value::String(text) = list { text } else { list.to_string() }
}

/// The value of `attr`, `attr_in` or `compare`: `NAME:VALUE`, or a list of those.
struct Pairs(Vec<(String, String)>);

impl<'de> Deserialize<'de> for Pairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PairsReader)
    }
}

struct PairsReader;

impl<'de> Visitor<'de> for PairsReader {
    type Value = Pairs;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("one or more strings of the form NAME:VALUE")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Pairs, E> {
        let (name, value) = text.split_once(':').ok_or_else(|| E::invalid_value(de::Unexpected::Str(text), &self))?;
        Ok(Pairs(vec![(name.to_owned(), value.to_owned())]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Pairs, A::Error> {
        let mut pairs = Vec::new();
        while let Some(text) = items.next_element::<String>()? {
            pairs.extend(PairsReader.visit_str::<A::Error>(&text)?.0);
        }
        // Refuse an empty list, because a list that is empty by mistake would make a batch match more executions than
        // intended.
        if pairs.is_empty() {
            return Err(de::Error::invalid_value(de::Unexpected::Other("an empty list"), &self));
        }
        Ok(Pairs(pairs))
    }
}

/// A JSON string, number or boolean, as the text that it would have in a query string.
struct Scalar(String);

impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ScalarReader)
    }
}

struct ScalarReader;

impl Visitor<'_> for ScalarReader {
    type Value = Scalar;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, a number, true or false")
    }

    fn visit_str<E>(self, text: &str) -> Result<Scalar, E> {
        Ok(Scalar(text.to_owned()))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Scalar, E> {
        Ok(Scalar(value.to_string()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Scalar, E> {
        Ok(Scalar(number.to_string()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Scalar, E> {
        Ok(Scalar(number.to_string()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Scalar, E> {
        // Format with `Debug`, because it keeps an exponent and a trailing `.0`.
        Ok(Scalar(format!("{number:?}")))
    }
}

#[cfg(test)]
mod tests;
