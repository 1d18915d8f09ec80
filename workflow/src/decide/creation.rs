//! The input and the attributes with which a run is created. A start and a `continue_as_new` step check them alike.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::facts::Facts;
use super::{EVENT_BYTES_MAX, StartScope, violation};
use crate::attributes::has_type;
use crate::contract::ValueFault;
use crate::definition::extras::LoadedDefinition;
use crate::definition::{AttributeKind, Definition};
use crate::event::TaskError;
use crate::expression::Standalone;
use crate::size_limit::SizeLimit;
use crate::value::{Digits, Payload, Source, Strings, Value, has_large_double};

/// The values of a run's attributes, and the faults of those that have none.
pub(crate) type Attributes = (BTreeMap<String, Value>, Vec<ValueFault>);

/// A lookup of the definition that is chosen for the next run. It returns `None` if that is not known now.
pub(crate) struct NextDefinition(pub Box<dyn Fn() -> Option<Arc<LoadedDefinition>> + Send + Sync>);

impl fmt::Debug for NextDefinition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NextDefinition")
    }
}

/// Checks that the next run can begin with `input`, which has passed the current definition's contract.
pub(super) fn check_next_input(
    facts: &Facts<'_>,
    next: Option<&NextDefinition>,
    input: &Payload,
) -> Result<(), TaskError> {
    let invalid = |faults: Vec<ValueFault>| violation("INPUT_CONTRACT_VIOLATION", "the next input", &faults);
    let check_attributes = |facts: &Facts<'_>, input: &Payload| {
        let (values, faults) = next_attributes(facts, input);
        check_size(input, values.values())?;
        if faults.is_empty() { Ok(()) } else { Err(invalid(faults)) }
    };
    if facts.definition.input.is_none() {
        accept_input(facts.definition, facts.rules, input.clone()).map_err(invalid)?;
    }
    let accepts = |other: Arc<LoadedDefinition>| {
        accept_input(&other, facts.rules, input.clone())
            .is_ok_and(|input| check_attributes(&facts.with_definition(&other), &input).is_ok())
    };
    match check_attributes(facts, input) {
        Err(_) if next.is_some_and(|next| next.0().is_none_or(accepts)) => Ok(()),
        checked => checked,
    }
}

/// The attributes of a run that would follow the current one with `input`.
pub(crate) fn next_attributes(facts: &Facts<'_>, input: &Payload) -> Attributes {
    if facts.definition.attributes.is_empty() {
        return Attributes::default();
    }
    let head = &facts.state.head;
    let scope = StartScope {
        input: input.value(),
        execution_id: facts.execution_id,
        run: head.run + 1,
        started_at_ms: facts.now_ms,
        scheduled_at_ms: head.scheduled_at_ms.filter(|_| head.schedule_id.is_some()),
        parent_id: head.parent.as_ref().map(|parent| parent.execution_id.as_str()),
        definition: facts.definition,
    };
    attributes(&scope, input, facts.rules)
}

/// A run's first commit stores its input, and its attributes both as text and as JSON.
pub(crate) fn check_size<'v>(input: &Payload, attributes: impl Iterator<Item = &'v Value>) -> Result<(), TaskError> {
    let bytes =
        input.len() + attributes.filter_map(|value| Some(value.as_str()?.len() + value.to_json().len())).sum::<usize>();
    if SizeLimit::Creation.is_exceeded(bytes as u64, EVENT_BYTES_MAX as u64) {
        let message = format!("the run's input and two copies of its attributes exceed {EVENT_BYTES_MAX} bytes");
        return Err(TaskError::permanent("PAYLOAD_TOO_LARGE", message));
    }
    Ok(())
}

/// Validates a run's input, and fills in its defaults.
pub(crate) fn accept_input(definition: &Definition, rules: u32, input: Payload) -> Result<Payload, Vec<ValueFault>> {
    match &definition.input {
        Some(contract) => contract.with_rules(rules).accept_input(input),
        // Without a contract, any object is accepted, and any other value is refused (L1).
        None if input.as_str().trim_start().starts_with('{') => Ok(input),
        None => Err(vec![ValueFault { path: String::new(), message: "an object is needed".to_owned() }]),
    }
}

/// Evaluates the searchable attributes. Those that are null or faulty are omitted.
pub(crate) fn attributes(scope: &StartScope<'_>, input: &Payload, rules: u32) -> Attributes {
    let mut values = BTreeMap::new();
    let mut faults = Vec::new();
    let host = Standalone::new(scope, Some(input));
    for (name, attribute) in &scope.definition.attributes {
        let value = attribute.value.evaluate_in(&host).map_err(|error| error.to_string());
        match value.and_then(|value| with_digits(value, input)).and_then(|value| typed(attribute.kind, value, rules)) {
            Ok(Value::Null) => {}
            Ok(value) => drop(values.insert(name.clone(), value)),
            Err(message) => faults.push(ValueFault { path: format!("/attributes/{name}"), message }),
        }
    }
    (values, faults)
}

/// In a string attribute, restores the exact digits of large integers copied from `input`. Other values are unchanged,
/// because a `number` attribute is a double by definition.
fn with_digits(value: Value, input: &Payload) -> Result<Value, String> {
    if !value.as_str().is_some_and(has_large_double) {
        return Ok(value);
    }
    restore_digits(Payload::from(value), input).map(|restored| restored.value())
}

/// Gives the large integers that `result` has copied from `input` their exact digits.
pub fn restore_digits(result: Payload, input: &Payload) -> Result<Payload, String> {
    if !has_large_double(result.as_str()) {
        return Ok(result);
    }
    let results = [result];
    let sources = [Source { name: "input".to_owned(), payload: input.clone() }];
    Digits::find(&results, &sources, Strings::Parsed).restore(&results[0])
}

fn typed(kind: AttributeKind, value: Value, rules: u32) -> Result<Value, String> {
    let expected = match kind {
        _ if has_type(&value, kind) => return Ok(value),
        // Older rules keep their message, which a replay compares.
        _ if rules < 3 => "",
        AttributeKind::Time => ": a `time` is a whole number of ms since 1970; convert RFC 3339 text with timestamp(…)",
        AttributeKind::String => ": a `string`; convert it with string(…)",
        AttributeKind::Integer => ": an `integer`",
        AttributeKind::Number => ": a `number`",
        AttributeKind::Boolean => ": a `boolean`",
    };
    Err(format!("the attribute is {}, declared otherwise{expected}", value.kind()))
}
