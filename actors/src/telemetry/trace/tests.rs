//! Checks the spans of random workflows that receive random commands.

use std::collections::HashMap;
use std::sync::Arc;

use opentelemetry::{KeyValue, SpanId};
use opentelemetry_sdk::trace::SpanData;
use random_documents::Tape;
use workflow::command::{
    Cancel, Command, Complete, DeliveryResult, DispatchTask, Fail, Redrive, SendSignal, Start, TimerDue, Token,
    Uncertain,
};
use workflow::document::Format;
use workflow::event::{RedriveAction, TaskError, UncertainReason};
use workflow::internal::DelayedStart;
use workflow::internal::working::{Event, FunctionEntry, Recorded, Run, RunState, StepAdded, UpdateFunction};
use workflow::key;
use workflow::state::Status;
use workflow::value::Payload;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::builder::SpanBuilder;
use super::ids::{Kind, RunIds, parse_traceparent};
use super::span::{SpanFactory, time};

struct Case {
    seed: u64,
    run: Run,
    history: Vec<Recorded>,
}

impl Case {
    fn finished(seed: u64) -> Option<Self> {
        let mut tape = Tape::new((0..2_000_u32).map(|n| xxh3_64_with_seed(&n.to_le_bytes(), seed) as u32).collect());
        let source = random_documents::random(&mut tape).to_string();
        let definition = workflow::internal::compile_documents(&source, Format::Json).ok()?.remove(0).into_definition();
        let mut case = Self { seed, run: Run::new(definition, "x"), history: Vec::new() };
        let start = Start::with_input(Payload::stored("{}"));
        match seed % 20 {
            0 => case.send(0, DelayedStart { start, at_ms: 100 }),
            _ => case.send(0, start),
        }
        (0..120).for_each(|_| case.step(&mut tape));
        case.send(0, Cancel { reason: String::new(), force: true });
        case.run.state().is_over().then_some(case)
    }

    fn send(&mut self, not_before_ms: u64, command: impl Command) {
        let now_ms = not_before_ms.max(self.run.state().head.updated_at_ms + 1);
        let Ok((_, mut batch)) = self.run.handle(now_ms, command) else { return };
        while batch.unfinished {
            self.history.extend(batch.events);
            batch = self.run.proceed(now_ms);
        }
        self.history.extend(batch.events);
    }

