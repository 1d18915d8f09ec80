//! Property tests: random entries between random results and operator actions.

use proptest::prelude::*;

use super::*;
use crate::backtest::backtest;
use crate::command::release::ReleaseNext;
use crate::command::run::Run;
use crate::command::update_function::EntryDetails;
use crate::command::{Command, DispatchTask, Fail, Pause, Resume, SendSignal, TimerDue};
use crate::event::working::Event;
use crate::function::{function_of, is_activation, is_added};
use crate::key::{self, Key};
use crate::state::Unit;
use crate::state::function::awaited_signal;
use crate::state::run_state::RunState;

const SPECS: [&str; 16] = [
    TASK,
    PAY,
    r#"{"kind":"inline"}"#,
    r#"{"kind":"inline","suspend":true,"deadline_ms":9}"#,
    r#"{"kind":"inline","compensate":{"kind":"task","target":"undo","always":true,"suspend":true}}"#,
    r#"{"kind":"await","target":"go"}"#,
    r#"{"kind":"await","target":"go","timeout_ms":5,"suspend":true}"#,
    r#"{"kind":"sleep","ms":5}"#,
    r#"{"kind":"sleep_until","ms":3}"#,
    r#"{"kind":"value"}"#,
    r#"{"kind":"publish"}"#,
    r#"{"kind":"value","digest":"skipped"}"#,
    r#"{"kind":"scope","deadline_ms":50}"#,
    r#"{"kind":"scope","compensate":{"kind":"task","target":"undo"}}"#,
    r#"{"kind":"race"}"#,
    r#"{"kind":"repeat"}"#,
];

/// Replace the end of the function's step.
const PLACES: [&str; 6] = [
    "'}]",
    "', retry: {max_attempts: 2}}]",
    "', for: {each: '[1, 2]'}}]",
    "', deadline: 1h, on_failure: suspend}]",
    "', repeat: {until: 'false'}}, {id: beside, task: t}]",
    "'}]\nhandlers: {failure: [{id: last, function: f}]}",
];

impl TestRun {
    /// Handles a command that may be refused. The work queue is rebuilt after each batch.
    fn attempt(&mut self, command: impl Command) {
        let Ok((_, mut batch)) = self.run.handle(self.now_ms, command) else { return };
        while batch.unfinished {
            self.history.append(&mut batch.events);
            let (state, results) = (self.run.state().clone(), self.run.results().clone());
            self.run =
                Run::stored(self.run.definition().clone(), "x", state, results, true).with_rules(self.run.rules());
            batch = self.run.proceed(self.now_ms);
        }
        self.history.append(&mut batch.events);
    }

    fn pick(&self, choice: usize, matches: impl Fn(&str, &Unit) -> bool) -> Option<Key> {
        let found: Vec<_> = self.run.state().units.iter().filter(|(key, unit)| matches(key, unit)).collect();
        Some(found.get(choice.checked_rem(found.len())?)?.0.clone())
    }

    fn pick_token(&self, choice: usize, matches: fn(&str) -> bool) -> Option<Token> {
        let key = self.pick(choice, |key, unit| unit.token.is_some() && matches(key))?;
        self.run.state().hand_overs.get(&self.run.state().unit(&key)?.token?)?.token.parse().ok()
    }

