//! Starts an execution and deduplicates repeated starts.

use orbit_wire::engine;
use orbit_wire::engine::run_annotation::Fact;
use workflow::command::{self, CarriedSignal};
use workflow::definition::Definition;
use workflow::event::Parent;
use workflow::internal::contract_with_rules;
use workflow::internal::working::{Event, NEWEST_RULES, Run, StartRun, stable_key_seed};
use workflow::value::Payload;

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use super::loaded::{ExpectedPosition, LoadedRun};
use super::request::{Rerun, Start};
use crate::api::Started;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::storage::payloads::digest;
use crate::storage::table;

/// Start arguments that are not part of the request.
#[derive(Default)]
pub(super) struct Origin {
    /// Signals recorded before the first decision.
    pub(super) carried: Vec<CarriedSignal>,
    pub(super) parent: Option<Parent>,
    /// The id of the schedule that starts the execution, and the nominal time.
    pub(super) schedule: Option<(String, u64)>,
    /// The seed of the idempotency keys of a child, a scheduled execution or a rerun.
    pub(super) key_seed: Option<u64>,
    /// True if a new start would derive the same seed.
    pub(super) has_stable_keys: bool,
    /// The earliest deadline around a child.
    pub(super) deadline: Option<engine::Deadline>,
    /// The workflow permits of a child's ancestors.
    pub(super) ancestor_permits: Vec<engine::LimitKey>,
    /// The annotation of a rerun, and the results that it keeps.
    pub(super) rerun: Option<(Fact, Vec<Event>)>,
}

impl ExecutionActorState {
    pub(super) fn start(&mut self, start: &Start, commit: &mut CommitBatch) -> Result<Started> {
        match self.load()?.map(|loaded| loaded.number) {
            Some(run) => self.duplicate_start(start, run, commit),
            // Check for a full disk first. Starts of child executions skip this check, because a parent on another node
            // waits for them.
            None => self.context.admit_start().and_then(|()| self.begin(start, Origin::default(), commit)),
        }
    }

    pub(super) fn rerun(&mut self, rerun: Rerun, commit: &mut CommitBatch) -> Result<Started> {
        let (mut start, fact) = (rerun.start, Fact::Rerun(rerun.origin));
        let Some(loaded) = &self.loaded else {
            self.context.admit_start()?;
            // The time of an occurrence delays nothing.
            let schedule = rerun.schedule_id.and_then(|id| Some((id, start.time.take()?.at_ms(0))));
            let (key_seed, rerun) = (rerun.key_seed, Some((fact, rerun.kept)));
            return self.begin(&start, Origin { rerun, schedule, key_seed, ..Origin::default() }, commit);
        };
        let annotations = match loaded.number {
            1 => loaded.notes.annotations.clone(),
            _ => self.stored_record(1).map(|record| record.annotations).unwrap_or_default(),
        };
        if annotations.first().and_then(|first| first.fact.as_ref()) != Some(&fact) {
            let message = format!("execution {} exists and is not this rerun; choose another id", self.id);
            return Err(Error::new(Code::ExecutionExists, message));
        }
        self.start(&start, commit)
    }

