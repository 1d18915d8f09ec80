use std::time::Duration;

use serde_json::{Value, json};

use super::*;

fn call(accept: &[u16]) -> Call {
    Call {
        method: http::Method::GET,
        url: "https://a.example/x?token=private".parse().unwrap(),
        headers: http::HeaderMap::new(),
        secrets: Vec::new(),
        body: bytes::Bytes::new(),
        timeout: Duration::from_secs(1),
        accept: accept.to_vec(),
        is_repeat: false,
    }
}

fn answer(status: u16, headers: &[(&str, &str)], body: Option<&[u8]>) -> HttpResponse {
    HttpResponse {
        status: StatusCode::from_u16(status).unwrap(),
        headers: headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        body: body.map(<[u8]>::to_vec),
        too_many_redirects: false,
        resent: false,
        became_get: false,
    }
}

fn of(answer: &HttpResponse, accept: &[u16]) -> Result<Value, Failure> {
    let outcome = outcome(answer, &call(accept), &Redactor::default(), SystemTime::UNIX_EPOCH);
    outcome.map(|payload| serde_json::from_str(payload.as_str()).unwrap())
}

fn body(media_type: &str, bytes: &[u8]) -> Value {
    let mut output = of(&answer(200, &[("content-type", media_type)], Some(bytes)), &[]).unwrap();
    output["headers"].take();
    output
}

#[test]
fn body_is_json_only_if_declared_and_valid() {
    let of = |body: Value| json!({"status": 200, "headers": null, "body": body});
    for media_type in ["application/json", "Application/JSON; charset=utf-8", "application/problem+json", "text/json"] {
        assert_eq!(body(media_type, br#"{"a": [1, null]}"#), of(json!({"a": [1, null]})), "{media_type}");
    }
    assert_eq!(body("text/plain", b"[1]"), of(json!("[1]")));
    assert_eq!(body("application/json", b""), of(json!(null)));
    assert_eq!(body("application/json", "\u{feff}[1]".as_bytes()), of(json!([1])));
    let gzip = [0x1f, 0x8b, 8, 0, 0xff];
    let output = body("application/json", &gzip);
    assert_eq!(output["body"], STANDARD.encode(gzip), "a body without content-encoding is not decompressed");
    assert_eq!(output["encoding"], "base64");
    assert!(output["json_error"].as_str().unwrap().contains("not UTF-8"));
    assert_eq!(body("image/png", &gzip).get("json_error"), None);
}

#[test]
fn an_unpaired_surrogate_is_read_as_a_replacement_character() {
    let output = body("application/json", br#"{"cut\udc00": "a\ud83d", "whole": "\ud83d\ude00"}"#);
    assert_eq!(output["body"], json!({"cut\u{fffd}": "a\u{fffd}", "whole": "😀"}));
    assert_eq!(body("text/plain", br#""\ud83d""#)["body"], r#""\ud83d""#);
}

#[test]
fn json_that_cannot_be_parsed_stays_text_and_names_the_reason() {
    let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
    assert!(body("application/json", nested(126).as_bytes())["body"].is_array());
    for (text, reason) in [
        ("[1", "EOF while parsing"),
        ("[NaN]", "line 1 column 2"),
        ("1, 2", "trailing characters"),
        (r#"["\ud83d", 1e400]"#, "number out of range"),
        (nested(127).as_str(), "nested too deeply"),
        (nested(5_000).as_str(), "recursion limit"),
    ] {
        let output = body("application/json", text.as_bytes());
        assert_eq!(output["body"], text);
        assert!(output["json_error"].as_str().unwrap().contains(reason), "{}", output["json_error"]);
    }
}

#[test]
fn numbers_keep_all_their_digits() {
    let answer = answer(200, &[("content-type", "application/json")], Some(b"[12345678901234567890123, 1.10]"));
    let output = outcome(&answer, &call(&[]), &Redactor::default(), SystemTime::UNIX_EPOCH).unwrap();
    assert!(output.as_str().contains("[12345678901234567890123, 1.10]"), "{}", output.as_str());
}

#[test]
fn error_status_fails_unless_accepted() {
    for (status, retryable) in [
        (400, false),
        (401, false),
        (403, false),
        (404, false),
        (409, false),
        (422, false),
        (408, true),
        (425, true),
        (429, true),
        (500, true),
        (501, true),
        (502, true),
        (503, true),
        (504, true),
        (599, true),
    ] {
        let Failure { error, unknown } = of(&answer(status, &[], Some(b"no")), &[]).unwrap_err();
        assert_eq!((error.code.as_str(), error.retryable, unknown), ("HTTP_ERROR", retryable, false), "{status}");
        let details: Value = serde_json::from_str(error.details.unwrap().as_str()).unwrap();
        assert_eq!(details, json!({"status": status, "headers": {}, "body": "no"}));
        assert!(error.message.starts_with(&format!("GET https://a.example/x answered {status}")), "{}", error.message);
        assert_eq!(of(&answer(status, &[], Some(b"no")), &[status]).unwrap()["status"], status);
    }
    for status in [200, 201, 204, 301, 304, 399] {
        assert!(of(&answer(status, &[], Some(b"")), &[]).is_ok(), "{status}");
    }
    let astray = HttpResponse { too_many_redirects: true, ..answer(302, &[("location", "/")], Some(b"")) };
    let Failure { error, .. } = of(&astray, &[]).unwrap_err();
    assert_eq!((error.code.as_str(), error.retryable), ("HTTP_ERROR", false));
}

#[test]
fn oversized_body_fails_the_task_on_a_success_status_and_is_omitted_on_an_error_status() {
    let Failure { error, .. } = of(&answer(200, &[], None), &[]).unwrap_err();
    assert_eq!((error.code.as_str(), error.retryable), ("PAYLOAD_TOO_LARGE", false));
    assert!(TaskError::leaves_outcome_unknown(&error.code));
    let Failure { error, .. } = of(&answer(503, &[], None), &[]).unwrap_err();
    assert_eq!((error.code.as_str(), error.retryable), ("HTTP_ERROR", true), "the status decides the error");
    let details: Value = serde_json::from_str(error.details.unwrap().as_str()).unwrap();
    assert_eq!(details, json!({"status": 503, "headers": {}, "body": null, "body_omitted": true}));
}

#[test]
fn retry_after_is_seconds_or_a_date_on_the_server_clock() {
    let wait = |status, headers: &[(&str, &str)]| {
        let details = of(&answer(status, headers, Some(b"")), &[]).unwrap_err().error.details.unwrap();
        serde_json::from_str::<Value>(details.as_str()).unwrap()["retry_after_ms"].as_u64()
    };
    let date = ("date", "Wed, 21 Oct 2015 07:28:00 GMT");
    assert_eq!(wait(429, &[("retry-after", "120")]), Some(120_000));
    assert_eq!(wait(503, &[date, ("retry-after", "Wed, 21 Oct 2015 07:28:30 GMT")]), Some(30_000));
    assert_eq!(wait(503, &[date, ("retry-after", "Wed, 21 Oct 2015 07:27:00 GMT")]), Some(0));
    assert_eq!(wait(503, &[("retry-after", "Thu, 01 Jan 1970 00:00:07 GMT")]), Some(7_000), "by the node's clock");
    assert_eq!(wait(503, &[("retry-after", "99999999999999999999999")]), None);
    assert_eq!(wait(503, &[("retry-after", "soon")]), None);
    assert_eq!(wait(503, &[("retry-after", "-5")]), None);
    assert_eq!(wait(404, &[("retry-after", "120")]), None, "a 404 is not retried");
}
