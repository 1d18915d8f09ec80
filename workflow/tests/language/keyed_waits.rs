//! `await.key` (L7): its checks, its delivery command, and its support in test cases (L15).

use workflow::case;
use workflow::command::{Cancel, CarriedSignal, Pause, Refusal, Resume, SendSignal, Start};
use workflow::internal::{DeliverByKey, has_keyed_waits, is_keyed_signal, is_keyed_step, keyed_wait, keyed_waits};

use super::support::{Driven, compile, definition, differences, fault, json, report, shows};

/// A document with these steps, the task `t` and the signals `s` and `u`.
pub fn document(steps: &str) -> String {
    format!("tasks: {{t: {{version: 1.0.0}}}}\nsignals: {{s: {{type: integer}}, u: {{}}}}\nsteps: [{steps}]\n")
}

/// A document whose step `w` awaits `s` with these fields.
pub fn waiting(fields: &str) -> String {
    document(&format!("{{id: w, await: {{signal: s, {fields}}}}}"))
}

pub fn signal<'a>(unit: &'a str, payload: &str) -> DeliverByKey<'a> {
    DeliverByKey { unit, name: "s".to_owned(), payload: json(payload), dedup_id: None }
}

pub fn key_of(driven: &Driven, unit: &str) -> Option<String> {
    keyed_wait(&driven.run.facts(driven.now_ms), unit).map(|wait| wait.key)
}

#[test]
fn invalid_use_of_a_key_is_a_fault() {
    let names: Vec<_> = (0..17).map(|n| format!("s{n}")).collect();
    let declared = names.join(": {}, ") + ": {}";
    let many_signals = format!("signals: {{{declared}}}\nsteps: [{{id: w, await: {{signal: {names:?}, key: k}}}}]");
    let in_handler =
        "handlers: {event: {u: [{id: b, steps: [{id: w, await: {signal: s, key: '${steps.a.status}'}}]}]}}";
    for (body, expected) in [
        (waiting("key: ''"), "1 to 1024 bytes, but has 0"),
        (waiting("key: [a]"), "a string"),
        (waiting("key: '${payload}'"), "unknown name `payload`"),
        (waiting("key: '${steps.w.status}'"), "/steps/0/await/key"),
        (document("{id: b, steps: [{id: w, await: {signal: s, key: '${steps.b.status}'}}]}"), "/await/key"),
        (many_signals, "at most 16"),
        (waiting("key: k, where: 'true'"), "`where` cannot be combined with `key`"),
        (waiting("key: 'k${execution.history_events}'"), "`execution.history_events` can change"),
        (waiting("key: 'k${execution}'"), "`execution` can change"),
        (document("{id: a, task: t}") + in_handler, "`steps.a` can change"),
        (waiting("key: k") + "handlers: {event: {s: [{id: h, task: t}]}}", "has a handler"),
        (document("{id: v, await: {signal: [u, s]}}, {id: w, await: {signal: s, key: k}}"), "`w` awaits `s` by key"),
    ] {
        assert!(fault(&body).contains(expected), "{expected}: {}", fault(&body));
    }
}

