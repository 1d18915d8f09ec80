//! Checks of this crate's decoders on arbitrary bytes, shared by the fuzz targets and the property tests.
//!
//! A decoder may reject its input but must not panic. Whatever it accepts must survive encoding and decoding again.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use orbit_wire::node::{self, answer, question};
use prost::Message;
use workflow::internal::working::{LoadedDefinition, ReadRows, RowKind, RunState};
use workflow::state::{RowError, StoredRow};

use crate::error::{Code, Error, Result};
use crate::history;
use crate::limit::rate::{parse_rate, rate_text};
use crate::routing::wire;
use crate::storage::{expiry, search_index, table};

/// Resolves every hash to one definition.
struct OneDefinition;

impl wire::DefinitionLookup for OneDefinition {
    fn find(&self, _: &str) -> Result<Arc<LoadedDefinition>> {
        static DEFINITION: OnceLock<Option<Arc<LoadedDefinition>>> = OnceLock::new();
        let definition = DEFINITION.get_or_init(|| {
            let source = "{name: a, version: 1.0.0, steps: [{id: a, sleep: 1s}]}";
            let compiled =
                workflow::internal::compile_documents(source, workflow::document::Format::Yaml).ok()?.pop()?;
            Some(compiled.into_definition())
        });
        definition.clone().ok_or_else(|| Error::new(Code::Internal, "the definition does not compile"))
    }
}

/// Returns true if `recode` accepts `input`, and asserts that a second round trip changes nothing. `recode` decodes its
/// argument and encodes the result.
fn is_stable<T: Clone + PartialEq + std::fmt::Debug>(input: T, recode: impl Fn(T) -> Option<T>) -> bool {
    let Some(canonical) = recode(input) else { return false };
    assert_eq!(recode(canonical.clone()), Some(canonical), "changed by a round trip");
    true
}

/// Decodes a frame body both as a forwarded request and as the response to such a request. Returns true if either
/// decoding succeeds.
pub fn frame_body(body: &Bytes) -> bool {
    let request = |ask: node::Ask| {
        let request = wire::decode_request(ask.what?, &ask.execution_id, &OneDefinition).ok()?;
        Some(wire::encode_request(&ask.execution_id, &request))
    };
    let response = |answer| wire::decode_response(answer).ok().map(wire::encode_response);
    let is_request = match node::Question::decode(body.clone()).unwrap_or_default().what {
        Some(question::What::Ask(ask)) => is_stable(ask, request),
        _ => false,
    };
    let is_response = match node::Answer::decode(body.clone()).unwrap_or_default().what {
        Some(answer::What::Ask(answer)) => is_stable(answer, response),
        _ => false,
    };
    is_request || is_response
}

/// Decodes a row as a history event. Returns true if decoding succeeds.
pub fn event(value: &Bytes) -> bool {
    is_stable(value.clone(), |value| {
        crate::storage::payloads::event_outline(1, &value).ok().map(|event| history::encode_event(&event))
    })
}

/// Decodes a key with the decoder of every index. Returns true if it is the key of a ready task or a timer.
pub fn key(key: &[u8]) -> bool {
    let _ = (table::outbox_parts(key), table::inbox_parts(key), table::list_parts(key), table::definition_parts(key));
    let _ = (table::batch_id(key), table::in_flight_id(key), table::unfinished_id(key));
    let _ = (expiry::subject(key), search_index::status_parts(key), search_index::execution_of(key));
    let ready = |key: Vec<u8>| table::ready_parts(&key).map(|(queue, order, unit)| table::ready(&queue, &order, &unit));
    let timer = |key: Vec<u8>| table::Timer::from_key(&key).map(|timer| timer.key());
    is_stable(key.to_vec(), ready) | is_stable(key.to_vec(), timer)
}

/// Parses the rate of a limit. Returns true if it is valid.
pub fn rate(text: &str) -> bool {
    parse_rate(text).inspect(|rate| assert_eq!(parse_rate(&rate_text(rate)), Ok(*rate))).is_ok()
}

/// A run in which every table has the same single row.
#[derive(Debug)]
struct SameRow {
    head: Vec<u8>,
    row: Vec<u8>,
}

impl ReadRows for SameRow {
    fn get(&self, kind: RowKind, _: &[u8]) -> Result<Option<Vec<u8>>, RowError> {
        Ok(Some(if kind == RowKind::Head { &self.head } else { &self.row }.clone()))
    }

    fn scan(&self, _: RowKind, _: &[u8]) -> Result<Vec<StoredRow>, RowError> {
        // Use a key of eight bytes, which is valid both as a unit key and as a sequence number.
        Ok(vec![(b"eight_by".to_vec(), self.row.clone())])
    }

    fn fail(&self, _: RowError) {}

    fn failure(&self) -> Option<RowError> {
        None
    }
}

