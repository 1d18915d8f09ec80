//! Reads the change feed.

use std::time::Duration;

use orbit_wire::api::{ExecutionChange, ReadChangesRequest};

use super::execution::WAIT_MS;
use super::listing::at_least_one;
use super::{Client, Listing};
use crate::Error;

/// The filters and position of a read of the change feed. The default is all changes from now on.
///
/// An empty list of workflows, kinds or statuses fails the request with [`Error::Setup`].
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct ChangeOptions {
    request: ReadChangesRequest,
    mistake: Option<String>,
}

impl ChangeOptions {
    /// Continues after an earlier page, which may have had other filters.
    pub fn cursor(mut self, cursor: impl Into<Option<String>>) -> Self {
        self.request.cursor = cursor.into();
        self
    }

    /// Begins at the oldest change if there is no cursor.
    pub fn start_at_oldest(mut self) -> Self {
        self.request.start = Some("oldest".into());
        self
    }

    /// Sets the page size, up to 1,000. The default is 100.
    pub fn page_size(mut self, size: u32) -> Self {
        self.request.limit = Some(size);
        self
    }

    /// Matches any of the workflows. In a name, `*` stands for any characters.
    pub fn workflows(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.request.workflows = at_least_one("workflow", names, &mut self.mistake);
        self
    }

    /// Omits the workflows. In a name, `*` stands for any characters.
    pub fn exclude_workflows(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.request.exclude_workflows = names.into_iter().map(Into::into).collect();
        self
    }

    /// Matches any of the kinds. The default is all of them, or only `status` if statuses are given.
    pub fn kinds(mut self, kinds: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.request.kinds = at_least_one("kind", kinds, &mut self.mistake);
        self
    }

    /// Narrows the changes of the kind `status` to any of the statuses.
    pub fn statuses(mut self, statuses: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.request.statuses = at_least_one("status", statuses, &mut self.mistake);
        self
    }

    /// Matches changes after which the execution has a suspended step.
    pub fn attention(mut self) -> Self {
        self.request.attention = true;
        self
    }
}

/// A record of the change feed. It describes the execution after the change.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Change {
    /// Identifies the change. It is the same in every read.
    pub id: String,
    /// `status`, `attention`, `version`, `open_items` or `deleted`. Ignore an unknown kind.
    pub kind: String,
    /// Unix time of the change.
    pub time_ms: u64,
    /// Execution id.
    pub execution_id: String,
    /// Unix time of the first run's start. It tells executions with a reused id apart.
    pub created_at_ms: u64,
    /// Run, from 1.
    pub run: u32,
    /// The last event of the run that the change reflects.
    pub seq: u64,
    /// Workflow name.
    pub workflow: String,
    /// Workflow version.
    pub version: String,
    /// Status, except for the kinds `open_items` and `deleted`.
    pub status: Option<String>,
    /// True if the execution has a suspended step.
    pub attention: bool,
    /// Error code, after a failure or timeout.
    pub error_code: Option<String>,
    /// True if the workflow lists that code in `expected_failures`.
    pub expected_failure: bool,
    /// Number of open items, for the kind `open_items`.
    pub open_items: Option<u64>,
    /// Distinct kinds of those items.
    pub item_kinds: Vec<String>,
}

fn change(entry: ExecutionChange) -> Change {
    Change {
        id: entry.id,
        kind: entry.kind,
        time_ms: entry.time_ms,
        execution_id: entry.execution_id,
        created_at_ms: entry.created_at_ms,
        run: entry.run,
        seq: entry.seq,
        workflow: entry.workflow,
        version: entry.version,
        status: entry.status,
        attention: entry.attention,
        error_code: entry.error_code,
        expected_failure: entry.expected_failure,
        open_items: entry.open_items,
        item_kinds: entry.item_kinds,
    }
}

/// A page of the change feed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ChangePage {
    /// The changes. Those of one execution are in order.
    pub changes: Vec<Change>,
    /// The position after this page. Save it once the changes are processed, also if there are none.
    pub cursor: String,
    /// True if more changes may be ready.
    pub has_more: bool,
    /// The shards that could not be read. Their changes follow in later pages.
    pub unavailable_shards: Vec<u32>,
}

impl Client {
    /// One page of the change feed. With a cursor, it waits for a match, for `wait` but at most 10 s.
    ///
    /// It fails with the code `CURSOR_EXPIRED` if changes after the cursor are no longer kept.
    pub async fn read_changes(&self, options: ChangeOptions, wait: Duration) -> Result<ChangePage, Error> {
        let ChangeOptions { mut request, mistake } = options;
        if let Some(mistake) = mistake {
            return Err(Error::Setup(mistake));
        }
        // A retry without a cursor begins at a later "now", and would skip the changes during a wait.
        if request.cursor.is_some() {
            request.start = None;
            request.wait_ms = Some(u64::try_from(wait.as_millis()).map_or(WAIT_MS, |ms| ms.min(WAIT_MS)));
        }
        let page = rpc!(self, read_changes, request)?;
        let changes = page.changes.into_iter().map(change).collect();
        Ok(ChangePage {
            changes,
            cursor: page.cursor,
            has_more: page.has_more,
            unavailable_shards: page.unavailable_shards,
        })
    }

    /// The pages of [`read_changes`](Self::read_changes) without end, including empty ones, whose cursor has advanced.
    pub fn follow_changes(&self, options: ChangeOptions) -> Listing<ChangePage> {
        let client = self.clone();
        Listing::new(options, move |options| {
            let client = client.clone();
            async move {
                let page = client.read_changes(options.clone(), Duration::MAX).await?;
                let next = options.cursor(page.cursor.clone());
                Ok((vec![page], Some(next)))
            }
        })
    }
}
