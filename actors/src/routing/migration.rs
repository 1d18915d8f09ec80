//! Migrates an execution, and tries commands on a copy of its newest run.

use orbit_raft::Environment;
use orbit_raft::internal::block_in_place;
use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::RunRecord;
use workflow::command::{Command, Run};
use workflow::internal::{Effect, MigrationFinding, Preview, preview};

use super::ShardClient;
use super::query::definition_missing;
use crate::error::{Code, Error, Result};
use crate::execution::migrate::add_findings;
use crate::execution::request::Migrate;
use crate::execution::{Request, Response};
use crate::failure::{of_refusal, of_storage, unexpected_response};
use crate::format;
use crate::peer::LeaderQuery;
use crate::storage::rows::RowSubset;
use crate::storage::{annotations, read, table};

impl<E: Environment> ShardClient<E> {
    /// Migrates an execution. A refusal is a response with obstacles.
    pub(crate) async fn migrate(&self, id: &str, request: Migrate) -> Result<pb::MigrateExecutionResponse> {
        self.require_format(format::MIGRATIONS)?;
        match self.request(id, Request::Migrate(Box::new(request))).await? {
            Response::Migrated(response) => Ok(*response),
            _ => Err(unexpected_response()),
        }
    }

    /// The response that [`migrate`](Self::migrate) would give now, with its effects.
    pub(crate) async fn check_migration(&self, id: &str, request: &Migrate) -> Result<pb::MigrateExecutionResponse> {
        Ok(self.preview_migration(id, request).await?.0)
    }

    pub(crate) async fn preview_migration(
        &self,
        id: &str,
        request: &Migrate,
    ) -> Result<(pb::MigrateExecutionResponse, Preview)> {
        let check = |run: Run, record: &RunRecord| {
            let mut response = request.precheck(&run, record.annotations.len(), record.next_version.as_deref());
            if request.at_next_run || !response.obstacles.is_empty() {
                return Ok((response, Preview::default()));
            }
            let previewed = preview(run, self.now_ms(), request.command()?);
            let (mut check, mut preview) = previewed.map_err(|refusal| of_refusal(&refusal))?;
            let warnings = check.warnings.clone().into_iter().map(|MigrationFinding { step, message }| Effect {
                kind: "warning",
                step,
                count: 1,
                message: format!("warning: {message}"),
            });
            // The report on many executions has only their warnings, and must not hide that they would fail.
            let harmful = preview.effects.iter().filter(|effect| ["fail", "suspend", "end"].contains(&effect.kind));
            check.warnings.extend(harmful.map(|effect| MigrationFinding {
                step: effect.step.clone(),
                message: format!("the migration {}", effect.message),
            }));
            add_findings(&mut response, &check);
            response.effects = preview.effects.iter().map(public_effect).collect();
            preview.effects.extend(warnings);
            Ok((response, preview))
        };
        self.with_copy(id, check).await
    }

    pub(crate) async fn preview(&self, id: &str, command: impl Command) -> Result<Preview> {
        let run = |run, _: &RunRecord| match preview(run, self.now_ms(), command) {
            Ok((_, preview)) => Ok(preview),
            Err(refusal) => Err(of_refusal(&refusal)),
        };
        self.with_copy(id, run).await
    }

    /// The record of a run, by default the newest.
    pub(crate) async fn run_record(&self, id: &str, run: Option<u32>) -> Result<RunRecord> {
        self.read(|group| group.read(|reader| Ok(record_of(reader, id, run)?.1))).await
    }

    /// Passes a private copy of the newest run to `use_run`. All its rows come from one snapshot.
    pub(crate) async fn with_copy<T>(&self, id: &str, use_run: impl FnOnce(Run, &RunRecord) -> Result<T>) -> Result<T> {
        let leader = self.router.peers.read_index(self.group(), Some(LeaderQuery::SetAsideReason(id))).await?;
        let local = || self.local.context.set_aside.reason(id).map(|reason| reason.error().message);
        // The rules of such an execution could hang or kill this node too.
        if let Some(reason) = leader.set_aside_reason.or_else(local) {
            return Err(Error::new(Code::Internal, reason));
        }
        let load = |reader: &Reader<'_>| {
            let (number, record) = record_of(reader, id, None)?;
            if reader.get(&table::unfinished(id, number)).map_err(of_storage)?.is_some() {
                return Err(Error::new(Code::Overloaded, "the execution is in a long decision; retry the request"));
            }
            Ok((record, RowSubset::whole_state(reader, id, number).map_err(of_storage)?))
        };
        let work = || {
            let (record, rows) = self.group().read(load)?;
            let definition = self.router.definitions.by_hash(&record.definition_hash)?;
            let definition = definition.ok_or_else(|| definition_missing(&record.workflow, &record.version))?;
            let run = Run::asleep(definition, id, &rows, false).map_err(of_storage)?;
            let run = run.ok_or_else(|| of_storage("the head of the run is missing"))?;
            let run = run.with_key_seed(record.key_seed).with_revised_steps(annotations::revised_steps(&record));
            let result = use_run(run, &record);
            rows.failure().map_or(result, |failure| Err(of_storage(failure)))
        };
        self.read_local(|| block_in_place(work)).await
    }
}

fn record_of(reader: &Reader<'_>, id: &str, run: Option<u32>) -> Result<(u32, RunRecord)> {
    let missing = || read::not_found(id, run);
    let newest = reader.position(id.as_bytes()).map_err(of_storage)?.ok_or_else(missing)?.run;
    let number = run.unwrap_or(newest);
    let row = reader.get(&table::run(id, number)).map_err(of_storage)?.ok_or_else(missing)?;
    Ok((number, table::decode("runs", &row).map_err(of_storage)?))
}

pub(crate) fn public_effect(effect: &Effect) -> pb::Effect {
    let Effect { kind, step, count, message } = effect.clone();
    let message = if count > 1 { format!("{message} ({count} units)") } else { message };
    pb::Effect { kind: kind.to_owned(), step, count, message }
}
