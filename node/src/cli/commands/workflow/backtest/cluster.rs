//! A backtest over the executions of a cluster, page by page.

use orbit_actors::internal::BacktestReport;
use orbit_client::Call;
use orbit_wire::api as pb;
use serde::Deserialize;
use serde_json::{Value, json};
use workflow::document::{Compiled, Format};

use super::Backtest;
use crate::cli::Error;
use crate::cli::args::source;
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, counted};

/// The largest page that a node accepts.
const PAGE_MAX: u64 = 1_000;

#[derive(Deserialize)]
struct Page {
    unchanged: u64,
    changed: u64,
    untested: u64,
    groups: Vec<Group>,
    next_cursor: Option<String>,
}

#[derive(Deserialize)]
struct Group {
    kind: String,
    step: Option<String>,
    message: String,
    count: u64,
    examples: Vec<Example>,
}

#[derive(Deserialize)]
struct Example {
    execution_id: String,
    detail: Option<String>,
}

pub(super) async fn test(
    options: &Backtest,
    candidate: &Compiled,
    filter: &Value,
    output: &mut Output,
) -> Result<pb::BacktestWorkflowResponse, Error> {
    let client = options.remote.client()?;
    let format = if source::format(&options.file) == Some(Format::Json) { "json" } else { "yaml" };
    let mut request = json!({"source": candidate.source, "format": format, "filter": filter});
    let (mut report, mut progress, mut total) = (BacktestReport::new(&candidate.definition.name), Progress::new(), 0);
    while total < options.limit {
        request["limit"] = PAGE_MAX.min(options.limit - total).into();
        let call = Call::read_only_post(["v1", "backtests"]).json(&request);
        let Page { unchanged, changed, untested, groups, next_cursor } = client.send(&call).await?.read()?;
        let groups = groups.into_iter().map(group_message).collect();
        report.merge(pb::BacktestWorkflowResponse { unchanged, changed, untested, groups, ..Default::default() });
        total += unchanged + changed + untested;
        progress.update(&format!("tested {}", counted(total as usize, "execution")));
        let Some(cursor) = next_cursor else { return Ok(report.finish()) };
        request["cursor"] = cursor.into();
    }
    drop(progress);
    output.note(format_args!("stopped after {}; raise --limit to test more", counted(total as usize, "execution")));
    Ok(report.finish())
}

fn group_message(Group { kind, step, message, count, examples }: Group) -> pb::BacktestGroup {
    let example = |Example { execution_id, detail }| pb::BacktestExample { execution_id, detail };
    pb::BacktestGroup { kind, step, message, count, examples: examples.into_iter().map(example).collect() }
}
