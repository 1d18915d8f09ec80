//! The search for expression extensions in a compiled document.

use crate::document::{Format, compile};

/// A workflow document in which `@` marks every field that can hold an expression.
const DOCUMENT: &str = r#"
name: every-field
version: 1.0.0
tasks: {t: {version: 1.0.0}}
workflows: {w: {version: 1.0.0}}
signals: {s: {}, e: {}, k: {}}
attributes: {a: {type: integer, value: "@"}}
queries: {q: "@"}
steps:
  - id: task
    task: "${@}"
    when: "@"
    input: {deep: ["text ${1} ${@}"]}
    timeout: "${@}"
    queue_timeout: "${@}"
    heartbeat_timeout: "${@}"
    deadline: "${@}"
    retry: {initial_delay: "${@}", max_delay: "${@}"}
    for: {each: "@", concurrency: "${@}", max_failures: "${@}", done_when: "@"}
    on_failure: [{when: "true", then: fail}, {when: "@", then: continue}]
    compensate: {task: "${@}", input: {a: "${@}"}, timeout: "${@}", retry: {initial_delay: "${@}"}}
  - id: child
    workflow: {name: "${@}"}
    input: {a: "${@}"}
    compensate: {workflow: {name: "${@}"}, input: {a: "${@}"}}
  - id: send
    signal: {execution: "${@}", name: "${@}", payload: "${@}"}
    compensate: {signal: {execution: "${@}", name: s}}
  - {id: wait, await: {signal: s, where: "@", until: "@", timeout: "${@}"}}
  - {id: keyed, await: {signal: k, key: "${@}"}}
  - {id: nap, sleep: "${@}"}
  - {id: poll, task: t, repeat: {until: "@", delay: "${@}", max_delay: "${@}"}}
  - {id: alarm, sleep_until: "${@}"}
  - {id: block, steps: [{id: inner, compute: "@"}], result: "${@}", done_when: "@"}
  - {id: stop, when: "false", fail: {code: STOP, message: "${@}", details: "${@}"}}
  - {id: again, continue_as_new: {input: {a: "${@}"}}}
result: "${@}"
done_when: "@"
handlers:
  exit: [{id: last, compute: "@"}]
  event: {e: [{id: seen, compute: "@"}]}
"#;

/// The extension and the calendar function that are found with `call` in one field.
fn found_with(call: &str, extended: Option<usize>) -> [Option<String>; 2] {
    let mut pieces = DOCUMENT.split('@');
    let mut source = pieces.next().unwrap().to_owned();
    for (index, piece) in pieces.enumerate() {
        source += if extended == Some(index) { call } else { "input.n" };
        source += piece;
    }
    let compiled = compile(&source, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}"));
    let definition = &compiled[0].definition;
    [definition.expression_extension(), definition.calendar_function()].map(|found| found.map(str::to_owned))
}

#[test]
fn expression_extension_is_detected_in_every_field_that_holds_expressions() {
    assert_eq!(found_with("", None), [None, None]);
    for index in 0..DOCUMENT.matches('@').count() {
        let found = found_with("math.abs(input.n)", Some(index));
        assert_eq!(found, [Some("`math.abs` with 1 argument".to_owned()), None], "field {index}");
        let [_, found] = found_with("math.abs(input.n) + startOfDay(0)", Some(index));
        assert_eq!(found.as_deref(), Some("startOfDay"), "field {index}");
    }
}
