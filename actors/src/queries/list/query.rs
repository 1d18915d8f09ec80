//! The encoding of a query between nodes. A node refuses unknown fields, because ignoring a newer filter would widen
//! the query. A new field must therefore be omitted while it has its default.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};

use crate::api::query::{Conditions, ExecutionQuery};
use crate::api::{ListExecutions, StatusWord};
use crate::wire_format::constant;

#[derive(Serialize, Deserialize)]
#[serde(remote = "ExecutionQuery", deny_unknown_fields)]
pub(super) struct EncodedQuery {
    #[serde(with = "EncodedFilter")]
    filter: ListExecutions,
    #[serde(deserialize_with = "statuses")]
    statuses: Vec<StatusWord>,
    workflows: Option<Vec<String>>,
    conditions: Conditions,
    oldest_first: bool,
    explain: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "ListExecutions")]
struct EncodedFilter {
    #[serde(deserialize_with = "status")]
    status: Option<StatusWord>,
    workflow: Option<String>,
    version: Option<String>,
    since_ms: Option<u64>,
    until_ms: Option<u64>,
    attention: bool,
    attributes: BTreeMap<String, String>,
    limit: usize,
    cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(transparent)]
struct Status(#[serde(deserialize_with = "constant")] StatusWord);

fn status<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<StatusWord>, D::Error> {
    Ok(Option::<Status>::deserialize(deserializer)?.map(|status| status.0))
}

fn statuses<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<StatusWord>, D::Error> {
    Ok(Vec::<Status>::deserialize(deserializer)?.into_iter().map(|status| status.0).collect())
}
