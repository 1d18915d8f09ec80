//! Starts a child for its parent's unit, or continues it when that unit is redriven (L8).

use std::sync::Arc;

use opentelemetry::TraceId;
use orbit_wire::engine::{Answer, ParentOf, StartChild, StartRecord, answer};
use workflow::command::unstartable;
use workflow::event::{Parent, TaskError};
use workflow::internal::working::{
    LoadedDefinition, Migrate, Recovery, Run, end_of_child, is_child_of, is_continuation,
};
use workflow::key::Key;
use workflow::value::Payload;

use super::commit_batch::CommitBatch;
use super::inbox::payload;
use super::request::Start;
use super::start::Origin;
use super::{ExecutionActorState, outbox};
use crate::api::StartExecution;
use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::storage::table;

impl ExecutionActorState {
    /// Starts a child at most once, and never replaces another execution.
    pub(super) fn start_child(
        &mut self,
        mut start: StartChild,
        trace: Option<TraceId>,
        commit: &mut CommitBatch,
    ) -> Result<()> {
        let ParentOf { execution_id, created_at_ms, run, step, attempt } = start.parent.take().unwrap_or_default();
        let parent = Parent { execution_id, created_at_ms, run, step: Key::from(step.as_str()), attempt };
        let (stop_reason, continues) =
            (self.context.set_aside.stop_reason(&self.id), is_continuation(&self.id, &parent));
        let refused = match self.load()? {
            Some(loaded) if loaded.run.state().head.parent.as_ref() == Some(&parent) => {
                // The child exists already, so resend its result if it has one. After a quorum recovery, the parent may
                // have lost both its request and the result.
                let result = outbox::result(&loaded.run);
                result.into_iter().for_each(|result| self.add_to_outbox(result, commit));
                return Ok(());
            }
            _ if continues => {
                if !self.continue_child(&parent, start, commit)? {
                    let result = Some(answer::Result::NeedsNewChild(true));
                    self.answer(&parent.execution_id, Answer { result, ..outbox::answer_to(&parent) }, commit);
                }
                return Ok(());
            }
            // The child was set aside as faulty while its start was being decided. Fail the parent's step, so that the
            // start message is not resent forever.
            None if stop_reason.is_some() => stop_reason.map(|reason| reason.start_error()),
            Some(_) => Some(Error::new(Code::ExecutionExists, "it is there already, and no child of this unit")),
            None => match self.begin_child(parent.clone(), start, trace, commit) {
                Err(error) if matches!(error.code, Code::InvalidInput | Code::PayloadTooLarge) => Some(error),
                outcome => return outcome,
            },
        };
        if let Some(Error { code, message, .. }) = refused {
            self.answer_parent(&parent, Err(unstartable(code.as_str(), &self.id, &message)), commit);
        }
        Ok(())
    }

    fn begin_child(
        &mut self,
        parent: Parent,
        start: StartChild,
        trace: Option<TraceId>,
        commit: &mut CommitBatch,
    ) -> Result<()> {
        let definition = local_definition(&self.context, &start.workflow, &start.version)?;
        let traced = self.context.telemetry.tracing.as_ref().zip(trace);
        let request = StartExecution {
            workflow: start.workflow,
            version: Some(start.version),
            input: payload(&start.input)?,
            execution_id: None,
            priority: start.priority.and_then(|priority| u8::try_from(priority).ok()),
            fairness_key: start.fairness_key,
            traceparent: traced.map(|(tracing, trace)| tracing.child_traceparent(trace, &parent)).or(start.traceparent),
        };
        let (key_seed, ancestor_permits) =
            (self.context.formats.storable_key_seed(start.key_seed), start.ancestor_permits);
        let origin = Origin { parent: Some(parent), key_seed, ancestor_permits, ..Origin::default() };
        self.begin(&Start { request, definition, time: None }, origin, commit).map(drop)
    }

    /// Returns false if the parent must start a new child.
    fn continue_child(&mut self, parent: &Parent, start: StartChild, commit: &mut CommitBatch) -> Result<bool> {
        let Some(loaded) = self.loaded.as_ref().filter(|loaded| is_child_of(loaded.run.state(), parent)) else {
            return Ok(false);
        };
        if let Some(next) = &loaded.notes.successor {
            let message = format!("child {} is superseded by {}; resolve this step", self.id, next.execution_id);
            self.answer_parent(parent, Err(TaskError::permanent("CHILD_CANCELLED", message)), commit);
            return Ok(true);
        }
        // The child completed while its step was closing.
        if let Some((_, result @ Ok(_))) = end_of_child(&loaded.run) {
            self.answer_parent(parent, result, commit);
            return Ok(true);
        }
        let command = continuation(&self.context, &loaded.run, &start.version, parent.attempt)?;
        commit.claims.ancestor_permits = start.ancestor_permits;
        match self.apply_migration(command, commit) {
            Ok(check) => Ok(check.obstacles.is_empty()),
            Err(error) if error.code == Code::NotRedrivable => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn answer_parent(&self, parent: &Parent, result: Result<Payload, TaskError>, commit: &mut CommitBatch) {
        self.answer(&parent.execution_id, outbox::with_result(outbox::answer_to(parent), result), commit);
    }
}

/// The command that continues a child. It moves to `version` only if the parent named another version at its start,
/// because the child may have been migrated by itself.
pub(crate) fn continuation(context: &Context, child: &Run, version: &str, attempt: u32) -> Result<Migrate> {
    let key = table::start(child.execution_id());
    let start = context.group.read(|reader| table::get::<StartRecord>(reader, "starts", &key))?;
    let definition = match start.is_some_and(|start| start.version != version) {
        true => local_definition(context, &child.definition().name, version)?,
        false => Arc::clone(child.definition()),
    };
    Ok(Migrate { definition, drop_compensations: false, recovery: Some(Recovery::ByParent(attempt)) })
}

fn local_definition(context: &Context, workflow: &str, version: &str) -> Result<Arc<LoadedDefinition>> {
    context.definitions.local(workflow, version)?.ok_or_else(|| {
        Error::new(Code::NoLeader, format!("the definition {workflow} {version} has not reached this node yet"))
    })
}
