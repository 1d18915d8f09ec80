//! Tests of the parser of filters.

use super::*;
use crate::error::Code;
use crate::http::read_query as read;

fn filter(query: &str) -> Result<ListExecutions> {
    read::<Filter>(&format!("/v1/executions?{query}").parse().unwrap())?.query().map(|query| query.filter)
}

#[test]
fn valid_filters_are_parsed() {
    let times = "since=5&until=1970-01-01T00:00:01Z";
    let query = format!("status=running&workflow=w&version=1.0.0&{times}&attention=true&attr.who=a+b&attr.n=");
    let all = filter(&query);
    let expected = ListExecutions {
        status: Some("RUNNING"),
        workflow: Some("w".into()),
        version: Some("1.0.0".into()),
        since_ms: Some(5),
        until_ms: Some(1_000),
        attention: true,
        attributes: [("who".into(), "a b".into()), ("n".into(), "".into())].into(),
        ..ListExecutions::default()
    };
    assert_eq!(all, Ok(expected));
    let page = read::<Filter>(&"/x?limit=99999999999999999999999&cursor=c".parse().unwrap()).unwrap();
    assert_eq!((page.limit, page.cursor.as_deref()), (Some(Number(u64::MAX)), Some("c")));
}

proptest::proptest! {
    #[test]
    fn all_syntaxes_of_an_attribute_filter_parse_to_the_same_query(
        attributes in proptest::collection::btree_map("[a-z_]{1,4}", "[a-z:&=+%, é]{0,8}", 1..5)
    ) {
        let encode = |pairs: Vec<(String, String)>| serde_urlencoded::to_string(pairs).unwrap();
        let pairs: Vec<_> = attributes.iter().map(|(name, value)| format!("{name}:{value}")).collect();
        let dotted = attributes.iter().map(|(name, value)| (format!("attr.{name}"), value.clone())).collect();
        let repeated = pairs.iter().map(|pair| ("attr".to_owned(), pair.clone())).collect();
        let body = serde_json::json!({"attr": pairs}).to_string();
        let expected = Ok(ListExecutions { attributes, ..ListExecutions::default() });
        assert_eq!(filter(&encode(dotted)), expected);
        assert_eq!(filter(&encode(repeated)), expected);
        assert_eq!(serde_json::from_str::<Filter>(&body).unwrap().query().map(|query| query.filter), expected);
    }
}

#[test]
fn the_error_for_an_invalid_filter_names_the_key() {
    for (query, name) in [
        ("status=asleep", "status"),
        ("statuses=running,asleep", "`statuses` has \"asleep\""),
        ("statuses=", "statuses"),
        ("statuses=running&status=paused", "cannot be combined"),
        ("since=yesterday", "since"),
        ("until=", "until"),
        ("attention=yes", "attention"),
        ("problem=asleep", "expected one of stuck"),
        ("id_prefix=", "id_prefix"),
        ("parent=", "parent"),
        ("explain=true", "only to a list"),
        ("group_by=workflow", "only to a count"),
        ("limit=-1", "limit"),
        ("limit=1.5", "limit"),
        ("limit=", "limit"),
        ("colour=red", "colour"),
        ("status=RUNNING&status=FAILED", "status"),
        ("attr.a=1&attr.b=1&attr.a=2", "`attr.a`"),
        ("attr.a.in=x,y", "a JSON array"),
        ("attr.a.in=[]", "a JSON array"),
        ("attr.a.in=[null]", "a JSON array"),
        ("attr.*.gt=1", "the name of an attribute"),
        ("workflows=", "workflows"),
        ("workflows=a&workflow=b", "cannot be combined"),
        ("attr=1", "NAME:VALUE"),
        ("attr=a:1&attr=a:2", "`attr.a`"),
        ("attr=a:1&attr.a=1", "`attr.a`"),
    ] {
        let error = filter(query).unwrap_err();
        assert!(error.code == Code::InvalidRequest && error.message.contains(name), "{query}: {error}");
    }
}

#[test]
fn a_json_filter_may_have_numbers_and_booleans() {
    let read = |text: &str| serde_json::from_str::<Filter>(text);
    let filter = read(r#"{"since": 5, "attention": true, "attr.n": -7, "attr.x": 1.5, "attr.w": "a"}"#).unwrap();
    let attributes = [("n", "-7"), ("w", "a"), ("x", "1.5")].map(|(name, value)| (name.into(), value.into()));
    let expected = ListExecutions {
        since_ms: Some(5),
        attention: true,
        attributes: attributes.into(),
        ..ListExecutions::default()
    };
    assert_eq!(filter.query().unwrap().filter, expected);
    for (text, said) in [
        (r#"{"attr.a": null}"#, "a string, a number"),
        (r#"{"attr": []}"#, "an empty list"),
        (r#"{"status": null, "status": "running"}"#, "`status`"),
        (r#"{"attr.a": [1]}"#, "a string, a number"),
        (r#"{"attr.a": 1, "attr.a": 1}"#, "`attr.a`"),
        (r#"["status"]"#, "an object of filters"),
    ] {
        let error = read(text).unwrap_err().to_string();
        assert!(error.contains(said), "{text}: {error}");
    }
}
