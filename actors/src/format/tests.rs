use super::*;
use crate::storage::table;

fn of_format(format: u32) -> ClusterRecord {
    ClusterRecord { shards: 4, format, format_since: "9.1.0".to_owned() }
}

#[test]
fn cluster_record_of_every_format_has_fixed_bytes() {
    let first = ClusterRecord { shards: 16, ..ClusterRecord::default() };
    // These are the bytes that 0.1.0 and 0.2.0 wrote.
    assert_eq!(*encode(&first), [0x01, 0x08, 0x10]);
    assert_eq!(decode(&[0x01, 0x08, 0x10], &knows()).unwrap(), first);
    for (format, row) in [(2, b"\x02\x08\x10\x10\x02\x1a\x050.3.0"), (3, b"\x02\x08\x10\x10\x03\x1a\x050.6.0")] {
        let record = newest(16, &SupportedFormats { format, ..knows() });
        assert_eq!(*encode(&record), *row);
        assert_eq!(decode(row, &knows()).unwrap(), record);
    }
}

#[test]
fn unknown_format_is_refused_with_the_required_version() {
    let error = decode(&encode(&of_format(NEWEST + 1)), &knows()).unwrap_err();
    assert_eq!(error.code, Code::ClusterFormat);
    assert!(error.message.contains("start this node with version 9.1.0"), "{error}");
    assert_eq!(decode(b"\x03\x08\x10", &knows()).unwrap_err().code, Code::StorageError);
    assert_eq!(decode(b"", &knows()).unwrap_err().code, Code::StorageError);
}

#[test]
fn write_to_a_table_of_a_newer_format_is_refused() {
    let formats = Formats::new();
    let sets = |table: u8| {
        let writes = vec![table::put(vec![table, 0, 0], Bytes::from_static(b"\x01"))];
        [Part { writes, ..Part::default() }]
    };
    let group = GroupId::new(0).unwrap();
    for (table, format) in TABLES {
        assert_eq!(formats.refusal(group, &sets(table)).is_some(), format > FIRST, "table {table}");
    }
    assert!(formats.refusal(group, &sets(35)).unwrap().contains("orbit cluster raise"));
    formats.update(&newest(4, &knows()));
    assert!(TABLES.iter().all(|(table, _)| formats.refusal(group, &sets(*table)).is_none()));
    assert!(formats.refusal(group, &sets(99)).unwrap().contains("no format"));
}

#[test]
fn migration_fields_of_a_document_need_format_4() {
    for (fields, named) in [
        ("on_failure: suspend, steps: [{id: a, sleep: 1h}]", "`on_failure`"),
        ("steps: [{id: a, continue_as_new: {input: {}, version: latest}}]", "`continue_as_new`"),
    ] {
        let source = format!("{{name: a, version: 1.0.0, {fields}}}");
        let documents = workflow::internal::compile_documents(&source, workflow::document::Format::Yaml).unwrap();
        let check = |format| check_definition(&documents[0], Some(&encode(&of_format(format))));
        assert!(check(3).unwrap_err().message.contains(named), "{fields}");
        assert_eq!(check(4), Ok(()));
    }
}

#[test]
fn dispatch_order_of_a_document_needs_format_5() {
    for field in ["priority", "fairness_key"] {
        let source = format!("{{name: a, version: 1.0.0, {field}: 1, steps: [{{id: a, sleep: 1h}}]}}");
        let documents = workflow::internal::compile_documents(&source, workflow::document::Format::Yaml).unwrap();
        let check = |format| check_definition(&documents[0], Some(&encode(&of_format(format))));
        assert!(check(4).unwrap_err().message.contains(&format!("`{field}`, which needs cluster format 5")));
        assert_eq!(check(5), Ok(()));
    }
}

#[test]
fn newer_schema_features_need_format_5() {
    for (schema, needed) in [
        ("{$schema: 'http://json-schema.org/draft-07/schema'}", 5),
        ("{patternProperties: {'(?!a)': {}}}", 5),
        ("{maximum: 9007199254740993}", 5),
        ("{maximum: 9007199254740992, pattern: '[(?!a)]', nullable: true}", 4),
    ] {
        let source = format!("{{name: a, version: 1.0.0, signals: {{s: {schema}}}, steps: [{{id: a, sleep: 1}}]}}");
        let documents = workflow::internal::compile_documents(&source, workflow::document::Format::Yaml).unwrap();
        let allows = |format: &u32| check_definition(&documents[0], Some(&encode(&of_format(*format)))).is_ok();
        assert_eq!((4..=5).find(allows), Some(needed), "{schema}");
    }
}

#[test]
fn node_is_admitted_only_if_it_supports_the_format_and_rules() {
    let old = SupportedFormats { version: "0.2.0".to_owned(), format: 1, rules: vec![RULES] };
    let message = incompatibility("node 3", &old, &newest(4, &knows())).unwrap().message;
    assert!(message.contains("node 3 (version 0.2.0)") && message.contains("version 0.10.0"), "{message}");
    assert_eq!(incompatibility("node 3", &knows(), &newest(4, &knows())), None);
    assert_eq!(incompatibility("node 3", &old, &of_format(0)), None);
    let other = SupportedFormats { rules: vec![7], ..knows() };
    assert!(incompatibility("node 3", &other, &newest(4, &knows())).unwrap().message.contains("rules 1"));
    assert_eq!(check_rules(RULES), Ok(()));
    assert_eq!(check_rules(NEWEST_RULES + 1).unwrap_err().code, Code::ClusterFormat);
}
