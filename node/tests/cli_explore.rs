//! `orbit explore`: its exit codes, reports and files. The `workflow` crate tests the search.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;

use crate::fake::run;
use crate::process::orbit;

const ORDER: &str = "name: order
version: 1.0.0
tasks: {pay: {version: 1.0.0}, send: {version: 1.0.0}, undo: {version: 1.0.0}}
steps:
  - {id: charge, task: pay, compensate: {task: undo}}
  - {id: ship, after: [charge], task: send}
";

fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("o.yaml"), ORDER).unwrap();
    folder
}

fn cli(folder: &TempDir, arguments: &str) -> (String, String, i32) {
    run(orbit().current_dir(folder.path()).args(arguments.split(' ')))
}

#[test]
fn written_case_fails_until_the_document_is_repaired() {
    let folder = folder();
    let (_, err, code) = cli(&folder, "check --deny-warnings o.yaml");
    assert!(code == 0 && err.contains("`ship` has no `compensate`"), "{err}");
    assert_eq!(cli(&folder, "explore o.yaml --harmless send --write").2, 0);
    assert!(!folder.path().join("o.test.yaml").exists());

    let (out, err, code) = cli(&folder, r#"explore o.yaml --input {"n":7.0} --write"#);
    assert!(code == 1 && err.contains("Added 2 cases to o.test.yaml") && err.contains("EXPLORE_FAILED"), "{err}");
    assert!(out.contains("error[partial_rollback]: `ship` may have taken effect") && out.contains("7.0"), "{out}");
    assert!(cli(&folder, "test o.yaml").0.contains("1 passed, 1 failed"));
    assert!(!cli(&folder, "explore o.yaml --write").1.contains("Added"));

    fs::write(folder.path().join("o.yaml"), ORDER.replace("send}", "send, compensate: {task: undo}}")).unwrap();
    assert_eq!((cli(&folder, "test o.yaml").2, cli(&folder, "explore .").2), (0, 0));
}

#[test]
fn write_keeps_the_encoding_and_reports_escape_names() {
    let text = "\u{feff}- name: \"Köln \\e[31m\"\r\n  expect: {status: completed}";
    let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<_>>();
    for bytes in [text.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
        let folder = folder();
        let file = folder.path().join("o.test.yaml");
        fs::write(&file, &bytes).unwrap();
        let (out, ..) = cli(&folder, "explore o.yaml --write");
        assert!(out.contains("Köln") && !out.contains('\u{1b}'), "{out}");
        assert!(fs::read(&file).unwrap().starts_with(&bytes));
        assert!(cli(&folder, "test o.yaml").0.contains("1 passed, 1 failed"));
    }
}

#[test]
fn json_and_junit_report_findings_and_invalid_files() {
    let folder = folder();
    fs::write(folder.path().join("bad.yaml"), "name: bad").unwrap();
    let (out, _, code) = cli(&folder, "explore o.yaml bad.yaml -o json --junit r.xml");
    let documents = &serde_json::from_str::<Value>(&out).unwrap()["documents"];
    assert!(
        code == 1 && documents[0]["findings"][0]["step"] == "ship" && documents[1]["faults"][0].is_string(),
        "{out}"
    );
    let xml = fs::read_to_string(folder.path().join("r.xml")).unwrap();
    assert!(xml.contains("<failure message=\"`ship` may") && xml.contains("<error message=\"INVALID_IR"), "{xml}");
}

#[test]
fn junit_has_only_characters_that_xml_allows() {
    let folder = folder();
    fs::write(folder.path().join("o.test.yaml"), r#"- {name: "a\uffffb", expect: {status: completed}}"#).unwrap();
    for command in ["explore", "test"] {
        cli(&folder, &format!("{command} o.yaml --junit {command}.xml"));
        let xml = fs::read_to_string(folder.path().join(format!("{command}.xml"))).unwrap();
        assert!(xml.contains("a\u{fffd}b") && !xml.contains('\u{ffff}'), "{xml}");
    }
}

#[test]
fn wrong_arguments_are_usage_errors() {
    let folder = folder();
    for arguments in
        ["no.yaml", ".", "o.yaml --only zz", "o.yaml --harmless sent", "o.yaml --input {", "o.yaml --max-runs 0"]
    {
        assert_eq!(cli(&folder, &format!("explore {arguments}")).2, 2, "{arguments}");
    }
}

#[test]
fn worker_that_fails_is_never_a_pass() {
    let folder = tempfile::tempdir().unwrap();
    let document = "{name: o, version: 1.0.0, functions: {f: {version: 1.0.0}}, steps: [{id: main, function: f}]}";
    fs::write(folder.path().join("o.yaml"), document).unwrap();
    fs::write(folder.path().join("o.test.yaml"), "- {name: waits, expect: {status: running}}").unwrap();
    for (worker, message) in [
        ("./missing", "cannot start"),
        ("echo hello", "printed `hello` instead of its functions"),
        (r#"echo '{"functions": []}'"#, "a --worker that serves f 1.0.0"),
        (r#"echo '{"functions": [{"name": "f", "version": "1.0.0"}]}'"#, "exited too early"),
    ] {
        for command in ["test", "explore"] {
            let (out, error, code) = run(orbit().current_dir(folder.path()).args([command, ".", "--worker", worker]));
            assert!(code == 1 && format!("{out}{error}").contains(message), "{command} {worker}: {out}{error}");
        }
    }
}
