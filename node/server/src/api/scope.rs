//! Limits a client to its workflows, and a worker identity to its tasks, sessions and task tokens.

use std::sync::atomic::Ordering;

use orbit_actors::api::{ExecutionState, Register, StoredWorkflow, TaskVersion};
use orbit_actors::internal::ExecutionQuery;
use orbit_wire::api as pb;
use workflow::document::Format;
use workflow::internal::compile_documents;
use workflow::internal::working::ACTIVATION_SUFFIX;

use super::Service;
use crate::auth::{self, Right, WorkerScope, token_digest};
use crate::error::{Code, Error, Result};

/// A list can be read while the definitions cannot, so it does not wait long for them.
const FILTER_CHECK_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(1);

impl Service {
    pub(super) fn sees_all_workflows(&self) -> bool {
        self.access().client().is_none_or(|client| client.workflows.is_all())
    }

    pub(super) fn sees(&self, workflow: &str) -> bool {
        self.access().client().is_none_or(|client| client.workflows.matches(workflow))
    }

    pub(super) fn check_workflow(&self, name: &str) -> Result<()> {
        if self.sees(name) { Ok(()) } else { Err(self.access().forbidden(format_args!("access the workflow {name}"))) }
    }

    /// The patterns of the workflows that the caller may access.
    pub(super) fn workflow_patterns(&self) -> Vec<String> {
        self.access().client().map_or_else(|| vec!["*".to_owned()], |client| client.workflows.0.clone())
    }

    /// The patterns of the ids and names that the caller may create. `None` allows all.
    pub(super) fn id_patterns(&self) -> Option<Vec<String>> {
        Some(self.access().client()?.ids.as_ref()?.0.clone())
    }

    /// Checks the name of a new schedule, limit or webhook.
    pub(super) fn check_new_name(&self, name: &str) -> Result<()> {
        match self.access().client().and_then(|client| client.ids.as_ref()) {
            Some(ids) if !ids.matches(name) => Err(self
                .access()
                .forbidden(format_args!("create {name:.200}; its ids must match {}", ids.0.join(", ")))),
            _ => Ok(()),
        }
    }

    /// Checks the id of a new execution. Any UUID is allowed, because the CLI and the SDKs generate them.
    pub(super) fn check_new_id(&self, id: &str) -> Result<()> {
        self.check_new_name(id).or_else(|error| id.parse::<uuid::fmt::Hyphenated>().map(drop).map_err(|_| error))
    }

    pub(crate) async fn check_execution(&self, id: &str) -> Result<()> {
        super::validate::known_id(id)?;
        if self.sees_all_workflows() || self.sees(&self.engine().workflow_of(id).await?) {
            if let Some(created_at_ms) = &self.access().read_created_at_ms {
                created_at_ms.store(self.engine().created_at_ms(id).await?, Ordering::Relaxed);
            }
            return Ok(());
        }
        Err(self.access().forbidden(format_args!("access the execution {id}")))
    }

    /// Checks that a batch's filter names only workflows that the caller may access. The restriction must be
    /// part of the filter, because the batch keeps running after the caller's request has ended.
    pub(super) fn check_batch_filter(&self, workflows: &[&String]) -> Result<()> {
        if self.sees_all_workflows() || !workflows.is_empty() && workflows.iter().all(|name| self.sees(name)) {
            return Ok(());
        }
        Err(self.access().forbidden("access a batch unless its filter names one of the caller's workflows"))
    }

    /// Checks that the caller may access these executions. Returns the workflows to which their batch is limited.
    pub(super) async fn check_batch_ids(&self, ids: &[String]) -> Result<Vec<String>> {
        ids.iter().try_for_each(|id| super::validate::known_id(id))?;
        let workflows = self.engine().workflows_of(ids.to_vec()).await?;
        if let Some((_, id)) = workflows.iter().find(|(name, _)| !self.sees(name)) {
            return Err(self.access().forbidden(format_args!("access the execution {id}")));
        }
        if workflows.is_empty() {
            // None of the executions exists. Use all of the caller's workflows, so that it can still read the batch.
            return Ok(self.visible_workflows().await?.unwrap_or_default());
        }
        Ok(workflows.into_keys().collect())
    }

