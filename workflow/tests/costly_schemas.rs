//! Pairs of a schema and a payload that would take unbounded time or memory without a budget.

use std::sync::Arc;

use random_documents::{Tape, schema};
use serde_json::{Map, Value, json};
use workflow::command::{Refusal, Run, Start};
use workflow::contract::Contract;
use workflow::definition::Definition;
use workflow::document::{self, Faults, Format};
use workflow::event::Recorded;
use workflow::replay::replay;
use workflow::value::Payload;

use crate::memory_cap::under_memory_cap;

fn compile(document: &Value) -> Result<Arc<Definition>, Faults> {
    Ok(Arc::new(document::compile(&document.to_string(), Format::Json)?.remove(0).definition))
}

fn with_input(schema: &Value) -> Value {
    json!({"name": "w", "version": "1.0.0", "input": schema, "steps": [{"id": "wait", "sleep": "1s"}]})
}

fn with_task_input(schema: &Value) -> Value {
    json!({
        "name": "w", "version": "1.0.0", "input": {"type": "object"},
        "tasks": {"t": {"version": "1.0.0", "input": schema}},
        "steps": [{"id": "a", "task": "t", "input": "${input}"}]
    })
}

fn payload(value: &Value) -> Payload {
    Payload::parse(&value.to_string()).unwrap()
}

fn start(definition: &Arc<Definition>, input: &Value) -> Result<Vec<Recorded>, Refusal> {
    Ok(Run::new(Arc::clone(definition), "x").handle(0, Start::with_input(payload(input)))?.1.events)
}

/// The error with which a history ends.
fn error_of(history: &[Recorded]) -> Value {
    serde_json::from_str::<Value>(&history.last().unwrap().to_json()).unwrap()["error"].take()
}

/// Loads a definition with this input schema from a normal form, as if an earlier release had stored it. This bypasses
/// the checks that would now reject the schema.
fn stored(input: &Value) -> Arc<Definition> {
    let normal_form =
        document::compile(&with_input(&json!({})).to_string(), Format::Json).unwrap().remove(0).normal_form;
    let mut normal_form: Value = serde_json::from_str(&normal_form).unwrap();
    normal_form["input"] = input.clone();
    Arc::new(Definition::from_normal_form(&normal_form.to_string()).unwrap())
}

fn filter_schema() -> Value {
    let group = |kind| {
        let children = json!({"type": "array", "items": {"$ref": "#/$defs/node"}});
        json!({"type": "object", "required": ["type", "children"],
            "properties": {"type": {"const": kind}, "children": children}})
    };
    let leaf = json!({"type": "object", "required": ["type", "field"],
        "properties": {"type": {"const": "eq"}, "field": {"type": "string"}}});
    json!({"type": "object", "properties": {"rule": {"$ref": "#/$defs/node"}},
        "$defs": {"node": {"oneOf": [group("and"), group("or"), group("not"), leaf]}}})
}

fn filter(levels: usize, field: Value) -> Value {
    let leaf = json!({"type": "eq", "field": field});
    json!({"rule": (0..levels).fold(leaf, |inner, _| json!({"type": "and", "children": [inner]}))})
}

#[test]
fn recursive_union_error_names_the_invalid_leaf() {
    under_memory_cap(|| {
        let (as_input, as_task) = (with_input(&filter_schema()), with_task_input(&filter_schema()));
        let (as_input, as_task) = (compile(&as_input).unwrap(), compile(&as_task).unwrap());
        for levels in [12, 60] {
            let leaf = format!("/rule{}/field: this is not of type \"string\"", "/children/0".repeat(levels));
            let Err(Refusal::InvalidInput(faults)) = start(&as_input, &filter(levels, json!(1))) else { panic!() };
            let union = "/rule: this is not valid under any of the schemas listed in the 'oneOf' keyword";
            assert_eq!(faults.iter().map(ToString::to_string).collect::<Vec<_>>(), [union, &leaf]);
            let error = error_of(&start(&as_task, &filter(levels, json!(1))).unwrap());
            assert_eq!(error["code"], "INPUT_CONTRACT_VIOLATION");
            assert!(error["message"].as_str().unwrap().ends_with(&leaf), "{error}");
            start(&as_input, &filter(levels, json!("name"))).unwrap();
        }
    });
}

