//! Migrates an execution, in place or when its next run begins (decision 0316).

use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::run_annotation::Fact;
use orbit_wire::engine::{Migration, RefusedMigration, RunAnnotation};
use workflow::definition::Definition;
use workflow::internal::working::{self, LoadedDefinition, Recovery, Run, check_next_run, check_next_version};
use workflow::internal::{MigrationCheck, MigrationFinding};
use workflow::key;

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::decide::not_found;
use super::loaded::{LoadedRun, RunNotes};
use super::request::{Migrate, redrive_command};
use super::start::with_defaults;
use crate::context::Context;
use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::limit::Target;
use crate::storage::annotations::ANNOTATIONS_MAX;
use crate::storage::read::history;

/// Maximum obstacles, and maximum warnings, in a response.
const FINDINGS_MAX: usize = 20;

/// The risk of a new idempotency key in an execution that was restored from a backup.
pub(crate) const RESTORED_FAILURE: &str = "the lost cluster may have succeeded with the old key";

impl Migrate {
    pub(crate) fn command(&self) -> Result<working::Migrate> {
        let redrive = self.redrive.as_ref().map(redrive_command).transpose()?;
        let redrive = redrive.map(|redrive| Recovery::RedriveWith(redrive, self.options.clone()));
        let recovery = redrive.or(self.update_queued_tasks.then_some(Recovery::QueuedTasks));
        let definition = Arc::clone(&self.definition);
        Ok(working::Migrate { definition, drop_compensations: self.drop_compensations, recovery })
    }

    /// Builds the part of the response that is known without running [`command`](Self::command). Only a migration in
    /// place needs to run that command.
    pub(crate) fn precheck(
        &self,
        context: &Context,
        run: &Run,
        annotations: usize,
        next_version: Option<&str>,
    ) -> pb::MigrateExecutionResponse {
        let version = self.definition.version.to_string();
        let mut check = MigrationCheck::default();
        let outcome = if run.definition().hash == self.definition.hash {
            "unchanged"
        } else if self.at_next_run {
            check = check_next_version(run, &self.definition);
            if next_version == Some(&version) { "unchanged" } else { "scheduled" }
        } else {
            if annotations >= ANNOTATIONS_MAX {
                check.refuse(format!("the run has reached its limit of {ANNOTATIONS_MAX} migrations"));
            }
            "migrated"
        };
        if let Some(limit) = self.limit_with_other_key(context, run) {
            check.refuse(format!("its key of the limit {limit} would change; let the run fail, then correct it"));
        }
        check.warnings.extend(self.restore_warning(context, run));
        let mut response = pb::MigrateExecutionResponse {
            execution_id: run.execution_id().to_owned(),
            run: run.state().head.run,
            from_version: run.definition().version.to_string(),
            version,
            outcome: outcome.to_owned(),
            ..Default::default()
        };
        add_findings(&mut response, &check);
        response
    }

    /// A workflow limit under which a running execution would hold the wrong permit after its input is corrected.
    fn limit_with_other_key(&self, context: &Context, run: &Run) -> Option<String> {
        let input = with_defaults(&self.definition, self.options.input.as_ref().filter(|_| !run.state().is_over())?)?;
        let (catalog, old) = (context.definitions.limits().ok()?, run.state().head.input.as_ref());
        let mut limits = catalog.matching(Target::Workflow(&self.definition.name));
        limits.find(|it| it.key_of(run, old).ok() != it.key_of(run, Some(&input)).ok()).map(|it| it.name.clone())
    }

    fn restore_warning(&self, context: &Context, run: &Run) -> Option<MigrationFinding> {
        if !self.update_queued_tasks || !context.pause.may_repeat_lost_work(run.state().head.first_created_at_ms) {
            return None;
        }
        let affected = self.command().ok()?.affected_work(run, context.group.now_ms()).ok()?;
        let key = affected.revised.into_iter().next()?;
        let message = format!("`{key}` gets a new idempotency key, and {RESTORED_FAILURE}");
        Some(MigrationFinding { step: Some(key::last_segment(&key).id.to_owned()), message })
    }
}

pub(crate) fn add_findings(response: &mut pb::MigrateExecutionResponse, check: &MigrationCheck) {
    let convert = |MigrationFinding { step, message }| pb::MigrationFinding { step, message };
    if check.obstacles.is_empty() {
        response.warnings.extend(check.warnings.iter().take(FINDINGS_MAX).cloned().map(convert));
    } else {
        response.obstacles.extend(check.obstacles.iter().take(FINDINGS_MAX).cloned().map(convert));
        response.outcome = "refused".to_owned();
    }
}

impl ExecutionActorState {
    pub(super) fn migrate(
        &mut self,
        request: &Migrate,
        commit: &mut CommitBatch,
    ) -> Result<pb::MigrateExecutionResponse> {
        if request.redrive.is_some() {
            self.check_successor(request.skips_superseded)?;
        }
        let loaded = self.loaded.as_mut().ok_or_else(|| not_found(&self.id))?;
        let LoadedRun { run, notes, .. } = loaded;
        if request.keeps_version && run.definition().hash != request.definition.hash {
            return Err(Error::new(Code::NotRedrivable, "the execution has just been migrated; check it, then retry"));
        }
        let mut response = request.precheck(&self.context, run, notes.annotations.len(), notes.next_version.as_deref());
        if !response.obstacles.is_empty() {
            return Ok(response);
        }
        if request.at_next_run {
            let is_other = run.definition().hash != request.definition.hash;
            notes.choose_next_version(is_other.then(|| response.version.clone()));
            return Ok(response);
        }
        if request.options.input.is_some() {
            let stored_seq = run.state().head.seq - commit.events.len() as u64;
            let read = |reader: &Reader<'_>| history::events(reader, (&self.id, run.state().head.run), 1..=stored_seq);
            let mut history = self.context.group.read(read)?;
            history.extend_from_slice(&commit.events);
            run.lend_history(history);
        }
        add_findings(&mut response, &self.apply_migration(request.command()?, !request.keeps_version, commit)?);
        Ok(response)
    }

