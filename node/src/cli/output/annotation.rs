//! Formats the annotations of a run.

use orbit_client::{self as client, migration::Annotation};
use serde_json::value::RawValue;

pub(crate) fn read(annotations: &[Box<RawValue>]) -> Result<Vec<Annotation>, client::Error> {
    let parsed: serde_json::Result<_> = annotations.iter().map(|json| serde_json::from_str(json.get())).collect();
    parsed.map_err(|error| client::Error::NotUnderstood { why: error.to_string() })
}

/// A one-word label and the details. `None` for a type that this version does not know.
pub(crate) fn describe(annotation: &Annotation) -> Option<(&'static str, String)> {
    let Annotation { from_version, version, message, origin_execution_id, origin_run, from_step, .. } = annotation;
    let corrected = if annotation.with_input { ", with a corrected input" } else { "" };
    Some(match annotation.r#type.as_str() {
        "migration" if annotation.seq == 0 => ("migrated", format!("from {from_version} to {version} between runs")),
        "migration" => ("migrated", format!("from {from_version} to {version}")),
        "migration_refused" => ("refused", format!("the migration to {version}: {message}")),
        "rerun" => ("rerun", format!("of {origin_execution_id} (run {origin_run}) from `{from_step}`{corrected}")),
        _ => return None,
    })
}
