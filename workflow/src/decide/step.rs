//! Steps. Every kind of step applies `when` → `deadline` → `for` → `repeat` → `retry` → body, in this order (L1).

use super::creation::check_next_input;
use super::events::{closing_failed, closing_unsuccessfully, closing_with_output, opened, succeeded, timer};
use super::position::Node;
use super::{Corrections, Walk, WalkResult, next};
use crate::definition::{Deadline, DurationSpec, Kind, OnExpiry, Step};
use crate::event::working::{Event, StepSkipped, StepSucceeded};
use crate::event::{CloseReason, SkipReason, TaskError};
use crate::expression::Template;
use crate::function::function_of;
use crate::function::spec::AddedKind;
use crate::input_mistakes::seconds_mistake;
use crate::key::{self, DEADLINE, Key, ROOT};
use crate::state::{Status, Unit};
use crate::value::{Payload, Value};

/// A simulated run may start in 1970, where a small time is no mistake.
const TWENTY_YEARS_MS: u64 = 20 * 365 * 86_400_000;

/// Unwraps a result, or fails the unit with its error.
macro_rules! or_fail {
    ($walk:expr, $key:expr, $result:expr) => {
        match $result {
            Ok(value) => value,
            Err(fault) => return $walk.unit_fails($key, &fault),
        }
    };
}
pub(super) use or_fail;

