//! A workflow whose input decides which size limits it reaches, once these are scaled down.

use serde_json::{Value, json};

use crate::Tape;

/// The workflow `case-sizes`. It needs no client, and a worker for `do.step` whose outputs are sometimes over 1 KB.
pub const DOCUMENT: &str = r#"
name: case-sizes
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
signals: {item: {}, unread: {}}
attributes: {copy: {type: string, value: input.next}}
steps:
  - {id: first, task: do.step, input: {}, on_failure: continue, compensate: {task: do.step, input: {}}}
  - {id: payload, after: [first], when: 0 in input.parts, compute: input.text + input.text}
  - {id: result, after: [first], when: 1 in input.parts, task: do.step, input: {text: "${input.text}"}}
  - id: send
    after: [first]
    when: 2 in input.parts
    for: {each: range(4)}
    signal: {execution: "${execution.id}", name: item, payload: {text: "${input.text}"}}
  - {id: collect, after: [send], when: 2 in input.parts, await: {signal: item, until: count == 4}}
  - id: buffer
    after: [first]
    when: 3 in input.parts
    for: {each: range(input.count)}
    signal: {execution: "${execution.id}", name: unread, payload: {}}
  - id: events
    after: [first]
    when: 4 in input.parts
    for: {each: range(input.count * 10)}
    steps: [{id: small, compute: item}]
  - id: bytes
    after: [first]
    when: 5 in input.parts
    repeat: {until: iteration >= input.count * 4, max: 100}
    steps: [{id: large, compute: input.text + string(iteration)}]
    result: "${steps.large.output}"
  - id: again
    after: [first]
    when: 6 in input.parts
    continue_as_new: {input: {parts: [], next: "${input.text}"}}
"#;

/// The input of the execution with this number. Of every fourteen, the first seven each exceed a different limit.
pub fn input(number: usize, tape: &mut Tape) -> Value {
    let (parts, bytes, count) = match number % 14 {
        part @ 0..7 => (vec![part], 1_200 + tape.below(400), 12 + tape.below(4)),
        part => (vec![part - 7, tape.below(7), tape.below(7)], tape.below(1_600), tape.below(16)),
    };
    json!({"parts": parts, "text": "x".repeat(bytes), "count": count, "next": ""})
}