#[test]
fn history_with_an_older_contract_violation_message_still_replays() {
    let definition = compile(&with_task_input(&filter_schema())).unwrap();
    let history = start(&definition, &filter(2, json!(1))).unwrap();
    let edited = |from: &str, to: &str| {
        assert!(history.iter().any(|recorded| recorded.to_json().contains(from)));
        let events = history.iter().map(|recorded| Recorded::from_json(&recorded.to_json().replace(from, to)).unwrap());
        replay(&definition, "x", &events.collect::<Vec<_>>())
    };
    // Remove the leaf's error from the message, to get the wording of releases before 0.8.0. The history must still
    // replay.
    edited(r#"; /rule/children/0/children/0/field: this is not of type \"string\""#, "").unwrap();
    edited("the input of t", "the input of u").unwrap_err();
    edited("INPUT_CONTRACT_VIOLATION", "EXPRESSION_ERROR").unwrap_err();
}

/// A schema with a chain of `links` definitions that each refer to the next one twice. The chain is nested below a
/// property, so that the static schema checks miss it and only schema compilation finds it.
fn doubling(links: usize, last: Value) -> Value {
    let link = |index: usize| json!({"$ref": format!("#/components/d{index}")});
    let mut components: Map<_, _> =
        (0..links).map(|index| (format!("d{index}"), json!({"allOf": [link(index + 1), link(index + 1)]}))).collect();
    components.insert(format!("d{links}"), last);
    components.insert("top".to_owned(), json!({"properties": {"a": link(0)}}));
    json!({"$ref": "#/components/top", "components": components})
}

#[test]
fn exponential_schema_references_are_refused_at_deploy_but_work_in_stored_definitions() {
    under_memory_cap(|| {
        let schema = doubling(40, json!({"type": "object", "properties": {"n": {"type": "integer", "default": 1}}}));
        let refused = compile(&with_input(&schema)).unwrap_err().to_string();
        assert!(refused.contains("too costly: more than 10000000 subschemas apply to one value"), "{refused}");
        compile(&with_input(&doubling(12, json!({"type": "object"})))).unwrap();

        let definition = stored(&schema);
        start(&definition, &json!({"a": {"n": 1}})).unwrap();
        let Err(Refusal::InvalidInput(faults)) = start(&definition, &json!({"a": {"n": "1"}})) else { panic!() };
        assert_eq!(faults.iter().map(|fault| fault.path.as_str()).collect::<Vec<_>>(), ["/a/n"]);
    });
}

#[test]
fn costly_pattern_is_a_validation_error() {
    under_memory_cap(|| {
        let text: String = (0..2_000_000_u64).map(|n| if (n * n).count_ones() % 2 == 0 { 'a' } else { 'b' }).collect();
        let pattern = "a[ab]{5000}[^ab]";
        let cases = [
            (json!({"properties": {"text": {"pattern": pattern}}}), json!({"text": text})),
            (json!({"patternProperties": {pattern: {}}}), json!({&text: 1})),
        ];
        for (schema, input) in cases {
            let refusal = start(&compile(&with_input(&schema)).unwrap(), &input).unwrap_err();
            assert!(refusal.to_string().contains("too costly: matching the schema's patterns"), "{refusal}");
        }
        let ordinary = json!({"properties": {"text": {"pattern": "^(?:[a-z]{4})*(?:[a-z]{2}==|[a-z]{3}=)?$"}}});
        start(&compile(&with_input(&ordinary)).unwrap(), &json!({"text": text})).unwrap();
    });
}

#[test]
fn defaults_stop_at_the_payload_limit() {
    under_memory_cap(|| {
        let rows = |bytes: usize, required: &[&str]| {
            let properties = json!({"note": {"default": "x".repeat(bytes)}, "n": {"default": 1}});
            json!({"properties": {"rows": {"items": {"required": required, "properties": properties}}}})
        };
        let input = json!({"rows": vec![json!({}); 25_000]});
        // Defaults of 70 bytes exceed the limit only when added to the size of the original payload.
        for bytes in [70, 100, 1_000_000] {
            let refusal = start(&compile(&with_input(&rows(bytes, &[]))).unwrap(), &input).unwrap_err();
            assert_eq!(refusal.code(), "PAYLOAD_TOO_LARGE", "{refusal}");
            let history = start(&compile(&with_task_input(&rows(bytes, &["note", "n"]))).unwrap(), &input).unwrap();
            assert_eq!(error_of(&history)["code"], "PAYLOAD_TOO_LARGE");
        }
        start(&compile(&with_input(&rows(50, &[]))).unwrap(), &input).unwrap();
        // A task's input gets only the required defaults.
        let accepted = Contract::compile(&rows(1_000_000, &["n"])).unwrap().accept(payload(&input)).unwrap();
        assert_eq!(accepted.as_str().matches(r#"{"n":1}"#).count(), 25_000);
    });
}

#[test]
fn validation_ends_at_its_step_limit() {
    under_memory_cap(|| {
        let schema = json!({"items": {"allOf": vec![json!({"minimum": 0}); 900]}});
        let faults = Contract::compile(&schema).unwrap().check(&payload(&json!(vec![0; 900_000]))).unwrap_err();
        assert!(faults[0].message.starts_with("too costly: validation takes more than 50000000 steps"), "{faults:?}");
    });
}

#[test]
fn long_chains_and_cycles_do_not_overflow_the_stack() {
    under_memory_cap(|| {
        let link = |index: usize| json!({"$ref": format!("#/x/{index}")});
        let top = json!({"default": {}, "properties": {"a": link(0)}});
        let chain = |length: usize, last: Value| {
            let links: Vec<_> = (1..length).map(link).chain([last]).collect();
            Contract::compile(&json!({"properties": {"b": {"default": 1}}, "$ref": "#/y", "x": links, "y": top}))
                .unwrap()
        };
        let deep = payload(&(0..100).fold(json!(1), |inner, _| json!({"a": inner})));
        let long = chain(60_000, json!({"properties": {"a": link(0)}}));
        let faults = long.check(&deep).unwrap_err();
        assert!(faults[0].message.contains("nests more than 50000 subschemas"), "{faults:?}");
        assert!(long.accept_input(deep.clone()).unwrap_err()[0].message.starts_with("too costly"));
        chain(3, link(0)).accept_input(deep).unwrap();
        chain(3, link(0)).accept_input(payload(&json!({}))).unwrap();
    });
}

#[test]
fn largest_ordinary_payloads_are_within_the_budget() {
    under_memory_cap(|| {
        let variant = |index: usize| {
            json!({"type": "object", "required": ["kind", "n"], "additionalProperties": false,
                "properties": {"kind": {"const": format!("k{index}")}, "n": {"type": "integer"}}})
        };
        let codes: Vec<_> = (0..20_000).map(|index| format!("c{index}")).collect();
        let items = |count: usize, item: &dyn Fn(usize) -> Value| (0..count).map(item).collect::<Value>();
        let cases = [
            (
                json!({"oneOf": items(200, &variant)}),
                items(50_000, &|n| json!({"kind": format!("k{}", n % 200), "n": n})),
            ),
            (json!({"enum": codes}), items(200_000, &|n| json!(codes[n % codes.len()]))),
            (json!({"multipleOf": 0.01}), items(250_000, &|n| json!(n as f64 / 4.0))),
            (json!({"pattern": r"^[A-Z]{2}-\d+$"}), items(150_000, &|n| json!(format!("AB-{n}")))),
        ];
        for (item, value) in cases {
            Contract::compile(&json!({"items": item})).unwrap().check(&payload(&value)).unwrap();
        }
        // These integers round to only a few distinct doubles, so they would collide in a hash table keyed by doubles.
        let close = items(90_000, &|n| json!(u64::MAX - n as u64));
        Contract::compile(&json!({"uniqueItems": true})).unwrap().check(&payload(&close)).unwrap();
    });
}

#[test]
fn long_enum_of_objects_is_searched_and_keeps_its_price() {
    under_memory_cap(|| {
        let option = |index: usize| json!({"kind": "product", "n": index});
        let options: Value = (0..5_000).map(option).collect();
        let contract = Contract::compile(&json!({"items": {"enum": options}})).unwrap();
        let items = |count: usize| payload(&vec![option(4_999); count].into());
        // 0.8.0 accepts 7,997 items and no more. With a scan for each, these rounds would exceed the cap on CPU time.
        let most = items(7_997);
        (0..40).for_each(|_| contract.check(&most).unwrap());
        for count in [7_998, 55_000] {
            assert!(contract.check(&items(count)).unwrap_err()[0].message.starts_with("too costly"));
        }
    });
}

#[test]
fn long_enum_validates_as_in_the_jsonschema_crate() {
    let mut tape = Tape::new((0..9_000_u32).map(|index| index.wrapping_mul(index) % 65_521).collect());
    let numbers = r#"[0, -0.0, 1, 1.0, 1.5, 9007199254740992.0, 9007199254740993, 18446744073709551615,
        18446744073709551616, -9223372036854775808, -9223372036854775808.0, 1e300, [1], [1.0], {"a": 1e0}]"#;
    let mut values: Vec<Value> = serde_json::from_str(numbers).unwrap();
    values.extend((0..200).map(|_| schema::payload(&mut tape)));
    for stride in 1..6 {
        let schema = json!({"enum": values.iter().step_by(stride).collect::<Vec<_>>(), "maxItems": 1});
        let (ours, theirs) = (Contract::compile(&schema).unwrap(), jsonschema::validator_for(&schema).unwrap());
        for value in values.iter().map(payload) {
            let parsed: Value = serde_json::from_str(value.as_str()).unwrap();
            assert_eq!(ours.check(&value).is_ok(), theirs.is_valid(&parsed), "{stride}: {parsed}");
        }
    }
}

#[test]
fn regex_format_check_is_charged_for_comparing_group_names() {
    under_memory_cap(|| {
        let mut document = with_input(&json!({"properties": {"a": {"format": "regex"}}}));
        document["check_formats"] = true.into();
        let groups = |count: usize| json!({"a": (0..count).map(|n| format!("(?<a{n}>)")).collect::<String>()});
        start(&compile(&document).unwrap(), &groups(100)).unwrap();
        let refusal = start(&compile(&document).unwrap(), &groups(170_000)).unwrap_err();
        assert!(refusal.to_string().contains("too costly"), "{refusal}");
    });
}

#[test]
fn costly_patterns_under_unknown_keywords_are_refused_at_deploy() {
    under_memory_cap(|| {
        let patterns: Vec<_> =
            (0..20_000).map(|index| json!({"pattern": format!(r"x{index}\p{{L}}{{15}}y")})).collect();
        let schema = json!({"$ref": "#/x", "x": {"prefixItems": patterns}});
        let refused = compile(&with_input(&schema)).unwrap_err().to_string();
        assert!(refused.contains("take too much work to compile"), "{refused}");
    });
}

/// Runs a seeded sample of the inputs that the `contract` fuzz target explores.
#[test]
fn validation_of_random_costly_schemas_and_payloads_terminates() {
    under_memory_cap(|| {
        let mut compiled = 0;
        for seed in 1..=60_u32 {
            let numbers = (1..400_u32).map(|index| (index * index).wrapping_mul(seed * 7_919) % 65_521);
            let mut tape = Tape::new(numbers.collect());
            let Ok(contract) = Contract::compile(&schema::costly_schema(&mut tape)) else { continue };
            compiled += 1;
            if let Ok(accepted) = contract.accept_input(payload(&schema::costly_payload(&mut tape))) {
                assert!(accepted.len() <= 2 << 20, "seed {seed}");
            }
        }
        assert!(compiled >= 20, "{compiled}");
    });
}
