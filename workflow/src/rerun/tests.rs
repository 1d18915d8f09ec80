use super::*;
use crate::backtest::backtest;
use crate::command::Cancel;
use crate::command::fixture::{TestRun, start_run};
use crate::command::start::StartRun;
use crate::document::fixture::{definition, edited};

const ORDER: &str = "
steps:
- {id: quote, task: t}
- {id: charge, task: t, after: [quote], compensate: {task: undo, input: {of: '${output}', key: '${idempotency_key}'}}}
- {id: ship, task: t, input: {paid: '${steps.charge.output}'}}
- {id: mail, task: t, after: [ship]}
";

fn completed_order() -> TestRun {
    let mut origin = TestRun::start(ORDER);
    origin.succeed("quote", "1").succeed("charge", "2").succeed("ship", "3").succeed("mail", "4");
    origin
}

fn plan(origin: &TestRun, body: &str, from: &str) -> Result<RerunPlan, String> {
    plan_rerun(origin.run.state(), origin.run.definition(), &definition(body), from)
}

fn rerun_as(origin: &TestRun, body: &str, from: &str) -> TestRun {
    TestRun::start_with(body, "again", StartRun { kept: plan(origin, body, from).unwrap().events, ..start_run() })
}

fn rerun(origin: &TestRun, from: &str) -> TestRun {
    rerun_as(origin, &origin.body, from)
}

#[test]
fn kept_results_reach_expressions_and_compensations() {
    let origin = completed_order();
    let plan = plan(&origin, ORDER, "ship").unwrap();
    assert_eq!(plan.kept_steps, ["quote", "charge"]);
    assert_eq!(plan.repeated_steps, ["ship", "mail"]);
    let mut first = rerun(&origin, "ship");
    assert_eq!((first.scheduled(), first.input_of("ship")), (vec!["ship"], r#"{"paid":2}"#));
    first.succeed("ship", "5").succeed("mail", "6");
    let mut second = rerun(&first, "ship");
    second.fail("ship", "LOST");
    let key = origin.run.state().unit("charge").unwrap().idempotency_key.clone().unwrap();
    assert_eq!(second.input_of("compensate:charge"), format!(r#"{{"key":"{key}","of":2}}"#));
}

#[test]
fn compensated_work_and_its_dependents_run_again() {
    let mut origin = TestRun::start(ORDER);
    origin.succeed("quote", "1").succeed("charge", "2").succeed("ship", "3").fail("mail", "LOST");
    origin.succeed("compensate:charge", "1");
    assert_eq!(plan(&origin, ORDER, "mail").unwrap().repeated_steps, ["charge", "ship", "mail"]);
    assert_eq!(rerun(&origin, "mail").scheduled(), ["charge"]);
}

#[test]
fn work_that_may_be_in_effect_is_repeated_only_on_request() {
    let (mut not_refunded, mut in_flight) = (TestRun::start(ORDER), TestRun::start(ORDER));
    not_refunded.succeed("quote", "1").succeed("charge", "2").fail("ship", "LOST").fail("compensate:charge", "LOST");
    in_flight.succeed("quote", "1").dispatch("charge");
    in_flight.handle(Cancel { reason: String::new(), force: true });
    for origin in [not_refunded, in_flight] {
        assert!(plan(&origin, ORDER, "ship").unwrap_err().starts_with("`charge` may have taken effect"));
        assert_eq!(rerun(&origin, "charge").scheduled(), ["charge"]);
    }
}

#[test]
fn block_compensation_covers_its_steps() {
    let mut origin = TestRun::start(
        "steps: [{id: b, compensate: {task: undo}, steps: [{id: a, task: t}, {id: c, task: t, after: [a]}]}]",
    );
    origin.succeed("b.a", "1").fail("b.c", "LOST").succeed("compensate:b", "1");
    assert_eq!(rerun(&origin, "c").scheduled(), ["b.a"]);
}

#[test]
fn step_in_a_retried_block_resumes_as_the_first_attempt() {
    let mut origin = TestRun::start(
        "steps: [{id: b, retry: {max_attempts: 2}, steps: [{id: a, task: t},
           {id: c, task: t, input: {a: '${steps.a.output}'}}]}]",
    );
    origin.succeed("b~1.a", "1").fail("b~1.c", "LOST").fire("b").succeed("b~2.a", "2").fail("b~2.c", "LOST");
    assert_eq!(plan(&origin, &origin.body, "c").unwrap().repeated_steps, ["c"]);
    let mut again = rerun(&origin, "c");
    assert_eq!(again.input_of("b~1.c"), r#"{"a":2}"#);
    assert_eq!(again.fail("b~1.c", "LOST").fire("b").scheduled(), ["b~2.a"]);
}

#[test]
fn unfinished_for_runs_only_its_missing_elements() {
    let mut origin = TestRun::start(
        "steps: [{id: each, task: t, for: {each: 'range(4)', concurrency: 2}}, {id: sum, compute: steps.each.output}]",
    );
    origin.succeed("each[1]", "1").succeed("each[2]", "2").fail("each[0]", "LOST");
    let mut again = rerun(&origin, "sum");
    assert_eq!(again.scheduled(), ["each[0]", "each[3]"]);
    again.succeed("each[3]", "3").succeed("each[0]", "0");
    assert_eq!(again.run.state().unit("sum").unwrap().output, Some(Payload::stored("[0,1,2,3]")));
}

#[test]
fn rerun_from_a_step_in_a_for_is_refused_unless_all_elements_can_run_at_once() {
    let body = "steps: [{id: e, for: {each: '[7, 8]', concurrency: 2}, steps: [{id: a, task: t},
                  {id: b, task: t, after: [a]}]}]";
    let finished = |body: &str| {
        let mut origin = TestRun::start(body);
        origin.succeed("e[0].a", "1").succeed("e[0].b", "1").succeed("e[1].a", "1").succeed("e[1].b", "1");
        origin
    };
    assert_eq!(rerun(&finished(body), "b").scheduled(), ["e[0].b", "e[1].b"]);
    let serial = edited(body, "concurrency: 2", "concurrency: 1");
    assert!(plan(&finished(&serial), &serial, "b").unwrap_err().ends_with("concurrency of 1; rerun from `e`"));
}

