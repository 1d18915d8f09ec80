//! Warnings and hints for workflow authors. Each is reported at the right position and suggests a fix. Correct
//! documents produce none.

use std::path::{Path, PathBuf};

use workflow::document::{Format, Warning, compile};
use workflow::internal::compile_documents;

const HEAD: &str = "name: a
version: 1.0.0
input:
  properties:
    price: {type: number}
    count: {type: integer}
    file: {type: string}
    currency: {enum: [EUR, USD]}
    sku: {type: string, pattern: '^[A-Z]+$'}
    any: {}
    order-2: {}
    address: {$ref: '#/$defs/address'}
    lines: {type: array, items: {properties: {quantity: {type: integer}, unit-2: {}}}}
    either: {anyOf: [{properties: {card: {}}}, {properties: {iban: {}}}], properties: {cart: {}}}
  $defs:
    address: {required: [zone], properties: {city: {type: string}, line1: {}}}
signals:
  paid: {properties: {receipt: {}}}
tasks:
  pay:
    version: 1.0.0
    input: {properties: {weight: {type: number}, code: {type: string}}}
    output: {properties: {charge_id: {type: string}}, additionalProperties: false}
steps:
- {id: pay, task: pay}
- {id: many, task: pay, for: {each: input.lines}}
- {id: paid, await: {signal: paid}}
- {id: sums, compute: \"{'mean': input.price * 1.5, 'n': size(input.lines), 'due': timestamp(input.file)}\"}
";

/// The source with `step` as its last step, and the position of the `§` in it.
fn document(step: &str) -> (String, (u32, u32)) {
    let source = format!("{HEAD}- id: it\n  {}\n", step.replace('\n', "\n  "));
    let before = source.split('§').next().unwrap();
    let position = (before.matches('\n').count() + 1, before.rsplit('\n').next().unwrap().chars().count() + 1);
    (source.replace('§', ""), (position.0 as u32, position.1 as u32))
}

fn warnings(source: &str) -> Vec<Warning> {
    let compiled = compile(source, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}\n{source}"));
    compiled.into_iter().flat_map(|document| document.warnings).collect()
}

/// Asserts that each step has exactly one warning, located at its `§`, and that the warning contains `fix`.
fn warned(fix: &str, steps: &[&str]) {
    for step in steps {
        let (source, position) = document(step);
        let found = warnings(&source);
        let [warning] = found.as_slice() else { panic!("{step}: {found:#?}") };
        assert!(warning.message.contains(fix), "{step}: {warning}");
        assert_eq!((warning.line, warning.column), position, "{step}: {warning}");
    }
}

fn silent(steps: &[&str]) {
    for step in steps {
        assert_eq!(warnings(&document(step).0), [], "{step}");
    }
}

#[test]
fn division_that_may_be_either_integer_or_fractional_gets_a_warning() {
    warned("`/ 2.0` to keep the fraction, or `div(a, b)`", &["compute: input.price §/ 2", "compute: input.any.x §/ 2"]);
    warned(
        "div(a, b)",
        &[
            "compute: (input.count / 2 + input.price) §/ input.count",
            "compute: input.any.map(x, x.price).sum() §/ size(input.any)",
            "compute: coalesce(input.price, 0) §/ 4 / 2",
            "compute: steps.sums.output.mean §/ 2",
            "task: pay\nfor: {each: input.any}\ninput: {half: \"é/${item §/ 2}\"}",
        ],
    );
    silent(&[
        "compute: input.price / 2.0",
        "compute: double(input.price) / 2",
        "compute: input.price * 0.5 / input.any",
        "compute: int(input.price / 2)",
        "compute: input.count / 2 + size(input.lines) / 2 + 7 / 2 + steps.sums.output.n / 2",
        "compute: input.lines.map(line, line.quantity).sum() / 2",
        "compute: (steps.pay.finished_at - execution.started_at) / 1000",
        "task: pay\nfor: {each: 'range(9)'}\ninput: '${item / 2 + index / 2}'",
    ]);
}

#[test]
fn index_of_on_a_string_without_a_start_offset_gets_a_warning() {
    warned("`indexOf(part, 0)`", &["compute: input.file.§indexOf('.')"]);
    silent(&["compute: input.file.indexOf('.', 0)", "compute: input.lines.indexOf(1) + input.any.indexOf(1)"]);
}

#[test]
fn timestamp_converted_to_text_warns() {
    warned(
        "formatTime",
        &[
            "compute: §string(timestamp(input.file))",
            "compute: §string(addMonths(0, 1))",
            "compute: string(1) + §string(timestamp(input.file) + duration('1d'))",
            "compute: §string(steps.sums.output.due - duration('1h'))",
            "task: pay\ninput: 'due ${§timestamp(input.file)}'",
        ],
    );
    silent(&[
        "compute: string(int(timestamp(input.file))) + string(execution.started_at)",
        "sleep_until: '${timestamp(input.file)}'",
        "sleep: '${timestamp(input.file) - execution.started_at}ms'",
    ]);
}

#[test]
fn unencoded_text_in_a_url_warns() {
    let http = |url: &str| format!("task: orbit.http.request\ninput: {{url: \"{url}\"}}");
    for url in [
        "https://host/${§input.file}",
        "HTTP://host?q=${§input.any.trim()}",
        "${input.any}/files/${input.count}/${§steps.pay.output.charge_id}",
        "${'https://host/' + §input.file}",
    ] {
        warned("urlEncode", &[&http(url)]);
    }
    warned("urlEncode", &["task: pay\ninput: {link: 'https://host/${§input.file}'}"]);
    for url in [
        "${input.file}",
        "${input.any}${input.file}",
        "https://${input.file}/a",
        "https://host/${input.count}/${input.price}/${input.currency}/${input.sku}/${execution.id}",
        "https://host/${sha256(input.file)}",
    ] {
        silent(&[&http(url)]);
    }
    silent(&["task: pay\ninput: ['https://host/ is down: ${input.file}', 'a/${input.file}']"]);
}

#[test]
fn unquoted_number_that_loses_its_spelling_gets_a_warning() {
    for (written, number) in
        [("01067", "1067"), ("+49351", "49351"), ("12e5", "1200000"), ("1.10", "1.1"), ("0x1F", "31")]
    {
        let fix = format!("number {number}; write \"{written}\"");
        let steps = [
            "task: pay\ninput: {a: [§N]}",
            "fail: {code: E, details: {a: §N}}",
            "steps: [{id: b, sleep: 1s}]\nresult: §N",
        ];
        for step in steps {
            warned(&fix, &[&step.replace('N', written)]);
        }
        let default = format!(
            "name: a\nversion: 1.0.0\ninput: {{properties: {{a: {{default: {written}}}}}}}\n\
             steps: [{{id: a, sleep: 1s}}]"
        );
        assert!(warnings(&default)[0].message.contains(&fix), "{written}");
    }
    warned("write \"2.0\"", &["task: pay\ninput: {api_version: §2.0}", "task: pay\ninput: {code: §2.0}"]);
    silent(&[
        "task: pay\ninput: {a: [0, -5, 0.5, 2.0, 1e6, 2.5e-3, '01067', !!int 010], unit_price: 19.90, weight: 1.10}",
        "task: pay\nretry: {multiplier: 1.50, jitter: 0.10}",
    ]);
    let json = r#"{"name": "a", "version": "1.0.0", "steps": [{"id": "a", "sleep": "1s"}], "result": 1.10}"#;
    assert_eq!(compile(json, Format::Json).unwrap()[0].warnings, []);
}

#[test]
fn block_scalar_with_only_an_expression_warns() {
    for style in ["|", ">", "|+"] {
        warned("`|-`", &[&format!("task: pay\ninput: {style}\n  §${{input.lines}}")]);
    }
    silent(&[
        "task: pay\ninput: |-\n  ${input.lines}",
        "task: pay\ninput: |\n  ${input.file}",
        "task: pay\ninput: |\n  Lines: ${input.lines}",
        "compute: |\n  input.lines",
    ]);
}

#[test]
fn duplicate_key_in_a_map_literal_warns() {
    warned("duplicate key `a`", &["compute: \"{'a': 'a', 'b': {'a': input['any']['a']}, §'a': 3}\""]);
    silent(&["compute: \"[{'a': 1}, {'a': {'a': 2}, input.file: 3, input.any: 4}]\""]);
}

#[test]
fn unchecked_format_warns() {
    let source = |format: &str, option: &str| {
        format!(
            "name: a\nversion: 1.0.0\nsignals:\n  s: {{items: {{format: {format}}}}}\n\
             steps: [{{id: a, sleep: 1s}}]\n{option}"
        )
    };
    let found = warnings(&source("date-time", ""));
    assert!(
        found[0].to_string().starts_with(
            "4:23: /signals/s/items/format: `format: date-time` is not checked; add `check_formats: true`"
        )
    );
    assert!(warnings(&source("datetime", "check_formats: true"))[0].message.contains("not a known format"));
    for (format, option) in [("date-time", "check_formats: true"), ("date-time", "check_formats: false"), ("int64", "")]
    {
        assert_eq!(warnings(&source(format, option)), [], "{format} {option}");
    }
    let hash = |option| compile(&source("date-time", option), Format::Yaml).unwrap().remove(0).hash;
    assert_eq!(hash("check_formats: false"), hash(""));
    assert_ne!(hash("check_formats: true"), hash(""));
}

#[test]
fn misspelt_field_gets_a_warning_wherever_a_contract_declares_the_fields() {
    warned("did you mean `city`?", &["compute: input.address.§ctiy", "compute: has(input['address'][§'ctiy'])"]);
    warned(
        "did you mean `quantity`?",
        &[
            "compute: input.lines[0].§quantiy",
            "compute: input.lines.filter(l, l.quantity > 0).map(quantiy, quantiy.§quantiy)",
            "task: pay\nfor: {each: 'coalesce(input.lines, [])', as: line}\ninput: '${line.§quantiy}'",
        ],
    );
    warned(
        "did you mean `charge_id`?",
        &[
            "compute: steps.pay.output.§chargeId",
            "compute: steps.many.output.map(one, one.§chargeid)",
            "task: pay\nrepeat: {until: 'output.§charge_di != null'}",
            "task: pay\ncompensate: {task: pay, input: ['${idempotency_key}', '${output.§chargeid}']}",
        ],
    );
    warned(
        "did you mean `receipt`?",
        &["compute: steps.paid.output.§reciept", "await: {signal: paid, where: payload.§reciept == 1}"],
    );
    warned("declares no `colour`", &["compute: steps.pay.output.§colour"]);
    warned("write ['unit-2']", &["compute: input.lines.map(l, l.§unit-2)"]);
    warned("input['order-2']", &["compute: §input.order-2"]);
    silent(&[
        "compute: '[input.address.country, input.address.line2, input.address.zone]'",
        "compute: '[input.either.card, input.any.ctiy]'",
    ]);
}

#[test]
fn warnings_cover_expression_extensions() {
    warned(
        "did you mean",
        &[
            "compute: input.?address.?§ctiy.orValue('')",
            "compute: cel.bind(a, input.address, a.§ctiy)",
            "compute: input.lines.sortBy(l, l.quantity).transformList(i, l, l.§quantiy)",
            "compute: input.lines.first().optMap(l, l.§quantiy).orValue(0)",
            "compute: regex.replace(input.file, 'a', input.address.§ctiy)",
        ],
    );
    warned("div(a, b)", &["compute: input.?price.orValue(0) §/ 2", "compute: math.abs(input.price) §/ 2"]);
    silent(&[
        "compute: div(input.price, 2) / 2 + math.round(input.price * 100) / 100 + math.floor(input.price / 2)",
        "compute: formatTime(timestamp(input.file))",
        "task: pay\ninput: {url: 'https://host/${urlEncode(input.file)}'}",
    ]);
}

#[test]
fn hyphenated_field_name_gets_a_suggestion_to_use_brackets() {
    for (step, suggestion) in [
        ("compute: input.order-id", Some("input['order-id']")),
        ("compute: input.lines.map(l, l.unit-price)", Some("l['unit-price']")),
        ("task: pay\nfor: {each: input.lines}\ninput: 'n ${item.order-id}'", Some("item['order-id']")),
        ("compute: steps.pay.output.headers.x-request-id", Some("steps.pay.output.headers['x-request-id']")),
        ("compute: size(input.lines[0].valid-for)", Some("input.lines[0]['valid-for']")),
        ("compute: input.price - rebate", None),
    ] {
        let faults = compile(&document(step).0, Format::Yaml).unwrap_err();
        assert_eq!(faults.list()[0].suggestion.as_deref(), suggestion, "{step}: {faults}");
    }
}

#[test]
fn allow_comment_silences_the_warnings_of_one_line() {
    silent(&[
        "compute: input.price / 2  # orbit: allow",
        "# orbit: allow (whole units only)\ncompute: input.price / 2",
    ]);
    warned("div", &["when: input.price / 2 > 1  # orbit: allow\ncompute: input.price §/ 2"]);
}

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() { files(&path, found) } else { found.push(path) }
    }
}

