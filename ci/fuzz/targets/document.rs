//! Workflow documents: every error has a position, and a normalized document normalizes to itself.
#![no_main]

use workflow::document::{Format, compile};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Ok(source) = std::str::from_utf8(data) else { return };
    for format in [Format::Yaml, Format::Json] {
        match compile(source, format) {
            Ok(documents) => documents.iter().for_each(|document| assert_normalized(&document.normal_form)),
            Err(faults) => assert!(faults.list().iter().all(|fault| fault.line > 0 && fault.column > 0), "{faults}"),
        }
    }
});

fn assert_normalized(normal_form: &str) {
    let again = compile(normal_form, Format::Json).unwrap_or_else(|faults| panic!("{faults} in {normal_form}"));
    assert_eq!(again[0].normal_form, normal_form);
}