/// Decodes a row as every kind of run state. Returns true if at least one decoding succeeds.
pub fn state_row(value: &[u8]) -> bool {
    let load = |head: Vec<u8>| {
        let rows: Arc<dyn ReadRows> = Arc::new(SameRow { head, row: value.to_vec() });
        RunState::asleep(&rows).ok().flatten()
    };
    let head_of = |mut run: RunState| run.take_changes().into_iter().find(|row| row.kind == RowKind::Head)?.value;
    let is_head = is_stable(value.to_vec(), |head| load(head).and_then(head_of));
    let Some(run) = head_of(RunState::default()).and_then(load) else { unreachable!("an empty head is readable") };
    let counts = [
        run.units.len(),
        run.items.len(),
        run.timers.len(),
        run.closings.len(),
        run.undo_lists.len(),
        run.undos.len(),
        run.handlers.len(),
        run.hand_overs.len(),
        run.signals.len(),
    ];
    is_head || counts.contains(&1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};
    use workflow::command::Token;

    use super::*;
    use crate::storage::{Order, UnitRef};

    /// Two damaged copies of `bytes` per edit: one truncated at the edit's index, and one with that byte replaced.
    fn damaged(bytes: &[u8], edits: [(Index, u8); 8]) -> impl Iterator<Item = Bytes> {
        edits.into_iter().flat_map(|(at, byte)| {
            let (mut replaced, at) = (bytes.to_vec(), at.index(bytes.len()));
            replaced[at] = byte;
            [bytes[..at].to_vec(), replaced].map(Bytes::from)
        })
    }

    fn golden_state_rows() -> Vec<Vec<u8>> {
        // `FirstResult` rows are skipped: commands read them directly, not through a table of the run.
        let lines = include_str!("../../workflow/tests/golden/rows.txt").lines();
        let rows = lines.filter(|line| !line.starts_with("FirstResult")).filter_map(|line| line.rsplit(' ').next());
        rows.map(hex::decode).collect::<Result<_, _>>().unwrap()
    }

    fn frames() -> Vec<Vec<u8>> {
        use node::ask::What;
        let token = Token { execution_id: "a".into(), run: 1, seq: 5, nonce: [7; 8] }.to_string();
        let json = Bytes::from_static(br#"{"a": [1, "\u00e4"]}"#);
        let start = node::Start { input: json.clone(), priority: Some(3), ..Default::default() };
        let requests = [
            What::Signal(node::Signal { name: "s".into(), payload: json.clone(), dedup_id: None, start: Some(start) }),
            What::Complete(node::Complete { token: token.clone(), output: json.clone(), free: None }),
            What::Fail(node::Fail { token, details: Some(json.clone()), ..Default::default() }),
            What::Redrive(node::Redrive { action: "retry".into(), ..Default::default() }),
        ];
        let ask =
            |what| question::What::Ask(node::Ask { execution_id: "a".into(), what: Some(what), ..Default::default() });
        let tasks = vec![orbit_wire::worker::Task { input: json, ..Default::default() }];
        let result = node::ask_answer::What::Result(orbit_wire::worker::ResultResponse { tasks, ..Default::default() });
        let answer = node::Answer {
            what: Some(answer::What::Ask(node::AskAnswer { what: Some(result), ..Default::default() })),
        };
        let questions = requests.map(|what| node::Question { what: Some(ask(what)) }.encode_to_vec());
        questions.into_iter().chain([answer.encode_to_vec()]).collect()
    }

    proptest! {
        #[test]
        fn any_rate_is_refused_or_survives_a_round_trip(text in "[0-9]{0,11}.?/([0-9]{0,21}(ms|s|M|h|d|.)){0,3}") {
            rate(&text);
        }

        #[test]
        fn damaged_frames_are_rejected_or_round_trip(body in select(frames()), edits in any::<[(Index, u8); 8]>()) {
            prop_assert!(frame_body(&body.clone().into()));
            for body in damaged(&body, edits) {
                frame_body(&body);
            }
        }

        #[test]
        fn damaged_state_rows_do_not_panic(row in select(golden_state_rows()), edits in any::<[(Index, u8); 8]>()) {
            prop_assert!(state_row(&row));
            for row in damaged(&row, edits) {
                state_row(&row);
            }
        }

        #[test]
        fn damaged_index_keys_are_rejected_or_survive_a_round_trip(
            (id, due_ms, run) in ("[a-zä:]{1,9}", any::<u64>(), any::<u32>()),
            edits in any::<[(Index, u8); 8]>(),
        ) {
            let unit = UnitRef { execution_id: id.as_str().into(), run, unit: "ship[3]".into() };
            let queue = workflow::event::Queue { task: id, version: None, language: None };
            let ready = table::ready(&queue, &Order { priority: 3, lane: 0, ready_at_ms: due_ms, seq: 9 }, &unit);
            for intact in [ready, table::Timer { due_ms, kind: table::TimerKind::Attempt, unit }.key()] {
                prop_assert!(key(&intact));
                for damaged in damaged(&intact, edits) {
                    key(&damaged);
                }
            }
        }
    }
}
