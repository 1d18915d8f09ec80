//! Runs a function's code from the top, until every branch waits for a result.

use std::collections::{BTreeMap, BTreeSet};

use orbit_wire::worker::{FunctionEntry, FunctionStep};
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::program::{Block, Operation, Stop};
use crate::bank::execution::text;

/// The recorded steps and the later results, by key.
pub(super) type Journal = BTreeMap<String, FunctionStep>;

/// A call of a function.
#[derive(Debug)]
pub(super) struct Code {
    /// The key of the function.
    pub(super) key: String,
    pub(super) input: Value,
    pub(super) body: Block,
    /// Wrong code appends this to the keys of its steps.
    pub(super) suffix: String,
}

/// Everything that one pass through the code has asked for.
#[derive(Debug, Default)]
pub(super) struct Pass {
    /// The entries whose effects the journal does not show.
    pub(super) entries: Vec<FunctionEntry>,
    /// The inputs of the steps without a result. A scope is listed only once its code has ended.
    pub(super) open: BTreeMap<String, Value>,
    /// The recorded steps that the code has requested with their recorded input.
    pub(super) matched: BTreeSet<String>,
}

/// The reason why code does not go on. The least one decides for concurrent branches.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Halt {
    Failed { seq: u64, step: String },
    Blocked,
}

pub(super) fn entry(action: &str, step: &str, payload: Option<&Value>) -> FunctionEntry {
    let payload = payload.map(|payload| payload.to_string().into());
    FunctionEntry { action: action.to_owned(), step: step.to_owned(), payload, ..FunctionEntry::default() }
}

pub(super) fn parse(json: &[u8]) -> Value {
    serde_json::from_slice(json).unwrap_or_default()
}

/// The journal is sampled, except after a rerun.
pub(super) const BUILD_ID: &str = "bank";

/// True for a step that belongs to a finished block, so that a replay does not request it.
pub(super) fn is_in_finished_block(journal: &Journal, key: &str) -> bool {
    let is_finished = |key: &str| journal.get(key).is_some_and(|step| step.seq > 0);
    key.match_indices(['.', '#']).any(|(end, _)| is_finished(&key[..end]))
        || key.strip_suffix("#1").is_some_and(|repeat| is_finished(&format!("{repeat}#2")))
}

fn join(branches: impl Iterator<Item = Result<(), Halt>>) -> Result<(), Halt> {
    branches.filter_map(Result::err).min().map_or(Ok(()), Err)
}

impl Code {
    pub(super) fn run(&self, journal: &Journal) -> Pass {
        let mut replay = Replay { code: self, journal, pass: Pass::default() };
        let outcome = replay.block(&self.body, &self.key, text(&self.input["path"]));
        if outcome.is_ok() && self.input["continues"] == true {
            let next = json!({"order": self.input["order"], "round": 2});
            replay.request(&format!("{}.next@1", self.key), json!({"kind": "continue_as_new"}), &next);
        } else {
            replay.end(&self.key, outcome, &Value::Null);
        }
        replay.pass
    }
}

struct Replay<'a> {
    code: &'a Code,
    journal: &'a Journal,
    pass: Pass,
}

