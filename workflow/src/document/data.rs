//! Reads YAML or JSON as plain data with source positions, for files other than workflow documents.

use serde_json::Value as Json;

use super::fault::{Fault, Faults};
use super::marked::{Marked, Notation, Tree};
use super::{Format, json, read};
use crate::value::Payload;
use crate::value::pointer::join;

/// Reads one YAML value as a payload. Numbers keep their notation, so `7.0` stays a double.
///
/// # Errors
/// The source is not exactly one YAML value, or has a number that may be meant as a string, such as `01067`.
pub fn yaml_payload(source: &str) -> Result<Payload, Faults> {
    let values = super::invisible::naming_invisible(source, |source| read(source, Format::Yaml))?;
    let [value] = values.as_slice() else {
        let place = values.get(1).map(|second| second.place).unwrap_or_default();
        return Err(Fault::new(place, "", "a payload must be a single YAML document").into());
    };
    require_plain_numbers(value, "")?;
    Ok(Payload::stored(&json_text(value)))
}

/// Reads each non-empty YAML document as a payload, by the rules of [`yaml_payload`].
///
/// # Errors
/// The source is not YAML, has no document, or has a number that may be meant as a string.
pub fn yaml_payloads(source: &str) -> Result<Vec<Payload>, Faults> {
    let values = super::invisible::naming_invisible(source, |source| read(source, Format::Yaml))?;
    values.iter().try_for_each(|value| require_plain_numbers(value, ""))?;
    Ok(values.iter().map(|value| Payload::stored(&json_text(value))).collect())
}

/// Refuses numbers whose notation a payload cannot keep.
fn require_plain_numbers(node: &Marked, path: &str) -> Result<(), Fault> {
    if let Notation::Number(written) = &node.notation
        && json::grammatical(written).is_none()
    {
        let number = node.to_json();
        let message = format!("`{written}` is ambiguous; write \"{written}\" for a string, or {number} for the number");
        return Err(Fault::new(node.place, path, message));
    }
    node.items().iter().enumerate().try_for_each(|(index, item)| require_plain_numbers(item, &join(path, index)))?;
    node.entries().iter().try_for_each(|entry| require_plain_numbers(&entry.value, &join(path, &entry.key)))
}

/// The compact JSON of a value, with sorted keys and with numbers as written.
fn json_text(node: &Marked) -> String {
    match (&node.tree, &node.notation) {
        (_, Notation::Number(written)) if json::grammatical(written).is_some() => written.to_string(),
        (Tree::Integer(whole), Notation::Number(written)) if written.contains('.') => format!("{whole}.0"),
        (Tree::List(items), _) => format!("[{}]", items.iter().map(json_text).collect::<Vec<_>>().join(",")),
        (Tree::Map(entries), _) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|entry| &entry.key);
            let members =
                entries.iter().map(|entry| format!("{}:{}", Json::from(&*entry.key), json_text(&entry.value)));
            format!("{{{}}}", members.collect::<Vec<_>>().join(","))
        }
        _ => node.to_json().to_string(),
    }
}

fn with_payloads<'a>(node: &'a Marked, path: &mut Vec<&'a str>, is_payload: fn(&[&str]) -> bool) -> Json {
    match &node.tree {
        _ if is_payload(path) => json_text(node).into(),
        Tree::List(items) => items.iter().map(|item| with_payloads(item, path, is_payload)).collect(),
        Tree::Map(entries) => {
            let members = entries.iter().map(|entry| {
                path.push(&entry.key);
                let value = with_payloads(&entry.value, path, is_payload);
                path.pop();
                (entry.key.clone(), value)
            });
            Json::Object(members.collect())
        }
        _ => node.to_json(),
    }
}

/// One value of a source.
#[derive(Debug)]
pub(crate) struct Data(Marked);

impl Data {
    /// Reads every value of a source, with the same rules for scalars, size and depth as a document.
    ///
    /// # Errors
    /// The source is not valid in its format.
    pub(crate) fn read(source: &str, format: Format) -> Result<Vec<Data>, Faults> {
        Ok(read(source, format)?.into_iter().map(Data).collect())
    }

    /// The value without positions. Each payload becomes a string that holds its JSON text, so that its numbers keep
    /// their notation. `is_payload` gets the keys that lead to a value, without list indexes.
    pub(crate) fn to_json(&self, is_payload: fn(&[&str]) -> bool) -> Json {
        with_payloads(&self.0, &mut Vec::new(), is_payload)
    }

    /// A fault at the value that a JSON pointer names, or at its nearest existing ancestor.
    pub(crate) fn fault(&self, pointer: &str, message: impl Into<String>) -> Fault {
        Fault::new(self.0.place_of(pointer), pointer, message)
    }

    /// A fault at the key of the member that `pointer` names, if there is one.
    pub(crate) fn fault_at_name(&self, pointer: &str, message: impl Into<String>) -> Fault {
        Fault::new(self.0.key_place_of(pointer), pointer, message)
    }
}
