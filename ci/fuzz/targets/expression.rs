//! Expressions and templates: evaluation is deterministic, and its result can be stored and read back.
#![no_main]

use std::collections::BTreeMap;

use workflow::expression::{EvalError, Expression, Template};
use workflow::value::Value;

const VARIABLES: &str = r#"{
    "x": 1, "input": {"n": 3, "text": "aä😀", "items": [1, 2.5, "z", null], "max": 9223372036854775807},
    "m": {"k": [1, 2.5, "z"]}, "l": [3, null, {"a": "ä"}], "steps": {"a": {"status": "succeeded", "output": [1]}}
}"#;

thread_local! {
    static SCOPE: BTreeMap<String, Value> = {
        let variables = Value::from_json(VARIABLES).unwrap();
        variables.as_map().unwrap().iter().map(|(name, value)| (name.to_string(), value.clone())).collect()
    };
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Ok(text) = std::str::from_utf8(data) else { return };
    match Expression::compile(text) {
        Ok(expression) => check(|| SCOPE.with(|scope| expression.evaluate(scope))),
        Err(error) => assert!(error.offset <= text.chars().count(), "{error} at {}", error.offset),
    }
    // The filter parser must accept every timestamp that expressions accept. It rounds down to a millisecond, while
    // expressions round to the nearest.
    let in_filter = workflow::internal::parse_rfc3339_ms(text);
    if let Some(ms) = workflow::expression::text::parse_timestamp_ms(text) {
        assert!(in_filter == Some(ms) || in_filter == Some(ms - 1));
    }
    if let Ok(template) = Template::text(text) {
        check(|| SCOPE.with(|scope| template.evaluate(scope)));
    }
});

fn check(evaluate: impl Fn() -> Result<Value, EvalError>) {
    let result = evaluate();
    assert_eq!(result, evaluate());
    if let Ok(json) = result.map(|value| value.to_json()) {
        assert_eq!(Value::from_json(&json).unwrap().to_json(), json);
    }
}
