//! Applies the action of a batch to one chunk of executions.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use orbit_wire::api as pb;
use orbit_wire::engine::batch_record::Action;
use orbit_wire::engine::{BatchError, BatchMigrate, BatchRecord, BatchRerun};
use workflow::command;
use workflow::value::Payload;

use crate::api::Redrive;
use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::execution::request::{Migrate, Signal, redrive_command};
use crate::failure::{describe_refused_migration, of_storage, superseded};
use crate::format;
use crate::routing::deletion_audit::DeletionCause;
use crate::routing::{Router, ShardClient};
use crate::storage::read;

/// Maximum concurrent actions per batch.
const CONCURRENT_ACTIONS: usize = 8;
/// Delay before the first retry. It doubles after each failed attempt.
pub(super) const INITIAL_BACKOFF: Duration = Duration::from_millis(200);
/// Maximum attempts per action.
const TRIES: u32 = 6;
/// The API's code for a refused migration. [`Code`] is released API, so no variant can be added to it.
const NOT_MIGRATABLE: &str = "NOT_MIGRATABLE";

/// An action that is ready to be sent to executions.
enum Command {
    Request(Request),
    /// A deletion with the descendants, whose workflows must match one of these patterns.
    DeleteFamily(Vec<String>),
    Redrive(Redrive),
    Migrate(Migrate),
    RetryNow,
    Rerun {
        rerun: BatchRerun,
    },
}

/// The warnings about an applied action, or the response that refuses a migration.
type Outcome = Result<Vec<String>, pb::MigrateExecutionResponse>;

#[derive(Default)]
pub(super) struct ChunkResult {
    pub(super) done: u64,
    pub(super) errors: Vec<BatchError>,
    /// One per execution whose redrive has warnings.
    pub(super) warnings: Vec<String>,
}

/// Applies the action to the stored chunk. `again` is true if a previous leader may have applied a part of it.
pub(super) async fn apply_chunk(
    router: &Arc<Router>,
    batch: &str,
    record: &BatchRecord,
    again: bool,
    epoch: u64,
) -> Result<ChunkResult> {
    let fault =
        |execution_id, error: Error| BatchError { execution_id, code: error.code.to_string(), message: error.message };
    let command = &match command(router, batch, record.action.as_ref()).await {
        Ok(command) => command,
        Err(error) if is_transient(&error) => return Err(error),
        Err(error) => {
            let errors = record.under_way.iter().map(|id| fault(id.clone(), error.clone())).collect();
            return Ok(ChunkResult { errors, ..ChunkResult::default() });
        }
    };
    let workflows = record.filter.is_none().then_some(&record.workflows[..]);
    let acts = record.under_way.iter().cloned().map(|id: String| async move {
        let _share = router.budgets.background.acquire(1).await;
        let outcome = apply_with_retries(router, command, &id, workflows, again, epoch).await;
        (id, outcome)
    });
    let outcomes = futures::stream::iter(acts).buffered(CONCURRENT_ACTIONS).collect::<Vec<_>>();
    let outcomes = DeletionCause::Batch(batch.to_owned()).scope(outcomes).await;
    let (mut done, mut errors, mut warnings) = (0, Vec::new(), Vec::new());
    for (execution_id, outcome) in outcomes {
        match outcome {
            Ok(Ok(found)) => {
                done += 1;
                let more = if found.len() > 1 { format!(" (and {} more)", found.len() - 1) } else { String::new() };
                warnings.extend(found.first().map(|first| format!("{execution_id}: {first}{more}")));
            }
            Ok(Err(refused)) => {
                let message = describe_refused_migration(&refused);
                errors.push(BatchError { execution_id, code: NOT_MIGRATABLE.to_owned(), message });
            }
            Err(error) => errors.push(fault(execution_id, error)),
        }
    }
    Ok(ChunkResult { done, errors, warnings })
}

fn is_transient(error: &Error) -> bool {
    matches!(error.code, Code::NoLeader | Code::Overloaded | Code::OutcomeUnknown)
}

/// True if this error, on a repeated action, means that an earlier attempt had already applied the action.
async fn was_already_applied(shard: &ShardClient, command: &Command, id: &str, code: Code) -> Result<bool> {
    Ok(match (command, code) {
        (Command::Migrate(migrate), Code::NotRedrivable) => {
            shard.run_record(id, None).await?.definition_hash == migrate.definition.hash
        }
        (Command::Request(Request::Remove) | Command::DeleteFamily(_), Code::NotFound) | (_, Code::NotRedrivable) => {
            true
        }
        _ => false,
    })
}

