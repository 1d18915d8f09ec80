//! Requests from the pages of other origins.

use serde_json::Value;

use super::{SETTINGS, request, unstarted};

const APP: &str = "https://app.example";

#[test]
fn an_allowed_origin_skips_only_the_origin_check() {
    let mut node = unstarted("");
    node.start("dev", &format!("{SETTINGS} --cors-allowed-origins=http://localhost:3000,{APP}/"));
    node.wait_until_ready();
    let get = |caller, origin: &str| request(caller, "GET /v1/workflows", Value::Null).header("origin", origin);
    let preflight = |origin| {
        let ask = request("", "OPTIONS /v1/executions/x", Value::Null).header("origin", origin);
        ask.header("access-control-request-method", "DELETE").header("access-control-request-headers", "authorization")
    };
    let cases = [
        (get("admin", APP), 200, Some(APP)),
        (get("", APP), 401, Some(APP)),
        (get("admin", APP).header("host", "other.example"), 403, Some(APP)),
        (get("admin", &format!("http://{}", node.http)), 200, None),
        (get("admin", APP).header("origin", "null"), 403, None),
        (get("admin", "http://app.example"), 403, None),
        (get("admin", "https://app.example.other.example"), 403, None),
        (preflight(APP), 204, Some(APP)),
        (preflight("null"), 403, None),
    ];
    for (index, (ask, status, origin)) in cases.into_iter().enumerate() {
        let response = ask.send(node.http);
        let allowed = response.headers.get("access-control-allow-origin").map(String::as_str);
        assert_eq!((response.status, allowed, &*response.headers["vary"]), (status, origin, "origin"), "{index}");
    }
    let headers = preflight(APP).send(node.http).headers;
    assert!(headers["access-control-allow-methods"].contains("DELETE"));
    assert_eq!(headers["access-control-allow-headers"], "authorization");
}
