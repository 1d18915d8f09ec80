//! Functions whose code is a script of entries.

use crate::command::fixture::{TestRun, start};
use crate::command::migrate::Migrate;
use crate::command::start::StartRun;
use crate::command::update_function::{FunctionEntry, UpdateFunction};
use crate::command::{Cancel, Complete, Redrive, Refusal, Token, Uncertain};
use crate::document::Format;
use crate::document::fixture::{definition, edited};
use crate::event::working::{Recorded, StepAdded};
use crate::event::{RedriveAction, TaskError, UncertainReason};
use crate::replay::replayer::replay_migrated;
use crate::state::{RunStatus, Status};
use crate::value::Payload;

mod order;
mod random;
mod recovery;
mod signals;

const MAIN: &str = "
tasks: {t: {version: 1.0.0}, undo: {version: 1.0.0}}
signals: {go: {}}
functions: {f: {version: 1.0.0, uses: {tasks: [t, undo], signals: [go]}}}
steps: [{id: main, function: f, input: '${input}'}]
result: ${steps.main.output}
";
const TASK: &str = r#"{"kind":"task","target":"t"}"#;
const PAY: &str = r#"{"kind":"task","target":"t","compensate":{"kind":"task","target":"undo"}}"#;

fn json(text: &str) -> Payload {
    Payload::parse(text).unwrap()
}

fn adding(step: &str, spec: &str, input: &str) -> FunctionEntry {
    FunctionEntry::Add(StepAdded { step: step.into(), spec: json(spec), input: Some(json(input)) })
}

fn activated() -> TestRun {
    let mut run = started(MAIN);
    run.dispatch("main.@1");
    run
}

/// A run under the newest rules.
fn started(body: &str) -> TestRun {
    TestRun::start_with(body, "x", StartRun::new(start()))
}

impl TestRun {
    fn token(&self) -> Token {
        self.run.state().current_activation("main").unwrap().token.parse().unwrap()
    }

    fn update(&mut self, entry: FunctionEntry) -> &mut Self {
        self.handle(UpdateFunction::new(&self.token(), entry));
        self
    }

    fn add(&mut self, step: &str, spec: &str) -> &mut Self {
        self.update(adding(step, spec, "1"))
    }

    fn returns(&mut self, scope: &str, output: &str) -> &mut Self {
        self.update(FunctionEntry::Return(scope.into(), json(output)))
    }

    fn redrive(&mut self, action: RedriveAction) -> &mut Self {
        self.handle(Redrive { steps: None, action, output: Some(json("9")) });
        self
    }

    /// The output of a run whose history replays.
    fn output(&self) -> &str {
        replay_migrated(self.run.definition(), &[], "x", &self.history).unwrap();
        self.run.state().head.output.as_ref().unwrap().as_str()
    }
}

