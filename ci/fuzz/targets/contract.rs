//! Generates JSON Schemas and payloads that are costly to validate. The input is a tape of choices, which can expand to
//! a schema or payload of several megabytes.
#![no_main]

use random_documents::{Tape, schema};
use serde_json::json;
use workflow::decide::PAYLOAD_BYTES_MAX;
use workflow::document::{self, Format};
use workflow::value::Payload;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    // Give the schema and the payload separate tapes, so that a mutation of one does not change the other.
    let tape = |first: usize| Tape::new(data.iter().skip(first).step_by(2).copied().map(u32::from).collect());
    let source = json!({
        "name": "w", "version": "1.0.0", "check_formats": true,
        "signals": {"s": schema::costly_schema(&mut tape(0))},
        "steps": [{"id": "a", "await": {"signal": "s"}}],
    });
    let source = source.to_string();
    let Ok(compiled) = document::compile(&source, Format::Json) else { return };
    let Ok(payload) = Payload::parse(&schema::costly_payload(&mut tape(1)).to_string()) else { return };
    let contract = &compiled[0].definition.signals["s"];
    let accepted = if data.len().is_multiple_of(2) { contract.accept(payload) } else { contract.accept_input(payload) };
    match accepted {
        Ok(accepted) => assert!(accepted.len() <= PAYLOAD_BYTES_MAX),
        Err(faults) => assert!(!faults.is_empty()),
    }
});