#[test]
fn key_is_a_bounded_string_or_an_integer() {
    let start =
        |value: &str| Driven::start_with(&waiting("key: '${input.k}'"), &format!(r#"{{"k":{value}}}"#)).unwrap();
    let longest = "é".repeat(512);
    for value in ["\" a/B \"", "-7", "123456789012345678901234567890", &format!("\"{longest}\"")] {
        assert_eq!(key_of(&start(value), "w").as_deref(), Some(value.trim_matches('"')));
    }
    for value in ["null", "true", "1.5", "1e30", "[1]", "{}", "\"\"", &format!("\"{longest}x\"")] {
        assert_eq!(start(value).last_of("WorkflowFailed")["error"]["code"], "EXPRESSION_ERROR", "{value}");
    }
}

#[test]
fn computed_member_name_cannot_change_a_key() {
    let body = waiting("key: '${[execution.id, execution[input.k]][1]}-${execution.id}'");
    let driven = Driven::start_with(&body, r#"{"k":"history_events"}"#).unwrap();
    assert_eq!(key_of(&driven, "w").as_deref(), Some("-x"));
}

#[test]
fn delivery_is_refused_unless_the_unit_waits_for_it() {
    let mut driven = Driven::start(&(waiting("key: k, until: count == 2") + "result: '${steps.w.output}'"));
    assert_eq!(driven.tell(signal("other", "1")), Err(Refusal::NotInFlight));
    assert_eq!(driven.tell(DeliverByKey { name: "u".to_owned(), ..signal("w", "1") }), Err(Refusal::NotInFlight));
    assert_eq!(driven.tell(signal("w", "true")).unwrap_err().code(), "INVALID_SIGNAL");
    driven.tell(Pause).unwrap();
    let answers = ["1", "2", "3"].map(|payload| driven.tell(signal("w", payload)));
    assert_eq!(answers, [Ok(()), Ok(()), Err(Refusal::NotInFlight)]);
    driven.tell(Resume).unwrap();
    assert_eq!(driven.result(), "[1,2]");

    let mut cancelled = Driven::start(&waiting("key: k"));
    cancelled.tell(Cancel { reason: String::new(), force: true }).unwrap();
    assert_eq!(cancelled.tell(signal("w", "1")), Err(Refusal::NotInFlight));
}

#[test]
fn keyed_signal_cannot_be_sent_by_execution_id() {
    let body = waiting("key: k");
    let by_id = SendSignal { name: "s".to_owned(), payload: json("1"), dedup_id: None };
    let refusal = Driven::start(&body).tell(by_id).unwrap_err();
    let message = refusal.to_string();
    assert!(message.starts_with("the signal is awaited by key") && message.contains("orbit signal a s --key"));
    let carried = vec![CarriedSignal { signal: "s".to_owned(), payload: json("1"), dedup_id: None }];
    assert_eq!(Driven::begin(&body, Start { carried, ..Start::with_input(json("{}")) }).err(), Some(refusal));
}

#[test]
fn each_element_and_iteration_has_its_own_key() {
    let body = document(
        "{id: w, for: {each: '[5, 6]'}, repeat: {until: output == 0}, await: {signal: s, key: '${item}/${iteration}'}}",
    );
    let mut driven = Driven::start(&body);
    driven.tell(signal("w[0]#1", "1")).unwrap();
    let facts = driven.run.facts(0);
    let open: Vec<_> = keyed_waits(&facts).iter().map(|(unit, wait)| format!("{unit} {}", wait.key)).collect();
    assert_eq!(open, ["w[1]#1 6/1", "w[0]#2 5/2"]);
    assert_eq!(["w", "w[0]", "w[0]#1"].map(|unit| is_keyed_step(facts.definition, unit)), [false, false, true]);
    assert_eq!(["s", "u"].map(|name| is_keyed_signal(facts.definition, name)), [true, false]);
    assert!(has_keyed_waits(facts.definition) && !has_keyed_waits(&definition(&waiting("where: 'false'"))));
}

#[test]
fn cost_of_a_signal_does_not_grow_with_the_fan_out() {
    let body = document("{id: w, for: {each: input.all, concurrency: 10000}, await: {signal: s, key: '${index}'}}");
    let cost = |waits: usize| {
        let mut driven = Driven::start_with(&body, &format!(r#"{{"all":{:?}}}"#, vec![0; waits])).unwrap();
        let before = driven.run.work().visited;
        driven.tell(signal(&format!("w[{}]", waits / 2), "1")).unwrap();
        (driven.run.work().visited - before, driven.run.work().asked)
    };
    assert_eq!(cost(10_000), (cost(10).0, 0));
}

#[test]
fn end_handler_receives_keyed_signals() {
    let body =
        document("{id: a, task: t}") + "handlers: {exit: [{id: w, await: {signal: s, key: '${steps.a.status}'}}]}";
    assert!(compile(&body).warnings.is_empty());
    shows(&body, "signals: [{at: 1h, name: s, key: succeeded, payload: 1}], expect: {status: completed}");
}

#[test]
fn signals_of_one_key_keep_their_order_across_names() {
    let body = document("{id: a, sleep: 1h}, {id: w, after: [a], await: {signal: [s, u], key: k, until: count == 3}}");
    shows(
        &(body + "result: '${steps.w.output.map(it, it.payload)}'"),
        "signals: [{name: u, key: k, payload: 1}, {name: s, key: k, payload: 2}, {name: u, key: k, payload: 3}], \
         expect: {status: completed, output: [1, 2, 3]}",
    );
}

#[test]
fn redriven_wait_keeps_its_place() {
    shows(
        &(waiting("key: k, timeout: 1h") + "result: '${steps.w.output}'"),
        "starts: [{id: x}, {id: v, at: 50m}, {id: z, at: 70m}], redrive: [{at: 80m}], \
         expect: {status: completed, output: 2}, \
         signals: [{at: 75m, name: s, key: k, payload: 1}, {at: 91m, name: s, key: k, payload: 2}]",
    );
}

#[test]
fn case_refuses_what_a_cluster_refuses() {
    let full = "{name: s, key: full, payload: 1}, ".repeat(1_000);
    let case = format!(
        "expect: {{status: running}}, signals: [{full} {{name: s, key: full, payload: 1, refused: OVERLOADED}}, \
         {{at: 8d, name: s, key: full, payload: 1}}, {{name: s, payload: 1, refused: INVALID_SIGNAL}}, \
         {{name: u, key: k, refused: UNKNOWN_SIGNAL}}, {{name: s, key: k, payload: text, refused: INVALID_SIGNAL}}, \
         {{name: s, key: '', refused: INVALID_REQUEST}}, {{name: s, key: k, ttl: 91d, refused: INVALID_REQUEST}}, \
         {{name: s, key: k, workflow: b, refused: WORKFLOW_NOT_FOUND}}]"
    );
    shows(&waiting("key: k"), &case);
    for (fields, expected) in [("key: k, to: x", "`to` cannot be combined"), ("ttl: 1h", "`ttl` needs a `key`")] {
        let source = format!("- {{name: it, signals: [{{name: s, {fields}}}], expect: {{status: running}}}}");
        assert!(case::parse(&source).unwrap_err().to_string().contains(expected), "{fields}");
    }
}

#[test]
fn report_names_the_awaited_and_the_unused_key() {
    let (body, case) = (waiting("key: k"), "signals: [{name: s, key: typo, payload: 1}], expect: {status: completed}");
    assert!(differences(&body, case).contains(r#"w (no signal s with the key "k" has come)"#));
    assert_eq!(report(&body, case).notes, [r#"the signal s with the key "typo" reached no wait"#]);
}
