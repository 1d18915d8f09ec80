//! What an evaluation may cost.
//!
//! A step is a node visited. Functions that walk data cost in proportion, so that nothing cheap to write is dear to
//! run. The sums are the same on every machine: running out is part of an expression's meaning.

use super::EvalError;
use super::budget::Budget;
use super::ties::Ties;
use crate::value::Value;

/// Steps that one evaluation may take.
pub const STEPS_MAX: u64 = 1_000_000;

/// Bytes that a value built by an expression may have, as JSON.
pub const BYTES_MAX: usize = 8 << 20;

// Costs in 64ths of a step, so that small walks add up exactly.
pub(super) const STEP: u64 = 64;
const ELEMENT: u64 = 16;
const BYTE: u64 = 1;

/// A lookup compares its key with a few dozen others, which may all begin alike.
const KEY_BYTES_PER_WORK: usize = 2;

/// Counts down what is left.
#[derive(Debug)]
pub(super) struct Meter {
    left: u64,
    exhausted: bool,
    budget: Budget,
    ties: Ties,
}

impl Meter {
    pub(super) fn new(budget: Budget) -> Self {
        Meter { left: STEPS_MAX * STEP, exhausted: false, budget, ties: Ties::default() }
    }

    /// Pays the steps taken from the shared budget.
    pub(super) fn finish(self) -> Result<Ties, EvalError> {
        self.budget.steps(STEPS_MAX * STEP - self.left).map(|()| self.ties)
    }

    /// The budget for the work and memory that steps do not measure.
    pub(super) fn budget(&self) -> &Budget {
        &self.budget
    }

    /// A key is compared with those of a map, at no cost in steps.
    pub(super) fn key(&self, key: &str) -> Result<(), EvalError> {
        self.budget.work(key.len() / KEY_BYTES_PER_WORK, 1)
    }

    /// A value was found equal to another one.
    pub(super) fn tie(&mut self, value: &Value) -> Result<(), EvalError> {
        self.ties.note(value, &self.budget)
    }

    /// A computed key was found in a map.
    pub(super) fn key_tie(&mut self, key: &str) -> Result<(), EvalError> {
        self.budget.work(key.len(), 1)?;
        self.ties.note_text(key, &self.budget)
    }

    /// Passes on the result of arithmetic.
    pub(super) fn computed(&mut self, result: Value) -> Value {
        self.ties.note_computed(&result);
        result
    }

    /// Whether it ran out: then no `||` may swallow the error.
    pub(super) fn is_exhausted(&self) -> bool {
        self.exhausted || self.budget.is_exhausted()
    }

    /// A node is visited.
    pub(super) fn step(&mut self) -> Result<(), EvalError> {
        self.take(STEP)
    }

    /// Several steps at once.
    pub(super) fn steps(&mut self, count: u64) -> Result<(), EvalError> {
        self.take(count.saturating_mul(STEP))
    }

    /// So many elements of lists or entries of maps are walked or made.
    pub(super) fn elements(&mut self, count: usize) -> Result<(), EvalError> {
        self.take((count as u64).saturating_mul(ELEMENT))
    }

    /// So many bytes of text are walked or made.
    pub(super) fn bytes(&mut self, count: usize) -> Result<(), EvalError> {
        self.take((count as u64).saturating_mul(BYTE))
    }

    fn take(&mut self, cost: u64) -> Result<(), EvalError> {
        if cost > self.left {
            self.left = 0;
            self.exhausted = true;
            return Err(EvalError::new(format!("too costly: more than {STEPS_MAX} steps")));
        }
        self.left -= cost;
        Ok(())
    }

    /// Room for a text of this length: to be asked before it is made.
    pub(super) fn text_of(&mut self, bytes: usize) -> Result<(), EvalError> {
        if bytes > BYTES_MAX {
            return Err(too_big());
        }
        self.bytes(bytes)
    }

    /// Room for a list or map of this length, an element being a digit and a comma at least: to be asked before it
    /// is made.
    pub(super) fn list_of(&mut self, elements: usize) -> Result<(), EvalError> {
        if elements > BYTES_MAX / 2 {
            return Err(too_big());
        }
        self.elements(elements)
    }

    /// A key is looked up in a map, or inserted.
    pub(super) fn map_entry(&mut self, key: &str) -> Result<(), EvalError> {
        self.step()?;
        self.bytes(key.len())
    }

    /// Appends to a text that is built in pieces, after paying for the piece.
    pub(super) fn append(&mut self, text: &mut String, piece: &str) -> Result<(), EvalError> {
        if text.len() + piece.len() > BYTES_MAX {
            return Err(too_big());
        }
        self.bytes(piece.len())?;
        text.push_str(piece);
        Ok(())
    }

    /// Every node and text byte of a value is walked, `rounds` times.
    pub(super) fn walk(&mut self, value: &Value, rounds: usize) -> Result<(), EvalError> {
        match value {
            Value::String(text) => self.bytes(text.len().saturating_mul(rounds))?,
            Value::List(values) => values.iter().try_for_each(|value| self.walk(value, rounds))?,
            Value::Map(entries) => entries.iter().try_for_each(|(key, value)| {
                self.bytes(key.len().saturating_mul(rounds))?;
                self.walk(value, rounds)
            })?,
            Value::Null | Value::Bool(_) | Value::Int(_) | Value::Double(_) => {}
        }
        self.elements(rounds)
    }
}

pub(super) fn too_big() -> EvalError {
    EvalError::new("a value over 8 MiB")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_out_after_a_million_steps_and_stays_out() {
        let mut meter = Meter::new(Budget::new(Default::default()));
        for _ in 0..STEPS_MAX {
            meter.step().unwrap();
        }
        assert!(!meter.is_exhausted());
        assert!(meter.step().is_err());
        assert!(meter.is_exhausted());
        assert!(meter.bytes(1).is_err());
    }

    #[test]
    fn small_walks_add_up() {
        let mut meter = Meter::new(Budget::new(Default::default()));
        for _ in 0..STEPS_MAX * STEP {
            meter.bytes(1).unwrap();
        }
        assert!(meter.bytes(1).is_err());
    }
}