/// Applies the action to one execution, and retries transient errors with backoff. First raises the backup epoch of the
/// execution's shard to `epoch`, so that a backup never has the action without the batch that caused it.
async fn apply_with_retries(
    router: &Arc<Router>,
    command: &Command,
    id: &str,
    workflows: Option<&[String]>,
    mut again: bool,
    epoch: u64,
) -> Result<Outcome> {
    let shard = &router.shard(id);
    let apply = |again: bool| async move {
        shard.epochs().raise(epoch).await?;
        // Check the execution's workflow again: the id may now belong to an execution of a workflow that the batch's
        // caller may not access.
        if let Some(workflows) = workflows
            && !workflows.contains(&shard.workflow_of(id).await?)
        {
            return Err(read::not_found(id, None));
        }
        let warnings = redrive_warnings(router, command, id).await?;
        let outcome = match command {
            Command::Request(request) => shard.request(id, request.clone()).await.map(|_| None),
            Command::DeleteFamily(patterns) => match router.delete_descendants(id, patterns).await {
                Ok(()) => shard.request(id, Request::Remove).await.map(|_| None),
                Err(error) => Err(error),
            },
            Command::Redrive(redrive) => send_redrive(shard, id, redrive).await.map(|()| None),
            Command::RetryNow => retry_now(shard, id).await.map(|()| None),
            Command::Rerun { rerun } => {
                let reruns = router.reruns.get().ok_or_else(|| Error::new(Code::NoLeader, "the node is starting"))?;
                return reruns.start(id, rerun).await.map(Ok);
            }
            Command::Migrate(migrate) => {
                let response = shard.migrate(id, migrate.clone()).await;
                response.map(|response| (response.outcome == "refused").then_some(response))
            }
        };
        match outcome {
            Err(error) if again && was_already_applied(shard, command, id, error.code).await? => Ok(Ok(warnings)),
            outcome => Ok(outcome?.map_or(Ok(warnings), Err)),
        }
    };
    let mut pause = INITIAL_BACKOFF;
    for _ in 1..TRIES {
        match apply(again).await {
            Err(error) if is_transient(&error) => {
                again |= error.code == Code::OutcomeUnknown;
                tokio::time::sleep(pause).await;
                pause *= 2;
            }
            answer => return answer,
        }
    }
    apply(again).await
}

async fn send_redrive(shard: &ShardClient, id: &str, redrive: &Redrive) -> Result<()> {
    let command::Redrive { steps, action, output } = redrive_command(redrive)?;
    shard.request(id, Request::Redrive { steps, action, output, skips_superseded: true }).await.map(drop)
}

/// Ends the back-offs of an execution. One that ends by itself after the read causes a refusal, and another try.
async fn retry_now(shard: &ShardClient, id: &str) -> Result<()> {
    let mut outcome = Ok(());
    for _ in 0..TRIES {
        let steps = Some(shard.recovery_state(id).await?.backing_off()?);
        let redrive = Redrive { execution_id: id.to_owned(), steps, action: None, output: None };
        outcome = send_redrive(shard, id, &redrive).await;
        if !outcome.as_ref().is_err_and(|error| error.code == Code::NotRedrivable) {
            break;
        }
    }
    outcome
}

/// The warnings about a redrive. They name no units, because reading a batch needs only the `list` right.
async fn redrive_warnings(router: &Arc<Router>, command: &Command, id: &str) -> Result<Vec<String>> {
    let (redrive, target) = match command {
        Command::Redrive(redrive) => (redrive, None),
        Command::Migrate(migrate @ Migrate { redrive: Some(redrive), .. }) => (redrive, Some(migrate)),
        _ => return Ok(Vec::new()),
    };
    let shard = router.shard(id);
    if shard.require_format(format::SAFE_RECOVERY).is_err() {
        return Ok(Vec::new());
    }
    let record = shard.run_record(id, None).await?;
    record.successor.as_ref().and_then(|next| superseded(id, next, true)).map_or(Ok(()), Err)?;
    let redrive = Redrive { execution_id: id.to_owned(), ..redrive.clone() };
    Ok(router.redrive_report(&redrive, &record, target, &|_| false).await.warnings)
}

async fn command(router: &Router, batch: &str, action: Option<&Action>) -> Result<Command> {
    let action = action.ok_or_else(|| Error::new(Code::Internal, "the batch was written by a newer release"))?;
    Ok(Command::Request(match action {
        Action::Cancel(cancel) => Request::Cancel { reason: cancel.reason.clone(), force: cancel.force },
        Action::Pause(_) => Request::Pause,
        Action::Resume(_) => Request::Resume,
        Action::Redrive(stored) => {
            let redrive = Redrive {
                execution_id: String::new(),
                steps: stored.has_steps.then(|| stored.steps.clone()),
                action: stored.action.clone(),
                output: stored.output.as_deref().map(payload).transpose()?,
            };
            match &stored.migrate {
                Some(target) => return migration(router, target, Some(redrive)).await,
                None => return Ok(Command::Redrive(redrive)),
            }
        }
        Action::Signal(signal) => Request::Signal(Box::new(Signal {
            name: signal.name.clone(),
            payload: payload(&signal.payload)?,
            dedup_id: Some(format!("batch:{batch}")),
            start: None,
        })),
        Action::Delete(delete) if delete.child_workflows.is_empty() => Request::Remove,
        Action::Delete(delete) => return Ok(Command::DeleteFamily(delete.child_workflows.clone())),
        Action::RetryNow(_) => return Ok(Command::RetryNow),
        Action::Rerun(rerun) => return Ok(Command::Rerun { rerun: rerun.clone() }),
        Action::Migrate(target) => return migration(router, target, None).await,
    }))
}

/// Builds the migration command. The target version is looked up again for each chunk, so that the batch migrates no
/// further executions once that version is withdrawn.
async fn migration(router: &Router, target: &BatchMigrate, redrive: Option<Redrive>) -> Result<Command> {
    let definition = router.definitions.resolve_target(&target.workflow, &target.version).await?;
    let BatchMigrate { at_next_run, drop_compensations, update_queued_tasks, .. } = *target;
    Ok(Command::Migrate(Migrate {
        at_next_run,
        drop_compensations,
        update_queued_tasks,
        redrive,
        skips_superseded: true,
        ..Migrate::to(definition)
    }))
}

fn payload(json: &[u8]) -> Result<Payload> {
    let text = std::str::from_utf8(json).map_err(of_storage)?;
    Payload::parse(text).map_err(of_storage)
}
