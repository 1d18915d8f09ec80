//! Mock workers, which answer each dispatch as the case specifies.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;

use super::file::{MockError, Outcome};
use super::report::Difference;
use super::scalar::{Ms, OneOrMany};
use super::simulated_run::{Cause, Offer, RunIndex};
use super::trace::Dispatch;
use super::world::{Action, World};
use crate::command::run::Run;
use crate::command::{Complete, DispatchTask, Expire, Expiry, Fail, Token, Uncertain};
use crate::decide::deadline::is_forward;
use crate::event::{TaskError, UncertainReason};
use crate::function::is_activation;
use crate::key::Key;
use crate::retry_after::with_retry_after;
use crate::state::function::is_inline;
use crate::state::{Unit, Work};
use crate::value::{Payload, Value};

/// Default duration of a mocked task, ms.
pub(super) const AFTER: Ms = Ms(10);

/// The mocked result of one dispatch.
#[derive(Debug)]
pub(super) struct MockResult {
    pub(super) outcome: Outcome,
    output: Payload,
    /// The index of the outcome in its mock, if one matched.
    pub(super) rule: Option<usize>,
}

impl MockResult {
    pub(super) fn pickup_ms(&self) -> u64 {
        self.outcome.pickup.unwrap_or_default().0
    }

    /// True unless the worker reports that the task failed without an effect.
    pub(super) fn may_take_effect(&self) -> bool {
        let is_unknown = |error: &MockError| error.unknown || TaskError::leaves_outcome_unknown(&error.code);
        !self.answers() || self.outcome.error.as_ref().is_none_or(is_unknown)
    }

    /// True if the worker reports a result.
    pub(super) fn answers(&self) -> bool {
        let Outcome { never, silent, lost, after, .. } = &self.outcome;
        !(*never || *silent || lost.is_some() && after.is_none())
    }
}

/// The mocks of a case, and how often each was used.
#[derive(Debug)]
pub(super) struct Mocks<'c> {
    rules: &'c BTreeMap<String, OneOrMany<Outcome>>,
    calls: HashMap<String, u64>,
    used: HashMap<(String, usize), u64>,
    /// For each task, the calls that matched no mock outcome: the number of the first such call, and how many there
    /// were.
    unmatched: BTreeMap<String, (u64, u64)>,
    /// Notes about the functions and inline steps that had no mock, and whose code did not run.
    code_notes: BTreeSet<String>,
    /// The execution, run and key of the units that succeed promptly, whatever their mocks say.
    forced: Vec<(String, u32, String)>,
}

impl<'c> Mocks<'c> {
    pub(super) fn new(rules: &'c BTreeMap<String, OneOrMany<Outcome>>) -> Self {
        Self {
            rules,
            calls: HashMap::new(),
            used: HashMap::new(),
            unmatched: BTreeMap::new(),
            code_notes: BTreeSet::new(),
            forced: Vec::new(),
        }
    }

    /// Makes a unit succeed promptly, with the first output that its mock has for it.
    pub(super) fn force_success(&mut self, execution: &str, run: u32, key: &str) {
        self.forced.push((execution.to_owned(), run, key.to_owned()));
    }

