//! The routes that count and explain.

use super::*;

pub(super) async fn read_all(fixture: &mut Fixture) {
    for (path, target) in [
        ("/v1/caller", "/v1/caller"),
        ("/v1/problems", "/v1/problems"),
        ("/v1/pins", "/v1/pins"),
        ("/v1/workflows/{name}/activity", "/v1/workflows/order/activity"),
        ("/v1/executions", "/v1/executions?explain=true&oldest_first=true"),
        ("/v1/executions:count", "/v1/executions:count?group_by=workflow,error_code"),
        ("/v1/workflows/{name}/{version}/steps", "/v1/workflows/order/1.0.0/steps"),
        ("/v1/executions/{id}/explanation", "/v1/executions/s-2/explanation"),
        ("/v1/executions/{id}/units:search", "/v1/executions/s-2/units:search"),
        ("/v1/executions/{id}/unit", "/v1/executions/s-2/unit?key=s"),
        ("/v1/executions/{id}/history", "/v1/executions/s-2/history?unit=s&omit_payloads=true"),
    ] {
        assert_eq!(fixture.get(path, target).await.status, 200, "{target}");
    }
    let request = Some(json!({"start": "oldest"}));
    assert_eq!(fixture.ask("POST", "/v1/changes:read", "/v1/changes:read", request).await.status, 200);
    let expression = Some(json!({"expression": "steps.s.output"}));
    let answer = fixture.ask("POST", "/v1/executions/{id}/evaluate", "/v1/executions/s-2/evaluate", expression).await;
    assert_eq!(answer.json(), json!({"value": "now"}));
}
