//! Checks that this module's tables have exactly the names and numbers of the `.proto` file.

use std::collections::BTreeMap;

use prost::Message as _;
use prost_types::{DescriptorProto, FileDescriptorProto, FileDescriptorSet};

use super::events::TABLE;
use super::parts::{PARTS, WORDS};

/// Numbers and names of a message or an enum.
type Members = BTreeMap<i32, String>;

fn file() -> FileDescriptorProto {
    let set = FileDescriptorSet::decode(orbit_wire::DESCRIPTORS).unwrap();
    set.file.into_iter().find(|file| file.package() == "orbit.history.v1").unwrap()
}

fn members(table: &[(i32, &str)]) -> Members {
    table.iter().map(|(number, name)| (*number, (*name).to_owned())).collect()
}

fn fields(message: &DescriptorProto) -> Members {
    message.field.iter().map(|field| (field.number(), field.name().to_owned())).collect()
}

/// Converts a name to snake case: `StepFanOut` becomes `step_fan_out`.
fn snake(name: &str) -> String {
    let split = |c: char| if c.is_uppercase() { format!("_{}", c.to_ascii_lowercase()) } else { c.to_string() };
    name.chars().map(split).collect::<String>().trim_start_matches('_').to_owned()
}

#[test]
fn messages_have_the_fields_of_the_proto_file() {
    let mut ours: BTreeMap<&str, Members> = BTreeMap::new();
    ours.extend(TABLE.iter().map(|(_, name, fields)| (*name, members(fields))));
    ours.extend(PARTS.iter().map(|(name, fields)| (*name, members(fields))));
    let file = file();
    let theirs: BTreeMap<&str, Members> =
        file.message_type.iter().filter(|m| m.name() != "Event").map(|m| (m.name(), fields(m))).collect();
    assert_eq!(ours, theirs);
}

#[test]
fn event_types_have_the_numbers_of_the_proto_file() {
    let mut ours: Members = TABLE.iter().map(|(kind, name, _)| (*kind as i32, snake(name))).collect();
    ours.insert(super::TIMESTAMP_MS as i32, "timestamp_ms".to_owned());
    let file = file();
    let event = file.message_type.iter().find(|message| message.name() == "Event").unwrap();
    assert_eq!(ours, fields(event));
    for field in event.field.iter().filter(|field| field.oneof_index.is_some()) {
        let kind = field.type_name().rsplit('.').next().unwrap();
        assert_eq!(field.name(), snake(kind));
    }
}

#[test]
fn enum_values_have_the_numbers_of_the_proto_file() {
    let upper = |name: &str| snake(name).to_uppercase();
    let word = |name: &str, word: &str| format!("{}_{}", upper(name), upper(word));
    let ours: BTreeMap<&str, Members> = WORDS
        .iter()
        .map(|(name, words)| {
            let mut members: Members = words.iter().map(|(number, text)| (*number, word(name, text))).collect();
            members.insert(0, word(name, "Unspecified"));
            (*name, members)
        })
        .collect();
    let file = file();
    let theirs: BTreeMap<&str, Members> = file
        .enum_type
        .iter()
        .map(|e| (e.name(), e.value.iter().map(|value| (value.number(), value.name().to_owned())).collect()))
        .collect();
    assert_eq!(ours, theirs);
}

/// The JSON and the stored form of the events and fields that the released types lack. Never edit a released line.
const NEWER: &[(&str, &str)] = &[
    (r#""type":"WorkflowResumed","waited_ms":7"#, "010801f201020807"),
    (r#""type":"WorkflowRedriven","steps":[],"action":"retry","parent_attempt":2"#, "010801fa010410012002"),
    (r#""type":"WorkflowRedriven","steps":[],"action":"retry","timeout_at_ms":2"#, "010801fa010410013002"),
    (r#""type":"WorkflowRedriven","steps":[],"action":"retry","input":{}"#, "010801fa010610012a027b7d"),
    (r#""type":"StepSucceeded","step":"a","attempt":1,"reply_to":"b""#, "0108014a080a01611001220162"),
    (r#""type":"StepAdded","step":"f.a@1","spec":{},"input":7"#, "010801aa020e0a05662e61403112027b7d1a0137"),
    (r#""type":"ItemCorrected","step":"a[1]","item":7"#, "010801b202090a04615b315d120137"),
    (r#""type":"StepSucceeded","step":"a","attempt":1,"attributes":{"b":1}"#, "0108014a0e0a016110012a077b2262223a317d"),
    (r#""type":"SignalReturned","step":"f.a@1","signal_seq":7"#, "010801ba02090a05662e6140311007"),
    (r#""type":"SignalReceived","signal":"a","payload":7,"arrived_at_ms":5"#, "0108019a01080a01611201372005"),
    (r#""type":"ResultReleased","step":"f.a@1""#, "010801c202070a05662e614031"),
    (
        concat!(
            r#""type":"StepScheduled","step":"a","attempt":1,"#,
            r#""idempotency_key":"k","redelivery":false,"orders_results":true"#
        ),
        "010801320a0a0161100122016b6001",
    ),
];

#[test]
fn newer_events_and_fields_have_their_golden_forms() {
    for (_, name, _) in TABLE.iter().filter(|(_, name, _)| !workflow::event::Event::TYPES.contains(name)) {
        assert!(NEWER.iter().any(|(fields, _)| fields.contains(name)), "{name} has no line in NEWER");
    }
    for &(fields, bytes) in NEWER {
        let json = format!(r#"{{"seq":1,"timestamp_ms":1,{fields}}}"#);
        let stored = super::encode_event(&workflow::internal::working::Recorded::from_json(&json).unwrap());
        assert_eq!(hex::encode(&stored), bytes);
        assert_eq!(super::decode_event(1, &stored).unwrap().to_json(), json);
    }
}
