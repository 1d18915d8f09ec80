//! The command with which a function's code changes its run. Repeating an entry has no further effect.

use serde_json::{Map, Value as Json};

use crate::command::release::{next_releases, releases_of_ended_block};
use crate::command::run::Run;
use crate::command::{Command, CommandContext, Complete, Refusal, Token};
use crate::decide::facts::Facts;
use crate::decide::{Role, compensation_input, violation};
use crate::document::is_step_id;
use crate::event::working::{
    Event, StepAdded, StepAttemptFailed, StepAttemptUncertain, StepClosing, StepFailed, StepSucceeded,
};
use crate::event::{CloseReason, Seq, TaskError, UncertainReason};
use crate::function::spec::{AddedKind, StepSpec, require};
use crate::function::{STEP_CANCELLED, function_of, is_activation, is_added};
use crate::key::{self, Key, iteration_key};
use crate::state::{Status, Unit};
use crate::value::Payload;

/// Maximum unresolved steps of one scope.
const OPEN_STEPS_MAX: u32 = 10_000;
/// Maximum scopes around a step.
const DEPTH_MAX: usize = 8;
/// A longer label is cut.
const LABEL_BYTES_MAX: usize = 256;

/// One change that the code asks for.
#[derive(Clone, Debug)]
pub enum FunctionEntry {
    /// Adds a step.
    Add(StepAdded),
    /// Stops a step, which then fails with `STEP_CANCELLED`.
    Cancel(Key),
    /// Ends a scope, an iteration or the function with an output.
    Return(Key, Payload),
    /// Ends one with an error.
    Fail(Key, TaskError),
    /// Ends one with the error of the second step.
    Rethrow(Key, Key),
    /// Ends the activation until there is a result after this cursor.
    Park(Seq),
    /// Has the activation dispatched again.
    Restart,
}

/// The optional fields of an entry. A run under older rules than 3 ignores them.
#[derive(Clone, Debug, Default)]
pub struct EntryDetails {
    /// The last result that the code has received. It never gets a later one of a step that this entry ends.
    pub seen: Option<Seq>,
    /// The user's key of an added step.
    pub label: Option<String>,
}

/// Applies one entry. An invalid one suspends the activation with `FUNCTION_INVALID`.
///
/// The refusal is [`Refusal::NotInFlight`] for any token but the current one, and [`Refusal::NotReady`] during a pause.
#[derive(Debug)]
pub struct UpdateFunction<'a> {
    /// The token of the activation.
    pub token: &'a Token,
    /// The change.
    pub entry: FunctionEntry,
    /// Its optional fields.
    pub details: EntryDetails,
}

impl<'a> UpdateFunction<'a> {
    /// An entry without optional fields.
    #[must_use]
    pub fn new(token: &'a Token, entry: FunctionEntry) -> Self {
        Self { token, entry, details: EntryDetails::default() }
    }
}

impl Run {
    /// The activation that this token may act for.
    #[must_use]
    pub fn activation_of(&self, token: &Token) -> Option<(&Key, &Unit)> {
        let key = &self.dispatch_of(token)?.unit;
        let unit = self.state().unit(key).filter(|unit| unit.token == Some(token.seq))?;
        (is_activation(key) && !self.state().is_over()).then_some((key, unit))
    }
}

impl Command for UpdateFunction<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let Self { token, entry, details } = self;
        let (run, facts) = context.run_and_facts();
        let (activation, unit) = run.activation_of(token).ok_or(Refusal::NotInFlight)?;
        if facts.state.head.paused && !matches!(entry, FunctionEntry::Park(_) | FunctionEntry::Restart) {
            return Err(Refusal::NotReady);
        }
        let details = if facts.rules >= 3 { details } else { EntryDetails::default() };
        let update = Update { facts, activation, function: key::parent(activation), attempt: unit.attempt, details };
        let (subject, event) = match &entry {
            FunctionEntry::Return(scope, output) if &**scope == update.function => {
                update.discard_unseen_in(scope).into_iter().for_each(|event| context.emit(event));
                return Complete { token, output: output.clone() }.decide(context).map(drop);
            }
            FunctionEntry::Add(added) => (&*added.step, update.add(added)),
            FunctionEntry::Cancel(step) => (&**step, update.cancel(step)),
            FunctionEntry::Return(scope, output) => (&**scope, update.end(scope, Ok(output))),
            FunctionEntry::Fail(scope, error) => (&**scope, update.end(scope, Err(error))),
            FunctionEntry::Rethrow(scope, cause) => (&**scope, update.rethrow(scope, cause)),
            FunctionEntry::Park(cursor) => (update.function, update.park(*cursor)),
            FunctionEntry::Restart => (update.function, Ok(Some(update.restart()))),
        };
        let invalid = |reason| {
            Some(update.suspend("FUNCTION_INVALID", format!("{subject:.1000}: {reason}{}", source_of(&entry))))
        };
        let preceding = match (&entry, &event) {
            (FunctionEntry::Cancel(step), Ok(None)) => update.revoke(step),
            (FunctionEntry::Park(cursor), _) if update.is_newest(*cursor) => {
                next_releases(run.state(), update.function).into_iter().map(Event::from).collect()
            }
            (FunctionEntry::Add(added), Ok(None)) if facts.tables.added_step(&added.step).is_none() => {
                releases_of_ended_block(run.state(), &added.step).into_iter().map(Event::from).collect()
            }
            (FunctionEntry::Return(scope, _), Ok(Some(_))) => update.discard_unseen_in(scope),
            (_, Ok(Some(Event::StepAdded(added)))) if is_continuation(added) => {
                update.discard_unseen_in(update.function)
            }
            _ => Vec::new(),
        };
        let event = event.unwrap_or_else(invalid);
        preceding.into_iter().chain(event).for_each(|event| context.emit(event));
        Ok(())
    }
}

