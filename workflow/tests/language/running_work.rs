//! Queries of running work (L7).

use std::sync::Arc;

use workflow::command::Run;
use workflow::decide::BlockScope;
use workflow::event::TaskError;
use workflow::expression::Expression;
use workflow::state::ReadRows;

use super::support::{Driven, definition, fault, shows};
use crate::memory_store::MemoryStore;

const LOOPS: &str = "
tasks: {t: {version: 1.0.0}}
steps:
  - {id: first, task: t}
  - id: outer
    after: [first]
    repeat: {until: iteration == 2}
    steps:
      - {id: inner, repeat: {until: iteration == 2}, steps: [{id: call, task: t}]}
handlers: {exit: [{id: tidy, steps: [{id: sweep, compute: '1'}]}]}
";

const FAN_OUT: &str = "
tasks: {t: {version: 1.0.0}}
steps:
  - {id: each, for: {each: input.items, concurrency: 2, max_failures: all}, steps: [{id: call, task: t}]}
";

/// The value as JSON, or the error message.
fn query(run: &Run, text: &str) -> String {
    let value = BlockScope::root(run.facts(0)).query(&Expression::compile(text).unwrap());
    value.map_or_else(|error| error.message, |value| value.to_json())
}

fn with_query(body: &str, text: &str) -> String {
    format!("{body}queries: {{q: \"{text}\"}}\n")
}

#[test]
fn query_sees_the_current_iteration_of_nested_loops() {
    let text = "[steps.outer.current_iteration, steps.inner.current_iteration, steps.call.status, steps.call.output]";
    let mut run = Driven::start(&with_query(LOOPS, text));
    assert_eq!(query(&run.run, text), r#"[null,null,"pending",null]"#);
    for (unit, expected) in [
        ("first", r#"[1,1,"running",null]"#),
        ("outer#1.inner#1.call", r#"[1,2,"running",null]"#),
        ("outer#1.inner#2.call", r#"[2,1,"running",null]"#),
        ("outer#2.inner#1.call", r#"[2,2,"running",null]"#),
        ("outer#2.inner#2.call", r#"[2,2,"succeeded",7]"#),
    ] {
        run.succeed(unit, "7");
        assert_eq!(query(&run.run, text), expected, "after {unit}");
    }
}

#[test]
fn query_sees_the_latest_attempt_and_keeps_an_iteration_during_the_delay() {
    let body = "
tasks: {t: {version: 1.0.0}}
steps:
  - id: poll
    repeat: {until: iteration == 2, delay: 1h}
    retry: {max_attempts: 2, initial_delay: 1s}
    steps: [{id: call, task: t, retry: {max_attempts: 1}}]
";
    shows(
        &with_query(body, "[steps.poll.current_iteration, steps.poll.iteration, steps.call.status]"),
        "mocks: {t: [{times: 1, error: {code: BUSY}}, {after: 20s}]}, expect: {status: completed}, queries: [
          {at: 10s, name: q, value: [1, null, running]},
          {at: 30m, name: q, value: [1, 1, succeeded]},
          {at: 1h30s, name: q, value: [2, 1, running]}]",
    );
}

#[test]
fn query_sees_the_counters_and_instances_of_a_fan_out() {
    let running = "steps.call.instances.filter(c, c.status == 'running').map(c, [c.index, c.item])";
    let mut run = Driven::start_with(&with_query(FAN_OUT, running), r#"{"items": [10, 11, 12, 13, 14, 15]}"#).unwrap();
    run.succeed("each[0].call", "7");
    run.succeed("each[2].call", "8");
    let token = run.dispatch("each[3].call");
    run.fail(&token, TaskError::permanent("NO", "no"));
    assert_eq!(query(&run.run, "[steps.each.succeeded, steps.each.failed, steps.each.total]"), "[2,1,6]");
    assert_eq!(query(&run.run, running), "[[1,11],[4,14]]");
    assert_eq!(query(&run.run, "size(steps.call.instances)"), "5");
    let third = r#"{"error":null,"index":2,"item":12,"output":8,"status":"succeeded"}"#;
    assert_eq!(query(&run.run, "steps.call.instances[2]"), third);
    assert!(query(&run.run, "steps.call.status").contains("read the list `steps.call.instances`"));
}

#[test]
fn counters_read_no_elements() {
    let mut run = Driven::start(
        "steps: [{id: each, for: {each: range(200)}, steps: [{id: one, compute: item}]}, {id: nap, sleep: 1h}]",
    );
    let store = Arc::new(MemoryStore::default());
    store.apply_with_references(&mut run.run);
    let rows: Arc<dyn ReadRows> = store.clone();
    let stored = Run::asleep(Arc::clone(run.run.definition()), "x", &rows, false).unwrap().unwrap();
    store.take_reads();
    assert_eq!(query(&stored, "[steps.each.succeeded, steps.each.failed, steps.each.total]"), "[200,0,200]");
    assert_eq!(store.take_reads(), 1);
}

#[test]
fn query_of_running_work_refuses_rounded_integers() {
    let mut run = Driven::start_with(FAN_OUT, r#"{"items": [18446744073709551615]}"#).unwrap();
    run.succeed("each[0].call", "98446744073709551615");
    for member in ["item", "output"] {
        let error = query(&run.run, &format!("steps.call.instances.map(c, c.{member})"));
        assert!(error.contains(&format!("`steps.call.instances[0].{member}`")), "{error}");
    }
}

#[test]
fn released_queries_keep_their_values_and_need_no_new_format() {
    let text = "[steps.each, 'total' in steps.each, [steps.each].map(s, s.total)]";
    let run = Driven::start_with(&with_query(FAN_OUT, text), r#"{"items": [1]}"#).unwrap();
    assert_eq!(query(&run.run, text), r#"[{"error":null,"output":null,"status":"running"},false,[null]]"#);
    assert_eq!(run.run.definition().progress_member(), None);
    for (body, text) in [(LOOPS, "steps.call"), (LOOPS, "steps.outer.current_iteration"), (FAN_OUT, "steps.each.total")]
    {
        assert!(definition(&with_query(body, text)).progress_member().is_some(), "{text}");
    }
}

#[test]
fn running_work_is_readable_only_in_queries_and_where_it_exists() {
    for (document, expected) in [
        (format!("{FAN_OUT}done_when: steps.each.failed > 0"), "`failed` exists only in queries"),
        (format!("{LOOPS}done_when: steps.call.output"), "is inside the block `inner`"),
        (with_query(LOOPS, "steps.outer.total"), "for a step with `for`"),
        (with_query(LOOPS, "steps.first.current_iteration"), "for a step with `repeat`"),
        (with_query(LOOPS, "steps.call.instances"), "for a step inside a block with `for`"),
        (with_query(LOOPS, "steps.sweep.status"), "is inside the block `tidy`"),
        (with_query(FAN_OUT, "steps.call.status"), "read the list `steps.call.instances`"),
        (with_query(FAN_OUT, "steps.each.totl"), "`total`"),
    ] {
        let message = fault(&document);
        assert!(message.contains(expected), "{message}");
    }
}
