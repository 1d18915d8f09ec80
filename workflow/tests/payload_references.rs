//! Runs whose rows refer to their large payloads.

use std::sync::Arc;

use proptest::prelude::*;
use workflow::command::{Run, SendSignal, Start};
use workflow::document::{self, Format};
use workflow::state::{Execution, Head, ReadRows, RowKind};
use workflow::value::{Payload, Value};

use crate::memory_store::MemoryStore;

/// Puts payloads into the head, units, items, closings, handlers and signals.
const DOCUMENT: &str = r#"
name: w
version: 1.0.0
signals: {a: {type: object}, b: {type: object}, handled: {type: object}, unread: {type: object}}
steps:
  - {id: each, for: {each: "[input, 1]"}, steps: [{id: element, compute: item}]}
  - {id: all, await: {signal: a, until: "count == 6"}}
  - {id: all_b, repeat: {until: "iteration == 9"}, await: {signal: b, until: "count == 3"}}
done_when: "steps.all.status == 'succeeded'"
result: "${steps.all.output}"
handlers: {event: {handled: [{id: copy, compute: event}]}}
"#;

fn new_run(document: &str) -> Run {
    Run::new(Arc::new(document::compile(document, Format::Yaml).unwrap().remove(0).definition), "x")
}

fn payload(bytes: usize) -> Payload {
    Payload::parse(&format!(r#"{{"text":"{}"}}"#, "x".repeat(bytes - 11))).unwrap()
}

proptest! {
    /// The layouts alternate, because a new leader may not have learnt of the format upgrade yet.
    #[test]
    fn stored_rows_equal_the_folded_history_in_any_mix_of_layouts(
        input in 1_022..1_030_usize,
        commits in prop::collection::vec((0..4_usize, 1_022..1_030_usize, 0..6, any::<bool>()), 1..40),
    ) {
        let (mut run, store) = (new_run(DOCUMENT), Arc::new(MemoryStore::default()));
        let rows: Arc<dyn ReadRows> = store.clone();
        let mut history = run.handle(0, Start::with_input(payload(input))).unwrap().1.events;
        for (name, bytes, layout, reloads) in commits {
            let name = ["a", "b", "handled", "unread"][name].to_owned();
            let signal = SendSignal { name, payload: payload(bytes), dedup_id: None };
            history.extend(run.handle(1, signal).into_iter().flat_map(|(_, batch)| batch.events));
            match layout {
                0 => store.apply(run.take_changes_with_input_row()),
                _ => prop_assert!(store.apply_with_references(&mut run).iter().all(|payload| payload.len() > 1_024)),
            }
            let (stored, folded) = (Execution::asleep(&rows).unwrap().unwrap(), Execution::fold(&history));
            prop_assert!(stored == folded && *run.state() == folded);
            prop_assert_eq!(rows.failure(), None);
            let head = rows.get(RowKind::Head, &[]).unwrap().unwrap();
            prop_assert_eq!(Head::stored_status(&head), Ok(folded.head.status));
            if reloads {
                run = Run::asleep(run.definition().clone(), "x", &rows, false).unwrap().unwrap();
            }
        }
    }

    #[test]
    fn payloads_and_values_accept_the_same_texts(
        depth in prop::sample::select(&[0, 1, 126, 127, 128][..]),
        text in r#"(\{"(a|\\ud800)":)?(-?1(\.5)?(e30[89])?|null|true|\[\]|"(a|\\n|\n|\\ud800|\\udc00){0,2}")[,} ]?"#,
    ) {
        let text = format!("{}{text}{}", "[".repeat(depth), "]".repeat(depth));
        prop_assert_eq!(Payload::parse(&text).err(), Value::from_json(&text).err());
    }
}

/// The number of elements that the first batch schedules, each with the same input of 500 KB.
fn scheduled_in_one_batch(work: &str) -> usize {
    let mut run = new_run(&format!(
        "{{name: w, version: 1.0.0, tasks: {{t: {{version: 1.0.0}}}}, workflows: {{c: {{version: 1.0.0}}}}, \
         steps: [{{id: s, for: {{each: range(99)}}, {work}, input: '${{input}}'}}]}}"
    ));
    run.use_references();
    run.handle(0, Start::with_input(payload(500_000))).unwrap();
    let text = |input: &Option<Payload>| input.as_ref().map(|input| input.as_str().as_ptr());
    run.state().units.iter().filter(|(_, unit)| text(&unit.input) == text(&run.state().head.input)).count()
}

#[test]
fn repeated_payload_shares_its_memory_and_fills_a_batch_slowly_unless_messages_copy_it() {
    assert_eq!((scheduled_in_one_batch("task: t"), scheduled_in_one_batch("workflow: {name: c}")), (26, 2));
}

#[test]
fn large_input_that_is_passed_on_becomes_canonical() {
    let mut run = new_run("{name: w, version: 1.0.0, steps: [{id: s, compute: input}], result: '${steps.s.output}'}");
    let input = format!(r#"{{"b": {}, "a": [1.50, 123456789012345678901234567890]}}"#, payload(2_000));
    run.handle(0, Start::with_input(Payload::parse(&input).unwrap())).unwrap();
    let expected = format!(r#"{{"a":[1.5,123456789012345678901234567890],"b":{}}}"#, payload(2_000));
    assert_eq!(run.state().head.output.as_ref().unwrap().as_str(), expected);
}
