//! The recorded steps of a function.

use std::collections::BTreeMap;

use orbit_wire::worker::{FunctionEntry, FunctionStep, UpdateFunctionResponse};
use prost::bytes::Bytes;
use serde_json::Value;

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

    pub fn results_after(&self, cursor: u64) -> Vec<FunctionStep> {
        self.results.iter().filter(|result| result.seq > cursor).cloned().collect()
    }

    pub fn succeed(&mut self, key: &str, output: Bytes) {
        self.resolve(key, FunctionStep { payload: Some(output), ..FunctionStep::default() });
    }

    pub fn fail(&mut self, key: &str, code: &str) {
        self.resolve(key, FunctionStep { error_code: Some(code.to_owned()), ..FunctionStep::default() });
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
        self.succeed(&entry.step, output.clone());
        if block != entry.step {
            self.steps.insert(entry.step.clone(), AddedStep { spec, input: Bytes::new() });
            let value: Value = serde_json::from_slice(&output).unwrap_or_default();
            if value["done"].as_bool().ok_or_else(|| format!("returned no `done` from {}", entry.step))? {
                self.succeed(block, output);
            }
        }
        Ok(())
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

/// Splits the key of an iteration into that of its `repeat` and its number.
fn iteration(key: &str) -> Option<(&str, u32)> {
    let (repeat, number) = key.rsplit_once('#')?;
    Some((repeat, number.parse().ok()?))
}
