//! The query string. Unknown parameters are refused.

use axum::http::Uri;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, Result};
use crate::parse_error;

pub(crate) fn read<T: DeserializeOwned>(uri: &Uri) -> Result<T> {
    let pairs = url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    serde_path_to_error::deserialize(serde_urlencoded::Deserializer::new(pairs))
        .map_err(|error| Error::invalid(parse_error::of_query(&error.path().to_string(), &error.inner().to_string())))
}

/// A query string or body without fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Empty {}