    /// Applies a migration in place, and annotates the run if its definition has changed.
    pub(super) fn apply_migration(
        &mut self,
        command: working::Migrate,
        clears_next_version: bool,
        commit: &mut CommitBatch,
    ) -> Result<MigrationCheck> {
        let run = &self.loaded.as_ref().ok_or_else(|| not_found(&self.id))?.run;
        let (old, seq, now_ms) = (Arc::clone(run.definition()), run.state().head.seq, self.context.group.now_ms());
        let (check, events) = self.apply_command(commit, now_ms, command)?;
        let LoadedRun { run, notes, .. } = self.loaded.as_mut().ok_or_else(|| not_found(&self.id))?;
        if old.hash != run.definition().hash {
            notes.annotate(
                seq,
                now_ms,
                migration(&old, run.definition(), check.revised_steps.iter().cloned().collect()),
            );
        }
        if clears_next_version && check.obstacles.is_empty() {
            notes.choose_next_version(None);
        }
        self.record_events(commit, events);
        Ok(check)
    }

    /// The definition and the notes of the run that follows `ended`.
    pub(super) fn next_definition(&self, ended: &LoadedRun) -> Result<(Arc<LoadedDefinition>, RunNotes)> {
        let (definitions, old) = (&self.context.definitions, ended.run.definition());
        let successor = ended.notes.successor.clone();
        let mut notes = RunNotes { is_changed: successor.is_some(), successor, ..RunNotes::default() };
        let version = chosen_version(definitions, old, ended.notes.next_version.as_deref())?;
        let Some(mut version) = version else { return Ok((Arc::clone(old), notes)) };
        let target = match definitions.local_target(&old.name, &version) {
            Ok(new) if new.hash == old.hash => return Ok((new, notes)),
            Ok(new) => {
                version = new.version.to_string();
                check_next_run(&ended.run, &new).map(|()| new)
            }
            Err(error) if error.code == Code::WorkflowNotFound => Err(error.message),
            Err(error) => return Err(error),
        };
        let (definition, fact) = match target {
            Ok(new) => (Arc::clone(&new), migration(old, &new, Vec::new())),
            Err(message) => {
                notes.next_version.clone_from(&ended.notes.next_version);
                (Arc::clone(old), Fact::RefusedMigration(RefusedMigration { version, message }))
            }
        };
        notes.annotate(0, self.context.group.now_ms(), fact);
        Ok((definition, notes))
    }
}

/// The version that is chosen for the next run. An operator's choice overrides the document's.
fn chosen_version(
    definitions: &Definitions,
    current: &LoadedDefinition,
    by_operator: Option<&str>,
) -> Result<Option<String>> {
    match by_operator {
        Some(version) if definitions.local(&current.name, version)?.is_none() => {
            let message = format!("version {version} has not reached this node yet; retry the request");
            Err(Error::new(Code::NoLeader, message))
        }
        Some(version) => Ok(Some(version.to_owned())),
        None => Ok(current.extras.next_version.clone()),
    }
}

/// The definition of [`chosen_version`], or else the current one.
pub(super) fn chosen_definition(
    definitions: &Definitions,
    current: &Arc<LoadedDefinition>,
    by_operator: Option<&str>,
) -> Result<Arc<LoadedDefinition>> {
    let Some(version) = chosen_version(definitions, current, by_operator)? else { return Ok(Arc::clone(current)) };
    match definitions.local_target(&current.name, &version) {
        Err(error) if error.code == Code::WorkflowNotFound => Ok(Arc::clone(current)),
        found => found,
    }
}

impl RunNotes {
    pub(super) fn annotate(&mut self, seq: u64, timestamp_ms: u64, fact: Fact) {
        self.annotations.push(RunAnnotation { seq, timestamp_ms, fact: Some(fact) });
        self.is_changed = true;
    }

    /// Sets the version for the next run. A recorded refusal of a different version is cleared.
    fn choose_next_version(&mut self, version: Option<String>) {
        let is_obsolete = |annotation: &mut RunAnnotation| match &annotation.fact {
            Some(Fact::RefusedMigration(refused)) => Some(&refused.version) != version.as_ref(),
            _ => false,
        };
        self.is_changed |= self.annotations.pop_if(is_obsolete).is_some() || self.next_version != version;
        self.next_version = version;
    }
}

fn migration(old: &Definition, new: &Definition, revised_steps: Vec<String>) -> Fact {
    Fact::Migration(Migration {
        from_version: old.version.to_string(),
        from_definition_hash: old.hash.clone(),
        version: new.version.to_string(),
        definition_hash: new.hash.clone(),
        revised_steps,
    })
}
