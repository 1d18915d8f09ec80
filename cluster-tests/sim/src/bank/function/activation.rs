//! One dispatch of an activation: its journal, and the updates that it sends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use orbit_wire::worker::{FunctionEntry, FunctionStep, Task, UpdateFunctionRequest, UpdateFunctionResponse};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::Value;
use tokio::time::Instant;

use super::replay::{BUILD_ID, Code, Journal, entry, is_in_finished_block, parse};
use crate::bank::execution::text;
use crate::bank::features::Feature;
use crate::bank::{FUNCTION_FAILPOINT, pick};

const WAIT_MS: u64 = 20_000;
/// Stands in for the sequence number of an output that is not yet recorded.
const UNRECORDED: u64 = u64::MAX;

/// The purpose of an update.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    Journal,
    Entries,
    Wait,
    /// A late duplicate of an update with entries.
    Duplicate,
    /// An attempt to end the function after the activation has ended.
    Stale,
}

/// The reason why an activation cannot go on.
#[derive(Debug)]
pub(super) enum Failure {
    /// The code is wrong on purpose. The next dispatch gets the fix.
    Diverged,
    /// The engine has broken the protocol.
    Violation(String),
}

#[derive(Debug)]
pub(super) struct Activation {
    token: String,
    pub(super) code: Code,
    journal: Journal,
    /// The next page, until the journal is complete.
    journal_after: Option<String>,
    cursor: u64,
    /// The entries that are not yet applied.
    pub(super) outbox: Vec<FunctionEntry>,
    /// The action and step of every entry so far.
    queued: BTreeSet<(String, String)>,
    pub(super) in_flight: BTreeSet<Purpose>,
    /// The inputs of the steps that have been open.
    pub(super) inputs: BTreeMap<String, Value>,
    only_open_step: Option<String>,
    /// A step whose recorded result differs from the output with which the code has continued.
    contradicted: Option<String>,
    /// `None` until the first response after the journal.
    has_ready_steps: Option<bool>,
    /// True if the last update applied none of its entries.
    is_held: bool,
    /// True after `park` or `restart`. The cursor must not move any more.
    is_leaving: bool,
    idle_max: Duration,
    pub(super) busy_at: Instant,
    /// The features that have occurred.
    pub(super) features: Vec<Feature>,
}

impl Activation {
    pub(super) fn new(task: &Task, rng: &mut SmallRng) -> serde_json::Result<Self> {
        let (input, key) = (parse(&task.input), workflow::key::parent(&task.step_id).to_owned());
        let is_first = task.step_id.ends_with(".@1") && task.attempt == 1 && !task.redelivery;
        let mut activation = Self {
            token: task.token.clone(),
            code: Code { key, body: serde_json::from_str(text(&input["code"]))?, input, suffix: String::new() },
            journal: Journal::new(),
            journal_after: (!is_first).then(String::new),
            cursor: 0,
            outbox: Vec::new(),
            queued: BTreeSet::new(),
            in_flight: BTreeSet::new(),
            inputs: BTreeMap::new(),
            only_open_step: None,
            contradicted: None,
            has_ready_steps: None,
            is_held: false,
            is_leaving: false,
            idle_max: Duration::from_millis(pick(rng, &[0, 100, 300_000])),
            busy_at: Instant::now(),
            features: Vec::new(),
        };
        if is_first {
            activation.run();
        }
        Ok(activation)
    }

    pub(super) fn order(&self) -> &str {
        text(&self.code.input["order"])
    }

    pub(super) fn is_returning(&self) -> bool {
        self.outbox.first().is_some_and(|entry| entry.action == "return" && entry.step == self.code.key)
    }

    pub(super) fn next_update(&mut self, rng: &mut SmallRng) -> Option<(Purpose, UpdateFunctionRequest)> {
        if self.outbox.is_empty() && self.has_ready_steps == Some(false) && self.busy_at.elapsed() > self.idle_max {
            self.leave("park", Feature::Parking);
        }
        let purpose = match () {
            () if self.journal_after.is_some() => Purpose::Journal,
            () if !self.outbox.is_empty() || self.has_ready_steps.is_none() => Purpose::Entries,
            () => Purpose::Wait,
        };
        if !self.in_flight.insert(purpose) {
            return None;
        }
        if purpose == Purpose::Entries && rng.random_ratio(1, 25) {
            self.leave("restart", Feature::Restart);
        }
        let update = UpdateFunctionRequest {
            token: self.token.clone(),
            // Sending a prefix lets a crash fall between any two entries.
            entries: self.outbox.iter().take(pick(rng, &[1, 100, 100, 100])).cloned().collect(),
            cursor: self.cursor,
            free_slots: if purpose == Purpose::Journal || self.is_leaving { 0 } else { pick(rng, &[1, 8]) },
            wait_ms: if purpose == Purpose::Wait || self.is_held { WAIT_MS } else { 0 },
            journal_after: self.journal_after.clone(),
            build_id: BUILD_ID.to_owned(),
            ..UpdateFunctionRequest::default()
        };
        Some((purpose, update))
    }

