//! The configuration file, in TOML. A key such as `http.listen` is the entry `listen` in the table `[http]`.

use std::path::Path;

use toml::{Table, Value};
use workflow::internal::invisible_cause;

use super::{Error, Key, Kind, NodeConfig, keys, nearest, nearest_table};

/// Longest file that is read, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Applies the settings in a file.
pub(super) fn read(path: &Path, config: &mut NodeConfig) -> Result<(), Error> {
    let shown = path.display().to_string();
    let failed = |source| Error::Read { path: shown.clone(), source };
    if std::fs::metadata(path).map_err(failed)?.len() > FILE_BYTES_MAX {
        return Err(failed(std::io::Error::other(format!("it is longer than {FILE_BYTES_MAX} bytes"))));
    }
    let text = std::fs::read_to_string(path).map_err(failed)?;
    // If the error is caused by an invisible character, report that character instead of the parser's less helpful
    // message.
    let check = |text: &str| apply(text, &shown, &mut NodeConfig::default()).map_err(|error| error.to_string());
    apply(&text, &shown, config).map_err(|error| match invisible_cause(&text, check) {
        Some(character) => Error::NotToml { path: shown.clone(), reason: character.to_string() },
        None => error,
    })
}

fn apply(text: &str, shown: &str, config: &mut NodeConfig) -> Result<(), Error> {
    let table: Table = text.parse().map_err(|error: toml::de::Error| {
        let line = error.span().map(|span| text[..span.start].matches('\n').count());
        let place = line.map(|line| format!("line {}: ", line + 1)).unwrap_or_default();
        let hint = line.and_then(|line| text.lines().nth(line)).filter(|line| lacks_quotes(line));
        let hint = hint.map(|_| "; strings must be quoted").unwrap_or_default();
        Error::NotToml { path: shown.to_owned(), reason: format!("{place}{}{hint}", error.message()) }
    })?;
    set_all(&table, "", shown, config)
}

/// True if the line's value is unquoted. TOML reports an unquoted address as an invalid number, so the error needs a
/// hint.
fn lacks_quotes(line: &str) -> bool {
    line.split_once('=').is_some_and(|(_, value)| !value.trim_start().starts_with(['"', '\'', '[', '{']))
}

fn set_all(table: &Table, prefix: &str, place: &str, config: &mut NodeConfig) -> Result<(), Error> {
    for (name, value) in table {
        let name = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
        match (keys().find(|key| key.name == name), value) {
            (Some(key), _) => set(key, value, place, config)?,
            (_, Value::Table(inner)) if is_table(&name) => set_all(inner, &name, place, config)?,
            _ => {
                let suggestion = if value.is_table() { nearest_table(&name) } else { nearest(&name) };
                return Err(Error::UnknownKey { place: place.to_owned(), name, suggestion });
            }
        }
    }
    Ok(())
}

fn set(key: &Key<NodeConfig>, value: &Value, place: &str, config: &mut NodeConfig) -> Result<(), Error> {
    let text = match value {
        Value::Float(ratio) if key.name.ends_with("ratio") => Ok(ratio.to_string()),
        Value::String(ratio) if key.name.ends_with("ratio") => Ok(ratio.clone()),
        _ => text(value, key.kind),
    };
    let set = text.and_then(|text| (key.set)(config, &text));
    set.map_err(|reason| Error::Value { place: format!("{place}: {}", key.name), reason })
}

/// True if `name` is a table of the file, such as `http` for the key `http.listen`.
fn is_table(name: &str) -> bool {
    super::names().any(|key| key.strip_prefix(name).is_some_and(|rest| rest.starts_with('.')))
}

/// Converts a TOML value to the text form that environment variables and flags use.
fn text(value: &Value, kind: Kind) -> Result<String, String> {
    let expected = match kind {
        Kind::Text => "a string",
        Kind::Number => "a whole number",
        Kind::List => "a list of strings",
        Kind::Switch => "true or false",
    };
    let wrong = || format!("{expected} is expected, not a {}", value.type_str());
    match (kind, value) {
        (Kind::Text, Value::String(text)) => Ok(text.clone()),
        (Kind::Number, Value::Integer(number)) => Ok(number.to_string()),
        (Kind::Switch, Value::Boolean(on)) => Ok(on.to_string()),
        (Kind::List, Value::Array(items)) => {
            let items: Option<Vec<&str>> = items.iter().map(Value::as_str).collect();
            items.map(|items| items.join(",")).ok_or_else(wrong)
        }
        _ => Err(wrong()),
    }
}
