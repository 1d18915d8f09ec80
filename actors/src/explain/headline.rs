//! The sentence that says what a run waits for, or how it ended.

use orbit_wire::api as pb;
use orbit_wire::engine::Claim;
use workflow::event::CloseReason;
use workflow::key;
use workflow::state::{Closing, RunStatus};

use super::{Inspector, limit, text};

impl Inspector<'_> {
    /// Builds the headline. `first` is the most relevant unit, and `waiting` is the number of waiting units. `claim` is
    /// the claim of the whole execution, if the execution waits for a permit.
    pub(super) fn headline(
        &self,
        closing: Option<&Closing>,
        first: Option<&pb::UnitSummary>,
        waiting: usize,
        claim: Option<&Claim>,
    ) -> String {
        if let Some(reason) = self.set_aside_reason() {
            return text::sentence(reason);
        }
        if let Some(stall) = self.cluster.stall.as_ref().filter(|_| !self.is_over()) {
            return text::sentence(&format!("the execution is stalled: {}", stall.cause));
        }
        let head = self.run.head();
        let took = text::duration(head.updated_at_ms.saturating_sub(head.started_at_ms.unwrap_or(head.created_at_ms)));
        let cause = first.filter(|unit| !key::is_undo(&unit.key));
        let outcome = match head.status {
            RunStatus::Running => {
                let admission = claim.and_then(|claim| self.admission(claim));
                return text::sentence(&admission.unwrap_or_else(|| self.progress(closing, first, waiting)));
            }
            RunStatus::Completed => format!("the execution completed in {took}"),
            RunStatus::Continued => format!("this run ended after {took} and continued as run {}", head.run + 1),
            RunStatus::Failed => {
                let code = head.error.as_ref().map(|error| &error.code);
                let cause = cause.filter(|unit| unit.error.as_ref().map(|error| &error.code) == code);
                let subject = cause.map_or_else(|| "the execution".to_owned(), |unit| subject(&unit.key));
                let retried = cause.filter(|unit| unit.attempt > 1);
                let attempts = retried.map(|unit| format!(" after {} attempts", unit.attempt)).unwrap_or_default();
                format!("{subject} failed{}{attempts}", text::with_error(head.error.as_ref()))
            }
            RunStatus::TimedOut => {
                let place = cause.map(|unit| format!(", while waiting for step {}", unit.key)).unwrap_or_default();
                format!("the execution timed out after {took}{place}")
            }
            RunStatus::Cancelled => {
                let how = if head.force { " by force" } else { "" };
                let when = head.started_at_ms.map_or_else(|| "before it started".into(), |_| format!("after {took}"));
                format!("the execution was cancelled{how} {when}{}", self.cancel_reason())
            }
        };
        text::sentence(&format!("{outcome}{}", self.compensation_outcome()))
    }

    fn cancel_reason(&self) -> String {
        text::aside(self.run.head().cancel.as_deref().unwrap_or_default())
    }

    fn compensation_outcome(&self) -> String {
        let head = self.run.head();
        let total = text::number(head.undo_total);
        match (head.undo_total, head.undo_total.saturating_sub(head.undo_done)) {
            (0, _) => String::new(),
            (count, 0) => format!("; {} succeeded", text::counted(count, "compensation")),
            (1, _) => "; 1 compensation did not succeed".to_owned(),
            (_, failed) => format!("; {} of {total} compensations did not succeed", text::number(failed)),
        }
    }

    /// Describes the execution's wait for a workflow limit. `None` if an operator must first resume the execution or
    /// the cluster.
    fn admission(&self, claim: &Claim) -> Option<String> {
        let (state, is_paused) = match &claim.redrive {
            Some(redrive) => ("was redriven, and stays paused while it is", redrive.stays_paused),
            None => ("has not started, and is", self.run.head().paused),
        };
        let wait = limit::awaited(claim).filter(|_| !is_paused && !self.cluster.is_paused)?;
        Some(format!("the execution {state} {}", limit::describe(&wait)))
    }

    fn progress(&self, closing: Option<&Closing>, first: Option<&pb::UnitSummary>, waiting: usize) -> String {
        let head = self.run.head();
        if self.cluster.is_paused {
            return "the cluster was restored from a backup, and nothing runs until an operator resumes it".to_owned();
        }
        if head.paused && self.run.record().is_held_by_deadline {
            return "the execution is paused, because a deadline around it has passed; resume or cancel its parent"
                .to_owned();
        }
        if head.paused {
            let held = if head.cancel.is_some() { "its cancellation waits" } else { "starts no new work" };
            return format!("the execution is paused, and {held} until it is resumed");
        }
        if let Some(start_ms) = self.run.delayed_until() {
            return format!("the execution has a delayed start, and begins {}", self.when(start_ms));
        }
        let activity = first.and_then(|unit| {
            let others = match waiting {
                0 | 1 => String::new(),
                2 => "; 1 other unit is also unfinished".to_owned(),
                _ => format!("; {} other units are also unfinished", text::number(waiting as u64 - 1)),
            };
            Some(format!("{} is {}{others}", subject(&unit.key), text::clause(&unit.wait.as_ref()?.message)))
        });
        match (self.ending(closing), activity) {
            (Some(ending), Some(activity)) => format!("{ending}, but cannot end yet: {activity}"),
            (ending, activity) => ending.or(activity).unwrap_or_else(|| "the execution is running".to_owned()),
        }
    }

    /// Describes how an unfinished run will end, if that is already decided.
    fn ending(&self, closing: Option<&Closing>) -> Option<String> {
        let cancel = self.run.head().cancel.as_ref().map(|_| CloseReason::Cancelled);
        let ending = match closing.map(|closing| closing.reason).or(cancel)? {
            CloseReason::Done | CloseReason::Deadline => "has its result".to_owned(),
            CloseReason::Continued => return Some("this run is ready to continue as a new one".to_owned()),
            CloseReason::Cancelled => format!("is being cancelled{}", self.cancel_reason()),
            CloseReason::Timeout => "has reached its timeout".to_owned(),
            CloseReason::Failed | CloseReason::DeadlineFailed => {
                format!("is failing{}", text::with_error(closing.and_then(|closing| closing.error.as_ref())))
            }
        };
        Some(format!("the execution {ending}"))
    }
}

fn subject(key: &str) -> String {
    match key.strip_prefix(key::COMPENSATE) {
        Some(step) => format!("the compensation of step {step}"),
        None => format!("step {key}"),
    }
}
