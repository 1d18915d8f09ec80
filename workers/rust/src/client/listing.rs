//! Lists and counts executions.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::stream::{self, BoxStream, Stream, StreamExt, TryStreamExt};
use orbit_wire::api::{self, CountExecutionsRequest, ExecutionFilter, ListExecutionsRequest};
use serde_json::Value;

use super::Client;
use crate::Error;

/// Selects the executions that match every condition. The default selects all.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Filter {
    fields: ExecutionFilter,
    statuses: Vec<String>,
    page_size: Option<u32>,
    /// An invalid condition, which fails the request.
    mistake: Option<String>,
}

impl Filter {
    /// Matches a status, such as `RUNNING`. Repeat it to match any of several.
    pub fn status(mut self, status: impl Into<String>) -> Self {
        self.statuses.push(status.into());
        // Also set the single `status` field, because older nodes do not read the list.
        self.fields.status = self.statuses.first().filter(|_| self.statuses.len() == 1).cloned();
        self
    }

    /// Matches a workflow name.
    pub fn workflow(mut self, workflow: impl Into<String>) -> Self {
        self.fields.workflow = Some(workflow.into());
        self
    }

    /// Matches any of the workflows. An empty list fails the request with [`Error::Setup`].
    pub fn workflows(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let names = at_least_one("workflow", names, &mut self.mistake);
        if let Some(name) = names.iter().find(|name| name.is_empty() || name.contains(',')) {
            self.mistake = Some(format!("a workflow name cannot be empty or have a comma: {name:?}"));
        }
        // An older node refuses a key with `$`, whereas it would ignore a new field.
        self.attribute("$workflows", names.join(","))
    }

    /// Matches a workflow version.
    pub fn version(mut self, version: impl Into<String>) -> Self {
        self.fields.version = Some(version.into());
        self
    }

    /// Matches executions that a schedule started.
    pub fn schedule(mut self, id: impl Into<String>) -> Self {
        self.fields.schedule = Some(id.into());
        self
    }

    /// Matches executions created at or after this Unix time.
    pub fn since_ms(mut self, time: u64) -> Self {
        self.fields.since_ms = Some(time);
        self
    }

    /// Matches executions created before this Unix time.
    pub fn until_ms(mut self, time: u64) -> Self {
        self.fields.until_ms = Some(time);
        self
    }

    /// Matches executions with suspended units.
    pub fn attention(mut self) -> Self {
        self.fields.attention = true;
        self
    }

    /// Matches a kind of problem, such as `no_worker`, or with `stuck` any that blocks an unfinished execution.
    pub fn problem(mut self, kind: impl Into<String>) -> Self {
        self.fields.problem = Some(kind.into());
        self
    }

    /// Matches executions that failed with this code, or that have a suspended or retrying step with it.
    pub fn error_code(mut self, code: impl Into<String>) -> Self {
        self.fields.error_code = Some(code.into());
        self
    }

    /// Matches the children of an execution.
    pub fn parent(mut self, id: impl Into<String>) -> Self {
        self.fields.parent = Some(id.into());
        self
    }

    /// Matches executions whose id starts with this text.
    pub fn id_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.fields.id_prefix = Some(prefix.into());
        self
    }

    /// Matches executions that are at this step, as `orbit steps` names it.
    pub fn step(self, name: impl Into<String>) -> Self {
        self.attribute("$step", name.into())
    }

    /// Matches executions that ended at or after this Unix time.
    pub fn finished_since_ms(self, time: u64) -> Self {
        self.attribute("$finished_since", time)
    }

    /// Matches executions that ended before this Unix time.
    pub fn finished_until_ms(self, time: u64) -> Self {
        self.attribute("$finished_until", time)
    }

    /// Matches any of these values of an attribute. An empty list fails the request with [`Error::Setup`].
    pub fn attribute_in(mut self, name: &str, values: impl IntoIterator<Item = impl fmt::Display>) -> Self {
        let texts = values.into_iter().map(|value| value.to_string());
        let texts = at_least_one(&format!("value of {name}"), texts, &mut self.mistake);
        self.attribute(format!("{name}.in"), Value::from(texts))
    }

    /// Matches the value of a searchable attribute. A name such as `amount.gt` compares, and `*` stands for any.
    pub fn attribute(mut self, name: impl Into<String>, value: impl fmt::Display) -> Self {
        self.fields.attributes.insert(name.into(), value.to_string());
        self
    }

    /// Sets the number of executions per request of a list, up to 1,000. The default is 50.
    pub fn page_size(self, size: u32) -> Self {
        Self { page_size: Some(size), ..self }
    }

    fn into_parts(self) -> Result<(ExecutionFilter, Vec<String>), Error> {
        let statuses = if self.fields.status.is_some() { Vec::new() } else { self.statuses };
        self.mistake.map_or(Ok((self.fields, statuses)), |mistake| Err(Error::Setup(mistake)))
    }
}

