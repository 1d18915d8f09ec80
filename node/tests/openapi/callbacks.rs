//! Calls of the operations for keyed signals and deferred tasks.

use serde_json::json;

use super::{Fixture, text};

pub(super) async fn call_all(fixture: &mut Fixture) {
    let document = json!({"name": "c", "version": "1.0.0", "tasks": {"c": {"version": "1.0.0"}}, "signals": {"s": {}},
        "steps": [{"id": "a", "await": {"signal": "s", "key": "${input.key}"}},
            {"id": "b", "task": "c", "after": []}]});
    fixture.post("/v1/workflows?form=list", document).await;
    fixture.post("/v1/executions", json!({"workflow": "c", "execution_id": "c", "input": {"key": "k"}})).await;
    fixture.get("/v1/executions/{id}/explanation", "/v1/executions/c/explanation").await;
    fixture.ask("POST", "/v1/signals/{workflow}/{signal}", "/v1/signals/c/s?key=k&dedup_id=d", Some(json!(1))).await;
    fixture.get("/v1/signals/{workflow}", "/v1/signals/c?key=k").await;
    fixture.ask("DELETE", "/v1/signals/{workflow}", "/v1/signals/c?key=k", None).await;

    let contracts = json!([{"task_name": "c", "contract_version": "1.0.0"}]);
    let register = json!({"worker_id": "c", "runtime": "rust", "contracts": contracts});
    let session = fixture.post("/v1/workers/register", register).await["worker_session_id"].take();
    let polled = fixture.post("/v1/workers/poll", json!({"worker_session_id": session, "max_tasks": 1})).await;
    let task = json!({"token": polled["tasks"][0]["token"]});
    fixture.post("/v1/tasks/update-function", task.clone()).await;
    let token = text(&fixture.post("/v1/tasks/completion-token", task.clone()).await["completion_token"]);
    fixture.post("/v1/tasks/defer", task).await;
    for path in ["/v1/callbacks/{token}/complete", "/v1/callbacks/{token}/fail"] {
        fixture.ask("POST", path, &path.replace("{token}", &token), Some(json!({"error_code": "NO"}))).await;
    }
}
