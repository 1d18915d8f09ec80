//! Calls of the operations for webhooks.

use serde_json::json;

use super::Fixture;
use crate::support::Ask;

pub(super) async fn call_all(fixture: &mut Fixture) {
    let (path, target) = ("/v1/webhooks/{name}", "/v1/webhooks/a");
    let settings = json!({"workflow": "l", "scheme": "hmac", "hmac": {"prefix": "sha256="}});
    fixture.post("/v1/webhooks", json!({"name": "a", "settings": settings})).await;
    fixture.ask("PUT", path, target, Some(json!({"settings": settings}))).await;
    fixture.ask("POST", &format!("{path}/rotate"), &format!("{target}/rotate"), Some(json!({}))).await;
    fixture.node.ask(Ask::new("POST", "/hooks/a")).await;
    fixture.get("/v1/webhooks", "/v1/webhooks?workflow=l").await;
    fixture.get(path, target).await;
    fixture.get(&format!("{path}/deliveries"), &format!("{target}/deliveries?limit=1")).await;
    fixture.ask("DELETE", path, target, None).await;
}
