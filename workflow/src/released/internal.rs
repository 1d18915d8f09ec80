//! Internal items in terms of the released types. Only tests use them, including those of earlier versions, which the
//! compatibility suite compiles against this crate. Each forwards to [`working`], where it is documented.

#![allow(missing_docs)]

use std::sync::Arc;

use super::event::working_history;
use super::loaded;
use super::state::released_changes;
use crate::backtest::BacktestDifference;
use crate::command::migration::MigrationCheck;
use crate::command::{Batch, Cancel, Command, CommandContext, Redrive, Refusal, Run, Start};
use crate::contract::ValueFault;
use crate::decide::Facts;
use crate::decide::correlation::KeyedWait;
use crate::definition::extras::DefinitionExtras;
use crate::definition::{Definition, Kind};
use crate::event::{Recorded, Seq};
use crate::key::{self, Key};
use crate::preview::Preview;
use crate::replay::{Error, Replayed};
use crate::rerun::RerunPlan;
use crate::state::Execution;
use crate::state::RowChange;
use crate::state::envelope::HasPayloads;
use crate::value::Payload;
use crate::working::{self, CommandError, StartRun};

#[doc(hidden)]
impl Run {
    pub fn with_key_seed(self, key_seed: Option<u64>) -> Self {
        Self(self.0.with_key_seed(key_seed))
    }

    pub fn with_revised_steps(self, steps: impl IntoIterator<Item = String>) -> Self {
        Self(self.0.with_revised_steps(steps))
    }

    pub fn set_needs_admission(&mut self, needs_admission: bool) {
        self.0.set_needs_admission(needs_admission);
    }

    pub fn use_references(&mut self) {
        self.0.use_references();
    }

    pub fn take_changes_with_references(&mut self, large: &mut Vec<Payload>) -> Vec<RowChange> {
        released_changes(self.0.take_changes_with_references(large))
    }

    pub fn begin_next(&mut self, at_ms: u64, start: &Start) -> (Batch, Vec<ValueFault>) {
        let start = Start {
            input: start.input.clone(),
            parent: start.parent.clone(),
            carried: start.carried.clone(),
            schedule: start.schedule.clone(),
            traceparent: start.traceparent.clone(),
            fairness_key: start.fairness_key.clone(),
            cancel: start.cancel.as_ref().map(|cancel| Cancel { reason: cancel.reason.clone(), ..*cancel }),
            ..*start
        };
        let (batch, faults) = self.0.begin_next(at_ms, &StartRun::released(start));
        (Batch::of(batch), faults)
    }
}

impl HasPayloads for Recorded {
    fn visit_payloads(&mut self, visit: &mut dyn FnMut(&mut Payload)) {
        let mut recorded = working::Recorded::from(&*self);
        recorded.visit_payloads(visit);
        if let Some(visited) = recorded.into_released() {
            *self = visited;
        }
    }
}

impl PartialEq<Recorded> for working::Recorded {
    fn eq(&self, other: &Recorded) -> bool {
        self.eq(&Self::from(other))
    }
}

#[derive(Debug)]
pub struct DelayedStart {
    pub start: Start,
    pub at_ms: u64,
}

impl Command for DelayedStart {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let start = StartRun::released(Start { schedule: None, ..self.start });
        StartRun { at_ms: Some(self.at_ms), ..start }.create(context)
    }
}

#[derive(Debug)]
pub struct Rerun {
    pub start: Start,
    pub kept: Vec<working::Event>,
}

impl Command for Rerun {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        StartRun { kept: self.kept, ..StartRun::released(self.start) }.create(context)
    }
}

#[derive(Debug)]
pub struct Migrate {
    pub definition: Arc<Definition>,
    pub drop_compensations: bool,
    pub redrive: Option<Redrive>,
}

impl Command for Migrate {
    type Answer = MigrationCheck;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<MigrationCheck, Refusal> {
        let Self { definition, drop_compensations, redrive } = self;
        let recovery = redrive.map(working::Recovery::Redrive);
        working::Migrate { definition: loaded(definition), drop_compensations, recovery }.decide(context)
    }
}

#[derive(Clone, Debug)]
pub struct Migration {
    pub seq: Seq,
    pub definition: Arc<Definition>,
    pub revised_steps: Vec<String>,
}

pub fn replay_migrated(
    first: &Definition,
    all: &[Migration],
    id: &str,
    history: &[Recorded],
) -> Result<Replayed, Error> {
    let convert = |Migration { seq, definition, revised_steps }| working::Migration {
        seq,
        definition: loaded(definition),
        revised_steps,
    };
    super::replay::with_migrations(first, &Vec::from_iter(all.iter().cloned().map(convert)), id, history)
}

pub fn check_next_version(run: &Run, definition: &Arc<Definition>) -> MigrationCheck {
    working::check_next_version(&run.0, &loaded(Arc::clone(definition)))
}

pub fn check_next_run(ended: &Run, definition: &Arc<Definition>) -> Result<(), String> {
    working::check_next_run(&ended.0, &loaded(Arc::clone(definition)))
}

pub fn backtest(new: &Arc<Definition>, id: &str, history: &[Recorded]) -> Result<Vec<BacktestDifference>, String> {
    working::backtest(&loaded(Arc::clone(new)), id, &working_history(history))
}

pub fn plan_rerun(
    origin: &Execution,
    old: &Arc<Definition>,
    new: &Arc<Definition>,
    from: &str,
) -> Result<RerunPlan, String> {
    let [old, new] = [old, new].map(|definition| loaded(Arc::clone(definition)));
    working::plan_rerun(&origin.clone().into(), &old, &new, from)
}

pub fn preview<C: Command>(run: Run, now_ms: u64, command: C) -> Result<(C::Answer, Preview), CommandError> {
    working::preview(run.0, now_ms, command)
}

pub fn has_keyed_waits(definition: &Definition) -> bool {
    DefinitionExtras::rebuild(definition).has_keyed_waits()
}

pub fn is_keyed_signal(definition: &Definition, name: &str) -> bool {
    DefinitionExtras::rebuild(definition).is_keyed_signal(definition, name)
}

pub fn is_keyed_step(definition: &Definition, unit: &str) -> bool {
    DefinitionExtras::rebuild(definition).is_keyed_step(definition, unit)
}

pub fn keyed_wait<'a>(facts: &Facts<'a>, unit: &str) -> Option<KeyedWait<'a>> {
    let Kind::Await(wait) = &facts.definition.step_named(key::last_segment(unit).id)?.kind else { return None };
    facts.as_working(|facts| Some(KeyedWait { key: working::keyed_wait(&facts, unit)?.key, signals: &wait.signals }))
}

pub fn keyed_waits<'a>(facts: &Facts<'a>) -> Vec<(Key, KeyedWait<'a>)> {
    let wait = |unit: Key| keyed_wait(facts, &unit).map(|wait| (unit, wait));
    facts.as_working(|facts| working::keyed_waits(&facts).into_iter().filter_map(|(unit, _)| wait(unit)).collect())
}
