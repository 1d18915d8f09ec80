//! Pages of the runs of an execution.

use serde::Serialize;

use super::RunSummary;

/// Consecutive runs of an execution, oldest first.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct RunPage {
    /// The runs.
    pub runs: Vec<RunSummary>,
    /// The first run of the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u32>,
}

impl RunPage {
    /// Runs read for one page. The response size limit ends a page before this does.
    pub const RUNS_MAX: usize = 50_000;
}
