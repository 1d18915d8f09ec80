//! Handles the final failure of a unit, when its retries are exhausted or the error is not retryable (L5).

use std::cell::LazyCell;

use super::events::closing_failed;
use super::{Role, Walk, WalkResult, next};
use crate::decide::facts::Facts;
use crate::definition::OnFailure;
use crate::definition::extras::StepRef;
use crate::event::working::{StepFailed, StepSuspended};
use crate::event::{CloseReason, TaskError};
use crate::function::is_added;
use crate::key::{self, Key};

impl Walk<'_> {
    /// Handles the unit's final failure according to its `on_failure` rules.
    pub(super) fn unit_fails<T>(&mut self, key: &str, error: &TaskError) -> WalkResult<T> {
        let then = self.lookup(key).map_or(OnFailure::Fail, |step| self.rule(key, step, error));
        self.unit_ends_badly(key, error, then)
    }

    /// Fails the unit at an operator's request, without applying `on_failure` again (L16).
    pub(super) fn unit_fails_by_redrive<T>(&mut self, key: &str, error: &TaskError) -> WalkResult<T> {
        // The code of a function sees every failure of its steps.
        self.unit_ends_badly(key, error, if is_added(key) { OnFailure::Continue } else { OnFailure::Fail })
    }

    fn unit_ends_badly<T>(&mut self, key: &str, error: &TaskError, then: OnFailure) -> WalkResult<T> {
        let (step, error) = (Key::from(key), error.clone());
        if then == OnFailure::Suspend {
            return next(StepSuspended { step, error });
        }
        let handled = if self.is_element(key) {
            self.is_tolerated(key)
        } else {
            then == OnFailure::Continue && key::step_of(key).len() == key.len()
        };
        if handled && self.must_be_undone_first(key) {
            return next(closing_failed(key, error));
        }
        next(StepFailed { step, error, handled })
    }

    /// The action of the first matching `on_failure` rule. All rule conditions are evaluated in one scope, so they
    /// share one evaluation budget.
    fn rule(&self, key: &str, found: StepRef<'_>, error: &TaskError) -> OnFailure {
        if self.is_cancelled_by_code(key) {
            return OnFailure::Continue;
        }
        if found.extras.has_default_on_failure {
            // A closing unit has reached a limit, or passes on a failure that was not suspended.
            let suspends = !found.step.fails_deliberately(error) && self.state.closing(key).is_none();
            return if suspends { OnFailure::Suspend } else { OnFailure::Fail };
        }
        let scope = LazyCell::new(|| self.scope(key).with_error(error));
        let rule = found.step.on_failure.iter().find(|rule| rule.when.as_ref().is_none_or(|w| self.matches(w, &scope)));
        let default = if self.has_met_earlier_child(key, error) { OnFailure::Suspend } else { OnFailure::Fail };
        rule.map_or(default, |rule| rule.then)
    }
}

impl Facts<'_> {
    /// True if a repeated occurrence, or a child, cannot start the child that its predecessor had. A failure would
    /// compensate the work that the two share, or repeat it in another attempt of a block (L11).
    fn has_met_earlier_child(&self, key: &str, error: &TaskError) -> bool {
        let head = &self.state.head;
        self.rules >= 3
            && error.code == "CHILD_ID_TAKEN"
            && (head.schedule_id.is_some() || head.parent.is_some())
            && self.role(key) == Role::Acts
    }

    pub(super) fn is_cancelled_by_code(&self, key: &str) -> bool {
        is_added(key) && self.state.closing(key).is_some_and(|closing| closing.reason == CloseReason::Cancelled)
    }

    fn is_element(&self, key: &str) -> bool {
        let segment = key::last_segment(key);
        segment.element.is_some() && segment.iteration.is_none()
    }

    /// True if the `max_failures` of its `for` allows this element to fail (L16).
    fn is_tolerated(&self, key: &str) -> bool {
        let fan_out = self.unit(key::step_of(key)).and_then(|unit| unit.fan_out.as_ref());
        fan_out.is_some_and(|fan_out| fan_out.failed < fan_out.max_failures)
    }

    /// True if the failed unit may have taken effect and has a compensation that has not run. If the failure is
    /// handled, only this unit is compensated before the run continues (L5).
    fn must_be_undone_first(&self, key: &str) -> bool {
        self.unit(key).is_some_and(|unit| unit.unknown)
            && self.role(key) == Role::Acts
            && self.compensation(key).is_some()
            && self.state.undos.get(key).is_none_or(|undo| undo.outcome.is_none())
            && self.state.closing(key).is_none()
    }
}