    /// Validates a query, and limits it to the caller's workflows.
    pub(super) async fn scoped_query(&self, query: ExecutionQuery) -> Result<ExecutionQuery> {
        super::validate::filter(&query.filter)?;
        Ok(ExecutionQuery { workflows: self.visible_workflows().await?, ..query })
    }

    /// The warnings about a filter that has matched `found` executions. A failed check must not fail the request.
    pub(super) async fn filter_warnings(&self, query: &ExecutionQuery, found: u64) -> Vec<String> {
        let filter = &query.filter;
        let has_attributes = !filter.attributes.is_empty() || !query.conditions.comparisons.is_empty();
        let is_unmet = found == 0 && filter.cursor.is_none();
        let check = async {
            let needs_scope = has_attributes || is_unmet && query.named_workflows().next().is_some();
            let scoped = if needs_scope { &self.scoped_query(query.clone()).await? } else { query };
            let mut warnings = self.engine().misread_times(scoped).await?;
            if is_unmet {
                warnings.extend(self.engine().unmet_conditions(scoped).await?);
            }
            Ok::<_, crate::error::Error>(warnings)
        };
        tokio::time::timeout(FILTER_CHECK_TIME_MAX, Box::pin(check)).await.ok().and_then(Result::ok).unwrap_or_default()
    }

    /// The workflows that the caller's lists and counts may include. `None` means all workflows.
    pub(super) async fn visible_workflows(&self) -> Result<Option<Vec<String>>> {
        if self.sees_all_workflows() {
            return Ok(None);
        }
        let mut names = self.engine().workflow_names().await?;
        names.retain(|name| self.sees(name));
        Ok(Some(names))
    }

    /// Removes payloads, errors and attributes from the state that a command returns, unless the caller may read them.
    pub(super) fn redacted(&self, mut state: ExecutionState) -> ExecutionState {
        if !self.access().allows(Right::Read) {
            (state.input, state.output, state.error, state.units, state.internal_error) = Default::default();
            (state.summary.attributes, state.summary.error) = Default::default();
        }
        state
    }

    /// True if the caller may access the limits of a workflow. `None` stands for task limits, which apply to all
    /// workflows.
    pub(super) fn sees_limits_of(&self, workflow: Option<&str>) -> bool {
        workflow.map_or(self.sees_all_workflows(), |name| self.sees(name))
    }

    /// Removes the holders and waiters that the caller may not list.
    pub(super) fn redact_permits(&self, key: &mut pb::LimitKey) {
        for permits in [&mut key.holders, &mut key.waiters] {
            permits.retain(|permit| self.access().allows(Right::List) && self.sees(&permit.workflow));
        }
    }

