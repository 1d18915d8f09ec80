use axum::body::Body;
use axum::extract::Request;
use futures::FutureExt;
use orbit_wire::api::{ListExecutionsRequest, ListUnitsRequest, SignalExecutionRequest, StartBatchRequest};
use prost::Name;
use serde_json::json;

use super::*;
use crate::schema::descriptor;

/// Transcodes a request to the route `/x/{id}`, with `e-1` as the id. An empty `body` means that the route takes no
/// body.
fn read<T: Name + Default>(query: &str, body: &str) -> Result<T> {
    let kind = if body.is_empty() { BodyKind::None } else { BodyKind::AnyMediaType };
    let http = Request::builder().uri(format!("/x?{query}")).body(Body::from(body.to_owned())).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let call = Call::read(kind, vec![("id".to_owned(), "e-1".to_owned())], http, 1 << 20);
    let message = runtime.block_on(call.then(async |call| request(&call?, descriptor::<T>()?).await))?;
    Ok(message.transcode_to().unwrap())
}

fn write<T: Name>(message: &T) -> String {
    let message = DynamicMessage::decode(descriptor::<T>().unwrap(), message.encode_to_vec().as_slice()).unwrap();
    serde_json::to_string(&Json(&message)).unwrap()
}

#[test]
fn path_and_query_fill_a_request_without_a_body() {
    let units: ListUnitsRequest = read("run=99999999999&prefix=a+b%5B", "").unwrap();
    assert_eq!((units.execution_id.as_str(), units.run, units.prefix.as_str()), ("e-1", Some(u32::MAX), "a b["));
    let list: ListExecutionsRequest = read("statuses=a&attention=true&statuses=1", "").unwrap();
    assert_eq!((list.statuses, list.attention), (vec!["a".to_owned(), "1".to_owned()], true));
}

#[test]
fn null_counts_as_an_absent_field_except_in_a_payload() {
    let body = r#"{"signal": "s", "dedup_id": null, "payload": null, "start": {"input": { "n": 1.10 }}}"#;
    let signal: SignalExecutionRequest = read("", body).unwrap();
    assert_eq!((signal.dedup_id, &signal.payload[..]), (None, &b"null"[..]));
    assert_eq!(signal.start.unwrap().input, r#"{ "n": 1.10 }"#);
}

#[test]
fn errors_name_the_field() {
    let signal = |query, body| read::<SignalExecutionRequest>(query, body).unwrap_err().message;
    let list = |query| read::<ListExecutionsRequest>(query, "").unwrap_err().message;
    let evaluate = |body| read::<orbit_wire::api::EvaluateExpressionRequest>("", body).unwrap_err().message;
    let batch = |body| read::<StartBatchRequest>("", body).unwrap_err().message;
    for (message, expected) in [
        (signal("", r#"{"execution_id": "x"}"#), "unknown field `execution_id`; expected one of `signal`, `payload`"),
        (signal("", r#"{"signal": "a", "signal": "b"}"#), "`signal` is given twice"),
        (signal("", r#"{"start": {"workflow": 1}}"#), "`start.workflow` must be a string, not the number 1"),
        (signal("", r#"{"start": []}"#), "`start` must be an object, not a list"),
        (signal("", r#"{"payload": {"a": 1, "a": 2}}"#), "`payload` is invalid: duplicate key"),
        (signal("", "[]"), "the body is not a JSON object"),
        (signal("", "{"), "the body is not valid JSON"),
        (signal("signal=a", "{}"), "unknown query parameter `signal`"),
        (list("limit=many"), "`limit` must be a non-negative whole number, not the string \"many\""),
        (list("limit=1&limit=1"), "`limit` is given twice"),
        (list("attention=yes"), "`attention` must be true or false"),
        (list("attributes=%7B%7D"), "`attributes` cannot be set this way"),
        (evaluate(r#"{"expression": null}"#), "`expression` is required"),
        (batch(r#"{"steps": ["a", null]}"#), "`steps[1]` must be a string, not null"),
        (batch(r#"{"filter": {"attributes": {"a": 1}}}"#), "`filter.attributes.a` must be a string"),
    ] {
        assert!(message.starts_with(expected), "{message}");
    }
}

#[test]
fn response_omits_only_unset_fields() {
    let request = SignalExecutionRequest { execution_id: "e".to_owned(), ..Default::default() };
    assert_eq!(write(&request), r#"{"execution_id":"e","signal":""}"#);
    let batch = StartBatchRequest { force: Some(false), output: Some("[1.10]".into()), ..Default::default() };
    assert_eq!(
        write(&batch),
        concat!(
            r#"{"action":"","dry_run":false,"force":false,"steps":[],"output":[1.10],"execution_ids":[],"#,
            r#""list_ids":false,"has_execution_ids":false,"has_steps":false,"with_children":false,"predict":false}"#
        )
    );
}

proptest::proptest! {
    #[test]
    fn a_message_survives_a_round_trip_through_json(
        action in "\\PC{0,8}",
        steps in proptest::collection::vec("\\PC{0,4}", 0..3),
        attributes in proptest::collection::btree_map("\\PC{0,4}", "\\PC{0,4}", 0..3),
        since_ms in proptest::option::of(0..=u64::MAX),
        force in proptest::option::of(proptest::bool::ANY),
        payload in proptest::option::of("\\PC{0,4}"),
    ) {
        let filter = Some(orbit_wire::api::ExecutionFilter { attributes, since_ms, ..Default::default() });
        let payload = payload.map(|text| json!({"text": text}).to_string().into());
        let batch = StartBatchRequest { filter, action, steps, force, payload, ..Default::default() };
        // The JSON has both lists, which sets their flags.
        let expected = StartBatchRequest { has_execution_ids: true, has_steps: true, ..batch.clone() };
        assert_eq!(read::<StartBatchRequest>("", &write(&batch)), Ok(expected));
    }
}