/// The event of an entry if it has an effect, or the reason why it is invalid.
type Decision = Result<Option<Event>, String>;

struct Update<'a> {
    facts: Facts<'a>,
    activation: &'a Key,
    function: &'a str,
    attempt: u32,
    details: EntryDetails,
}

impl<'a> Update<'a> {
    fn add(&self, added: &StepAdded) -> Decision {
        let (step, scope) = (&added.step, key::parent(&added.step));
        let (_, contract) = self.facts.function(self.function).ok_or("the definition lacks the function")?;
        check_segment(step.rsplit('.').next().unwrap_or_default())?;
        require(function_of(step) == Some(self.function), || "it is outside the function".into())?;
        let spec = StepSpec::parse(added.spec.as_str(), &contract.uses)?;
        require(spec.label.is_none() && !spec.returns_signal && spec.first_unseen.is_none(), || {
            "only the node sets `label`, `returns_signal` and `first_unseen`".into()
        })?;
        if let Some(recorded) = self.facts.tables.compiled_step(step).map(|compiled| &compiled.spec) {
            let is_same =
                (recorded.kind, &recorded.target, &recorded.digest) == (spec.kind, &spec.target, &spec.digest);
            let message = || format!("{step} was recorded at {:?}, and differs at {:?}", recorded.source, spec.source);
            return Ok((!is_same).then(|| self.suspend("FUNCTION_DIVERGED", message())));
        }
        let Some(unit) = self.open_scope(scope)? else { return Ok(None) };
        let depth = key::segments(&scope[self.function.len()..]).count();
        require(depth <= DEPTH_MAX, || format!("scopes nest at most {DEPTH_MAX} levels deep"))?;
        require(self.open_steps(scope, unit) < OPEN_STEPS_MAX, || {
            format!("a scope has at most {OPEN_STEPS_MAX} open steps; await some before you add more")
        })?;
        added.input.iter().try_for_each(|input| self.check_size("input", input))?;
        if let Some(input) = added.input.as_ref().filter(|_| spec.compensate.is_some()) {
            compensation_input(input, None, Some(&key::idempotency_key("", 0, 0, step)))
                .map_err(|error| format!("its input would not fit into that of its compensation: {}", error.message))?;
        }
        if spec.kind == AddedKind::ContinueAsNew {
            self.check_continuation(scope, added.input.clone().unwrap_or_default())?;
        }
        if spec.kind == AddedKind::Attributes {
            self.facts.extras.check_update(&added.input.clone().unwrap_or_default())?;
        }
        if spec.kind == AddedKind::Reply {
            self.check_reply(step, &spec.target)?;
        }
        Ok(Some(StepAdded { spec: self.with_details(&added.spec, spec.kind), ..added.clone() }.into()))
    }

