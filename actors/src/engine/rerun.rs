//! Starts a new execution with the results of a finished one.

use orbit_wire::api as pb;
use orbit_wire::engine::{RerunOrigin, RunRecord, Successor};
use workflow::internal::working::{LoadedDefinition, RedriveOptions};
use workflow::key::child_key_seed;

use super::EngineCore;
use super::migration::payload;
use super::rerun_chain::RerunChain;
use crate::api::StartExecution;
use crate::error::{Code, Error, Result};
use crate::execution::request::{Rerun, Start, StartTime};
use crate::execution::{Request, Response};
use crate::failure::{is_transient, unexpected_response};
use crate::format;
use crate::id::valid_new_id;
use crate::queries::migration::{PlanRerun, RecoveryReport, RerunSource};
use crate::routing::{BatchFindings, BatchTerms};

impl EngineCore {
    /// Reruns the newest run of an execution from a step. Idempotent if the request names the new execution.
    pub async fn rerun(&self, request: &pb::RerunExecutionRequest) -> Result<pb::RerunExecutionResponse> {
        self.rerun_as(request, &|_| true).await
    }

    /// Like [`Self::rerun`]. The response names only the units of workflows that `may_read` accepts.
    pub async fn rerun_as(
        &self,
        request: &pb::RerunExecutionRequest,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<pb::RerunExecutionResponse> {
        let id = &request.execution_id;
        let record = self.shard(id)?.run_record(id, None).await?;
        Ok(self.rerun_of(record, request, &BatchTerms::default(), may_read).await?.0)
    }

    /// If `record` has no successor and the origin has gained one since, this fails with a transient error.
    pub(super) async fn rerun_of(
        &self,
        record: RunRecord,
        request: &pb::RerunExecutionRequest,
        terms: &BatchTerms,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<(pb::RerunExecutionResponse, BatchFindings)> {
        let (router, origin_id) = (self.router()?, &request.execution_id);
        let id = request.new_execution_id.clone().map_or_else(|| Ok(self.new_id(&router)), valid_new_id)?;
        let version = Some(request.version.as_deref().unwrap_or(&record.version)).filter(|name| *name != "latest");
        let definition = self.definition_to_start(&record.workflow, version, Some(&id)).await?;
        let version = definition.version.to_string();
        let chain = self.rerun_chain(origin_id, &record, &id).await?;
        let RerunSource { run, input, fairness_key, priority, events, kept_steps, repeated_steps, context } =
            self.plan_rerun(request, &chain, &id, &definition.hash).await?;
        let mut context = context.unwrap_or_default();
        let existing = self.rerun_origin(&id).await?;
        let missing = chain.next.as_ref().filter(|next| !next.is_redriven && existing.is_none());
        let missing = missing.filter(|next| !next.is_pending || next.execution_id != id);
        if let Some((missing, step)) = missing.zip(context.compensable_step.as_ref()) {
            return Err(unknown_compensation(missing, step));
        }
        let kept: Vec<_> = events.into_iter().map(|kept| kept.0.event).collect();
        let report = self.rerun_report(origin_id, &chain, &mut context, &kept, may_read).await?;
        let findings = terms.judge(report.clone());
        let RecoveryReport { mut warnings, repeats, if_succeeds, if_fails, .. } = report;
        warnings.splice(..0, chain_warning(origin_id, &chain, &id));
        warnings.extend(missing.map(|next| missing_warning(&next.execution_id)));
        warnings.extend(router.definitions.limits()?.start_warning(&record.workflow, "the rerun"));
        let follows_gap = missing.is_some() || chain.next.as_ref().is_some_and(|next| next.follows_gap);
        let is_linked = router.shard(&id).require_format(format::SAFE_RECOVERY).is_ok();
        // A deleted rerun may have had the same id, and its keys must not be used again.
        let has_seed = is_linked && !follows_gap && !chain.has_gap;
        let key_seed = self.rerun_key_seed(origin_id, &record, has_seed, &mut warnings).await?;
        let key_seed = key_seed.map(|seed| if request.input.is_some() { seed_with(seed, &input) } else { seed });
        // After a gap in the chain, only the new execution's results are known to be in effect.
        let owns_compensation = context.compensable_step.is_some() || missing.is_some() && may_compensate(&definition);
        let start =
            StartExecution { fairness_key, priority, traceparent: context.traceparent, ..start_of(&definition, input) };
        let (from_step, with_input) = (request.from_step.clone(), request.input.is_some());
        let predecessor = existing.map_or_else(|| is_linked.then(|| chain.last.clone()), |origin| origin.predecessor);
        let time = context.scheduled_at_ms.map(StartTime::At);
        let rerun = Rerun {
            start: Start { request: start, definition, time, key_seed: None },
            origin: RerunOrigin { execution_id: chain.owner.clone(), run, from_step, predecessor, with_input },
            kept,
            schedule_id: context.schedule_id,
            key_seed,
        };
        let kept_units = if chain.last == chain.owner { context.handed_over } else { Vec::new() };
        let link =
            Successor { execution_id: id.clone(), owns_compensation, follows_gap, kept_units, ..Successor::default() };
        let created = !request.dry_run
            && !findings.is_withheld
            && self.append_rerun(&chain, link, context.last_seq, rerun, terms).await?;
        let response = pb::RerunExecutionResponse {
            execution_id: id,
            version,
            created,
            kept_steps,
            repeated_steps,
            warnings,
            repeats,
            if_succeeds,
            if_fails,
        };
        Ok((response, findings))
    }

    /// The seed that gives a rerun the same keys when it is repeated with its id after a restore. Warns in a restored
    /// cluster, which cannot tell a repeated id from a new one.
    async fn rerun_key_seed(
        &self,
        origin_id: &str,
        origin: &RunRecord,
        has_seed: bool,
        warnings: &mut Vec<String>,
    ) -> Result<Option<u64>> {
        let summary = self.show(origin_id, None).await?.summary;
        let (run, created_at_ms) = (summary.run, summary.created_at_ms);
        if self.router()?.pause.may_repeat_lost_work(created_at_ms) {
            let unless = format!(", unless that rerun had the same id, was of run {run} and followed no deleted rerun");
            warnings.push(format!(
                "the cluster was restored from a backup; if the lost cluster reran {origin_id}, that work runs again \
                 with new idempotency keys{}",
                if has_seed { unless.as_str() } else { "" }
            ));
        }
        // Different runs do different work, so their reruns must not share keys.
        let identity = format!("rerun:{origin_id}:{}:{run}", origin.key_seed.unwrap_or(created_at_ms));
        Ok(has_seed.then(|| child_key_seed(&identity, 0)))
    }

    /// Plans from the owner of the chain.
    async fn plan_rerun(
        &self,
        request: &pb::RerunExecutionRequest,
        chain: &RerunChain,
        new_id: &str,
        definition_hash: &str,
    ) -> Result<RerunSource> {
        chain.require_unreleased()?;
        let (id, from_step) = (chain.owner.clone(), request.from_step.clone());
        let (input, change_compensations) = (payload(request.input.as_ref())?, request.change_compensations);
        let options = RedriveOptions { input, change_compensations, end_attempt: false };
        self.check_options(&id, &options)?;
        let (new_id, definition_hash) = (new_id.to_owned(), definition_hash.to_owned());
        let plan = PlanRerun { id, new_id, definition_hash, from_step, options };
        let Error { code, message, .. } = match self.shard(&chain.owner)?.read(plan).await {
            planned if chain.owner == request.execution_id => return planned,
            Ok(source) if source.run == 1 => return Ok(source),
            Ok(_) => Error::new(Code::InvalidRequest, "it has continued as new; rerun that one"),
            Err(error) => error,
        };
        Err(Error::new(code, format!("{} is superseded by {}: {message}", request.execution_id, chain.owner)))
    }

    /// Reserves the end of the chain, starts the rerun, and confirms it. Returns true if the rerun is new.
    async fn append_rerun(
        &self,
        chain: &RerunChain,
        link: Successor,
        owner_seq: u64,
        rerun: Rerun,
        terms: &BatchTerms,
    ) -> Result<bool> {
        let (id, shard) = (&link.execution_id, self.shard(&link.execution_id)?);
        shard.require_format(format::MIGRATIONS)?;
        let reserved = chain.next.as_ref().filter(|next| next.execution_id == *id && next.is_pending);
        let mut pending = reserved.cloned();
        let is_free = match shard.run_record(id, None).await {
            Err(error) if error.code == Code::NotFound => true,
            found => found.map(|_| false)?,
        };
        if is_free && rerun.origin.predecessor.is_some() {
            pending = pending.or_else(|| Some(Successor { is_pending: true, ..link.clone() }));
            let expected_seq = (chain.last == chain.owner).then_some(owner_seq);
            self.claim_end(chain, pending.clone(), expected_seq, terms).await?;
            // A backup that has the rerun must also have the reservation.
            shard.epochs().raise(self.shard(&chain.last)?.epochs().epoch().await?).await?;
        }
        let started = shard.request(id, Request::Rerun(Box::new(rerun))).await;
        let settle = async |pending: Successor| {
            let settled = match &started {
                Ok(_) => Some(Successor { is_pending: false, ..pending.clone() }),
                // This request, or another one with the same id, may have started it.
                Err(error) if is_transient(error) || reserved.is_some() || error.code == Code::ExecutionExists => {
                    return Ok(());
                }
                Err(_) => chain.next.clone(),
            };
            self.shard(&chain.last)?.epochs().raise(shard.epochs().epoch().await?).await?;
            self.set_successor(&chain.last, Some(&pending), settled, None).await
        };
        if let Some(pending) = pending
            && let Err(error) = settle(pending).await
        {
            tracing::warn!(execution = chain.last, rerun = id, %error, "a rerun stays unconfirmed");
        }
        match started? {
            Response::Started(started) => Ok(started.created),
            _ => Err(unexpected_response()),
        }
    }
}

fn may_compensate(definition: &LoadedDefinition) -> bool {
    definition.steps.iter().any(|step| step.compensate.is_some()) || !definition.extras.functions.is_empty()
}

fn start_of(definition: &LoadedDefinition, input: workflow::value::Payload) -> StartExecution {
    StartExecution {
        workflow: definition.name.clone(),
        version: Some(definition.version.to_string()),
        input,
        execution_id: None,
        fairness_key: None,
        priority: None,
        traceparent: None,
    }
}

/// Another input makes other requests, which must not share their keys after a restore.
fn seed_with(seed: u64, input: &workflow::value::Payload) -> u64 {
    child_key_seed(&format!("{seed}:{}", hex::encode(crate::storage::payloads::digest(input))), 0)
}

fn chain_warning(id: &str, chain: &RerunChain, new_id: &str) -> Option<String> {
    let next = chain.next.as_ref().map(|next| &*next.execution_id).filter(|next| *next != new_id);
    let latest = Some(&*chain.last).filter(|last| *last != id).or(next)?;
    Some(match chain.owner == id {
        true => format!("{id} is superseded by {latest}, whose work runs again"),
        false => format!("{id} is superseded by {latest}; this rerun starts from the state of {}", chain.owner),
    })
}

fn missing_warning(id: &str) -> String {
    format!("the rerun {id} is missing, so its work and its own reruns are not accounted for")
}

fn unknown_compensation(missing: &Successor, step: &str) -> Error {
    let id = &missing.execution_id;
    let message = match missing.is_pending {
        true => format!("the rerun {id} was requested and may still start; repeat this request with that id"),
        false => {
            format!("the rerun {id} no longer exists, and may have undone `{step}`; rerun from `{step}` or earlier")
        }
    };
    Error::new(Code::InvalidRequest, message)
}
