//! Migrates an execution, and tries commands on a copy of its newest run. `rerun` and `backtest` try other
//! definitions on it.

use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use workflow::command::{Cancel, SendSignal};
use workflow::internal::ledger::LedgerFold;
use workflow::internal::working::Recorded;
use workflow::internal::working::{
    CommandError, LoadedDefinition, RedriveOptions, Run, RunCommand, preview_cancel, preview_extended,
};
use workflow::internal::{Effect, MigrationFinding, Preview, StopFlag};
use workflow::state::Execution;
use workflow::value::Payload;

use crate::api::Redrive;
use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::execution::migrate::add_findings;
use crate::execution::request::{Migrate, redrive_command};
use crate::execution::{Request, Response};
use crate::failure::{of_command, of_storage, unexpected_response};
use crate::format;
use crate::queries::workflow_query::definition_missing;
use crate::routing::wire::DefinitionLookup;
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::ledger;
use crate::storage::rows::RowSubset;
use crate::storage::{annotations, read, table};
use crate::wire_format::Proto;

mod backtest;
mod consent;
mod forecast;
mod held_children;
mod repeats;
mod rerun;

pub(crate) use backtest::Candidate;
pub(crate) use repeats::OTHERS_MAX;
pub use repeats::RecoveryReport;
pub(crate) use rerun::{PlanRerun, ReadParentUnit, RerunContext, RerunSource};

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<GetRunRecord>();
    reads.add::<CheckMigration>();
    reads.add::<PreviewMigration>();
    reads.add::<PreviewCommand>();
    reads.add::<PlanRerun>();
    reads.add::<ReadParentUnit>();
    reads.add::<repeats::FindRepeats>();
    reads.add::<held_children::ReadOpenWork>();
    reads.add::<backtest::Backtest>();
}

impl ShardClient {
    /// Migrates an execution. A refusal is a response with obstacles.
    pub(crate) async fn migrate(&self, id: &str, request: Migrate) -> Result<pb::MigrateExecutionResponse> {
        self.require_format(if request.update_queued_tasks { format::SAFE_RECOVERY } else { format::MIGRATIONS })?;
        match self.request(id, Request::Migrate(Box::new(request))).await? {
            Response::Migrated(response) => Ok(*response),
            _ => Err(unexpected_response()),
        }
    }

    /// The response that [`migrate`](Self::migrate) would give now, with its effects.
    pub(crate) async fn check_migration(&self, id: &str, request: &Migrate) -> Result<pb::MigrateExecutionResponse> {
        Ok(self.read(CheckMigration::new(id, request)).await?.0)
    }

    /// Says what a migration with its redrive would do. The inner error is the refusal of the migration.
    pub(crate) async fn preview_migration(
        &self,
        id: &str,
        request: &Migrate,
    ) -> Result<Result<pb::PreviewCommandResponse, pb::MigrateExecutionResponse>> {
        let outcome = self.read(PreviewMigration(CheckMigration::new(id, request))).await?;
        Ok(outcome.map(|preview| preview.0).map_err(|refusal| refusal.0))
    }

    pub(crate) async fn preview(&self, id: &str, action: PreviewAction) -> Result<pb::PreviewCommandResponse> {
        Ok(self.read(PreviewCommand { id: id.into(), action }).await?.0)
    }

    /// The record of a run, by default the newest.
    pub(crate) async fn run_record(&self, id: &str, run: Option<u32>) -> Result<RunRecord> {
        Ok(self.read(GetRunRecord { id: id.into(), run }).await?.0)
    }
}

#[derive(Serialize, Deserialize)]
struct GetRunRecord {
    id: String,
    run: Option<u32>,
}

impl ShardRead for GetRunRecord {
    const NAME: &'static str = "execution.run_record";
    type Output = Proto<RunRecord>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        replica.read(|group| group.read(|reader| Ok(Proto(record_of(reader, &self.id, self.run)?.1)))).await
    }
}

#[derive(Serialize, Deserialize)]
struct CheckMigration {
    id: String,
    definition_hash: String,
    at_next_run: bool,
    drop_compensations: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    update_queued_tasks: bool,
    redrive: Option<Redrive>,
    #[serde(default, skip_serializing_if = "RedriveOptions::is_empty")]
    options: RedriveOptions,
}