    /// The spec to record. Older nodes would refuse a worker's spec with these fields.
    fn with_details(&self, spec: &Payload, kind: AddedKind) -> Payload {
        let label = self.details.label.as_deref().map(|label| &label[..label.floor_char_boundary(LABEL_BYTES_MAX)]);
        let returns_signal = self.details.seen.is_some() && kind == AddedKind::Await;
        // An effect counts as a reaction to all results, because `seen` omits those of late steps.
        let seen = self.details.seen.filter(|_| !kind.is_effect());
        let first_unseen = seen.and_then(|seen| self.facts.tables.results_since(self.function, seen).next());
        let added = [
            ("label", label.map(Json::from)),
            ("returns_signal", returns_signal.then_some(Json::Bool(true))),
            ("first_unseen", first_unseen.map(|link| Json::from(&*link.step))),
        ];
        let mut added = added.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).peekable();
        let fields = added.peek().and_then(|_| serde_json::from_str::<Map<_, _>>(spec.as_str()).ok());
        let Some(mut fields) = fields else { return spec.clone() };
        fields.extend(added);
        Payload::stored(&Json::from(fields).to_string())
    }

    fn unseen(&self, step: &str) -> Option<&'a Unit> {
        let seen = self.details.seen.unwrap_or(Seq::MAX);
        let unit = self.facts.unit(step).filter(|unit| unit.status == Status::Succeeded)?;
        self.facts.tables.result_seq(step, unit).is_none_or(|seq| seq > seen).then_some(unit)
    }

    fn is_revocable(&self, step: &str) -> bool {
        self.unseen(step).is_some_and(|unit| self.facts.tables.is_revocable(self.facts.state, step, unit))
    }

    /// Takes back the result of a cancelled step, if the code has not seen it and it has only waited.
    fn revoke(&self, step: &Key) -> Vec<Event> {
        if self.is_revocable(step) && !self.facts.is_stopped(key::parent(step)) {
            self.discard(step)
        } else {
            Vec::new()
        }
    }

    /// Discards the results that the code has not seen when it ends their scope.
    fn discard_unseen_in(&self, scope: &str) -> Vec<Event> {
        let seen = self.details.seen.unwrap_or(Seq::MAX);
        let tables = self.facts.tables;
        let released = tables.results_since(self.function, seen).filter(|link| {
            self.facts.unit(&link.step).is_some_and(|unit| tables.result_seq(&link.step, unit) == Some(link.seq))
        });
        let steps = released.map(|link| &link.step).chain(tables.held_steps(self.function));
        let unseen = steps.filter(|step| key::parent(step) == scope && self.unseen(step).is_some());
        unseen.flat_map(|step| self.discard(step)).collect()
    }

    /// Returns the step's unused signals. The failure also makes an open item of a keyed one.
    fn discard(&self, step: &Key) -> Vec<Event> {
        let mut unused = self.facts.tables.unused_signals(self.facts.state, step);
        unused.sort_unstable_by_key(|signal| signal.signal_seq);
        let failure =
            self.is_revocable(step).then(|| StepFailed { step: step.clone(), error: cancelled(), handled: true });
        unused.into_iter().map(Event::from).chain(failure.map(Event::from)).collect()
    }

    fn check_reply(&self, step: &str, wait: &str) -> Result<(), String> {
        let spec = self.facts.tables.compiled_step(wait).map(|compiled| &compiled.spec);
        let is_valid = spec.is_some_and(|spec| spec.kind == AddedKind::Await && spec.key.is_none())
            && self.facts.unit(wait).is_some_and(|unit| unit.status == Status::Succeeded)
            && key::chain(step).any(|scope| scope == key::parent(wait));
        require(is_valid, || "a reply needs a finished wait without a key, in its scope or one around it".into())
    }

    fn check_continuation(&self, scope: &str, input: Payload) -> Result<(), String> {
        require(self.facts.main_function().as_deref() == Some(scope), || {
            "only a function that is the workflow's single step can continue as new".into()
        })?;
        let Some(contract) = &self.facts.definition.input else { return Ok(()) };
        let accepted = contract.with_rules(self.facts.rules).accept_input(input);
        accepted.map(drop).map_err(|faults| violation("", "the next input", &faults).message)
    }

    fn check_size(&self, what: &str, payload: &Payload) -> Result<(), String> {
        let most = self.facts.limits.output_bytes_max;
        require(payload.len() <= most, || format!("its {what} has {} bytes, and the limit is {most}", payload.len()))
    }

    /// The activation is a unit of the function's block, but not a step.
    fn open_steps(&self, scope: &str, unit: &Unit) -> u32 {
        (unit.progress.started - unit.progress.resolved).saturating_sub(u32::from(scope == self.function))
    }

    /// The unit of an added step, unless it is closing or resolved. The worker may not know that yet.
    fn open_step(&self, step: &str) -> Result<Option<&'a Unit>, String> {
        require(is_added(step) && function_of(step) == Some(self.function), || "it is outside the function".into())?;
        if self.facts.is_stopped(step) {
            return Ok(None);
        }
        let unit = self.facts.unit(step).ok_or_else(|| format!("there is no step {step:.1000}"))?;
        Ok(Some(unit).filter(|unit| !unit.is_resolved()))
    }

    fn open_scope(&self, scope: &str) -> Result<Option<&'a Unit>, String> {
        if scope == self.function {
            return Ok(self.facts.unit(key::unit_of(scope)));
        }
        let unit = self.open_step(scope)?;
        let is_scope = unit.is_none() || self.facts.role(scope) == Role::Steps;
        require(is_scope, || format!("{scope} is not a scope")).map(|()| unit)
    }

    fn cancel(&self, step: &Key) -> Decision {
        let error = Some(cancelled());
        let closing = StepClosing { step: step.clone(), reason: CloseReason::Cancelled, output: None, error };
        Ok(self.open_step(step)?.map(|_| closing.into()))
    }

    fn rethrow(&self, scope: &Key, cause: &str) -> Decision {
        let unit = self.facts.unit(cause).filter(|_| function_of(cause) == Some(self.function));
        let error = unit.filter(|unit| unit.status == Status::Failed).and_then(|unit| unit.error.as_ref());
        self.end(scope, Err(error.ok_or("its cause is not a failed step of the function")?))
    }

    fn end(&self, scope: &Key, outcome: Result<&Payload, &TaskError>) -> Decision {
        let payload = outcome.map_or_else(|error| error.details.as_ref(), Some);
        payload.iter().try_for_each(|payload| self.check_size("result", payload))?;
        let (output, error) = (outcome.ok().cloned(), outcome.err().cloned());
        if let Some(error) = error.clone().filter(|_| &**scope == self.function) {
            return Ok(Some(StepFailed { step: self.activation.clone(), error, handled: false }.into()));
        }
        let reason = if outcome.is_ok() { CloseReason::Done } else { CloseReason::Failed };
        Ok(self.open_scope(scope)?.map(|_| StepClosing { step: scope.clone(), reason, output, error }.into()))
    }

    fn is_newest(&self, cursor: Seq) -> bool {
        self.facts.tables.functions.get(self.function).is_none_or(|row| row.last_result == cursor)
    }

    fn park(&self, cursor: Seq) -> Decision {
        if !self.is_newest(cursor) || self.facts.tables.held_steps(self.function).next().is_some() {
            return Ok(Some(self.restart()));
        }
        require(self.has_pending_step(), || "the code waits, but no step is open".into())?;
        Ok(Some(StepSucceeded::new(self.activation.clone(), self.attempt, None).into()))
    }

    /// True if some step will get a result without the code.
    fn has_pending_step(&self) -> bool {
        let (facts, mut scopes) = (&self.facts, vec![Key::from(self.function)]);
        while let Some(scope) = scopes.pop() {
            if facts.state.closing(&scope).is_some() {
                return true;
            }
            for step in facts.tables.added_to(&scope) {
                match (facts.role(&step), facts.unit(&step)) {
                    (_, Some(unit)) if unit.is_resolved() => {}
                    (Role::Repeat, Some(unit)) => {
                        scopes.extend([iteration_key(&step, unit.iteration.unwrap_or(0) + 1), step]);
                    }
                    (Role::Steps, _) => scopes.push(step),
                    _ => return true,
                }
            }
        }
        false
    }

    fn restart(&self) -> Event {
        let reason = UncertainReason::Unregistered;
        StepAttemptUncertain { step: self.activation.clone(), attempt: self.attempt, reason }.into()
    }

    fn suspend(&self, code: &str, message: String) -> Event {
        let error = TaskError::permanent(code, message);
        StepAttemptFailed { step: self.activation.clone(), attempt: self.attempt, error, unknown: false }.into()
    }
}

/// The end of a message that names the line of the code, if the entry has it.
fn source_of(entry: &FunctionEntry) -> String {
    let FunctionEntry::Add(added) = entry else { return String::new() };
    let spec = serde_json::from_str::<StepSpec>(added.spec.as_str()).ok().filter(|spec| !spec.source.is_empty());
    spec.map(|spec| format!(" (at {:.512})", spec.source)).unwrap_or_default()
}

fn cancelled() -> TaskError {
    TaskError::permanent(STEP_CANCELLED, "the function has cancelled the step")
}

fn is_continuation(added: &StepAdded) -> bool {
    let spec = added.spec.as_str();
    spec.contains("continue_as_new")
        && serde_json::from_str::<StepSpec>(spec).is_ok_and(|spec| spec.kind == AddedKind::ContinueAsNew)
}

fn check_segment(segment: &str) -> Result<(), String> {
    let is_valid = segment.split_once('@').is_some_and(|(name, instance)| {
        let is_plain = instance.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
        is_step_id(name) && is_plain && (1..=40).contains(&instance.len())
    });
    require(is_valid, || "a step's key must end with [a-z_][a-z0-9_]{0,63}@[a-z0-9]{1,40}".into())
}
