//! Starts a child for its parent's unit, or continues it when that unit is redriven (L8).

use std::sync::Arc;

use opentelemetry::TraceId;
use orbit_wire::engine::{Answer, ParentOf, StartChild, StartRecord, Successor, answer};
use workflow::command::unstartable;
use workflow::event::{Parent, TaskError};
use workflow::internal::working::has_standing_work;
use workflow::internal::working::{
    AffectedWork, LoadedDefinition, Migrate, Recovery, Run, end_of_child, is_child_of, is_continuation,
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
use crate::format;
use crate::storage::table;

fn is_permanent(error: &Error) -> bool {
    matches!(error.code, Code::InvalidInput | Code::PayloadTooLarge | Code::ExecutionExists)
}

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
                Err(error) if is_permanent(&error) => Some(error),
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
        let StartChild { deadline, has_stable_keys, .. } = start;
        let origin =
            Origin { parent: Some(parent), key_seed, ancestor_permits, deadline, has_stable_keys, ..Origin::default() };
        self.begin(&Start { request, definition, time: None, key_seed: None }, origin, commit).map(drop)
    }

    /// Returns false if the parent must start a new child.
    fn continue_child(&mut self, parent: &Parent, start: StartChild, commit: &mut CommitBatch) -> Result<bool> {
        let Some(loaded) = self.loaded.as_ref().filter(|loaded| is_child_of(loaded.run.state(), parent)) else {
            return Ok(false);
        };
        match Continuation::of(&self.context, &loaded.run, loaded.notes.successor.as_ref(), &start.version)? {
            Continuation::Restart(_) => return Ok(false),
            Continuation::Refusal(reason) => {
                let message = format!("child {} cannot continue, because {reason}", self.id);
                self.answer_parent(parent, Err(TaskError::permanent(Code::NotRedrivable.as_str(), message)), commit);
            }
            Continuation::Output(output) => self.answer_parent(parent, Ok(output), commit),
            Continuation::Redrive(definition, _) => {
                commit.claims.ancestor_permits = start.ancestor_permits;
                self.loaded.iter_mut().for_each(|loaded| _ = loaded.set_deadline(start.deadline));
                self.apply_migration(redrive(definition, parent.attempt), false, commit)?;
                self.record_version(start.version, commit)?;
            }
        }
        Ok(true)
    }

    /// Stores the version that the parent has named, for the comparison at its next redrive.
    fn record_version(&mut self, version: String, commit: &mut CommitBatch) -> Result<()> {
        if self.context.formats.allows(format::CHILD_VERSIONS).is_err() {
            return Ok(());
        }
        if let Some(start) = start_record(&self.context, &self.id)?.filter(|start| start.version != version) {
            let record = StartRecord { version, ..start };
            commit.extra_writes.push(table::put(table::start(&self.id), table::encode(&record)));
            self.started = Some(record);
        }
        Ok(())
    }

    fn answer_parent(&self, parent: &Parent, result: Result<Payload, TaskError>, commit: &mut CommitBatch) {
        self.answer(&parent.execution_id, outbox::with_result(outbox::answer_to(parent), result), commit);
    }
}

/// The response of a child to the redrive of its parent's unit.
pub(crate) enum Continuation {
    Redrive(Arc<LoadedDefinition>, AffectedWork),
    /// The child completed while its step was closing.
    Output(Payload),
    /// A new child takes its place, for this reason.
    Restart(String),
    /// The unit fails again, for this reason.
    Refusal(String),
}

impl Continuation {
    /// The child moves to `version` only if the parent named another one the last time, because it may have been
    /// migrated by itself.
    pub(crate) fn of(context: &Context, child: &Run, successor: Option<&Successor>, version: &str) -> Result<Self> {
        if let Some(next) = successor {
            return Ok(Self::Refusal(format!("it is superseded by {}; resolve its step", next.execution_id)));
        }
        if let Some((_, Ok(output))) = end_of_child(child) {
            return Ok(Self::Output(output));
        }
        let now_ms = context.group.now_ms();
        let on = |definition: Arc<LoadedDefinition>| {
            redrive(Arc::clone(&definition), 0).affected_work(child, now_ms).map(|work| Self::Redrive(definition, work))
        };
        let start = start_record(context, child.execution_id())?;
        let unmoved = on(Arc::clone(child.definition()));
        if unmoved.is_err() || start.is_none_or(|start| start.version == version) {
            return Ok(unmoved.unwrap_or_else(Self::Restart));
        }
        Ok(on(local_definition(context, &child.definition().name, version)?).unwrap_or_else(|obstacle| {
            match child.state().head.run == 1 && !has_standing_work(child) {
                true => Self::Restart(obstacle),
                false => Self::Refusal(format!("{obstacle}; to start it from its first step, delete it")),
            }
        }))
    }
}

fn start_record(context: &Context, id: &str) -> Result<Option<StartRecord>> {
    context.group.read(|reader| table::get(reader, "starts", &table::start(id)))
}

fn redrive(definition: Arc<LoadedDefinition>, attempt: u32) -> Migrate {
    Migrate { definition, drop_compensations: false, recovery: Some(Recovery::ByParent(attempt)) }
}

fn local_definition(context: &Context, workflow: &str, version: &str) -> Result<Arc<LoadedDefinition>> {
    context.definitions.local(workflow, version)?.ok_or_else(|| {
        Error::new(Code::NoLeader, format!("the definition {workflow} {version} has not reached this node yet"))
    })
}