    fn step(&mut self, tape: &mut Tape) {
        let state = self.run.state();
        let timer = state.timers.iter().filter_map(|(name, timer)| Some((timer.fire_at_ms?, name.clone()))).min();
        let active =
            state.units.iter().filter(|(_, unit)| matches!(unit.status, Status::Scheduled | Status::Dispatched));
        let active: Vec<_> = active.map(|(key, unit)| (key.clone(), unit.clone())).collect();
        let output = Payload::stored(r#"{"n": 3}"#);
        let error = TaskError { retryable: tape.chance(70), ..TaskError::permanent("E", "") };
        match (tape.below(100), timer) {
            (0..3, _) => {
                let action = tape.pick(RedriveAction::ALL);
                self.send(
                    0,
                    Redrive { steps: None, action, output: (action == RedriveAction::Resolve).then_some(output) },
                );
            }
            (3..10, _) => {
                let name = tape.pick(&["go", "stop", "bell"]).to_owned();
                self.send(0, SendSignal { name, payload: output, dedup_id: None });
            }
            (10..25, Some((due_ms, name))) => self.send(due_ms, TimerDue { timer: &name }),
            _ if active.is_empty() => {}
            (roll, _) => {
                let (key, unit) = tape.pick(&active);
                let token = unit.token.and_then(|seq| state.hand_overs.get(&seq)?.token.parse::<Token>().ok());
                match &token {
                    Some(token) if roll < 75 => self.send(0, Complete { token, output }),
                    Some(token) if roll < 93 => self.send(0, Fail { token, error, unknown: false }),
                    Some(token) => self.send(0, Uncertain { token, reason: UncertainReason::WorkerLost }),
                    None if unit.is_task() => {
                        self.send(0, DispatchTask { unit: &key, worker_id: "w", worker_session: "s", nonce: [1; 8] });
                    }
                    None => {
                        let result = if roll < 75 { Ok(output) } else { Err(error) };
                        self.send(0, DeliveryResult { unit: &key, attempt: unit.attempt, result });
                    }
                }
            }
        }
    }

    fn ids(&self) -> RunIds {
        RunIds::of("x", &self.run.state().head)
    }

    fn builder(&self) -> SpanBuilder {
        let Event::WorkflowCreated(created) = &self.history[0].event else {
            panic!("a history begins with its creation")
        };
        let definition = Some(Arc::clone(self.run.definition()));
        SpanBuilder::new(SpanFactory::new(self.ids(), "x", created, definition, true))
    }

    /// The spans that end at each event.
    fn spans(&self, events: &[Recorded]) -> Vec<Vec<SpanData>> {
        let mut builder = self.builder();
        events.iter().map(|recorded| builder.apply(recorded).collect()).collect()
    }
}

fn cases() -> Vec<Case> {
    let cases: Vec<_> = (0..600).filter_map(Case::finished).collect();
    assert!(cases.len() > 500, "only {} cases ran", cases.len());
    cases
}

#[test]
fn spans_form_one_tree_that_covers_every_dispatch_and_timer() {
    let mut names = Vec::new();
    for case in cases() {
        let (seed, spans) = (case.seed, case.spans(&case.history).concat());
        let mut by_id = HashMap::new();
        for span in &spans {
            assert!(by_id.insert(span.span_context.span_id(), span).is_none(), "seed {seed}: repeated {span:?}");
        }
        assert_eq!(spans.iter().filter(|span| span.parent_span_id == SpanId::INVALID).count(), 1, "seed {seed}");
        for span in spans.iter().filter(|span| !span.name.starts_with("workflow")) {
            let parent = by_id.get(&span.parent_span_id).unwrap_or_else(|| panic!("seed {seed}: orphan {span:?}"));
            let times = [parent.start_time, span.start_time, span.end_time, parent.end_time];
            assert!(times.is_sorted(), "seed {seed}: {span:?} is outside {parent:?}");
        }
        for retry in spans.iter().filter(|span| span.name == "timer retry") {
            let attempts = spans.iter().filter(|span| span.parent_span_id == retry.parent_span_id);
            let mut earlier =
                attempts.filter(|span| span.name.starts_with("attempt") && span.start_time < retry.start_time);
            assert!(
                earlier.all(|span| span.end_time <= retry.start_time),
                "seed {seed}: an attempt outlasts its retry"
            );
        }
        for Recorded { seq, timestamp_ms, event } in &case.history {
            if let Event::StepDispatched(event) = event {
                let span = by_id.get(&case.ids().span(Kind::Dispatch, &event.step, *seq));
                assert_eq!(span.map(|span| span.start_time), Some(time(*timestamp_ms)), "seed {seed}, event {seq}");
            }
        }
        for (recorded, spans) in case.history.iter().zip(case.spans(&case.history)) {
            let has_timer = spans.iter().any(|span| span.name.starts_with("timer"));
            // Skip the timers of iterations and block attempts, which may fire after their owner has ended.
            if !matches!(&recorded.event, Event::TimerFired(timer) if key::element_of(&timer.step) != &*timer.step) {
                assert_eq!(has_timer, matches!(recorded.event, Event::TimerFired(_)), "seed {seed}: {recorded:?}");
            }
        }
        names.extend(spans.into_iter().map(|span| span.name));
    }
    assert!(names.iter().any(|name| name == "timer start"));
    for kind in ["wait", "handler", "compensate", "attempt small", "timer retry", "timer delay", "timer deadline"] {
        assert!(names.iter().any(|name| name.starts_with(kind)), "no case has a span named {kind}");
    }
}

#[test]
fn replaying_only_the_needed_part_of_a_history_gives_the_same_spans() {
    let (mut replayed, mut whole) = (0, 0);
    for case in cases() {
        let mut state = RunState::default();
        for (at, expected) in case.spans(&case.history).into_iter().enumerate().take(200) {
            state.evolve(&case.history[at]);
            // Try the current and the final state, because the exporter may read a state that is many events ahead.
            for state in [&state, case.run.state()] {
                let from = (case.builder().replay_from(state, &case.history[at..=at]) as usize - 1).min(at);
                let resumed = case.spans(&case.history[from..=at]).pop().unwrap();
                assert_eq!(resumed, expected, "seed {}, events {from}..={at}", case.seed);
                (replayed, whole) = (replayed + at - from, whole + at);
            }
        }
    }
    assert!(replayed * 10 < whole * 9, "{replayed} of {whole} events were replayed");
}

#[test]
fn trace_and_span_ids_never_change() {
    let ids = RunIds::new("order-7", 1_700_000_000_000, 1, None, None);
    assert_eq!(
        format!("{} {}", ids.trace, ids.span(Kind::Unit, "charge", 1)),
        "32dd926b6204827aa729b7d6f19cc16c c2ea097c768edc21"
    );
}

#[test]
fn malformed_traceparents_are_ignored() {
    let valid = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    assert!(parse_traceparent(valid).is_some_and(|context| context.is_sampled()));
    for text in ["", "00", &valid[..40], &valid.replace("b7ad6b7169203331", &"0".repeat(16)), &"-".repeat(55)] {
        assert!(parse_traceparent(text).is_none(), "{text}");
    }
}

#[test]
fn span_of_an_added_step_has_its_source_line() {
    let source = "{name: w, version: 1.0.0, functions: {f: {version: 1.0.0}}, steps: [{id: main, function: f}]}";
    let definition = workflow::internal::compile_documents(source, Format::Yaml).unwrap().remove(0).into_definition();
    let mut case = Case { seed: 0, run: Run::new(definition, "x"), history: Vec::new() };
    case.send(0, Start::with_input(Payload::stored("{}")));
    case.send(0, DispatchTask { unit: "main.@1", worker_id: "w", worker_session: "s", nonce: [1; 8] });
    let token = &case.run.state().current_activation("main").unwrap().token.parse().unwrap();
    let spec = Payload::stored(r#"{"kind":"value","source":"order.py:12"}"#);
    let entry = FunctionEntry::Add(StepAdded { step: "main.now@1".into(), spec, input: None });
    case.send(0, UpdateFunction::new(token, entry));
    let span = case.spans(&case.history).concat().into_iter().find(|span| span.name == "step main.now").unwrap();
    for attribute in [KeyValue::new("code.file.path", "order.py"), KeyValue::new("code.line.number", 12)] {
        assert!(span.attributes.contains(&attribute), "{span:?}");
    }
}
