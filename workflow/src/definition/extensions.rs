//! Finds the expression extensions that a definition uses: the functions and syntax added in 0.6.0 or later.
//!
//! Steps and their parts are destructured without `..`, so that a new field cannot be overlooked.

use std::cell::RefCell;

use super::{Await, Block, Compensate, Definition, DurationSpec, ForEach, Handlers, Kind, Repeat, Retry};
use super::{SignalSpec, Step, Task, UndoAction};
use crate::expression::{Expression, Template};

impl Definition {
    /// Finds a function or syntax in the definition that releases before 0.6.0 reject, and describes it for an error
    /// message.
    #[must_use]
    pub fn expression_extension(&self) -> Option<&str> {
        self.find_extension(&Expression::extension)
    }

    /// The name of the first calendar function that the definition calls. These functions need cluster format 4.
    #[doc(hidden)]
    #[must_use]
    pub fn calendar_function(&self) -> Option<&str> {
        self.find_extension(&|expression| expression.calendar_function())
    }

    /// Visits every expression.
    pub(super) fn each_expression(&self, visit: impl FnMut(&Expression)) {
        let visit = RefCell::new(visit);
        self.find_extension(&|expression| {
            visit.borrow_mut()(expression);
            None
        });
    }

    fn find_extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Handlers { failure, cancel, timeout, exit, event } = &self.handlers;
        let handlers = [failure, cancel, timeout, exit].into_iter().flatten().chain(event.values());
        let attributes = self.attributes.values().map(|attribute| &attribute.value);
        (self.steps.iter().find_map(|step| step.extension(probe)))
            .or_else(|| handlers.chain([&self.root]).find_map(|block| block.extension(probe)))
            .or_else(|| self.queries.values().chain(attributes).find_map(probe))
    }
}

impl Step {
    /// True if any expression matches. With `calls` false, those of a call, a timer or a compensation do not count.
    pub(crate) fn has_expression(&self, calls: bool, matches: &dyn Fn(&Expression) -> bool) -> bool {
        let probe: Probe<'_> = &|expression| matches(expression).then_some("");
        if calls {
            return self.extension(probe).is_some();
        }
        let decides = matches!(self.kind, Kind::Await(_) | Kind::Compute(_) | Kind::Steps(_));
        first(probe, &[&self.when, &self.for_each, &self.repeat]).is_some()
            || decides && self.kind.extension(probe).is_some()
            || self.on_failure.iter().filter_map(|rule| rule.when.as_ref()).any(matches)
    }
}

/// Finds one kind of extension in an expression.
type Probe<'p> = &'p dyn Fn(&Expression) -> Option<&str>;

/// A part of a definition that may hold expressions.
trait Extended {
    fn extension(&self, probe: Probe<'_>) -> Option<&str>;
}

fn first<'a>(probe: Probe<'_>, parts: &[&'a dyn Extended]) -> Option<&'a str> {
    parts.iter().find_map(|part| part.extension(probe))
}

impl<T: Extended> Extended for Option<T> {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        self.as_ref()?.extension(probe)
    }
}

impl Extended for Expression {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        probe(self)
    }
}

impl Extended for Template {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        self.expressions().find_map(|(_, expression)| probe(expression))
    }
}

impl Extended for DurationSpec {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        match self {
            DurationSpec::Fixed(_) => None,
            DurationSpec::Evaluated(template) => template.extension(probe),
        }
    }
}

impl Extended for Block {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Block { steps: _, result, done_when, cancel_grace_ms: _ } = self;
        first(probe, &[result, done_when])
    }
}

impl Extended for Step {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Step {
            id: _,
            parent: _,
            position: _,
            depends_on: _,
            dependents: _,
            when,
            kind,
            for_each,
            repeat,
            retry,
            deadline,
            on_failure,
            compensate,
        } = self;
        first(probe, &[when, kind, for_each, repeat, retry, compensate])
            .or_else(|| deadline.as_ref()?.after.extension(probe))
            .or_else(|| on_failure.iter().find_map(|rule| rule.when.extension(probe)))
    }
}

impl Extended for Kind {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        match self {
            Kind::Task(task) => task.extension(probe),
            Kind::Workflow { name, version: _, input } => first(probe, &[name, input]),
            Kind::Await(Await { signals: _, several: _, accept, until, timeout, on_timeout: _ }) => {
                first(probe, &[accept, until, timeout])
            }
            Kind::Sleep(duration) => duration.extension(probe),
            Kind::SleepUntil(template) | Kind::ContinueAsNew { input: template } => template.extension(probe),
            Kind::Compute(expression) => probe(expression),
            Kind::Signal(signal) => signal.extension(probe),
            Kind::Steps(block) => block.extension(probe),
            Kind::Fail { code: _, message, details } => first(probe, &[message, details]),
        }
    }
}

impl Extended for Task {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Task { name, input, language: _, timeout, queue_timeout, heartbeat_timeout } = self;
        first(probe, &[name, input, timeout, queue_timeout, heartbeat_timeout])
    }
}

impl Extended for SignalSpec {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let SignalSpec { execution, name, payload } = self;
        first(probe, &[execution, name, payload])
    }
}

impl Extended for ForEach {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let ForEach { each, variable: _, concurrency, max_failures, done_when } = self;
        first(probe, &[each, concurrency, max_failures, done_when])
    }
}

impl Extended for Repeat {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Repeat { until, delay, multiplier: _, max_delay, max: _ } = self;
        first(probe, &[until, delay, max_delay])
    }
}

impl Extended for Retry {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Retry { max_attempts: _, initial_delay, multiplier: _, max_delay, jitter: _, non_retryable: _ } = self;
        first(probe, &[initial_delay, max_delay])
    }
}

impl Extended for Compensate {
    fn extension(&self, probe: Probe<'_>) -> Option<&str> {
        let Compensate { action, retry, always: _, suspend_on_failure: _ } = self;
        retry.extension(probe).or_else(|| match action {
            UndoAction::Task(task) => task.extension(probe),
            UndoAction::Workflow { name, version: _, input } => first(probe, &[name, input]),
            UndoAction::Signal(signal) => signal.extension(probe),
        })
    }
}