impl CheckMigration {
    fn new(id: &str, request: &Migrate) -> Self {
        let Migrate { definition, at_next_run, drop_compensations, update_queued_tasks, redrive, .. } = request.clone();
        let (definition_hash, options) = (definition.hash.clone(), request.options.clone());
        Self { id: id.into(), definition_hash, at_next_run, drop_compensations, update_queued_tasks, redrive, options }
    }

    async fn check(&self, replica: &LocalReplica) -> Result<(pb::MigrateExecutionResponse, Preview)> {
        let Self { at_next_run, drop_compensations, update_queued_tasks, .. } = *self;
        let definition = target_definition(replica, &self.definition_hash).await?;
        let (redrive, options) = (self.redrive.clone(), self.options.clone());
        let request = Migrate {
            at_next_run,
            drop_compensations,
            update_queued_tasks,
            redrive,
            options,
            ..Migrate::to(definition)
        };
        let context = Arc::clone(&replica.local.context);
        let check = move |mut run: Run, record: &RunRecord, now_ms, stop: &StopFlag| {
            let (annotations, next_version) = (record.annotations.len(), record.next_version.as_deref());
            let mut response = stop.scope(|| request.precheck(&context, &run, annotations, next_version));
            if request.at_next_run || !response.obstacles.is_empty() {
                return Ok((response, Preview::default()));
            }
            let command = request.command()?;
            run.lend_history(history_for(&context, &run, &request.options)?);
            let previewed = stop.scope(|| preview(&context, run, now_ms, command));
            if stop.is_set() {
                let message = "checking the migration takes too long; simplify the expressions of the target version";
                return Err(Error::new(Code::InvalidRequest, message));
            }
            let (mut check, mut preview) = previewed.map_err(of_command)?;
            let warnings = check.warnings.clone().into_iter().map(|MigrationFinding { step, message }| Effect {
                kind: "warning",
                step,
                count: 1,
                message: format!("warning: {message}"),
            });
            // Report harmful effects as warnings too. The report on many executions shows only warnings, and must not
            // hide that an execution would fail.
            let effects = preview.effects.iter().enumerate();
            let harmful = effects.filter(|(_, effect)| ["fail", "suspend", "end"].contains(&effect.kind));
            check.warnings.extend(harmful.map(|(position, effect)| {
                let is_later = preview.resumed_from.is_some_and(|resumed| resumed < position);
                let cause = if is_later { "a resume then" } else { "the migration" };
                MigrationFinding { step: effect.step.clone(), message: format!("{cause} {}", effect.message) }
            }));
            add_findings(&mut response, &check);
            response.effects = preview.effects.iter().map(public_effect).collect();
            preview.effects.extend(warnings);
            Ok((response, preview))
        };
        run_trial(replica, &self.id, check).await
    }
}

impl ShardRead for CheckMigration {
    const NAME: &'static str = "execution.check_migration";
    const IS_CANCELLABLE: bool = true;
    type Output = Proto<pb::MigrateExecutionResponse>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        Ok(Proto(self.check(replica).await?.0))
    }
}

#[derive(Serialize, Deserialize)]
struct PreviewMigration(CheckMigration);

impl ShardRead for PreviewMigration {
    const NAME: &'static str = "execution.preview_migration";
    const IS_CANCELLABLE: bool = true;
    type Output = Result<Proto<pb::PreviewCommandResponse>, Proto<pb::MigrateExecutionResponse>>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        Ok(match self.0.check(replica).await? {
            (response, preview) if response.obstacles.is_empty() => Ok(Proto(public_preview(&self.0.id, preview))),
            (refusal, _) => Err(Proto(refusal)),
        })
    }
}

#[derive(Serialize, Deserialize)]
struct PreviewCommand {
    id: String,
    action: PreviewAction,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum PreviewAction {
    Cancel { force: bool },
    Signal { name: String, payload: Payload },
    Redrive(Redrive),
}

impl ShardRead for PreviewCommand {
    const NAME: &'static str = "execution.preview";
    const IS_CANCELLABLE: bool = true;
    type Output = Proto<pb::PreviewCommandResponse>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let id = &self.id;
        let preview = match self.action.clone() {
            PreviewAction::Cancel { force } => try_cancel(replica, id, force).await,
            PreviewAction::Signal { name, payload } => {
                try_command(replica, id, SendSignal { name, payload, dedup_id: None }).await
            }
            PreviewAction::Redrive(redrive) => try_command(replica, id, redrive_command(&redrive)?).await,
        };
        Ok(Proto(public_preview(id, preview?)))
    }
}

