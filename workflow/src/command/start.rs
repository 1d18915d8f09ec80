//! Starts an execution, or its next run after `continue_as_new`.

use std::collections::BTreeMap;

use super::{Cancel, Command, CommandContext, Refusal};
use crate::command::run::{CommandError, RunCommand};
use crate::contract::ValueFault;
use crate::decide::StartScope;
use crate::decide::creation::{Attributes, accept_input, attributes, restore_digits};
use crate::decide::facts::Facts;
use crate::decide::facts::NEWEST_RULES;
use crate::definition::dispatch_order;
use crate::event::Parent;
use crate::event::working::{Event, SignalReceived, TimerStarted, WorkflowCreated, WorkflowStarted};
use crate::expression::{Standalone, Template};
use crate::state::Execution;
use crate::state::delay::START_TIMER;
use crate::state::run_state::RunState;
use crate::value::{Payload, Value};

/// The first command of a run.
#[derive(Debug)]
pub struct Start {
    /// Number of the run, from 1.
    pub run: u32,
    /// Creation time of run 1, ms. Present from run 2 on.
    pub first_created_at_ms: Option<u64>,
    /// The input. The command fills in its defaults.
    pub input: Payload,
    /// The parent, if this is a child execution.
    pub parent: Option<Parent>,
    /// Unconsumed signals of the previous run, in order.
    pub carried: Vec<CarriedSignal>,
    /// The id of the schedule that starts the execution, and the scheduled time in ms.
    pub schedule: Option<(String, u64)>,
    /// W3C trace context of the caller.
    pub traceparent: Option<String>,
    /// Priority from 1 (highest) to 5.
    pub priority: Option<u8>,
    /// Key for round-robin fairness within a priority.
    pub fairness_key: Option<String>,
    /// A cancel request that arrived while the previous run was closing to continue as new. If it is set, the new run
    /// is cancelled before any step starts.
    pub cancel: Option<Cancel>,
}

/// A signal that is carried over to the next run.
#[derive(Clone, Debug)]
pub struct CarriedSignal {
    /// The signal's name.
    pub signal: String,
    /// The signal's payload.
    pub payload: Payload,
    /// The sender's deduplication id.
    pub dedup_id: Option<String>,
}

impl CarriedSignal {
    fn record(&self, arrived_at_ms: Option<u64>, context: &mut CommandContext<'_>) {
        let Self { signal, payload, dedup_id } = self.clone();
        // Fill in the payload's defaults. A signal sent with the start request has been validated, but has no defaults
        // yet.
        let contract = context.definition().signals.get(&signal).map(|it| it.with_rules(context.run.rules()));
        let payload = contract.and_then(|contract| contract.accept(payload.clone()).ok()).unwrap_or(payload);
        context.emit(SignalReceived { signal, payload, dedup_id, arrived_at_ms });
    }
}

impl Start {
    /// Starts run 1 with an input and no options.
    #[must_use]
    pub fn with_input(input: Payload) -> Self {
        Self {
            run: 1,
            first_created_at_ms: None,
            input,
            parent: None,
            carried: Vec::new(),
            schedule: None,
            traceparent: None,
            priority: None,
            fairness_key: None,
            cancel: None,
        }
    }

    /// Starts the run that follows a `continue_as_new`. Its events record everything that is carried over (L10).
    /// Unconsumed signals keep their order, and the timeout restarts.
    #[must_use]
    pub fn next_run(ended: &Execution) -> Self {
        let carried = ended.signals.iter().map(|(_, signal)| CarriedSignal {
            signal: signal.signal.clone(),
            payload: signal.payload.clone(),
            dedup_id: signal.dedup_id.clone(),
        });
        let head = &ended.head;
        Self {
            run: head.run + 1,
            first_created_at_ms: Some(head.first_created_at_ms),
            input: head.output.clone().unwrap_or_default(),
            parent: head.parent.clone(),
            carried: carried.collect(),
            schedule: head.schedule_id.clone().zip(head.scheduled_at_ms),
            traceparent: head.traceparent.clone(),
            priority: head.priority,
            fairness_key: head.fairness_key.clone(),
            cancel: head.cancel.clone().map(|reason| Cancel { reason, force: false }),
        }
    }

    /// Evaluates the searchable attributes from `input` and `execution`. Those that are null or faulty are omitted.
    pub(super) fn attributes(&self, facts: &Facts<'_>, input: &Payload, at_ms: Option<u64>) -> Attributes {
        if facts.definition.attributes.is_empty() {
            return Attributes::default();
        }
        attributes(&self.scope(facts, input, at_ms), input, facts.rules)
    }

    fn scope<'a>(&'a self, facts: &Facts<'a>, input: &Payload, at_ms: Option<u64>) -> StartScope<'a> {
        StartScope {
            input: input.value(),
            execution_id: facts.execution_id,
            run: self.run,
            started_at_ms: at_ms.unwrap_or_default().max(facts.now_ms),
            scheduled_at_ms: self.schedule.as_ref().map(|(_, at_ms)| *at_ms).or(at_ms),
            parent_id: self.parent.as_ref().map(|parent| parent.execution_id.as_str()),
            definition: facts.definition,
        }
    }
}

/// The first command of a run, with the options that [`Start`] lacks.
#[derive(Debug)]
pub struct StartRun {
    /// The released options.
    pub start: Start,
    /// The version of the language rules.
    pub rules: u32,
    /// The requested start time of a run without a schedule. A time that is not in the future causes no delay.
    pub at_ms: Option<u64>,
    /// The results that a rerun keeps. They precede `WorkflowStarted`, so a replay takes them as given and does not
    /// need the other execution.
    pub kept: Vec<Event>,
    /// True for a rerun, which keeps the priority and the fairness key of its origin even if they are unset.
    pub is_rerun: bool,
    /// The times at which the carried signals arrived. It is empty if those do not matter.
    pub arrivals_ms: Vec<Option<u64>>,
}

