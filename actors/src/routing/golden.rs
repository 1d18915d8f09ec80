//! Pins the wire form of reads. Nodes of different versions exchange it, so a released sample must keep decoding.

use ciborium::Value as Cbor;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::routing::ShardRead;
use crate::wire_format::{decode, encode};

/// Checks that the samples decode, and encode to the same bytes again. They are written as JSON, in which `"0x…"` is a
/// byte string and `"#…"` an integer key.
#[track_caller]
pub(crate) fn assert_wire_form<R: ShardRead>(name: &str, request: &str, output: &str) {
    assert_eq!(R::NAME, name);
    assert_round_trip::<R>(request);
    assert_round_trip::<R::Output>(output);
}

#[track_caller]
pub(crate) fn assert_round_trip<T: Serialize + DeserializeOwned>(sample: &str) {
    let sample = expand(serde_json::from_str(sample).unwrap());
    let decoded: T = decode(&encode(&sample).unwrap()).unwrap();
    assert_eq!(decode::<Cbor>(&encode(&decoded).unwrap()).unwrap(), sample);
}

fn expand(value: Cbor) -> Cbor {
    match value {
        Cbor::Text(text) if text.starts_with("0x") => Cbor::Bytes(hex::decode(&text[2..]).unwrap()),
        Cbor::Text(text) if text.starts_with('#') => text[1..].parse::<u64>().unwrap().into(),
        Cbor::Array(items) => Cbor::Array(items.into_iter().map(expand).collect()),
        Cbor::Map(entries) => Cbor::Map(entries.into_iter().map(|(key, value)| (expand(key), expand(value))).collect()),
        other => other,
    }
}