async fn try_command(replica: &LocalReplica, id: &str, command: impl RunCommand + Send + 'static) -> Result<Preview> {
    let context = Arc::clone(&replica.local.context);
    let trial = move |run, _: &RunRecord, now_ms, stop: &StopFlag| {
        Ok(stop.scope(|| preview(&context, run, now_ms, command)).map_err(of_command)?.1)
    };
    run_trial(replica, id, trial).await
}

/// The preview of a forced cancel begins with what an ordinary one would have compensated.
async fn try_cancel(replica: &LocalReplica, id: &str, force: bool) -> Result<Preview> {
    let trial =
        |run, _: &RunRecord, now_ms, stop: &StopFlag| stop.scope(|| preview_cancel(run, now_ms)).map_err(of_command);
    let ordinary = run_trial(replica, id, trial).await?;
    if !force {
        return Ok(ordinary);
    }
    let forced = try_command(replica, id, Cancel { reason: String::new(), force }).await?;
    let effects = [ordinary.abandoned, forced.effects].concat();
    Ok(Preview { effects, truncated: ordinary.truncated || forced.truncated, ..forced })
}

fn preview<C: RunCommand>(
    context: &Context,
    run: Run,
    now_ms: u64,
    command: C,
) -> Result<(C::Answer, Preview), CommandError> {
    let extension_ms = context.pause.extension_ms(run.state().head.created_at_ms);
    preview_extended(run, now_ms, extension_ms, command)
}

/// A definition that the calling node has resolved. It may have been deployed too recently for this node to have it.
async fn target_definition(replica: &LocalReplica, hash: &str) -> Result<Arc<LoadedDefinition>> {
    let definitions = &replica.router.definitions;
    if let Some(definition) = definitions.by_hash(hash)? {
        return Ok(definition);
    }
    definitions.catch_up().await?;
    definitions.find(hash)
}

/// Passes a copy of the newest run and the current time to `trial`, within the budget for trials.
async fn run_trial<T: Send + 'static>(
    replica: &LocalReplica,
    id: &str,
    trial: impl FnOnce(Run, &RunRecord, u64, &StopFlag) -> Result<T> + Send + 'static,
) -> Result<T> {
    prepare_copy(replica, id).await?;
    let (context, id) = (Arc::clone(&replica.local.context), id.to_owned());
    let job =
        move |stop: &StopFlag| with_copy(&context, &id, |run, record| trial(run, record, context.group.now_ms(), stop));
    replica.router.budgets.trials.run(job).await
}

/// Brings the replica up to date. Refuses an execution that is set aside, because running its rules could hang or kill
/// this node too.
async fn prepare_copy(replica: &LocalReplica, id: &str) -> Result<()> {
    replica.catch_up_on(id).await?.map_or(Ok(()), |reason| Err(Error::new(Code::Internal, reason)))
}

/// Passes a private copy of the newest run to `use_run`. All its rows come from one snapshot. It blocks.
fn with_copy<T>(context: &Context, id: &str, use_run: impl FnOnce(Run, &RunRecord) -> Result<T>) -> Result<T> {
    let load = |reader: &Reader<'_>| {
        let (number, record) = record_of(reader, id, None)?;
        if reader.get(&table::unfinished(id, number)).map_err(of_storage)?.is_some() {
            return Err(Error::new(Code::Overloaded, "the execution is in a long decision; retry the request"));
        }
        Ok((record, RowSubset::whole_state(reader, id, number).map_err(of_storage)?))
    };
    let (record, rows) = context.group.read(load)?;
    let definition = context.definitions.by_hash(&record.definition_hash)?;
    let definition = definition.ok_or_else(|| definition_missing(&record.workflow, &record.version))?;
    let run = Run::asleep(definition, id, &rows, false).map_err(of_storage)?;
    let run = run.ok_or_else(|| of_storage("the head of the run is missing"))?;
    let mut run = annotations::restore(run, &record);
    run.set_continues_children(format::continues_children(context.formats.current()));
    run.set_keeps_ledger(context.formats.current() >= format::LEDGER);
    let now_ms = context.group.now_ms();
    run.set_repeat_time(context.pause.repeat_time_ms(&run.state().head, run.key_seed().is_some(), now_ms));
    let result = use_run(run, &record);
    rows.failure().map_or(result, |failure| Err(of_storage(failure)))
}

