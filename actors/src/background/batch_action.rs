//! Applies the action of a batch to one chunk of executions.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use orbit_wire::api as pb;
use orbit_wire::engine::batch_record::Action;
use orbit_wire::engine::{BatchError, BatchMigrate, BatchRecord, BatchRerun};
use workflow::command;
use workflow::value::Payload;

use super::batch_selection::ChunkSelection;
use crate::api::Redrive;
use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::execution::condition::Unmet;
use crate::execution::request::{Migrate, Signal, redrive_command};
use crate::failure::{describe_refused_migration, of_storage, superseded};
use crate::format;
use crate::queries::list::TargetState;
use crate::queries::migration::{PreviewAction, RecoveryReport};
use crate::routing::deletion_audit::DeletionCause;
use crate::routing::{BatchFindings, BatchTerms, Router, ShardClient};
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

enum Outcome {
    /// The action was applied, unless the findings say that it was withheld.
    Accepted(BatchFindings),
    /// The execution no longer matches.
    Unselected,
    NotMigratable(Box<pb::MigrateExecutionResponse>),
}

#[derive(Default)]
pub(super) struct ChunkResult {
    pub(super) done: u64,
    pub(super) skipped: u64,
    pub(super) needed_consent: u64,
    pub(super) errors: Vec<BatchError>,
    /// One per execution whose redrive has warnings.
    pub(super) warnings: Vec<String>,
}

impl ChunkResult {
    fn add(&mut self, execution_id: String, outcome: Result<Outcome>) {
        match outcome {
            Ok(Outcome::Accepted(BatchFindings { warnings, needs_consent, is_withheld })) => {
                self.done += u64::from(!is_withheld);
                self.skipped += u64::from(is_withheld);
                self.needed_consent += u64::from(needs_consent);
                let Some((first, others)) = warnings.split_first() else { return };
                let skipped = if is_withheld { "skipped, because otherwise " } else { "" };
                let more = if others.is_empty() { String::new() } else { format!(" (and {} more)", others.len()) };
                self.warnings.push(format!("{execution_id}: {skipped}{first}{more}"));
            }
            Ok(Outcome::Unselected) => self.skipped += 1,
            Ok(Outcome::NotMigratable(refused)) => {
                let message = describe_refused_migration(&refused);
                self.errors.push(BatchError { execution_id, code: NOT_MIGRATABLE.to_owned(), message });
            }
            Err(error) => {
                self.errors.push(BatchError { execution_id, code: error.code.to_string(), message: error.message });
            }
        }
    }
}

/// The action of a batch, and all else that the executions of a chunk share.
struct Chunk<'a> {
    router: &'a Arc<Router>,
    command: Command,
    selection: ChunkSelection,
    /// For given ids: the only workflows that the batch may act on.
    workflows: Option<&'a [String]>,
    epoch: u64,
}

