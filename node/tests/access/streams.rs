//! The scope and revocation of live streams.

use std::io::BufReader;

use serde_json::Value;

use super::{entry, get, request, secured, start};
use crate::streams::line_with;

#[test]
fn a_stream_needs_its_workflow_and_ends_when_the_token_is_revoked() {
    let node = secured(&entry("client", "shop", "workflows = ['shop-*'];actions = ['read']"));
    assert_eq!([start(&node, "admin", "shop-a", "own"), start(&node, "admin", "bank", "other")], [201, 201]);
    for query in ["", "?from=99", "?run=2"] {
        assert_eq!(get(&node, "shop", &format!("/v1/executions/other/stream{query}")).code(), "FORBIDDEN");
    }
    let mut stream = BufReader::new(request("shop", "GET /v1/executions/own/stream", Value::Null).only_send(node.http));
    line_with(&mut stream, "StepScheduled");
    node.write("callers.toml", entry("admin", "someone", ""));
    assert!(line_with(&mut stream, "data: ").contains("UNAUTHENTICATED"));
}
