//! The fields that a client with `payloads = false` may see. A field that is not listed here is hidden.

use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

use serde_json::value::RawValue;
use serde_json::{Map, Result, Value, from_str, json};

use super::sentences;
use crate::schema;

/// The replacement of a hidden text.
pub const HIDDEN: &str = "(hidden)";

/// Fields whose texts, numbers and flags are shown, alone or in a list.
const VALUES: &str = "\
    action advice also_redriven batch_id catch_up_window cause change child_execution_id code compensation cron \
    definition_hash error_code execution_id execution_ids from_definition_hash from_step from_version hash id \
    idempotency_key interval jitter kind language limit max_delay max_failures more name next_attempt next_cursor \
    next_version oldest_execution_id omitted origin_execution_id outcome overlap owner_execution_id parent_attempt \
    parent_execution_id parent_unit queue_timeout quiet_period rate redelivery replaced_by reply_to revised_steps \
    rules running schedule_id scheduled_at settled_by signal signal_seq signals state status step steps \
    superseded_by task task_name timezone trace_id traceparent type unavailable_execution_ids \
    uncertain_effects unconsumed_signals unit units version waiting_for warning warnings when_full within \
    worker_id worker_session workflow";

/// Fields with objects, alone or in a list, whose own fields are checked in turn.
const OBJECTS: &str = "\
    annotations backlog batches causes child closed_items counts effects error errors events executions \
    expected_failures failure groups holders internal_error keys ledgers limit limit_backlogs limits open_items \
    other_stalls parent problem problems queue recent repeats root_cause schedules settings signal signals state \
    steps summary unit units unmatched usage wait waiters waits warnings";

/// The fields of events that hold a payload, besides those that are `bytes` fields of the API.
const EVENT_PAYLOADS: [&str; 2] = ["item", "result"];
/// The events whose `reason` is a fixed word.
const FIXED_REASONS: [&str; 4] = ["StepSkipped", "StepAttemptUncertain", "StepClosing", "CompensationStarted"];

struct Names {
    values: HashSet<&'static str>,
    objects: HashSet<&'static str>,
    /// The numbers and flags of the API's messages.
    numbers: HashSet<String>,
    payloads: HashSet<String>,
}

static NAMES: LazyLock<Names> = LazyLock::new(|| {
    use prost_reflect::Kind;
    let named = |is_wanted: fn(Kind) -> bool| {
        schema::api_fields().filter(move |field| is_wanted(field.kind())).map(|field| field.name().to_owned())
    };
    Names {
        values: VALUES.split(' ').collect(),
        objects: OBJECTS.split(' ').collect(),
        numbers: named(|kind| !matches!(kind, Kind::String | Kind::Bytes | Kind::Message(_))).collect(),
        payloads: named(|kind| kind == Kind::Bytes).chain(EVENT_PAYLOADS.map(str::to_owned)).collect(),
    }
});

/// The fields of an object. Hidden ones are never parsed, so their size and depth do not matter.
type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// Redacts a response.
pub(super) fn redact(json: &[u8]) -> Result<Value> {
    object("", &serde_json::from_slice(json)?)
}