    fn run_code(&mut self, action: usize, choice: usize) -> Option<()> {
        let token = &self.pick_token(choice, is_activation)?;
        let function = Key::from(key::parent(self.run.activation_of(token)?.0));
        let (facts, is_own) = (self.run.facts(0), |key: &str| is_added(key) && function_of(key) == Some(&*function));
        let scope = self.pick(choice, |key, _| is_own(key) && facts.role(key) == crate::decide::Role::Steps);
        let scope = scope.filter(|_| !choice.is_multiple_of(3)).unwrap_or(function.clone());
        if (4..6).contains(&action) {
            self.attempt(ReleaseNext { token });
            return Some(());
        }
        let entry = match action {
            0 => FunctionEntry::Cancel(self.pick(choice, |key, _| is_own(key))?),
            1 => FunctionEntry::Return(scope, json(&format!(r#"{{"done":{}}}"#, choice.is_multiple_of(2)))),
            2 => FunctionEntry::Fail(scope, failure()),
            3 => FunctionEntry::Park(self.run.state().newest_cursor(&function)),
            _ => adding(&format!("{scope}.s@{}", self.history.len()), SPECS[choice % SPECS.len()], "1"),
        };
        let results = Vec::from_iter(self.run.state().tables.results_since(&function, 0).map(|link| link.seq));
        let seen = results.iter().rev().nth(choice % 4).copied().unwrap_or(0);
        let details = EntryDetails { seen: (!choice.is_multiple_of(7)).then_some(seen), label: None };
        self.attempt(UpdateFunction { token, entry: entry.clone(), details: details.clone() });
        let events = self.history.len();
        self.attempt(UpdateFunction { token, entry, details });
        assert_eq!(self.history.len(), events, "a repeated entry has no effect");
        Some(())
    }

    fn act(&mut self, action: usize, choice: usize) -> Option<()> {
        self.run.set_batch_events_max(1 + choice % 7);
        match action {
            0..16 => self.run_code(action, choice)?,
            16..26 => {
                let unit = &self.pick(choice, |_, unit| unit.status == Status::Scheduled)?;
                self.attempt(DispatchTask { unit, worker_id: "w", worker_session: "s", nonce: [7; 8] });
            }
            26..29 => {
                self.attempt(Complete {
                    token: &self.pick_token(choice, |key| !is_activation(key))?,
                    output: json("1"),
                });
            }
            29..31 => {
                let error = TaskError { retryable: choice.is_multiple_of(3), ..failure() };
                self.attempt(Fail { token: &self.pick_token(choice, |_| true)?, error, unknown: action == 29 });
            }
            31..33 => {
                let timers = self.run.state().timers.iter().filter_map(|(key, it)| Some((key.clone(), it.fire_at_ms?)));
                let (timer, due_ms) = timers.min_by_key(|(_, due_ms)| *due_ms)?;
                self.now_ms = self.now_ms.max(due_ms);
                self.attempt(TimerDue { timer: &timer });
            }
            33 | 38 | 39 => self.attempt(SendSignal { name: "go".into(), payload: json("1"), dedup_id: None }),
            34 if choice.is_multiple_of(3) => self.attempt(Pause),
            34..36 => self.attempt(Resume),
            36 => self.attempt(Redrive { steps: None, action: RedriveAction::ALL[choice % 3], output: None }),
            _ => self.attempt(Redrive { steps: None, action: RedriveAction::Retry, output: None }),
        }
        Some(())
    }

    fn lines(&self) -> String {
        self.history.iter().map(|recorded| format!("{}; ", recorded.event)).collect()
    }
}

/// True if something other than a parked function's code will move the run.
fn has_cause(state: &RunState) -> bool {
    state.units.unresolved().any(|(_, unit)| unit.status != Status::Open || awaited_signal(unit).is_some())
}

/// The added steps whose result is neither held nor in the list that the code reads, or is in both.
fn misplaced_results(state: &RunState) -> Vec<&Key> {
    let has_result = |key: &str, unit: &Unit| match unit.status {
        Status::Failed => key::last_segment(key).iteration.is_none(),
        status => matches!(status, Status::Succeeded | Status::Skipped),
    };
    let steps = state.units.iter().filter(|(key, _)| is_added(key));
    let misplaced = steps.filter(|(key, unit)| {
        let function = function_of(key).unwrap();
        let listed = state.results_after(function, 0).map(|(step, _)| step).chain(state.tables.held_steps(function));
        let count = listed.filter(|step| step == key).count();
        count != usize::from(has_result(key, unit)) && !(count == 0 && state.has_returned_signal(key))
    });
    misplaced.map(|(key, _)| key).collect()
}

/// The tasks that were scheduled, by their names in the document.
fn calls(run: &TestRun) -> Vec<String> {
    let scheduled = run.history.iter().filter(|recorded| matches!(recorded.event, Event::StepScheduled(_)));
    let keys = scheduled.filter_map(|recorded| recorded.event.step()).filter(|key| !is_activation(key));
    keys.map(|key| key.replace("main.", "").replace("@1", "")).collect()
}

proptest! {
    #[test]
    fn any_entries_keep_the_run_consistent_and_moving(
        place in 0..PLACES.len(),
        actions in prop::collection::vec((0..40_usize, 0..1_000_usize), 0..150),
    ) {
        let mut run = started(&edited(MAIN, "'}]", PLACES[place]));
        for (action, choice) in actions {
            run.act(action, choice);
            let state = run.run.state();
            prop_assert_eq!(state.check(), [""; 0], "{}", run.lines());
            prop_assert_eq!(run.run.facts(run.now_ms).next_event(), None, "{}", run.lines());
            prop_assert!(state.is_over() || state.head.paused || has_cause(state), "{}", run.lines());
        }
        let state = run.run.state();
        prop_assert!(misplaced_results(state).is_empty(), "{:?} {}", misplaced_results(state), run.lines());
        let taken: usize = state.units.iter().map(|(_, unit)| unit.taken.len()).sum();
        let received = run.history.iter().filter(|it| matches!(it.event, Event::SignalReceived(_))).count();
        prop_assert_eq!(taken + state.signals.len(), received, "{}", run.lines());
        prop_assert_eq!(replay_migrated(run.run.definition(), &[], "x", &run.history).err(), None, "{}", run.lines());
        prop_assert_eq!(backtest(run.run.definition(), "x", &run.history), Ok(Vec::new()), "{}", run.lines());
    }

    #[test]
    fn rerun_from_any_step_moves_and_compensates_nothing_twice(
        place in 0..PLACES.len(),
        actions in prop::collection::vec((0..40_usize, 0..1_000_usize), 30..150),
        choice in 0..1_000_usize,
    ) {
        let mut origin = started(&edited(MAIN, "'}]", PLACES[place]));
        actions.iter().for_each(|(action, choice)| _ = origin.act(*action, *choice));
        origin.attempt(Cancel { reason: String::new(), force: true });
        let from = origin.pick(choice, |key, _| is_added(key));
        let Some(mut run) = from.and_then(|from| origin.rerun(&origin.body, &from).ok()) else { return Ok(()) };
        let kept = run.run.state().clone();
        for (action, choice) in actions {
            let state = run.run.state();
            prop_assert_eq!(state.check(), [""; 0], "{}\n{}", origin.lines(), run.lines());
            prop_assert_eq!(run.run.facts(run.now_ms).next_event(), None, "{}", run.lines());
            prop_assert!(state.is_over() || state.head.paused || has_cause(state), "{}", run.lines());
            run.act(action, choice);
        }
        for (key, _) in kept.units.iter().filter(|(key, unit)| is_added(key) && unit.is_resolved()) {
            let undo = format!("{}{key}", key::COMPENSATE);
            let ran = |run: &TestRun| run.run.state().unit(&undo).is_some_and(Unit::is_task);
            prop_assert!(key.contains('~') || !(ran(&origin) && ran(&run)), "{}\n{}", origin.lines(), run.lines());
        }
        prop_assert_eq!(replay_migrated(run.run.definition(), &[], "x", &run.history).err(), None, "{}", run.lines());
    }

    #[test]
    fn rerun_of_a_sequence_keeps_all_steps_before_the_chosen_one(specs in prop::collection::vec(0..SPECS.len(), 1..6)) {
        let mut origin = activated();
        // Without any work to keep, the function would begin anew.
        origin.add("main.first@1", TASK).succeed("main.first@1", "1");
        let mut kept = Vec::new();
        // A step with `always` runs again.
        for spec in specs.into_iter().map(|index| SPECS[index]).filter(|spec| !spec.contains("always")) {
            let step = format!("main.s{}@1", kept.len());
            origin.add(&step, spec);
            match serde_json::from_str::<serde_json::Value>(spec).unwrap()["kind"].as_str().unwrap() {
                "task" | "inline" => _ = origin.succeed(&step, "1"),
                "await" => _ = origin.signal("go", "1"),
                "scope" => _ = origin.returns(&step, "1"),
                "race" => _ = origin.add(&format!("{step}.a@1"), TASK).succeed(&format!("{step}.a@1"), "1"),
                "repeat" => _ = origin.returns(&format!("{step}#1"), r#"{"done":true}"#),
                _ => {
                    origin.now_ms += 5;
                    origin.attempt(TimerDue { timer: &step });
                }
            }
            kept.push(step);
        }
        origin.add("main.last@1", TASK).succeed("main.last@1", "1").returns("main", "1");
        let again = origin.rerun(MAIN, "last").unwrap();
        prop_assert!(kept.iter().all(|step| again.run.state().unit(step).is_some_and(Unit::is_resolved)));
    }

    #[test]
    fn function_makes_the_calls_and_compensations_of_its_document(
        steps in prop::collection::vec((any::<bool>(), any::<bool>(), 0..5_u8), 1..7),
    ) {
        let written = steps.iter().enumerate().map(|(at, (compensates, catches, _))| {
            let after = at.checked_sub(1).map(|before| format!("s{before}")).unwrap_or_default();
            let undo = if *compensates { ", compensate: {task: undo}" } else { "" };
            let then = if *catches { "continue" } else { "fail" };
            format!("- {{id: s{at}, task: t, after: [{after}], on_failure: {then}{undo}}}\n")
        });
        let mut document = TestRun::start(&format!("steps:\n{}", written.collect::<String>()));
        let mut function = activated();
        let compensate = |run: &mut TestRun| {
            while let Some(unit) = run.pick(0, |key, unit| key::is_undo(key) && !unit.is_resolved()) {
                run.succeed(&unit, "1");
            }
        };
        let mut end = FunctionEntry::Return("main".into(), json("null"));
        for (at, (compensates, catches, outcome)) in steps.into_iter().enumerate() {
            let step = format!("main.s{at}@1");
            function.add(&step, if compensates { PAY } else { TASK });
            for (run, unit) in [(&mut document, &format!("s{at}")), (&mut function, &step)] {
                let token = &run.dispatch(unit);
                match outcome {
                    0 | 1 => run.attempt(Fail { token, error: failure(), unknown: outcome == 1 }),
                    _ => run.attempt(Complete { token, output: json("1") }),
                }
                compensate(run);
            }
            if outcome < 2 && !catches {
                end = FunctionEntry::Rethrow("main".into(), step.into());
                break;
            }
        }
        compensate(function.update(end));
        prop_assert_eq!(calls(&function), calls(&document));
        prop_assert_eq!(function.run.state().head.status, document.run.state().head.status);
    }
}