    pub(super) fn begin(&mut self, start: &Start, origin: Origin, commit: &mut CommitBatch) -> Result<Started> {
        let request = &start.request;
        let is_from_client = origin.parent.is_none() && origin.schedule.is_none() && origin.rerun.is_none();
        let own_seed = is_from_client.then(|| stable_key_seed(&start.definition, &request.input)).flatten();
        let key_seed = own_seed.or(origin.key_seed).or(start.key_seed);
        let has_stable_keys = (own_seed.is_some() || origin.has_stable_keys) && self.keeps_tombstones();
        let retired_keys = self.retired_keys(key_seed.filter(|_| has_stable_keys))?;
        let run = Run::new(start.definition.clone(), &*self.id).with_key_seed(key_seed).with_retired_keys(retired_keys);
        let run = self.with_limits(run);
        let now_ms = self.context.group.now_ms();
        let loaded = self.loaded.insert(LoadedRun::new(run, 1, ExpectedPosition::Absent));
        (loaded.notes.deadline, loaded.notes.has_stable_keys) = (origin.deadline, has_stable_keys);
        let command = command::Start {
            priority: request.priority,
            fairness_key: request.fairness_key.clone(),
            traceparent: request.traceparent.clone(),
            carried: origin.carried,
            parent: origin.parent,
            schedule: origin.schedule,
            ..command::Start::with_input(request.input.clone())
        };
        commit.claims.ancestor_permits = origin.ancestor_permits;
        let (fact, kept) = origin.rerun.unzip();
        fact.into_iter().for_each(|fact| loaded.notes.annotate(0, now_ms, fact));
        let command = StartRun {
            start: command,
            rules: format::rules_of(self.context.formats.current()),
            at_ms: start.time.map(|time| time.at_ms(now_ms)),
            is_rerun: kept.is_some(),
            kept: kept.unwrap_or_default(),
            arrivals_ms: Vec::new(),
        };
        if let Err(refused) = self.command_at(commit, now_ms, command) {
            self.loaded = None;
            return Err(refused);
        }
        commit.effects.active_delta += 1;
        let first = self.loaded.as_ref().filter(|loaded| loaded.number == 1);
        let input = first.and_then(|loaded| loaded.run.state().head.input.clone());
        // Recompute the input if the first run is no longer loaded, because it has already continued as new.
        let input = input.or_else(|| with_defaults(&start.definition, &request.input)).unwrap_or_default();
        let record = engine::StartRecord {
            workflow: start.definition.name.clone(),
            version: start.definition.version.to_string(),
            definition_hash: start.definition.hash.clone(),
            input_sha256: digest(&input).to_vec().into(),
        };
        commit.extra_writes.push(table::put(table::start(&self.id), table::encode(&record)));
        self.started = Some(record);
        Ok(Started { execution_id: self.id.to_string(), run: 1, created: true })
    }

    /// Handles a start for an execution that already exists. An identical start succeeds again, and a different start
    /// is a conflict.
    fn duplicate_start(&mut self, start: &Start, run: u32, _: &CommitBatch) -> Result<Started> {
        let record = match &self.started {
            Some(record) => record.clone(),
            None => {
                let row = self.context.group.read(|reader| reader.get(&table::start(&self.id))).map_err(of_storage)?;
                let row = row.ok_or_else(|| of_storage("the record of the start is missing"))?;
                table::decode("starts", &row).map_err(of_storage)?
            }
        };
        let request = &start.request;
        if let Some(difference) = self.difference(&record, request)? {
            let message = format!("execution {} exists with another {difference}; choose another id", self.id);
            return Err(Error::new(Code::ExecutionExists, message));
        }
        Ok(Started { execution_id: self.id.to_string(), run, created: false })
    }

    fn difference(
        &self,
        record: &engine::StartRecord,
        request: &crate::api::StartExecution,
    ) -> Result<Option<&'static str>> {
        if record.workflow != request.workflow {
            return Ok(Some("workflow"));
        }
        let Some(definition) = self.context.definitions.by_hash(&record.definition_hash)? else {
            return Err(of_storage("the definition of the first run is missing"));
        };
        // The version in a child's record follows its parent.
        if request.version.as_ref().is_some_and(|version| *version != definition.version.to_string()) {
            return Ok(Some("version"));
        }
        let same =
            with_defaults(&definition, &request.input).is_some_and(|input| digest(&input)[..] == record.input_sha256);
        Ok((!same).then_some("input"))
    }
}

/// The input as a run stores it. All rules that accept an input give it the same defaults.
pub(super) fn with_defaults(definition: &Definition, input: &Payload) -> Option<Payload> {
    match &definition.input {
        Some(contract) => contract_with_rules(contract, NEWEST_RULES).accept_input(input.clone()).ok(),
        None => Some(input.clone()),
    }
}