/// The history of a copy, if the options correct its input. A history only grows, so it needs no common snapshot.
fn history_for(context: &Context, run: &Run, options: &RedriveOptions) -> Result<Vec<Recorded>> {
    let head = &run.state().head;
    let last_seq = if options.input.is_some() { head.seq } else { 0 };
    context.group.read(|reader| read::history::events(reader, (run.execution_id(), head.run), 1..=last_seq))
}

fn fold_of(context: &Context, run: &Run) -> Result<LedgerFold> {
    let head = &run.state().head;
    context.group.read(|reader| ledger::fold(reader, (run.execution_id(), head.run), head.seq, &mut |_| {}))
}

fn record_of(reader: &Reader<'_>, id: &str, run: Option<u32>) -> Result<(u32, RunRecord)> {
    let missing = || read::not_found(id, run);
    let newest = reader.position(id.as_bytes()).map_err(of_storage)?.ok_or_else(missing)?.run;
    let number = run.unwrap_or(newest);
    let row = reader.get(&table::run(id, number)).map_err(of_storage)?.ok_or_else(missing)?;
    Ok((number, table::decode("runs", &row).map_err(of_storage)?))
}

fn public_preview(id: &str, preview: Preview) -> pb::PreviewCommandResponse {
    let state = Execution { head: preview.head, ..Execution::default() };
    pb::PreviewCommandResponse {
        execution_id: id.to_owned(),
        run: state.head.run,
        status: read::state::status_name(read::status(&state.into())).to_owned(),
        effects: preview.effects.iter().map(public_effect).collect(),
        events: preview.events.iter().map(|recorded| recorded.to_json().into()).collect(),
        event_count: preview.event_count,
        truncated: preview.truncated,
        ..Default::default()
    }
}

fn public_effect(effect: &Effect) -> pb::Effect {
    let Effect { kind, step, count, message } = effect.clone();
    let message = if count > 1 { format!("{message} ({count} units)") } else { message };
    pb::Effect { kind: kind.to_owned(), step, count, message }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<GetRunRecord>("execution.run_record", r#"{"id": "x", "run": 1}"#, r#""0x""#);
        let migration =
            r#"{"id": "x", "definition_hash": "h", "at_next_run": true, "drop_compensations": true, "redrive": null}"#;
        assert_wire_form::<CheckMigration>("execution.check_migration", migration, r#""0x""#);
        assert_wire_form::<PreviewMigration>("execution.preview_migration", migration, r#"{"Err": "0x"}"#);
        for action in [
            r#"{"Cancel": {"force": true}}"#,
            r#"{"Signal": {"name": "s", "payload": "{}"}}"#,
            r#"{"Redrive": {"execution_id": "x", "steps": [], "action": "resolve", "output": "null"}}"#,
        ] {
            let request = format!(r#"{{"id": "x", "action": {action}}}"#);
            assert_wire_form::<PreviewCommand>("execution.preview", &request, r#""0x""#);
        }
        assert_wire_form::<PlanRerun>(
            "execution.plan_rerun",
            r#"{"id": "x", "new_id": "y", "definition_hash": "h", "from_step": "b"}"#,
            r#"{"run": 1, "input": "{}", "fairness_key": "k", "priority": 1, "events": [[1, "0x0108011a00"]],
                "kept_steps": ["a"], "repeated_steps": ["b"]}"#,
        );
        assert_wire_form::<backtest::Backtest>(
            "execution.backtest",
            r#"{"id": "x", "normal_form": "{}"}"#,
            r#"[{"kind": "skip", "step": "a", "message": "m", "detail": "d"}]"#,
        );
    }
}