#[test]
fn compensated_loser_of_a_race_is_not_compensated_again() {
    let mut origin = TestRun::start(
        "steps: [{id: race, done_when: \"steps.fast.status == 'succeeded'\", steps: [{id: fast, task: t},
           {id: slow, steps: [{id: hold, task: t, compensate: {task: undo}}, {id: nap, sleep: 1h}]}]},
           {id: last, task: t, after: [race]}]",
    );
    origin.succeed("race.slow.hold", "1").succeed("race.fast", "1").succeed("compensate:race.slow.hold", "1");
    origin.fail("last", "LOST");
    assert!(rerun(&origin, "last").fail("last", "LOST").run.state().is_over());
}

#[test]
fn another_version_must_fit_the_kept_steps() {
    let origin = completed_order();
    let refusal = |from: &str, to: &str| plan(&origin, &edited(ORDER, from, to), "ship").unwrap_err();
    assert!(refusal("quote, task: t", "quote, sleep: 1s").contains("its kind"));
    let strict = "tasks: {t: {version: 2.0.0, output: {type: string}}, undo: {version: 1.0.0}}\nsteps:";
    assert!(refusal("steps:", strict).contains("its output breaks the contract; rerun from `quote`"));
    let checked = edited(ORDER, "after: [quote]", "after: [quote, check]") + "- {id: check, task: t}";
    assert!(plan(&origin, &checked, "ship").unwrap_err().contains("depends on `check`"));
    assert_eq!(rerun_as(&origin, &checked, "check").succeed("check", "1").scheduled(), ["charge"]);
    let shorter = edited(&edited(ORDER, "- {id: quote, task: t}\n", ""), "after: [quote], ", "");
    assert!(plan(&origin, &shorter, "ship").unwrap_err().contains("lacks that step"));
    let undo = ", compensate: {task: undo, input: {of: '${output}', key: '${idempotency_key}'}}";
    assert!(refusal(undo, "").contains("lacks its compensation"));
    let moved = shorter.clone() + "- {id: b, steps: [{id: quote, task: t}]}";
    assert!(plan(&origin, &moved, "ship").unwrap_err().contains("another block"));
    assert!(backtest(&definition(&shorter), "again", &rerun(&origin, "ship").history).unwrap_err().contains("rerun"));
}

#[test]
fn new_step_in_a_finished_block_must_be_named() {
    let mut origin = TestRun::start("steps: [{id: b, steps: [{id: a, task: t}]}, {id: c, task: t, after: [b]}]");
    origin.succeed("b.a", "1").succeed("c", "1");
    let longer = edited(&origin.body, "{id: a, task: t}", "{id: a, task: t}, {id: extra, task: t}");
    assert!(plan(&origin, &longer, "c").unwrap_err().contains("new step `extra`"));
    assert_eq!(rerun_as(&origin, &longer, "extra").scheduled(), ["b.extra"]);
}

#[test]
fn open_origin_and_wrong_steps_are_refused() {
    assert!(plan(&TestRun::start(ORDER), ORDER, "ship").unwrap_err().contains("has not finished"));
    assert!(plan(&completed_order(), ORDER, "shio").unwrap_err().ends_with("did you mean `ship`?"));
    let with_handler = format!("{ORDER}handlers: {{exit: [{{id: bye, task: t}}]}}");
    assert!(plan(&completed_order(), &with_handler, "bye").unwrap_err().contains("handler"));
}

#[test]
fn results_must_fit_one_commit() {
    let (mut origin, large) = (TestRun::start(ORDER), format!("\"{}\"", "x".repeat(1_600_000)));
    origin.succeed("quote", &large).succeed("charge", &large).handle(Cancel { reason: String::new(), force: true });
    assert_eq!(plan(&origin, ORDER, "ship").err(), Some(too_large()));
    assert_eq!(plan(&origin, ORDER, "charge").unwrap().kept_steps, ["quote"]);
    let many = TestRun::start(
        "steps: [{id: e, for: {each: 'range(7000)'}, steps: [{id: a, compute: '1'}]}, {id: z, compute: '1'}]",
    );
    assert_eq!(plan(&many, &many.body, "z").err(), Some(too_large()));
}