impl StartRun {
    /// Starts a run at once, under the current rules.
    #[must_use]
    pub fn new(start: Start) -> Self {
        Self { start, rules: NEWEST_RULES, at_ms: None, kept: Vec::new(), is_rerun: false, arrivals_ms: Vec::new() }
    }

    /// Starts the run that follows a `continue_as_new`. See [`Start::next_run`].
    #[must_use]
    pub fn next_run(ended: &RunState) -> Self {
        Self { arrivals_ms: ended.arrivals_of_buffer(), ..Self::new(Start::next_run(ended)) }
    }

    pub(super) fn record_carried(&self, index: usize, context: &mut CommandContext<'_>) {
        let carried = &self.start.carried[index];
        let arrived_at_ms = match self.start.run {
            1 => context.run.repeat_arrival_ms(&carried.signal),
            _ => self.arrivals_ms.get(index).copied().flatten(),
        };
        carried.record(arrived_at_ms, context);
    }

    /// The run's first event, without the input's defaults and the attributes.
    pub(super) fn event(&self, context: &CommandContext<'_>) -> WorkflowCreated {
        let at_ms = self.at_ms;
        let (definition, start_ms) = (context.definition(), at_ms.unwrap_or_default().max(context.now_ms));
        let (schedule_id, scheduled_at) = self.start.schedule.clone().unzip();
        WorkflowCreated {
            workflow: definition.name.clone(),
            version: definition.version.to_string(),
            definition_hash: definition.hash.clone(),
            rules: self.rules,
            input: self.start.input.clone(),
            run: self.start.run,
            attributes: BTreeMap::new(),
            first_created_at_ms: self.start.first_created_at_ms,
            parent: self.start.parent.clone(),
            schedule_id,
            scheduled_at: scheduled_at.or(at_ms),
            timeout_at_ms: definition.timeout_ms.map(|ms| start_ms.saturating_add(ms)),
            traceparent: self.start.traceparent.clone(),
            priority: self.start.priority,
            fairness_key: self.start.fairness_key.clone(),
        }
    }

    /// Applies the document's `priority` and `fairness_key` to a new execution, and returns their faults. The value of
    /// a request takes precedence. A child has no request: it inherits its values, and the document replaces them.
    fn apply_dispatch_order(&mut self, facts: &Facts<'_>, input: &Payload) -> Vec<ValueFault> {
        let (start, extras) = (&self.start, facts.extras);
        if start.run > 1 || self.is_rerun || extras.dispatch_order_field().is_none() {
            return Vec::new();
        }
        let (priority, fairness_key) = {
            let scope = start.scope(facts, input, self.at_ms);
            let host = Standalone::new(&scope, Some(input));
            let evaluate = |template: Option<&Template>, is_set: bool| match template {
                Some(template) if !is_set || start.parent.is_some() => {
                    template.evaluate_in(&host).map_err(|error| error.to_string())
                }
                _ => Ok(Value::Null),
            };
            let priority = evaluate(extras.priority.as_ref(), start.priority.is_some());
            (priority, evaluate(extras.fairness_key.as_ref(), start.fairness_key.is_some()))
        };
        let mut faults = Vec::new();
        match priority.and_then(|value| dispatch_order::priority(&value)) {
            Ok(priority) => self.start.priority = priority.or(self.start.priority),
            Err(message) => faults.push(ValueFault { path: "/priority".to_owned(), message }),
        }
        let fairness_key = fairness_key.and_then(|value| restore_digits(Payload::from(value), input));
        match fairness_key.and_then(|payload| dispatch_order::fairness_key(&payload)) {
            Ok(key) => self.start.fairness_key = key.or(self.start.fairness_key.take()),
            Err(message) => faults.push(ValueFault { path: "/fairness_key".to_owned(), message }),
        }
        faults
    }

    /// Creates the run, and starts it unless `at_ms` is in the future.
    pub(crate) fn create(mut self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let at_ms = self.at_ms;
        let start_ms = at_ms.unwrap_or_default().max(context.now_ms);
        let definition = context.run.definition.clone();
        let input = accept_input(&definition, self.rules, self.start.input.clone()).map_err(Refusal::InvalidInput)?;
        let facts = context.run.facts(context.now_ms);
        let (attributes, mut faults) = self.start.attributes(&Facts { rules: self.rules, ..facts }, &input, at_ms);
        faults.extend(self.apply_dispatch_order(&facts, &input));
        if !faults.is_empty() {
            return Err(Refusal::InvalidInput(faults));
        }
        self.start
            .carried
            .iter()
            .try_for_each(|carried| super::signal::require_unkeyed(&definition, &carried.signal))?;
        context.emit(WorkflowCreated { input, attributes, ..self.event(context) });
        (0..self.start.carried.len()).for_each(|index| self.record_carried(index, context));
        self.kept.into_iter().for_each(|event| context.emit(event));
        if start_ms > context.now_ms || context.run.needs_admission {
            context.emit(TimerStarted { step: START_TIMER.into(), fire_at_ms: start_ms });
        } else {
            context.emit(WorkflowStarted {});
        }
        match self.start.cancel {
            Some(cancel) => cancel.decide(context),
            None => Ok(()),
        }
    }
}

impl RunCommand for StartRun {
    type Answer = ();

    fn apply(self, context: &mut CommandContext<'_>) -> Result<(), CommandError> {
        Ok(self.create(context)?)
    }
}