impl Replay<'_> {
    /// `path` is that of the payments, and `scope` the key around the steps.
    fn block(&mut self, block: &Block, scope: &str, path: &str) -> Result<(), Halt> {
        join(block.iter().map(|sequence| sequence.iter().try_for_each(|it| self.operation(it, scope, path))))
    }

    fn operation(&mut self, operation: &Operation, scope: &str, path: &str) -> Result<(), Halt> {
        match operation {
            Operation::Step { name, id, spec, input } => {
                let (mut spec, mut input) = (spec.clone(), input.clone());
                input["order"] = self.code.input["order"].clone();
                input["path"] = json!(format!("{path}/{id}"));
                if spec["target"] == "verdict" {
                    spec["key"] = input["order"].clone();
                } else if spec["kind"] == "signal" {
                    spec["execution"] = input["order"].clone();
                }
                let is_caught = input["is_optional"] == true || input.get("bytes").is_some();
                let input = self.code.input.get("undone").cloned().unwrap_or(input);
                match self.step(&format!("{scope}.{name}@k{id}{}", self.code.suffix), spec, input) {
                    Err(Halt::Failed { .. }) if is_caught => Ok(()),
                    outcome => outcome,
                }
            }
            Operation::Gather { id, body } => {
                join((1..=2).map(|item| {
                    self.scope(&format!("{scope}.{id}@{item}"), None, body, &format!("{path}/{id}-{item}"))
                }))
            }
            Operation::Repeat { id, body } => self.repeat(&format!("{scope}.{id}@1"), body, &format!("{path}/{id}")),
            Operation::Attempt { id, body, stop, ms } => {
                let key = format!("{scope}.{id}@1");
                let first = match stop {
                    Stop::Race => self.race(&key, *ms, body, path),
                    Stop::Deadline => self.scope(&key, Some(*ms), body, path),
                    Stop::Cancel => self.cancel_after(&key, *ms, body, path),
                };
                match first {
                    Err(Halt::Failed { .. }) => self.scope(&format!("{scope}.{id}@2"), None, body, path),
                    outcome => outcome,
                }
            }
        }
    }

    fn step(&mut self, key: &str, spec: Value, input: Value) -> Result<(), Halt> {
        if self.request(key, spec, &input) {
            self.pass.open.insert(key.to_owned(), input);
        }
        self.result(key)
    }

    fn scope(&mut self, key: &str, deadline_ms: Option<u64>, body: &Block, path: &str) -> Result<(), Halt> {
        if self.request(key, json!({"kind": "scope", "deadline_ms": deadline_ms}), &Value::Null) {
            let outcome = self.block(body, key, path);
            self.end(key, outcome, &Value::Null);
        }
        self.result(key)
    }

    fn repeat(&mut self, key: &str, body: &Block, path: &str) -> Result<(), Halt> {
        if self.request(key, json!({"kind": "repeat"}), &Value::Null) {
            let iteration = |number: u32| format!("{key}#{number}");
            let finished = (1..=2).rfind(|number| self.result(&iteration(*number)).is_ok()).unwrap_or(0);
            self.pass.matched.insert(iteration(finished));
            if finished < 2 {
                let number = finished + 1;
                let outcome = self.block(body, &iteration(number), &format!("{path}-{number}"));
                self.end(&iteration(number), outcome, &json!({"done": number == 2, "value": number}));
            }
        }
        self.result(key)
    }

    fn race(&mut self, key: &str, ms: u64, body: &Block, path: &str) -> Result<(), Halt> {
        if self.request(key, json!({"kind": "race"}), &Value::Null) {
            // The engine decides the race, so only its result counts.
            let _ = self.scope(&format!("{key}.work@1"), None, body, path);
            self.has_slept(&format!("{key}.timer@1"), ms);
        }
        match self.journal.get(key).filter(|race| parse(race.payload())["winner"] == "timer") {
            Some(race) => Err(Halt::Failed { seq: race.seq, step: key.to_owned() }),
            None => self.result(key),
        }
    }

    fn cancel_after(&mut self, key: &str, ms: u64, body: &Block, path: &str) -> Result<(), Halt> {
        let outcome = self.scope(key, None, body, path);
        if self.has_slept(&format!("{key}timer"), ms) && outcome == Err(Halt::Blocked) {
            self.pass.entries.push(entry("cancel", key, None));
        }
        outcome
    }

    fn has_slept(&mut self, key: &str, ms: u64) -> bool {
        self.step(key, json!({"kind": "sleep", "ms": ms}), Value::Null).is_ok()
    }

    /// Adds a step unless it is recorded. Returns true if it has no result.
    fn request(&mut self, key: &str, mut spec: Value, input: &Value) -> bool {
        spec["build_id"] = json!(BUILD_ID);
        spec["digest"] = json!(format!("{:x}", xxh3_64(input.to_string().as_bytes())));
        if let Some(recorded) = self.journal.get(key) {
            self.pass.matched.extend((parse(recorded.spec())["digest"] == spec["digest"]).then(|| key.to_owned()));
        } else {
            let is_local = ["inline", "await", "sleep"].contains(&text(&spec["kind"])) && spec["compensate"].is_null();
            let add = entry("add", key, Some(input).filter(|input| !is_local && !input.is_null()));
            self.pass.entries.push(FunctionEntry { spec: Some(spec.to_string().into()), ..add });
        }
        self.result(key) == Err(Halt::Blocked)
    }

    fn result(&self, key: &str) -> Result<(), Halt> {
        let step = self.journal.get(key).filter(|step| step.seq > 0).ok_or(Halt::Blocked)?;
        if step.error_code.is_some() { Err(Halt::Failed { seq: step.seq, step: key.to_owned() }) } else { Ok(()) }
    }

    fn end(&mut self, scope: &str, outcome: Result<(), Halt>, output: &Value) {
        self.pass.entries.push(match outcome {
            Ok(()) => entry("return", scope, Some(output)),
            Err(Halt::Failed { step, .. }) => FunctionEntry { cause: step, ..entry("fail", scope, None) },
            Err(Halt::Blocked) => return,
        });
        self.pass.open.insert(scope.to_owned(), Value::Null);
    }
}
