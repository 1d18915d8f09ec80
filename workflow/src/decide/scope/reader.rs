//! Reads the payloads of the state for the expressions of one scope.

use std::cell::RefCell;
use std::collections::HashMap;

use crate::expression::{Budget, EvalError, Release};
use crate::key::Key;
use crate::value::{Payload, Value};

/// Selects a unit's output, error or item.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Part {
    Output,
    Error,
    Item,
}

/// Caches the values that expressions read. Each value is parsed and charged to the budget once, however often a loop
/// reads it.
pub(super) struct Reader {
    pub budget: Budget,
    values: RefCell<HashMap<(Key, Part), Value>>,
    /// Loop and handler variables. They are few, so they are not charged to the budget.
    variables: RefCell<Vec<(String, Value)>>,
    /// The last output that was read.
    pub last_output: RefCell<Option<Payload>>,
}

impl Reader {
    pub(super) fn new(release: Release) -> Self {
        Reader {
            budget: Budget::new(release),
            values: RefCell::default(),
            variables: RefCell::default(),
            last_output: RefCell::default(),
        }
    }

    /// A value of the unit at `key`. `read` is called only the first time.
    pub(super) fn once(
        &self,
        key: &Key,
        part: Part,
        read: impl FnOnce() -> Result<Value, EvalError>,
    ) -> Result<Value, EvalError> {
        let name = (key.clone(), part);
        if let Some(value) = self.values.borrow().get(&name) {
            return Ok(value.clone());
        }
        let value = read()?;
        self.values.borrow_mut().insert(name, value.clone());
        Ok(value)
    }

    /// A cached variable. `read` is called only while the variable is not in the cache.
    pub(super) fn variable(&self, name: &str, read: impl FnOnce() -> Option<Value>) -> Option<Value> {
        if let Some((_, value)) = self.variables.borrow().iter().find(|(known, _)| known == name) {
            return Some(value.clone());
        }
        let value = read()?;
        self.variables.borrow_mut().push((name.to_owned(), value.clone()));
        Some(value)
    }

    /// Charges the budget for the memory of the parsed payload, even if the parsed value is already cached.
    pub(super) fn pay_for(&self, payload: &Payload) -> Result<(), EvalError> {
        self.budget.memory(payload.estimated_bytes())
    }
}