    /// Redacts the usage of the task limits that these units wait for. A caller that may access only some workflows
    /// gets no usage at all, because even the counts include the work of other workflows.
    pub(super) fn redact_limit_waits<'a>(&self, units: impl IntoIterator<Item = &'a mut pb::UnitSummary>) {
        for wait in units.into_iter().filter_map(|unit| unit.wait.as_mut()?.limit.as_mut()) {
            match &mut wait.usage {
                Some(usage) if self.sees_all_workflows() => self.redact_permits(usage),
                usage => *usage = None,
            }
        }
    }

    /// If a workflow's source contains a document that the caller may not access, replaces the source with the
    /// workflow's normalized JSON. This can happen because a source holds all documents that were deployed together.
    pub(super) async fn with_visible_source(&self, mut stored: StoredWorkflow) -> StoredWorkflow {
        if !self.sees_all_workflows() {
            let source = stored.source.clone();
            let compile = move || compile_documents(&source, Format::Yaml).ok();
            let compiled = self.engine().compile_within_budget(stored.source.len(), compile).await.ok().flatten();
            if !compiled.is_some_and(|all| all.iter().all(|one| self.sees(&one.compiled.definition.name))) {
                stored.source.clone_from(&stored.normal_form);
            }
        }
        stored
    }

    pub(super) async fn check_documents(&self, source: &str, format: Format) -> Result<()> {
        let Some(client) = self.access().client() else { return Ok(()) };
        let source = source.to_owned();
        let compiled =
            self.engine().compile_within_budget(source.len(), move || compile_documents(&source, format)).await?;
        // Skip the check if the source does not compile: the engine will refuse it and list its errors.
        let checked = compiled.iter().flatten().try_for_each(|one| auth::deploy::check(client, one));
        checked.map_err(|what| self.access().forbidden(what))
    }

    /// Checks that the caller may register as this worker. If the caller has its own worker identity, the session gets
    /// an id that no other worker can have.
    pub(super) fn scoped_registration(&self, mut request: Register) -> Result<Register> {
        let Some(worker) = self.access().worker() else { return Ok(request) };
        if request.worker_id != worker.id {
            return Err(self.access().forbidden(format_args!("use a worker id other than {}", worker.id)));
        }
        check_work(worker, &request.runtime, &request.contracts).map_err(|what| self.access().forbidden(what))?;
        // End the session id with a hash of the worker id, so that any node can verify who owns the session.
        let suffix = format!("-{}", &token_digest(&worker.id)[..16]);
        let is_own = |id: &String| id.ends_with(&suffix) || self.check_session(id).is_ok();
        let session = request.worker_session_id.take().filter(is_own);
        request.worker_session_id = Some(session.unwrap_or_else(|| format!("{}{suffix}", uuid::Uuid::now_v7())));
        Ok(request)
    }

    pub(super) fn check_session(&self, id: &str) -> Result<()> {
        let Some(worker) = self.access().worker() else { return Ok(()) };
        match self.engine().registration(id)? {
            Some(session) if session.worker_id != worker.id => {
                Err(self.access().forbidden("use another worker's session"))
            }
            Some(session) if check_work(worker, &session.runtime, &session.contracts).is_ok() => Ok(()),
            // Make the worker register again: the session is unknown, or it has tasks or a runtime that the worker may
            // no longer use.
            _ => Err(Error::new(Code::UnknownSession, "this node does not know the session; register again")),
        }
    }

    /// Checks the session id sent with a task result, and returns the session that may receive new tasks in the
    /// response. An unknown session gives `None` instead of an error, so that the result is still accepted.
    pub(super) fn session_for_result(&self, session: Option<String>) -> Result<Option<String>> {
        let Some(id) = session else { return Ok(None) };
        super::validate::opaque("worker_session_id", &id)?;
        match self.check_session(&id) {
            Err(Error { code: Code::UnknownSession, .. }) => Ok(None),
            checked => checked.map(|()| Some(id)),
        }
    }

    pub(super) async fn check_task(&self, token: &str) -> Result<()> {
        super::validate::opaque("token", token)?;
        let Some(worker) = self.access().worker() else { return Ok(()) };
        match self.engine().worker_of(token).await? {
            Some(owner) if owner != worker.id => Err(self.access().forbidden("report on another worker's task")),
            _ => Ok(()),
        }
    }
}

fn check_work(worker: &WorkerScope, runtime: &str, contracts: &[TaskVersion]) -> Result<(), String> {
    if let Some(granted) = worker.runtime.as_ref().filter(|granted| *granted != runtime) {
        return Err(format!("use a runtime other than {granted}"));
    }
    let may_serve = |name: &str| worker.tasks.matches(name.strip_suffix(ACTIVATION_SUFFIX).unwrap_or(name));
    let foreign = contracts.iter().find(|contract| !may_serve(&contract.task_name));
    foreign.map_or(Ok(()), |contract| Err(format!("serve the task {}", contract.task_name)))
}
