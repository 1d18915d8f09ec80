//! Checks that a deferred task does not depend on its worker (I40), and that a completion token has one effect (I41).

use std::collections::BTreeSet;

use crate::history::TaskToken;
use crate::ledger::Outcome;
use crate::{Event, Fault, Faults, History};

/// The records of the worker and the outside system about one attempt of an execution's only task.
#[derive(Debug, Clone, Default)]
pub struct Attempt {
    /// The completion tokens that its dispatches got.
    pub tokens: BTreeSet<String>,
    /// The task token whose deferral was acknowledged before any callback.
    pub deferred: Option<TaskToken>,
    /// Each callback, and true if it was accepted. No other attempt has the same results.
    pub callbacks: Vec<(Outcome, bool)>,
}

fn records(event: &Event, result: &Outcome) -> bool {
    match result {
        Outcome::Success(output) => event.kind() == "StepSucceeded" && event.0["output"] == *output,
        Outcome::Failure(code) => event.kind() == "StepAttemptFailed" && event.0["error"]["code"] == *code,
    }
}

fn is_worker_loss(event: &Event) -> bool {
    ["StepAttemptUncertain", "StepScheduled", "StepDispatched"].contains(&event.kind())
        || matches!(event.0["error"]["code"].as_str(), Some("HEARTBEAT_TIMEOUT" | "WORKER_LOST"))
}

impl Attempt {
    /// Checks the records against the final history.
    #[must_use]
    pub fn check(&self, history: &History) -> Vec<Fault> {
        let mut faults = Faults::of(&history.execution_id);
        if let Some(token) = &self.deferred {
            let mut events = history.events.iter();
            match events.find(|event| event.seq() == token.seq && event.kind() == "StepDispatched") {
                None => faults.add("I40", "a deferred dispatch is not in the history"),
                Some(dispatch) => {
                    if let Some(loss) =
                        events.find(|event| event.attempt() == dispatch.attempt() && is_worker_loss(event))
                    {
                        faults.add("I40", format!("the dispatch at {} was deferred, then: {}", dispatch.seq(), loss.0));
                    }
                }
            }
        }
        if self.tokens.len() > 1 {
            faults.add("I41", format!("one attempt has {} completion tokens", self.tokens.len()));
        }
        let mut accepted: Vec<_> = self.callbacks.iter().filter(|(_, is_accepted)| *is_accepted).collect();
        accepted.dedup();
        if accepted.len() > 1 {
            faults.add("I41", format!("one token accepted different results: {accepted:?}"));
        }
        for (result, is_accepted) in &self.callbacks {
            let count = history.events.iter().filter(|event| records(event, result)).count();
            if count != usize::from(*is_accepted) {
                faults.add("I41", format!("{result:?} got accepted={is_accepted}, and is recorded {count} times"));
            }
        }
        faults.found()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::history::written::{broken, history, token};

    #[test]
    fn only_its_timeout_may_take_a_deferred_task_back() {
        let attempt = Attempt { deferred: TaskToken::of(&token(1)), ..Attempt::default() };
        let found = |kind, fields: Value| {
            let dispatch = ("StepDispatched", "a", json!({"attempt": 1}));
            broken(&attempt.check(&history(&[dispatch, (kind, "a", fields)])))
        };
        assert!(found("StepAttemptFailed", json!({"attempt": 1, "error": {"code": "TIMEOUT"}})).is_empty());
        assert!(found("StepDispatched", json!({"attempt": 2})).is_empty());
        assert_eq!(found("StepDispatched", json!({"attempt": 1})), ["I40"]);
        assert_eq!(found("StepAttemptFailed", json!({"attempt": 1, "error": {"code": "HEARTBEAT_TIMEOUT"}})), ["I40"]);
        assert_eq!(broken(&attempt.check(&history(&[]))), ["I40"]);
    }

    #[test]
    fn second_effects_lost_results_and_changed_responses_are_detected() {
        let failed = ("StepAttemptFailed", "a", json!({"error": {"code": "NO"}}));
        let run = history(&[failed, ("StepSucceeded", "a", json!({"output": 1}))]);
        let found = |callbacks| broken(&Attempt { callbacks, ..Attempt::default() }.check(&run));
        let success = |output: u8, is_accepted| (Outcome::Success(json!(output)), is_accepted);
        assert!(found(vec![success(1, true), success(2, false), success(1, true)]).is_empty());
        assert_eq!(found(vec![(Outcome::Failure("NO".into()), true), success(1, true)]), ["I41"]);
        assert_eq!(found(vec![success(2, true)]), ["I41"]);
        assert_eq!(found(vec![success(1, true), success(1, false)]), ["I41"]);
        let tokens = ["a".to_owned(), "b".to_owned()].into();
        assert_eq!(broken(&Attempt { tokens, ..Attempt::default() }.check(&run)), ["I41"]);
    }
}