    /// Selects the first matching outcome. If none matches, the task succeeds with `{}`.
    ///
    /// # Errors
    /// An expression of the case failed.
    pub(super) fn choose(&mut self, run: &Run, key: &Key, unit: &Unit) -> Result<MockResult, String> {
        let Some(Work::Task(queue)) = &unit.work else { return Err("no task".to_owned()) };
        let task = &queue.task;
        let calls = self.calls.entry(task.clone()).or_default();
        *calls += 1;
        let input = task_input(run, key, unit);
        let scope: BTreeMap<String, Value> = BTreeMap::from([
            ("input".to_owned(), input.map_or(Value::Null, Payload::value)),
            ("attempt".to_owned(), Value::from(unit.attempt)),
            ("unit".to_owned(), Value::from(&**key)),
            ("call".to_owned(), Value::from(*calls)),
            ("execution".to_owned(), Value::from(run.execution_id())),
            ("run".to_owned(), Value::from(run.state().head.run)),
        ]);
        let call = *calls;
        let identity = (run.execution_id(), run.state().head.run, &**key);
        let is_forced = self.forced.iter().any(|(id, run, key)| (id.as_str(), *run, key.as_str()) == identity);
        let rules = self.rules.get(task).map_or(&[][..], |rules| &rules.0);
        for (index, outcome) in rules.iter().enumerate() {
            if let Some(when) = &outcome.when
                && when.0.evaluate(&scope).map_err(|error| error.message)?.as_bool() != Some(true)
            {
                continue;
            }
            let used = self.used.entry((task.clone(), index)).or_default();
            if outcome.times.is_some_and(|times| *used >= times) {
                continue;
            }
            *used += 1;
            if is_forced && (outcome.error.is_some() || outcome.output.is_none()) {
                continue;
            }
            let output = match &outcome.output {
                Some(output) => output.evaluate(&scope, input.cloned().unwrap_or_default())?,
                None => default_output(unit),
            };
            let mut outcome = if is_forced { Outcome::default() } else { outcome.clone() };
            if outcome.deferred {
                // The task no longer depends on its worker.
                (outcome.silent, outcome.lost) = (false, None);
            }
            return Ok(MockResult { outcome, output, rule: Some(index) });
        }
        if is_inline(unit) && rules.is_empty() {
            self.code_notes.insert(format!("{task} has no mock and returned null; tests run no step's body"));
        } else if is_activation(key) && rules.is_empty() {
            self.code_notes.insert(format!("{task} has no mock and returned {{}}; run its code with --worker"));
        } else if !rules.is_empty() {
            self.unmatched.entry(task.clone()).or_insert((call, 0)).1 += 1;
        }
        Ok(MockResult { outcome: Outcome::default(), output: default_output(unit), rule: None })
    }

    /// Notes about the calls that matched no outcome.
    pub(super) fn notes(&self) -> Vec<String> {
        let note = |(task, (first, count)): (&String, &(u64, u64))| {
            let more = match count - 1 {
                0 => String::new(),
                1 => ", so did another".to_owned(),
                more => format!(", so did {more} others"),
            };
            format!("call {first} of {task} matched no outcome of its mock and succeeded with {{}}{more}")
        };
        self.unmatched.iter().map(note).chain(self.code_notes.iter().cloned()).collect()
    }
}

/// The input that a task's code would get. The unit of an inline step has none.
pub(super) fn task_input<'r>(run: &'r Run, key: &str, unit: &'r Unit) -> Option<&'r Payload> {
    if is_inline(unit) { run.state().tables.added_step(key)?.input.as_ref() } else { unit.input.as_ref() }
}

/// The default output, which is `{}`, or null for an inline step.
fn default_output(unit: &Unit) -> Payload {
    if is_inline(unit) { Payload::null() } else { Payload::from(Value::map::<&str>([])) }
}

