//! Dispatches that were lost while their execution was paused. The dispatcher reports each loss only once, so it is
//! kept here until the execution resumes. A new leader detects it again.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use workflow::command::Token;
use workflow::event::UncertainReason;

type Losses = Vec<(Token, UncertainReason)>;

#[derive(Debug, Default)]
pub(crate) struct LostTasks(Mutex<BTreeMap<String, Losses>>);

impl LostTasks {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Losses>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, token: Token, reason: UncertainReason) {
        self.lock().entry(token.execution_id.clone()).or_default().push((token, reason));
    }

    pub(crate) fn contains(&self, id: &str, run: u32, seq: u64) -> bool {
        self.lock().get(id).is_some_and(|losses| losses.iter().any(|(token, _)| (token.run, token.seq) == (run, seq)))
    }

    pub(crate) fn take(&self, id: &str) -> Losses {
        self.lock().remove(id).unwrap_or_default()
    }

    pub(crate) fn clear(&self) {
        self.lock().clear();
    }
}