/// Applies the action to the stored chunk. `again` is true if a previous leader may have applied a part of it.
pub(super) async fn apply_chunk(
    router: &Arc<Router>,
    batch: &str,
    record: &BatchRecord,
    again: bool,
    epoch: u64,
) -> Result<ChunkResult> {
    let mut result = ChunkResult::default();
    let command = match command(router, batch, record.action.as_ref()).await {
        Ok(command) => command,
        Err(error) if is_transient(&error) => return Err(error),
        Err(error) => {
            record.under_way.iter().for_each(|id| result.add(id.clone(), Err(error.clone())));
            return Ok(result);
        }
    };
    let workflows = record.filter.is_none().then_some(&record.workflows[..]);
    let chunk = &Chunk { router, command, selection: ChunkSelection::new(router, record).await?, workflows, epoch };
    let acts = record.under_way.iter().cloned().map(|id: String| async move {
        let _share = router.budgets.background.acquire(1).await;
        let outcome = chunk.apply_with_retries(&id, again).await;
        (id, outcome)
    });
    let outcomes = futures::stream::iter(acts).buffered(CONCURRENT_ACTIONS).collect::<Vec<_>>();
    for (id, outcome) in DeletionCause::Batch(batch.to_owned()).scope(outcomes).await {
        result.add(id, outcome);
    }
    Ok(result)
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

/// True if an execution shows the effect of the action. On a repeated action, that may be why it no longer matches.
async fn shows_effect(shard: &ShardClient, command: &Command, id: &str) -> Result<bool> {
    let signal = match command {
        Command::Request(Request::Signal(signal)) => Some(signal.name.clone()).zip(signal.dedup_id.clone()),
        _ => None,
    };
    let state: TargetState = match shard.target_state(id, signal).await {
        Err(error) if error.code == Code::NotFound => {
            return Ok(matches!(command, Command::Request(Request::Remove) | Command::DeleteFamily(_)));
        }
        state => state?,
    };
    Ok(match command {
        Command::Request(Request::Cancel { .. }) => state.is_cancelled,
        Command::Request(Request::Pause) => state.is_paused,
        Command::Request(Request::Resume) => !state.is_paused,
        Command::Request(Request::Signal(_)) => state.has_signal,
        Command::Migrate(migrate) => state.position.0.definition_hash == migrate.definition.hash,
        Command::Redrive(_) | Command::RetryNow => !state.is_superseded,
        // A rerun recognises its own link before it claims the origin.
        Command::Request(_) | Command::DeleteFamily(_) | Command::Rerun { .. } => false,
    })
}

impl Chunk<'_> {
    /// Applies the action to one execution, and retries transient errors with backoff.
    async fn apply_with_retries(&self, id: &str, mut again: bool) -> Result<Outcome> {
        let mut pause = INITIAL_BACKOFF;
        for _ in 1..TRIES {
            match self.apply_if_selected(id, again).await {
                Err(error) if is_transient(&error) => {
                    again |= error.code == Code::OutcomeUnknown;
                    tokio::time::sleep(pause).await;
                    pause *= 2;
                }
                answer => return answer,
            }
        }
        match self.apply_if_selected(id, again).await {
            // No preview holds for an execution that changes all the time.
            Err(error) if Unmet::of(&error) == Some(Unmet::Position) => {
                let warnings = vec!["the command would act on a state that was not previewed".to_owned()];
                Ok(Outcome::Accepted(BatchFindings { warnings, needs_consent: true, is_withheld: true }))
            }
            answer => answer,
        }
    }

    /// One attempt. An execution that has left the selection is skipped, whichever step has refused it first.
    async fn apply_if_selected(&self, id: &str, again: bool) -> Result<Outcome> {
        let outcome = Box::pin(self.apply(id, again)).await;
        let is_refused = match &outcome {
            Ok(Outcome::Accepted(findings)) => findings.is_withheld,
            Ok(Outcome::NotMigratable(_)) => true,
            Ok(Outcome::Unselected) => false,
            Err(error) => !is_transient(error),
        };
        let is_unselected = matches!(outcome, Ok(Outcome::Unselected))
            || is_refused && self.selection.excludes(self.router, id, outcome.as_ref().err()).await?;
        if !is_unselected {
            return outcome;
        }
        // The deletion of a parent in the same batch removes its children too.
        let may_be_applied = again || matches!(self.command, Command::DeleteFamily(_));
        let was_applied = may_be_applied && shows_effect(&self.router.shard(id), &self.command, id).await?;
        Ok(if was_applied { Outcome::Accepted(BatchFindings::default()) } else { Outcome::Unselected })
    }

    /// First raises the backup epoch of the execution's shard, so that a backup never has the action without the batch
    /// that caused it.
    async fn apply(&self, id: &str, again: bool) -> Result<Outcome> {
        let Self { router, command, .. } = self;
        let terms = self.selection.terms(router, id).await?;
        let shard = &router.shard(id).with_condition(terms.condition.clone());
        shard.epochs().raise(self.epoch).await?;
        // Check the execution's workflow again: the id may now belong to an execution of a workflow that the batch's
        // caller may not access.
        if let Some(workflows) = self.workflows
            && !workflows.contains(&shard.workflow_of(id).await?)
        {
            return Err(read::not_found(id, None));
        }
        let mut findings = terms.judge(redrive_report(router, command, id).await?);
        let refusal = match command {
            _ if findings.is_withheld => refusal_of_redrive(shard, command, id).await,
            Command::Request(request) => shard.request(id, request.clone()).await.map(|_| None),
            // The descendants go first, in other commits than the one that tests the condition.
            Command::DeleteFamily(_) if self.selection.excludes(router, id, None).await? => {
                return Ok(Outcome::Unselected);
            }
            Command::DeleteFamily(patterns) => match router.delete_descendants(id, patterns).await {
                Ok(()) => shard.request(id, Request::Remove).await.map(|_| None),
                Err(error) => Err(error),
            },
            Command::Redrive(redrive) => send_redrive(shard, id, redrive).await.map(|()| None),
            Command::RetryNow => retry_now(shard, id).await.map(|()| None),
            Command::Rerun { rerun } => {
                let reruns = router.reruns.get().ok_or_else(|| Error::new(Code::NoLeader, "the node is starting"))?;
                return reruns.start(id, rerun, &terms).await.map(Outcome::Accepted);
            }
            Command::Migrate(migrate) => {
                let response = shard.migrate(id, migrate.clone()).await;
                let warnings = response.iter().flat_map(|response| &response.warnings);
                findings.warnings.extend(warnings.map(|warning| warning.message.clone()));
                response.map(|response| (response.outcome == "refused").then_some(response))
            }
        };
        let again = again || matches!(command, Command::DeleteFamily(_));
        match refusal {
            Err(error) if again && was_already_applied(shard, command, id, error.code).await? => {
                // The preview was of the state after the action.
                (findings.needs_consent, findings.is_withheld) = (false, false);
                Ok(Outcome::Accepted(findings))
            }
            refusal => Ok(refusal?.map(Box::new).map_or(Outcome::Accepted(findings), Outcome::NotMigratable)),
        }
    }
}