#[test]
fn examples_and_docs_have_no_warnings() {
    let (root, mut paths) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), Vec::new());
    ["examples", "docs"].iter().for_each(|folder| files(&root.join(folder), &mut paths));
    paths.push(root.join("README.md"));
    let (mut documents, mut found) = (0, Vec::new());
    for path in paths {
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let sources = match path.extension().and_then(|extension| extension.to_str()) {
            Some("yaml") => vec![text.as_str()],
            Some("md") => text.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next()).collect(),
            _ => continue,
        };
        // Skip sources that do not compile: they are test cases or excerpts, not documents.
        for document in sources.into_iter().filter_map(|source| compile_documents(source, Format::Yaml).ok()).flatten()
        {
            documents += 1;
            // The examples of language rules name their harmless tasks in their test files.
            let shows_rules = path.starts_with(root.join("examples/language"));
            let notes = document.notes.iter().filter(|it| !(shows_rules && it.message.contains("no `compensate`")));
            // The guide leaves out what its topic does not need.
            let is_model = ["examples/readme", "examples/recipes"].iter().any(|it| path.starts_with(root.join(it)));
            let notes = notes.filter(|it| is_model || !it.message.contains("`stable_keys`"));
            let advice = document.compiled.warnings.iter().chain(notes);
            found.extend(advice.map(|warning| format!("{}:{warning}", path.display())));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
    assert!(documents > 150, "{documents}");
}