/// Collects the values of a condition. An empty list is a mistake, because a node would take it for no filter.
pub(super) fn at_least_one(
    subject: &str,
    values: impl IntoIterator<Item = impl Into<String>>,
    mistake: &mut Option<String>,
) -> Vec<String> {
    let values: Vec<String> = values.into_iter().map(Into::into).collect();
    if values.is_empty() {
        *mistake = Some(format!("give at least one {subject}"));
    }
    values
}

/// An execution in a list.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Summary {
    /// Execution id.
    pub id: String,
    /// Latest run, from 1.
    pub run: u32,
    /// Workflow name.
    pub workflow: String,
    /// Workflow version.
    pub version: String,
    /// Status, such as `RUNNING`.
    pub status: String,
    /// Number of suspended units.
    pub attention: u64,
    /// Unix time of the start.
    pub created_at_ms: u64,
    /// Unix time of the last change.
    pub updated_at_ms: u64,
    /// Unix time of the end.
    pub finished_at_ms: Option<u64>,
    /// Searchable attributes.
    pub attributes: Value,
    /// Error code, after a failure.
    pub error_code: Option<String>,
    /// Error message, after a failure.
    pub error_message: Option<String>,
}

fn summary(entry: api::ExecutionSummary) -> Summary {
    let (error_code, error_message) = entry.error.map(|error| (error.code, error.message)).unzip();
    Summary {
        id: entry.execution_id,
        run: entry.run,
        workflow: entry.workflow,
        version: entry.version,
        status: entry.status,
        attention: entry.attention,
        created_at_ms: entry.created_at_ms,
        updated_at_ms: entry.updated_at_ms,
        finished_at_ms: entry.finished_at_ms,
        attributes: serde_json::from_slice(&entry.attributes).unwrap_or_default(),
        error_code,
        error_message,
    }
}

/// The result of [`Client::count`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Count {
    /// Number of matching executions.
    pub count: u64,
    /// True if the node stopped counting early, so that `count` is a lower bound.
    pub at_least: bool,
}

/// A [`Stream`] of items that fetches each page when it is needed. It ends after an error.
#[must_use = "a listing sends no request until it is read"]
pub struct Listing<T>(BoxStream<'static, Result<T, Error>>);

impl<T: Send + 'static> Listing<T> {
    /// `fetch` returns the items of a page and the request for the next.
    pub(super) fn new<Q: Send + 'static, F>(first: Q, fetch: impl Fn(Q) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<(Vec<T>, Option<Q>), Error>> + Send + 'static,
    {
        let pages = stream::try_unfold(Some(first), move |request| {
            let page = futures::future::OptionFuture::from(request.map(&fetch));
            async { page.await.transpose() }
        });
        Self(pages.map_ok(|items| stream::iter(items).map(Ok)).try_flatten().fuse().boxed())
    }

    /// The next item, or `None` at the end.
    pub async fn try_next(&mut self) -> Result<Option<T>, Error> {
        self.0.try_next().await
    }

    /// All remaining items.
    pub async fn into_vec(self) -> Result<Vec<T>, Error> {
        self.0.try_collect().await
    }
}

impl<T> Stream for Listing<T> {
    type Item = Result<T, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_next_unpin(context)
    }
}

impl<T> fmt::Debug for Listing<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Listing").finish_non_exhaustive()
    }
}

impl Client {
    /// The matching executions, newest first.
    pub fn list(&self, filter: Filter) -> Listing<Summary> {
        let (client, limit) = (self.clone(), filter.page_size);
        let (fields, statuses) = match filter.into_parts() {
            Ok(parts) => parts,
            Err(error) => return Listing(stream::iter([Err(error)]).boxed()),
        };
        let ExecutionFilter { status, workflow, version, since_ms, until_ms, attention, attributes, schedule, .. } =
            fields;
        let first = ListExecutionsRequest {
            status,
            workflow,
            version,
            since_ms,
            until_ms,
            attention,
            attributes,
            statuses,
            schedule,
            problem: fields.problem,
            error_code: fields.error_code,
            parent: fields.parent,
            id_prefix: fields.id_prefix,
            limit,
            ..Default::default()
        };
        Listing::new(first, move |request| {
            let client = client.clone();
            async move {
                let page = rpc!(client, list_executions, request.clone())?;
                warn_about_filter(&page.warnings);
                let next = page.next_cursor.map(|cursor| ListExecutionsRequest { cursor: Some(cursor), ..request });
                Ok((page.executions.into_iter().map(summary).collect(), next))
            }
        })
    }

    /// The number of matching executions.
    pub async fn count(&self, filter: Filter) -> Result<Count, Error> {
        let (filter, statuses) = filter.into_parts()?;
        let request = CountExecutionsRequest { filter: Some(filter), statuses, ..Default::default() };
        let reply = rpc!(self, count_executions, request)?;
        warn_about_filter(&reply.warnings);
        Ok(Count { count: reply.count, at_least: reply.at_least })
    }
}

fn warn_about_filter(warnings: &[String]) {
    for warning in warnings {
        tracing::warn!("filter: {warning}");
    }
}
