//! Parses the value of `--filter`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{suggestion, values};
use crate::cli::Error;

/// The filter keys other than attributes. An attribute is written `attr.NAME`, with any name.
const KEYS: [&str; 15] = [
    "status",
    "workflow",
    "version",
    "schedule",
    "since",
    "until",
    "attention",
    "problem",
    "error_code",
    "parent",
    "id_prefix",
    "step",
    "finished_since",
    "finished_until",
    "workflows",
];

/// The `KEY=VALUE` conditions of one `--filter`.
#[derive(Clone, Debug)]
pub(crate) struct Conditions(pub(crate) Vec<(String, String)>);

/// Splits a filter at its commas. In the value of an attribute or of `workflows`, a comma is literal unless `NAME=`
/// follows it, and `,,` is always a literal comma.
pub(crate) fn parse(text: &str) -> Result<Conditions, String> {
    let (mut conditions, mut current, mut rest) = (Vec::new(), String::new(), text);
    while let Some((before, after)) = rest.split_once(',') {
        current.push_str(before);
        rest = after;
        if ["attr.", "workflows="].iter().any(|key| current.trim_start().starts_with(key)) && !starts_condition(after) {
            current.push(',');
            rest = after.strip_prefix(',').unwrap_or(after);
        } else {
            conditions.push(condition(&std::mem::take(&mut current))?);
        }
    }
    conditions.push(condition(&(current + rest))?);
    Ok(Conditions(conditions))
}

/// True if the text starts with `NAME=`. Unknown keys match too, so that a misspelt key is reported instead of becoming
/// part of the previous value.
fn starts_condition(text: &str) -> bool {
    let is_key = |key: &str| !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
    text.split_once('=').is_some_and(|(key, _)| is_key(key.trim()) || key.trim().starts_with("attr.*"))
}

fn condition(text: &str) -> Result<(String, String), String> {
    let Some((key, value)) = text.trim_start().split_once('=') else {
        return Err("expected KEY=VALUE, for example status=running,attr.customer=c1".to_owned());
    };
    let is_attribute = key.strip_prefix("attr.").is_some_and(|name| !name.is_empty());
    if !is_attribute && !KEYS.contains(&key) {
        let (suggestion, keys) = (suggestion::did_you_mean(key, KEYS), KEYS.join(", "));
        return Err(format!(
            "unknown key {key:?}{suggestion}; valid keys are {keys} and attr.NAME; write ,, for a comma in a value"
        ));
    }
    let value = if matches!(key, "since" | "until" | "finished_since" | "finished_until") {
        values::moment(value)?
    } else {
        value.to_owned()
    };
    Ok((key.to_owned(), value))
}

/// The conditions of all `--filter` options, by key.
pub(crate) fn combine(filters: &[Conditions]) -> Result<BTreeMap<&str, &str>, Error> {
    let mut combined = BTreeMap::new();
    for (key, value) in filters.iter().flat_map(|conditions| &conditions.0) {
        if combined.insert(key.as_str(), value.as_str()).is_some() {
            let lists = r#"for any of several values, write workflows=a,b or attr.NAME.in=["a","b"]"#;
            return Err(Error::Usage(format!("duplicate filter key {key}; conditions are combined with AND; {lists}")));
        }
    }
    Ok(combined)
}

/// Converts conditions to the JSON form of the API's `ExecutionFilter` message.
pub(crate) fn message(conditions: &BTreeMap<&str, &str>) -> Result<Value, Error> {
    let mut message = json!({});
    for (&key, &value) in conditions {
        let invalid = |why: String| Error::Usage(format!("invalid filter {key}={value}: {why}"));
        match (key, key.strip_prefix("attr.")) {
            (_, Some(name)) => message["attributes"][name] = value.into(),
            ("since" | "until", _) => message[format!("{key}_ms")] = values::moment_ms(value).map_err(invalid)?.into(),
            ("step" | "workflows" | "finished_since" | "finished_until", _) => {
                message["attributes"][format!("${key}")] = value.into()
            }
            ("attention", _) => {
                let is_wanted: bool = value.parse().map_err(|_| invalid("expected true or false".to_owned()))?;
                message[if is_wanted { "attention" } else { "without_attention" }] = Value::Bool(true);
            }
            _ => message[key] = value.into(),
        }
    }
    Ok(message)
}

#[cfg(test)]
mod tests {
    use super::parse;

    fn parsed(text: &str) -> Vec<String> {
        parse(text).expect(text).0.iter().map(|(key, value)| format!("{key}: {value}")).collect()
    }

    #[test]
    fn filter_accepts_only_known_keys() {
        assert_eq!(parsed("status=running,attr.customer=a=b"), ["status: running", "attr.customer: a=b"]);
        assert_eq!(parsed("since=2026-01-31T12:00:00Z"), ["since: 2026-01-31T12:00:00Z"]);
        assert_eq!(parsed("until=24h")[0].len(), "until: ".len() + 13, "a moment by the clock here");
        for misspelt in ["statsu=running", "attr.customer=c1,statsu=running", "attr.customer=c1, statsu=running"] {
            assert!(parse(misspelt).is_err_and(|message| message.contains("did you mean `status`?")), "{misspelt}");
        }
        for bad in ["", "status", "limit=5", "cursor=a", "attr.=1", "=x", "status=running,failed", "status=running,"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_value_of_an_attribute_may_contain_commas() {
        assert_eq!(parsed("attr.customer=Smith, John"), ["attr.customer: Smith, John"]);
        assert_eq!(parsed("attr.n=1,2,3, status=failed"), ["attr.n: 1,2,3", "status: failed"]);
        assert_eq!(parsed(r#"attr.s.in=["a","b"],workflows=x,y"#), [r#"attr.s.in: ["a","b"]"#, "workflows: x,y"]);
        assert_eq!(parsed("attr.dn=CN=a,,OU=b,,status=c"), ["attr.dn: CN=a,OU=b,status=c"]);
        assert_eq!(parsed("attr.a=x,,,attr.b=,,,,"), ["attr.a: x,", "attr.b: ,,"]);
        assert_eq!(parsed(r"attr.dir=C:\,status=failed"), [r"attr.dir: C:\", "status: failed"]);
    }
}