    fn leave(&mut self, action: &str, feature: Feature) {
        self.is_leaving = true;
        self.outbox.push(entry(action, "", None));
        self.features.push(feature);
    }

    pub(super) fn read_page(&mut self, page: UpdateFunctionResponse, rng: &mut SmallRng) -> Result<(), Failure> {
        self.journal.extend(page.steps.into_iter().map(|step| (step.step.clone(), step)));
        (self.cursor, self.journal_after) = (page.cursor, page.journal_after);
        if self.journal_after.is_some() {
            self.features.push(Feature::PagedJournal);
            return Ok(());
        }
        let is_changed = rng.random_ratio(1, 16) && {
            self.code.suffix = "x".to_owned();
            self.unmatched_step().is_some()
        };
        if !is_changed {
            self.code.suffix.clear();
        }
        let skips_check = std::env::var("ORBIT_PLANT").is_ok_and(|name| name == FUNCTION_FAILPOINT);
        match self.unmatched_step().filter(|_| !skips_check) {
            Some(step) if !is_changed => return Err(Failure::Violation(format!("the code does not request {step}"))),
            Some(_) if rng.random() => return Err(Failure::Diverged),
            // Leave it to the engine to notice the change, and to discard the steps after it.
            Some(step) => {
                let spec = Some(r#"{"kind":"value"}"#.into());
                self.outbox.push(FunctionEntry { spec, ..entry("add", &step, None) });
            }
            None => self.features.extend((!self.journal.is_empty()).then_some(Feature::Replay)),
        }
        self.run();
        Ok(())
    }

    fn unmatched_step(&self) -> Option<String> {
        let matched = self.code.run(&self.journal).matched;
        self.journal.keys().find(|key| !matched.contains(*key) && !is_in_finished_block(&self.journal, key)).cloned()
    }

    pub(super) fn receive(&mut self, purpose: Purpose, response: UpdateFunctionResponse) -> Result<(), Failure> {
        if purpose == Purpose::Entries {
            self.is_held = response.applied == 0 && !self.outbox.is_empty();
            self.outbox.drain(..response.applied as usize);
        }
        (self.has_ready_steps, self.busy_at) = (Some(response.has_ready_steps), Instant::now());
        if response.cursor > self.cursor && !self.is_leaving {
            for step in response.steps.into_iter().filter(|step| step.seq > self.cursor) {
                match self.journal.get(&step.step).filter(|known| known.seq > 0) {
                    Some(known) if known.seq != UNRECORDED => {
                        return Err(Failure::Violation(format!("{} has a second result", step.step)));
                    }
                    Some(known) if known.payload != step.payload => self.contradicted = Some(step.step),
                    _ => drop(self.journal.insert(step.step.clone(), step)),
                }
            }
            self.cursor = response.cursor;
            self.run();
        }
        match self.contradicted.as_ref().filter(|_| self.outbox.is_empty()) {
            Some(step) => Err(Failure::Violation(format!("the output of {step} is applied, but is not its result"))),
            None => Ok(()),
        }
    }

    /// Continues with the output of an inline step before it is recorded. Returns false if that is not allowed.
    pub(super) fn chain(&mut self, task: &Task, output: &Bytes) -> bool {
        if self.is_leaving || self.only_open_step.as_ref() != Some(&task.step_id) {
            return false;
        }
        let (token, payload) = (task.token.clone(), Some(output.clone()));
        self.outbox.push(FunctionEntry { token, payload: payload.clone(), ..entry("complete", "", None) });
        self.journal.insert(task.step_id.clone(), FunctionStep { seq: UNRECORDED, payload, ..Default::default() });
        self.features.push(Feature::ChainedStep);
        self.run();
        true
    }

    fn run(&mut self) {
        let pass = self.code.run(&self.journal);
        let new = pass.entries.into_iter().filter(|it| self.queued.insert((it.action.clone(), it.step.clone())));
        self.outbox.extend(new);
        self.only_open_step = pass.open.keys().next().filter(|_| pass.open.len() == 1).cloned();
        self.inputs.extend(pass.open);
    }
}
