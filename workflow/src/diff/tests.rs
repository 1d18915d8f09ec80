use super::*;
use crate::document::fixture::{definition, edited};
use crate::document::{Format, compile};

const ORDER: &str = "
tasks: {t: {version: 1.0.0}, undo: {version: 1.0.0}}
steps:
- {id: wait, sleep: 1m}
- id: pay
  steps:
  - {id: charge, task: t, input: {amount: 100, note: null}, compensate: {task: undo}}
  - {id: log, task: t}
signals: {bell: {}}
handlers: {event: {bell: [{id: ring, sleep: 1s}]}}
";

fn changes(from: &str, to: &str) -> Vec<String> {
    let text = |value: &Option<Json>| value.as_ref().map_or_else(|| "-".to_owned(), Json::to_string);
    let line = |change: &DefinitionChange| {
        let step = change.step.as_deref().unwrap_or_default();
        format!("{} {step}/{} {} {}", change.kind(), change.field, text(&change.before), text(&change.after))
    };
    diff_definitions(&definition(ORDER), &definition(&edited(ORDER, from, to)), usize::MAX)
        .changes
        .iter()
        .map(line)
        .collect()
}

#[test]
fn version_and_notation_are_not_changes() {
    let source = format!("name: w\nversion: 2.0.0{}", edited(ORDER, "1m", "60s"));
    let new = compile(&source, Format::Yaml).unwrap().remove(0).definition;
    assert_eq!(diff_definitions(&definition(ORDER), &new, usize::MAX).changes, []);
}

#[test]
fn nested_change_appears_only_at_its_own_step() {
    assert_eq!(changes("100", "1"), ["changed charge/input.amount 100 1"]);
    assert_eq!(changes(", note: null", ""), ["removed charge/input.note null -"]);
    assert_eq!(changes("task: undo", "task: t"), [r#"changed charge/compensate.task "undo" "t""#]);
    assert_eq!(changes("1s", "2s"), ["changed ring/sleep 1000 2000"]);
}

#[test]
fn document_fields_have_no_step() {
    assert_eq!(changes("1.0.0", "1.1.0"), [r#"changed /tasks.t.version "1.0.0" "1.1.0""#]);
    assert_eq!(changes("steps:", "timeout: 1s\nsteps:"), ["added /timeout - 1000"]);
}

#[test]
fn renamed_step_is_added_and_removed() {
    let changes =
        diff_definitions(&definition(ORDER), &definition(&edited(ORDER, "id: log", "id: note")), usize::MAX).changes;
    let found: Vec<_> = changes.iter().map(|change| (change.kind(), change.step.as_deref(), &*change.field)).collect();
    assert_eq!(found, [("added", Some("note"), ""), ("removed", Some("log"), "")]);
    assert_eq!(changes[0].after, Some(serde_json::json!({"parent": "pay", "task": "t"})));
}

#[test]
fn moves_dependencies_and_order_are_changes() {
    assert_eq!(changes("  - {id: log", "- {id: log"), [r#"changed log/parent "pay" "(workflow)""#]);
    assert_eq!(
        changes("event: {bell: [{id: ring, sleep: 1s}]}", "exit: [{id: ring, sleep: 1s}]"),
        [r#"changed ring/parent "handlers.event.bell" "handlers.exit""#]
    );
    assert_eq!(
        changes("id: charge", "id: charge, after: [log]"),
        [r#"changed pay/order ["charge","log"] ["log","charge"]"#, r#"added charge/depends_on - ["log"]"#]
    );
}