#[test]
fn inputs_are_data_and_a_compensation_needs_no_code() {
    let (mut run, input) = (activated(), r#"{"a":"${1+1}","n":18446744073709551617}"#);
    run.update(adding("main.pay@1", PAY, input));
    assert_eq!(run.input_of("main.pay@1"), input);
    run.succeed("main.pay@1", "2").handle(Cancel { reason: String::new(), force: false });
    assert_eq!(run.scheduled(), ["compensate:main.pay@1"]);
    let key = run.run.state().unit("main.pay@1").unwrap().idempotency_key.clone().unwrap();
    let expected = format!(r#"{{"idempotency_key":"{key}","input":{input},"output":2,"unknown":false}}"#);
    assert_eq!(run.input_of("compensate:main.pay@1"), expected);
}

#[test]
fn compensation_runs_even_if_input_and_output_exceed_a_payload() {
    let (mut run, large) = (activated(), format!("{:?}", "x".repeat(1_200_000)));
    run.update(adding("main.pay@1", PAY, &large)).succeed("main.pay@1", &large);
    run.update(FunctionEntry::Fail("main".into(), failure()));
    assert_eq!(run.scheduled(), ["compensate:main.pay@1"]);
    assert!(run.input_of("compensate:main.pay@1").ends_with(r#"x","output":null,"unknown":true}"#));
}

#[test]
fn skipped_step_has_that_status_and_a_null_result() {
    let mut run = activated();
    run.add("main.fraud@1", r#"{"kind":"value","digest":"skipped"}"#);
    let results = run.run.state().results_after("main", 0).map(|(_, unit)| (unit.status, unit.output.clone()));
    assert_eq!(Vec::from_iter(results), [(Status::Skipped, Some(Payload::null()))]);
    assert_eq!(run.returns("main", "1").output(), "1");
}

#[test]
fn exported_history_with_null_inputs_replays() {
    let mut run = activated();
    run.add("main.a@1", r#"{"kind":"inline"}"#).update(adding("main.b@1", TASK, "null")).returns("main", "null");
    run.history.iter_mut().for_each(|recorded| *recorded = Recorded::from_json(&recorded.to_json()).unwrap());
    assert_eq!(run.output(), "null");
}

#[test]
fn only_the_current_dispatch_can_update_or_finish() {
    let mut run = activated();
    let token = &run.token();
    run.handle(Uncertain { token, reason: UncertainReason::WorkerLost });
    run.dispatch("main.@1");
    let refused = run.run.handle(0, UpdateFunction::new(token, adding("main.a@1", TASK, "1")));
    assert_eq!(refused.unwrap_err(), Refusal::NotInFlight.into());
    assert!(!run.handle(Complete { token, output: json("1") }).accepted);
    assert_eq!(run.returns("main", "2").output(), "2");
}

#[test]
fn result_that_races_with_parking_is_not_lost() {
    let mut run = activated();
    run.add("main.a@1", TASK).add("main.b@1", r#"{"kind":"await","target":"go"}"#).succeed("main.a@1", "1");
    assert_eq!(run.update(FunctionEntry::Park(0)).scheduled(), ["main.@1"]);
    run.dispatch("main.@1");
    let cursor = run.run.state().newest_cursor("main");
    assert!(run.update(FunctionEntry::Park(cursor)).scheduled().is_empty());
    assert_eq!(run.signal("go", "7").scheduled(), ["main.@2"]);
}

#[test]
fn invalid_entry_suspends_the_function_without_compensating() {
    for (entry, message) in [
        (adding("main.b@1", r#"{"kind":"task","target":"orbit.http.request"}"#, "1"), "uses.tasks"),
        (adding("main.b@1", r#"{"kind":"await","target":"go","key":"k"}"#, "1"), "uses.keyed_signals"),
        (adding("main.b@1", r#"{"kind":"sleep","ms":1,"retry":{}}"#, "1"), "no `retry`"),
        (adding("main.b@1", r#"{"kind":"inline","timeout":1}"#, "1"), "unknown field"),
        (adding("main.b@1", r#"{"kind":"attributes","source":"f.go:7"}"#, r#"{"a":1}"#), "`mutable: true` (at f.go:7)"),
        (adding("main.B@1", TASK, "1"), "key must end"),
        (adding("other.b@1", TASK, "1"), "outside"),
        (adding("main.s@1.b@1", TASK, "1"), "no step main.s@1"),
        (adding("main.pay@1", r#"{"kind":"inline"}"#, "1"), "differs"),
        (adding("main.b@1", TASK, &format!("{:?}", "x".repeat(3 << 20))), "the limit"),
        (adding("main.b@1", PAY, &format!("{:?}", "x".repeat((2 << 20) - 9))), "compensation"),
    ] {
        let mut run = activated();
        run.add("main.pay@1", PAY).succeed("main.pay@1", "1").update(entry);
        let unit = run.run.state().unit("main.@1").unwrap();
        assert!(unit.error.as_ref().unwrap().message.contains(message), "{:?}", unit.error);
        assert!(unit.status == Status::Suspended && run.scheduled().is_empty());
    }
}

#[test]
fn operator_retries_resolves_or_fails_a_broken_function() {
    let broken = || {
        let mut run = activated();
        run.add("main.pay@1", PAY).succeed("main.pay@1", "1").update(FunctionEntry::Restart).fail("main.@1", "BUG");
        run
    };
    let redrive = |action| Redrive { steps: None, action, output: None };
    let effects = |action| {
        let (_, preview) = crate::preview::preview(broken().run, 0, redrive(action)).unwrap();
        preview.effects.into_iter().map(|effect| effect.message).collect::<Vec<_>>()
    };
    let rest = "waits for the code of `main`, which may run or compensate more steps";
    assert_eq!(effects(RedriveAction::Retry), ["retries the code of `main`", rest]);
    assert!(!effects(RedriveAction::Fail).contains(&rest.to_owned()));
    assert_eq!(broken().redrive(RedriveAction::Retry).scheduled(), ["main.@1"]);
    assert_eq!(broken().redrive(RedriveAction::Resolve).output(), "9");
    assert_eq!(broken().redrive(RedriveAction::Fail).scheduled(), ["compensate:main.pay@1"]);
}

#[test]
fn redrive_retries_only_failures_that_led_to_no_other_step() {
    let mut run = activated();
    run.add("main.card@1", TASK).fail("main.card@1", "NO").add("main.invoice@1", TASK).fail("main.invoice@1", "DOWN");
    run.update(FunctionEntry::Rethrow("main".into(), "main.invoice@1".into()));
    assert_eq!(run.run.state().head.error.as_ref().unwrap().code, "DOWN");
    assert_eq!(run.redrive(RedriveAction::Retry).scheduled(), ["main.@1", "main.invoice@1"]);
}

#[test]
fn progress_renews_the_lost_dispatches_of_an_activation() {
    let mut run = activated();
    for number in 0..30 {
        run.add(&format!("main.v@{number}"), r#"{"kind":"value"}"#);
        run.handle(Uncertain { token: &run.token(), reason: UncertainReason::WorkerLost });
        run.dispatch("main.@1");
    }
    assert_eq!(run.returns("main", "1").output(), "1");
}

#[test]
fn race_compensates_a_second_branch_that_also_returns() {
    let mut run = activated();
    run.add("main.r@1", r#"{"kind":"race"}"#);
    for branch in ["main.r@1.a@1", "main.r@1.b@1"] {
        let pay = format!("{branch}.pay@1");
        run.add(branch, r#"{"kind":"scope"}"#).add(&pay, PAY).succeed(&pay, "1");
    }
    run.returns("main.r@1.b@1", "2").returns("main.r@1.a@1", "1").succeed("compensate:main.r@1.a@1.pay@1", "1");
    assert_eq!(run.run.state().unit("main.r@1").unwrap().output, Some(json(r#"{"value":2,"winner":"b"}"#)));
}

#[test]
fn journal_has_only_the_open_iteration_as_of_its_cursor() {
    let (mut run, mut cursors) = (activated(), Vec::new());
    run.add("main.l@1", r#"{"kind":"repeat"}"#);
    for number in 1..=3 {
        run.add(&format!("main.l@1#{number}.v@1"), r#"{"kind":"value"}"#);
        cursors.push(run.run.state().newest_cursor("main"));
        run.returns(&format!("main.l@1#{number}"), &format!(r#"{{"done":{}}}"#, number == 3));
    }
    let keys =
        |cursor| Vec::from_iter(run.run.state().journal("main", cursor, "", true).map(|step| step.key.to_string()));
    assert_eq!(keys(cursors[2]), ["main.l@1", "main.l@1#2", "main.l@1#3.v@1"]);
    assert_eq!(keys(run.run.state().newest_cursor("main")), ["main.l@1", "main.l@1#2", "main.l@1#3", "main.l@1#3.v@1"]);
}

#[test]
fn continuing_as_new_compensates_nothing() {
    let mut run = activated();
    run.add("main.pay@1", PAY).succeed("main.pay@1", "1");
    run.update(adding("main.next@1", r#"{"kind":"continue_as_new"}"#, r#"{"n":2}"#));
    assert_eq!((run.run.state().head.status, run.output()), (RunStatus::Continued, r#"{"n":2}"#));
}

#[test]
fn migration_replaces_the_activation_but_keeps_compensations() {
    let mut run = activated();
    run.add("main.pay@1", PAY).succeed("main.pay@1", "1");
    let to = |body: &str| Migrate { definition: definition(body), drop_compensations: false, recovery: None };
    let refused = run.handle(to(&edited(MAIN, "undo: {version: 1", "undo: {version: 2")));
    assert!(refused.obstacles.first().unwrap().message.contains("compensate `pay`"));
    run.handle(to(&edited(MAIN, "f: {version: 1", "f: {version: 2")));
    assert_eq!(run.scheduled(), ["main.@2"]);
    assert_eq!(run.run.state().input_unit("main.@2").unwrap().input, Some(json(r#"{"price":5}"#)));
}

#[test]
fn document_must_declare_a_function_and_what_it_uses() {
    let source = format!("name: w\nversion: 1.0.0{MAIN}");
    for (from, to, message) in [
        ("function: f", "function: g", "not declared in `functions`"),
        ("[t, undo]", "[u]", "not declared in `tasks`"),
        ("[go]", "[stop]", "not declared in `signals`"),
        ("[go]", "[go], keyed_signals: [go]", "with and without a key"),
        ("function: f", "function: f, timeout: 1s", "not allowed"),
    ] {
        let faults =
            crate::document::compiler::compile_documents(&edited(&source, from, to), Format::Yaml).unwrap_err();
        assert!(faults.to_string().contains(message), "{faults}");
    }
    assert!(crate::document::compile(&source, Format::Yaml).is_err());
}

fn failure() -> TaskError {
    TaskError::permanent("NO", "")
}
