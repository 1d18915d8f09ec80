//! What may stand behind the question mark. What is not named here is refused.

use axum::http::Uri;
use orbit_actors::error::{Code, Error, Result};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::number::Number;
use crate::gateway::parse_error;

pub(super) fn read<T: DeserializeOwned>(uri: &Uri) -> Result<T> {
    let pairs = url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    serde_path_to_error::deserialize(serde_urlencoded::Deserializer::new(pairs))
        .map_err(|error| invalid(parse_error::of_query(&error.path().to_string(), &error.inner().to_string())))
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(Code::InvalidRequest, message)
}

/// Nothing at all.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Form {
    form: Option<String>,
}

impl Form {
    /// Whether the author's text is wanted.
    pub(super) fn is_source(&self) -> Result<bool> {
        match self.form.as_deref() {
            None | Some("ir") => Ok(false),
            Some("source") => Ok(true),
            Some(other) => Err(invalid(format!("`form` is {other:?}; expected `ir` or `source`"))),
        }
    }

    /// Whether a deployment must return a list even for one document.
    pub(super) fn is_list(&self) -> Result<bool> {
        match self.form.as_deref() {
            None => Ok(false),
            Some("list") => Ok(true),
            Some(other) => Err(invalid(format!("`form` is {other:?}; expected `list`"))),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Run {
    run: Option<Number>,
}

impl Run {
    pub(super) fn number(&self) -> Option<u32> {
        self.run.map(Number::small)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Units {
    pub(super) run: Option<Number>,
    #[serde(default)]
    pub(super) prefix: String,
    pub(super) cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Runs {
    pub(super) from: Option<Number>,
    pub(super) limit: Option<Number>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct History {
    pub(super) run: Option<Number>,
    pub(super) from: Option<Number>,
    pub(super) limit: Option<Number>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Wait {
    pub(super) timeout_ms: Option<Number>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Dedup {
    pub(super) dedup_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct QueryOptions {
    pub(super) wait_ms: Option<Number>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PlanOptions {
    pub(super) without: Option<Number>,
    #[serde(default)]
    pub(super) lost: bool,
}
