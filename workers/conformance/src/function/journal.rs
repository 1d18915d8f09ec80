//! The recorded steps of a function.

use std::collections::BTreeMap;

use orbit_wire::worker::{FunctionEntry, FunctionStep, UpdateFunctionResponse};
use prost::bytes::Bytes;
use serde_json::{Value, json};

pub(crate) const STEP_CANCELLED: &str = "STEP_CANCELLED";
const PAGE_STEPS: usize = 2;
/// Results are not consecutive, because a real history has other events between them.
const SEQ_INCREMENT: u64 = 3;

pub(crate) struct AddedStep {
    pub spec: Value,
    pub input: Bytes,
}

#[derive(Default)]
pub(crate) struct Journal {
    pub steps: BTreeMap<String, AddedStep>,
    /// True if the pages also have the finished blocks. Their code then runs in a trial, and writes to the log.
    pub has_finished_blocks: bool,
    /// In history order.
    results: Vec<FunctionStep>,
}

impl Journal {
    pub fn cursor(&self) -> u64 {
        self.results.last().map_or(0, |result| result.seq)
    }

    pub fn result(&self, key: &str) -> Option<&FunctionStep> {
        self.results.iter().find(|result| result.step == key)
    }

    /// True for 0 and the `seq` of each result, even if a cancel has taken that back.
    pub fn is_past_cursor(&self, seq: u64) -> bool {
        seq.is_multiple_of(SEQ_INCREMENT) && seq <= self.cursor()
    }

    pub fn results_after(&self, cursor: u64) -> Vec<FunctionStep> {
        self.results.iter().filter(|result| result.seq > cursor).cloned().collect()
    }

    pub fn succeed(&mut self, key: &str, output: Bytes) {
        self.resolve(key, FunctionStep { payload: Some(output), ..FunctionStep::default() });
    }

    pub fn fail(&mut self, key: &str, code: &str) {
        self.resolve(key, FunctionStep { error_code: Some(code.to_owned()), ..FunctionStep::default() });
    }

    /// Gives a wait its signal.
    pub fn signal(&mut self, key: &str, payload: Bytes) {
        self.resolve(key, FunctionStep { payload: Some(payload), is_revocable: Some(true), ..FunctionStep::default() });
    }

    /// Fails an open step, or replaces a revocable result that the code has not seen.
    pub fn cancel(&mut self, entry: &FunctionEntry) {
        let seq = self.cursor() + SEQ_INCREMENT;
        let is_unseen = |result: &FunctionStep| entry.seen.is_some_and(|seen| seen < result.seq);
        self.results.retain(|result| !(result.step == entry.step && result.is_revocable() && is_unseen(result)));
        if self.result(&entry.step).is_none() {
            let error_code = Some(STEP_CANCELLED.to_owned());
            self.results.push(FunctionStep { step: entry.step.clone(), seq, error_code, ..FunctionStep::default() });
        }
    }

    fn resolve(&mut self, key: &str, result: FunctionStep) {
        if self.result(key).is_none() {
            self.results.push(FunctionStep { step: key.to_owned(), seq: self.cursor() + SEQ_INCREMENT, ..result });
        }
    }

    /// Applies the `return` or `fail` of a scope or iteration.
    pub fn close(&mut self, entry: &FunctionEntry) -> Result<(), String> {
        let block = iteration(&entry.step).map_or(entry.step.as_str(), |(repeat, _)| repeat);
        let added = self.steps.get(block).ok_or_else(|| format!("ended {block}, which it has not added"))?;
        if entry.action == "fail" {
            let cause = self.result(&entry.cause).and_then(|result| result.error_code.clone());
            self.fail(block, cause.as_ref().unwrap_or(&entry.error_code));
            return Ok(());
        }
        let (spec, output) = (added.spec.clone(), entry.payload.clone().unwrap_or_default());
        let is_revocable = Some(self.has_only_signals(&entry.step));
        self.resolve(&entry.step, FunctionStep { payload: Some(output.clone()), is_revocable, ..Default::default() });
        self.decide_race(&entry.step, &output);
        if block != entry.step {
            self.steps.insert(entry.step.clone(), AddedStep { spec, input: Bytes::new() });
            let value: Value = serde_json::from_slice(&output).unwrap_or_default();
            if value["done"].as_bool().ok_or_else(|| format!("returned no `done` from {}", entry.step))? {
                self.succeed(block, output);
            }
        }
        Ok(())
    }

    /// True if the scope has steps, and each has taken a signal and has only waited.
    fn has_only_signals(&self, scope: &str) -> bool {
        let mut inner = self.steps.keys().filter(|key| is_inside(key, scope)).peekable();
        inner.peek().is_some() && inner.all(|key| self.result(key).is_some_and(|result| result.is_revocable()))
    }

    /// Ends the race of this branch, if it has one.
    fn decide_race(&mut self, branch: &str, output: &[u8]) {
        let Some((race, _)) = branch.rsplit_once('.') else { return };
        if self.steps.get(race).is_some_and(|step| step.spec["kind"] == "race") {
            let value: Value = serde_json::from_slice(output).unwrap_or_default();
            self.succeed(race, json!({"winner": name_of(branch), "value": value}).to_string().into());
        }
    }

    /// The page after a key. As on a real node, the steps are not in history order.
    pub fn page(&self, after: &str) -> UpdateFunctionResponse {
        let mut rest = self
            .steps
            .iter()
            .filter(|(key, _)| key.as_str() > after && (self.has_finished_blocks || self.is_listed(key)));
        let encode = |(key, added): (&String, &AddedStep)| FunctionStep {
            step: key.clone(),
            spec: Some(added.spec.to_string().into()),
            ..self.result(key).cloned().unwrap_or_default()
        };
        let steps: Vec<_> = rest.by_ref().take(PAGE_STEPS).map(encode).collect();
        let journal_after = rest.next().and(steps.last()).map(|last| last.step.clone());
        UpdateFunctionResponse { steps, journal_after, cursor: self.cursor(), ..UpdateFunctionResponse::default() }
    }

    /// False inside a finished scope, and for a finished iteration other than the last.
    fn is_listed(&self, key: &str) -> bool {
        key.match_indices(['.', '#']).all(|(end, _)| self.result(&key[..end]).is_none())
            && iteration(key).is_none_or(|(repeat, n)| self.result(&format!("{repeat}#{}", u64::from(n) + 1)).is_none())
    }
}

pub(crate) fn is_inside(key: &str, block: &str) -> bool {
    key.strip_prefix(block).is_some_and(|rest| rest.starts_with(['.', '#']))
}

pub(super) fn name_of(key: &str) -> &str {
    key.rsplit(['.', '@']).nth(1).unwrap_or_default()
}

/// Splits the key of an iteration into that of its `repeat` and its number.
fn iteration(key: &str) -> Option<(&str, u32)> {
    let (repeat, number) = key.rsplit_once('#')?;
    Some((repeat, number.parse().ok()?))
}