impl Walk<'_> {
    /// Visits a step or an element of a `for`, if a full walk would reach it.
    pub(super) fn visit_unit(&mut self, key: &Key) -> WalkResult<Option<Node>> {
        let Some(step) = self.step(key) else { return Ok(None) };
        if !self.is_reached(key) || self.waits_behind_kept_steps(key) {
            return Ok(None);
        }
        if key::last_segment(key).element.is_some() {
            if self.unit(key).is_none_or(|unit| !unit.is_resolved()) && self.is_within_concurrency(key) {
                self.walk_unit(key, step)?;
            }
            return Ok(None);
        }
        self.walk_step(key, step)
    }

    fn walk_step(&mut self, key: &Key, step: &Step) -> WalkResult<Option<Node>> {
        let unit = self.unit(key);
        if unit.is_some_and(Unit::is_resolved) || unit.is_none() && !self.dependencies_satisfied(key, step) {
            return Ok(None);
        }
        let deadline = format!("{DEADLINE}{}", &**key);
        if let (None, Some(when), false) = (unit, &step.when, self.state.timer_runs(&deadline)) {
            let holds = or_fail!(self, key, self.condition(when, &self.scope(key)));
            if !holds {
                return next(StepSkipped { step: key.clone(), reason: SkipReason::When });
            }
        }
        if unit.is_none() && self.state.timer_fired(&deadline) && self.corrections == Corrections::Applied {
            return self.restart_deadline(key, deadline, step).map(|()| None);
        }
        if self.gate(key, step)? {
            return Ok(None);
        }
        if let Some(spec) = &step.deadline {
            self.deadline(key, &deadline, step, spec)?;
        }
        if unit.is_some_and(|unit| unit.status == Status::Suspended) {
            return Ok(None);
        }
        match &step.for_each {
            Some(for_each) => self.for_each(key, step, for_each),
            None => self.walk_unit(key, step).map(|()| None),
        }
    }

    /// True if a full walk would reach `key`: all its ancestors are open, and none is closing.
    fn is_reached(&self, key: &str) -> bool {
        if self.state.outermost_closing(key).is_some_and(|closing| closing.len() != key.len()) {
            return false;
        }
        key::chain(key).skip(1).all(|around| {
            if around == ROOT {
                return true;
            }
            if key::is_handler_path(around) {
                return self.state.handlers.get(around).is_some_and(|handler| !handler.done);
            }
            match key::last_segment(around).attempt {
                Some(attempt) => self.unit(key::unit_of(around)).is_some_and(|unit| unit.attempt == attempt),
                None => self.unit(around).is_some_and(|unit| unit.status == Status::Open),
            }
        })
    }

    fn dependencies_satisfied(&self, key: &str, step: &Step) -> bool {
        step.depends_on.iter().all(|dependency| {
            let dependency = key::join(key::parent(key), &self.definition.step(*dependency).id);
            self.unit(&dependency).is_some_and(Unit::lets_go)
        })
    }

    /// Applies a pending redrive action to the unit (L10), or continues closing the unit. Returns true if no other rule
    /// may act on the unit.
    pub(super) fn gate(&mut self, key: &Key, step: &Step) -> WalkResult<bool> {
        let unit = self.unit(key);
        if let Some(unit) = unit.filter(|unit| unit.status == Status::Resolving) {
            return next(succeeded(key, unit.attempt, Some(unit.output.clone().unwrap_or_else(Payload::null))));
        }
        let by_hand = unit.filter(|unit| unit.status == Status::Failing);
        if self.state.closing(key).is_none() {
            if let Some(unit) = by_hand {
                let error = unit.error.clone();
                let error = error.unwrap_or_else(|| TaskError::permanent("INTERNAL", "failed by hand"));
                return self.unit_fails_by_redrive(key, &error);
            }
            return Ok(false);
        }
        if unit.is_some_and(|unit| unit.status == Status::Suspended) && !self.is_cancelled_by_code(key) {
            return Ok(true);
        }
        match self.settle(key)? {
            None => Ok(true),
            Some(Ok(output)) => {
                let attempt = unit.map_or(1, |unit| unit.attempt);
                // Record no output for a `for`: its output is assembled from its elements.
                let output = if self.is_for(key, step) { None } else { Some(output.unwrap_or_else(Payload::null)) };
                next(succeeded(key, attempt, output))
            }
            Some(Err(error)) => {
                let error = error.unwrap_or_else(|| TaskError::permanent("INTERNAL", "closed without a reason"));
                if by_hand.is_some() { self.unit_fails_by_redrive(key, &error) } else { self.unit_fails(key, &error) }
            }
        }
    }

    fn is_for(&self, key: &str, step: &Step) -> bool {
        step.for_each.is_some() && key::last_segment(key).element.is_none()
    }

    /// Starts the step's deadline timer, or closes the step if that timer has fired (L6).
    fn deadline(&mut self, key: &Key, name: &str, step: &Step, spec: &Deadline) -> WalkResult {
        if self.state.timer_fired(name) {
            // The receiver refuses a late signal, so the answer decides.
            return if self.awaits_answer(key) { Ok(()) } else { next(self.past_deadline(key, step, spec)) };
        }
        if !self.state.timer_runs(name) {
            let is_suspended = self.unit(key).is_some_and(|unit| unit.status == Status::Suspended);
            let after = match self.duration(&spec.after, &self.scope(key)) {
                Ok(after) => after,
                // This fault has already suspended the unit.
                Err(_) if is_suspended && self.corrections == Corrections::Applied => return Ok(()),
                Err(fault) => return self.unit_fails(key, &fault),
            };
            return next(timer(name.to_owned(), self.now_ms.saturating_add(after)));
        }
        Ok(())
    }

    /// A redrive removes a unit that never began, but not its expired deadline. Restarting the timer reopens the step.
    /// If a migration has removed the deadline, the timer fires at once and has no other effect.
    fn restart_deadline(&mut self, key: &Key, name: String, step: &Step) -> WalkResult {
        let after = match &step.deadline {
            Some(spec) => or_fail!(self, key, self.duration(&spec.after, &self.scope(key))),
            None => 0,
        };
        next(timer(name, self.now_ms.saturating_add(after)))
    }

    fn past_deadline(&self, key: &Key, step: &Step, spec: &Deadline) -> Event {
        if spec.on_deadline == OnExpiry::Fail {
            let error = TaskError::permanent("DEADLINE_EXCEEDED", format!("{key} took longer than its deadline"));
            return closing_unsuccessfully(key, CloseReason::DeadlineFailed, Some(error));
        }
        match self.partial_output(key, step) {
            Ok(output) => closing_with_output(key, CloseReason::Deadline, output),
            Err(fault) => closing_failed(key, fault),
        }
    }

    /// Decides an element or a step without `for`: `repeat` → `retry` → body.
    pub(super) fn walk_unit(&mut self, key: &Key, step: &Step) -> WalkResult {
        // Apply any pending redrive action or closing first. Only the elements of a `for` need this: for other steps
        // the caller has already done it, and repeating it has no effect.
        if self.gate(key, step)? {
            return Ok(());
        }
        match &step.repeat {
            Some(repeat) => self.repeat(key, step, repeat),
            None => self.body(key, step),
        }
    }

    /// Decides the body of a step, an element or an iteration.
    pub(super) fn body(&mut self, key: &Key, step: &Step) -> WalkResult {
        let unit = self.unit(key);
        if unit.is_some_and(|unit| unit.status == Status::Suspended) {
            return Ok(());
        }
        if self.rules >= 3 && self.tables.compiled_step(key).is_some_and(|it| it.spec.is_skipped()) {
            return next(StepSkipped { step: key.clone(), reason: SkipReason::When });
        }
        if let Some(update) = self.attribute_update(key) {
            let attributes = Some(or_fail!(self, key, update));
            return next(StepSucceeded { attributes, ..StepSucceeded::new(key.clone(), 1, Some(Payload::null())) });
        }
        if let Some(value) = self.added_value(key) {
            return next(succeeded(key, 1, Some(value)));
        }
        match &step.kind {
            Kind::Task(_) | Kind::Workflow { .. } | Kind::Signal(_) => self.acting(key, step),
            Kind::Compute(expression) => {
                let output = self.computed(expression, &self.scope(key)).map_err(self.naming("output", key));
                let output = or_fail!(self, key, output);
                next(succeeded(key, 1, Some(output)))
            }
            Kind::Fail { code, message, details } => self.fail_step(key, code, message.as_ref(), details.as_ref()),
            Kind::Await(wait) => self.wait(key, wait),
            Kind::Sleep(spec) => self.sleep(key, spec),
            Kind::SleepUntil(when) => self.sleep_until(key, when),
            Kind::Steps(_) => self.block_step(key, step),
            Kind::ContinueAsNew { input } => self.continue_as_new(key, input),
        }
    }

    /// The checked update of a step that sets attributes.
    fn attribute_update(&self, key: &Key) -> Option<Result<Payload, TaskError>> {
        if self.extras.mutable_attributes.is_empty() {
            return None;
        }
        let update = match self.tables.added_kind(key) {
            Some(kind) => Ok(self.added_value(key).filter(|_| kind == AddedKind::Attributes)?),
            None => self.payload(self.lookup(key)?.extras.attribute_update.as_ref()?, &self.scope(key)),
        };
        Some(
            update.and_then(|update| self.extras.check_update(&update).map(|()| update).map_err(TaskError::expression)),
        )
    }

    fn fail_step(
        &mut self,
        key: &Key,
        code: &str,
        message: Option<&Template>,
        details: Option<&Template>,
    ) -> WalkResult {
        let scope = self.scope(key);
        let message = or_fail!(self, key, message.map(|message| self.message(message, &scope)).transpose());
        let details = details.map(|details| self.payload(details, &scope).map_err(self.naming("`details`", key)));
        let details = or_fail!(self, key, details.transpose());
        let message = message.unwrap_or_default();
        self.unit_fails(key, &TaskError { code: code.to_owned(), message, retryable: false, details })
    }

    fn sleep(&mut self, key: &Key, spec: &DurationSpec) -> WalkResult {
        if self.unit(key).is_none() {
            let ms = or_fail!(self, key, self.duration(spec, &self.scope(key)));
            return next(timer(key.clone(), self.now_ms.saturating_add(ms)));
        }
        self.wake(key)
    }

    fn sleep_until(&mut self, key: &Key, when: &Template) -> WalkResult {
        if self.unit(key).is_none() {
            let value = or_fail!(self, key, self.value(when, &self.scope(key)));
            let at = match &value {
                Value::Int(ms) => Some(*ms),
                Value::Double(ms) if ms.is_finite() => Some(*ms as i64),
                Value::String(text) => crate::expression::text::parse_timestamp_ms(text),
                _ => None,
            };
            let fault = || TaskError::expression(format!("no time: {}", value.to_json()));
            let at = or_fail!(self, key, at.ok_or_else(fault));
            let at_ms = u64::try_from(at).unwrap_or(0);
            let is_long_past = at_ms + TWENTY_YEARS_MS < self.state.head.created_at_ms;
            if let Some(mistake) = seconds_mistake("sleep_until", at_ms)
                && self.rules >= 3
                && is_long_past
                && value.as_str().is_none()
            {
                return self.unit_fails(key, &TaskError::expression(mistake));
            }
            // A timer would fire only after the code has got later signals.
            let is_behind = |it| self.tables.holds_results(self.state, it) && self.newest_keyed_wait_ms(it).is_none();
            if at_ms <= self.now_ms && function_of(key).is_some_and(is_behind) {
                return next(succeeded(key, 1, Some(Payload::null())));
            }
            return next(timer(key.clone(), at_ms));
        }
        self.wake(key)
    }

    fn wake(&self, key: &Key) -> WalkResult {
        if self.state.timer_fired(key) { next(succeeded(key, 1, Some(Payload::null()))) } else { Ok(()) }
    }

    /// Opens a block step, ends it, or retries it with fresh units.
    fn block_step(&mut self, key: &Key, step: &Step) -> WalkResult {
        let Some(unit) = self.unit(key) else {
            or_fail!(self, key, self.function_input(key));
            return next(opened(key, 1));
        };
        if unit.status == Status::Redriven {
            return next(opened(key, unit.attempt + 1));
        }
        if unit.status == Status::RetryWait {
            return if self.state.timer_fired(key) { next(opened(key, unit.attempt + 1)) } else { Ok(()) };
        }
        let path = self.instance(key);
        match self.block(&path)? {
            None => Ok(()),
            Some(Ok(output)) => next(succeeded(key, unit.attempt, Some(output.unwrap_or_else(Payload::null)))),
            Some(Err(error)) => {
                let error = error.unwrap_or_else(|| TaskError::permanent("INTERNAL", "closed without a reason"));
                if step.retry.is_some() {
                    // A block is retried even if the error inside it is not retryable (L3).
                    self.retry(key, &TaskError { retryable: true, ..error.clone() }, step.retry.as_ref(), false)?;
                }
                self.unit_fails(key, &error)
            }
        }
    }

    fn continue_as_new(&mut self, key: &Key, input: &Template) -> WalkResult {
        let input = or_fail!(self, key, self.payload(input, &self.scope(key)).map_err(self.naming("input", key)));
        let input = or_fail!(self, key, self.next_input(input));
        next(closing_with_output(ROOT, CloseReason::Continued, Some(input)))
    }

    /// Checks that the next run can begin with this input, and fills in its defaults.
    pub(super) fn next_input(&self, mut input: Payload) -> Result<Payload, TaskError> {
        if let Some(contract) = &self.definition.input {
            input = self
                .limited(contract)
                .accept_input(input)
                .map_err(|faults| super::block::violation("INPUT_CONTRACT_VIOLATION", "the next input", &faults))?;
        }
        if self.corrections == Corrections::Applied {
            check_next_input(&self.facts, self.next_definition, &input)?;
        }
        Ok(input)
    }

    /// The partial output of a step that continues after its deadline (L6).
    fn partial_output(&self, key: &Key, step: &Step) -> Result<Option<Payload>, TaskError> {
        if step.for_each.is_some() {
            return Ok(None);
        }
        let Some(unit) = self.unit(key) else { return Ok(Some(Payload::null())) };
        if step.repeat.is_some() {
            return Ok(Some(unit.last_output.clone().unwrap_or_else(Payload::null)));
        }
        match &step.kind {
            Kind::Steps(block) => self.result(&self.instance(key), block).map(Some),
            Kind::Await(wait) if wait.until.is_some() => self.taken(unit, wait).map(Some),
            _ => Ok(Some(Payload::null())),
        }
    }
}
