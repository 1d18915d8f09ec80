//! The forecast in the preview of a redrive or rerun.

use orbit_client::Response;
use serde::Deserialize;

use crate::cli::output::Output;

/// Maximum units that are named per execution.
const NAMED_MAX: usize = 10;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Forecast {
    if_fails: Vec<Change>,
}

#[derive(Deserialize)]
struct Change {
    execution_id: String,
    change: String,
    units: Vec<String>,
    units_omitted: u64,
}

/// Says what a new failure would undo. The other changes are among the response's warnings.
pub(super) fn note_undone_work(response: &Response, output: &mut Output) {
    let changes = response.read::<Forecast>().unwrap_or_default().if_fails;
    for Change { execution_id, units, units_omitted, .. } in changes.into_iter().filter(|it| it.change == "undoes") {
        let named = units.iter().take(NAMED_MAX).cloned();
        let others = units_omitted + units.len().saturating_sub(NAMED_MAX) as u64;
        let names: Vec<_> = named.chain((others > 0).then(|| format!("{others} more"))).collect();
        output.note(format_args!("a new failure would undo this work of {execution_id}: {}", names.join(", ")));
    }
}