impl BatchTerms {
    /// Decides whether a command with this report may be sent.
    pub(crate) fn judge(&self, report: RecoveryReport) -> BatchFindings {
        let needs_consent = report.needs_consent();
        BatchFindings { warnings: report.warnings, needs_consent, is_withheld: needs_consent && self.skips_repeats }
    }
}

/// The refusal that a withheld redrive would get. Consent would not help such an execution, so it counts as failed.
async fn refusal_of_redrive(
    shard: &ShardClient,
    command: &Command,
    id: &str,
) -> Result<Option<pb::MigrateExecutionResponse>> {
    let previewed = match command {
        Command::Redrive(redrive) => shard.preview(id, PreviewAction::Redrive(redrive.clone())).await.map(|_| None),
        Command::Migrate(migrate) => shard.preview_migration(id, migrate).await.map(Result::err),
        _ => Ok(None),
    };
    previewed.or_else(|error| if error.code == Code::NotRedrivable { Err(error) } else { Ok(None) })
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

/// The findings that a batch with this action would have now. A rerun has its own preview.
pub(crate) async fn predict_findings(router: &Arc<Router>, action: &Action, id: &str) -> Result<BatchFindings> {
    let command = command(router, "", Some(action)).await?;
    Ok(BatchTerms::default().judge(redrive_report(router, &command, id).await?))
}

/// The report on a redrive or a migration. It names no units, because reading a batch needs only the `list` right.
async fn redrive_report(router: &Arc<Router>, command: &Command, id: &str) -> Result<RecoveryReport> {
    let (redrive, target) = match command {
        Command::Redrive(redrive) => (redrive, None),
        Command::Migrate(migrate @ Migrate { redrive: Some(redrive), .. }) => (redrive, Some(migrate)),
        Command::Migrate(migrate) => return Ok(router.migration_report(id, migrate).await),
        _ => return Ok(RecoveryReport::default()),
    };
    let shard = router.shard(id);
    if shard.require_format(format::SAFE_RECOVERY).is_err() {
        return Ok(RecoveryReport::default());
    }
    let record = shard.run_record(id, None).await?;
    record.successor.as_ref().and_then(|next| superseded(id, next, true)).map_or(Ok(()), Err)?;
    let redrive = Redrive { execution_id: id.to_owned(), ..redrive.clone() };
    Ok(router.redrive_report(&redrive, &record, target, &|_| false).await)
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
        Action::Retain(retain) => Request::Retain(*retain),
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