impl World<'_> {
    /// Dispatches a queued task to a mock worker, unless the task is no longer waiting.
    pub(super) fn dispatch(&mut self, at: RunIndex, offer: &Offer) {
        if is_forward(&offer.key) && self.runs[at.0].is_open(offer) {
            self.hold_if_overdue(at);
        }
        let simulated = &mut self.runs[at.0];
        if simulated.is_paused() {
            simulated.armed.remove(&Cause::Offer(offer.clone()));
            return;
        }
        let open = simulated.is_open(offer);
        let Some(chosen) = simulated.chosen.remove(offer).filter(|_| open) else { return };
        // A constant nonce suffices, because simulated tokens need not be secret.
        let taken = DispatchTask { unit: &offer.key, worker_id: "worker", worker_session: "session", nonce: [0; 8] };
        let event = self.timeline.len();
        let Ok(token) = self.send_to_run(at, taken) else { return };
        let key = &offer.key;
        if let Some(unit) = self.runs[at.0].unit(key).cloned() {
            if let Some(Work::Task(queue)) = &unit.work {
                let input = task_input(&self.runs[at.0].run, key, &unit).map_or(Value::Null, Payload::value);
                self.trace.add_dispatch(|| Dispatch {
                    at,
                    key: key.clone(),
                    task: queue.task.clone(),
                    attempt: unit.attempt,
                    idempotency_key: unit.idempotency_key.clone().unwrap_or_default(),
                    input: input.clone(),
                    seq: token.seq,
                    event,
                    chosen: Rc::clone(&chosen),
                });
                self.calls.entry(queue.task.clone()).or_default().push(input);
            }
            self.schedule_worker_actions(at, key, &unit, &token, &chosen);
        }
        self.effects(at);
    }

    /// Schedules all of the worker's actions for this dispatch.
    fn schedule_worker_actions(
        &mut self,
        at: RunIndex,
        key: &Key,
        unit: &Unit,
        token: &Token,
        chosen: &Rc<MockResult>,
    ) {
        let (outcome, now_ms) = (&chosen.outcome, self.now_ms);
        if let (true, Some(ms)) = (outcome.silent, unit.heartbeat_timeout_ms) {
            self.arm(at, Cause::Heartbeat(key.clone(), token.seq), now_ms.saturating_add(ms));
        }
        if let Some(Ms(ms)) = outcome.lost {
            let reason = outcome.reason.unwrap_or(UncertainReason::WorkerLost);
            self.at(now_ms.saturating_add(ms), Action::Lose { at, token: token.clone(), reason });
        }
        if !chosen.answers() {
            return;
        }
        let first_ms = now_ms.saturating_add(outcome.after.unwrap_or(AFTER).0);
        let again_ms = outcome.again.unwrap_or(AFTER).0;
        for index in 0..outcome.sent.map_or(1, |times| u64::from(times.0)) {
            let at_ms = first_ms.saturating_add(index.saturating_mul(again_ms));
            let (key, token, chosen) = (key.clone(), token.clone(), Rc::clone(chosen));
            self.at(at_ms, Action::Report { at, key, token, chosen });
        }
    }

    /// Marks a dispatch as uncertain. A loss during a pause takes effect on resume (L10).
    pub(super) fn lose(&mut self, at: RunIndex, token: Token, reason: UncertainReason) {
        let simulated = &mut self.runs[at.0];
        if simulated.is_paused() {
            simulated.deferred.push(Action::Lose { at, token, reason });
            return;
        }
        // Ignore a rejection: it only means that the dispatch is no longer in flight.
        let _ = self.send_to_run(at, Uncertain { token: &token, reason });
        self.effects(at);
    }

    /// Reports the worker's result. The engine decides whether it is stale.
    pub(super) fn report(&mut self, at: RunIndex, key: Key, token: Token, chosen: Rc<MockResult>) {
        match &chosen.outcome.error {
            None => drop(self.send_to_run(at, Complete { token: &token, output: chosen.output.clone() })),
            Some(error) => match simulated_timeout(&error.code, &chosen.outcome) {
                Some(expiry) => {
                    let simulated = &mut self.runs[at.0];
                    if !simulated.is_in_flight(&key, token.seq) {
                        return;
                    }
                    if simulated.is_paused() {
                        simulated.deferred.push(Action::Report { at, key, token, chosen });
                        return;
                    }
                    drop(self.send_to_run(at, Expire { unit: &key, expiry }));
                }
                None => self.report_failure(at, &key, &token, error),
            },
        }
        self.effects(at);
    }

    fn report_failure(&mut self, at: RunIndex, key: &Key, token: &Token, error: &MockError) {
        let details = error.details.clone().map(|sent| sent.0).filter(|details| !details.is_null());
        let fail = Fail {
            token,
            error: TaskError {
                code: error.code.clone(),
                message: error.message.clone(),
                retryable: error.retryable,
                details: with_retry_after(details, error.retry_after.0),
            },
            unknown: error.unknown,
        };
        if let Err(refusal) = self.send_to_run(at, fail) {
            self.stop(Difference::new(format!("the mock of {key}"), "an outcome", refusal.to_string()));
        }
    }
}

/// The engine timeout that a mock's error code simulates, if any.
pub(super) fn simulated_timeout(code: &str, outcome: &Outcome) -> Option<Expiry> {
    match code {
        "TIMEOUT" => Some(Expiry::Timeout),
        "HEARTBEAT_TIMEOUT" if !outcome.deferred => Some(Expiry::Heartbeat),
        _ => None,
    }
}