/// Redacts the object in the field `owner`, which is empty for the response itself.
fn object(owner: &str, fields: &Fields<'_>) -> Result<Value> {
    let has_fixed_reason = fields.get("type").is_some_and(|kind| FIXED_REASONS.contains(&kind.get().trim_matches('"')));
    let mut shown = Map::new();
    for (name, raw) in fields {
        let value = match (owner, name.as_str()) {
            // The key of a unit and the key expression of a limit come from definitions. Other keys come from payloads.
            ("units" | "unit" | "summary" | "settings", "key")
            | ("wait" | "recent" | "failure", "reason")
            | (_, "attributes") => Some(from_str(raw.get())?),
            (_, "reason") if has_fixed_reason => Some(from_str(raw.get())?),
            ("", "event") => Some(object("events", &from_str(raw.get())?)?),
            (_, "units") if raw.get().starts_with('{') => {
                let units = from_str::<BTreeMap<String, Fields<'_>>>(raw.get())?.into_iter();
                Some(units.map(|(key, unit)| Ok((key, object(name, &unit)?))).collect::<Result<_>>()?)
            }
            ("events", "items") => Some(from_str::<Vec<&RawValue>>(raw.get())?.iter().map(|_| placeholder()).collect()),
            ("events", "spec") => {
                Some(json!({"kind": from_str::<Fields<'_>>(raw.get())?.get("kind"), "redacted": true}))
            }
            // A `signal` step computes its target from payloads.
            ("signal", "name") if fields.contains_key("execution") => Some(HIDDEN.into()),
            ("effects", "execution_ids") if fields.get("kind").is_some_and(|kind| kind.get() == r#""signal""#) => {
                Some(json!([HIDDEN]))
            }
            ("settings", "overrides") => Some(json!({})),
            _ => field(name, raw.get())?,
        };
        shown.extend(value.map(|value| (name.clone(), value)));
    }
    // The SDKs fetch an omitted output. They then get `FORBIDDEN`, instead of returning the placeholder as a result.
    if owner == "state"
        && shown.contains_key("output")
        && let Value::Array(omitted) = shown.entry("omitted").or_insert_with(|| json!([]))
    {
        omitted.push("output".into());
    }
    let mut shown = Value::Object(shown);
    if let Some(sentence) = shown.get("message").and_then(|_| sentences::describe(owner, &shown)) {
        shown["message"] = sentence.into();
    }
    Ok(shown)
}

fn field(name: &str, json: &str) -> Result<Option<Value>> {
    let (is_value, is_object) = (NAMES.values.contains(name), NAMES.objects.contains(name));
    let is_number = NAMES.numbers.contains(name) || name.ends_with("_ms");
    Ok(match json.as_bytes().first() {
        _ if !is_object && NAMES.payloads.contains(name) => Some(placeholder()),
        Some(b'{') => is_object.then(|| object(name, &from_str(json)?)).transpose()?,
        Some(b'[') if is_value || is_object || is_number => {
            let items = from_str::<Vec<&RawValue>>(json)?.into_iter();
            Some(items.filter_map(|item| field(name, item.get()).transpose()).collect::<Result<_>>()?)
        }
        Some(b'[') => Some(json!([])),
        Some(b'"') if !is_value && json != r#""""# => Some(HIDDEN.into()),
        Some(b'"') => Some(from_str(json)?),
        _ => (is_value || is_number).then(|| from_str(json)).transpose()?,
    })
}

fn placeholder() -> Value {
    json!({"redacted": true})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlisted_fields_are_hidden_whatever_their_type() {
        let event =
            json!({"seq": 1, "a": "x", "b": 7, "c": {"id": "x"}, "d": ["x"], "output": 7, "event": {"id": "x"}});
        let shown = json!({"seq": 1, "a": HIDDEN, "d": [], "output": placeholder(), "event": placeholder()});
        assert_eq!(redact(json!({"event": event}).to_string().as_bytes()).unwrap(), json!({"event": shown}));
    }

    #[test]
    fn no_payload_has_the_name_of_a_shown_field() {
        let is_shown = |name: &str| NAMES.objects.contains(name) || ["attributes", "event"].contains(&name);
        let opened =
            schema::api_fields().filter(|one| one.kind() == prost_reflect::Kind::Bytes && is_shown(one.name()));
        let mut messages: Vec<_> = opened.map(|field| field.parent_message().name().to_owned()).collect();
        messages.sort();
        let known = "ExecutionState ExecutionSummary ExecutionUpdate GetHistoryResponse ListUnitsResponse \
            PreviewCommandResponse";
        assert_eq!(messages.join(" "), known);
    }
}
