//! A failed HTTP request is compensated if it may have taken effect.

use serde_json::json;

use crate::http_task::Orbit;
use crate::site::{Site, redirect, text};

const CHARGE: &str = "name: charge
version: 1.0.0
input: {type: object, required: [method, url], properties: {method: {type: string}, url: {type: string}}}
steps:
  - id: charge
    task: orbit.http.request
    input: {method: '${input.method}', url: '${input.url}/charge'}
    retry: {max_attempts: 2, initial_delay: 1ms}
    compensate: {task: orbit.http.request, input: {method: POST, url: '${input.url}/refund'}}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_with_an_unknown_outcome_is_refunded() {
    let orbit = Orbit::start(&[], &[("http_task.allow", "127.0.0.0/8")]).await;
    orbit.deploy(CHARGE).await;
    for (method, statuses, refunds) in [
        ("POST", [504, 504], 1),
        ("PUT", [502, 502], 1),
        ("DELETE", [500, 500], 1),
        ("POST", [524, 524], 1),
        ("POST", [504, 409], 1),
        ("POST", [303, 404], 1),
        ("POST", [307, 404], 0),
        ("POST", [503, 429], 0),
        ("GET", [504, 504], 0),
    ] {
        let site = Site::open(move |_, number| match statuses.get(number - 1) {
            Some(status @ 300..400) => redirect(*status, "/receipt"),
            status => text(status.copied().unwrap_or(200), ""),
        })
        .await;
        let id = orbit.begin("charge", json!({"method": method, "url": site.url("")})).await;
        assert_eq!(orbit.end(&id).await["status"], "FAILED");
        let after_charges: Vec<_> = site.seen().into_iter().skip(2).map(|request| request.target).collect();
        assert_eq!(after_charges, vec!["/refund"; refunds], "{method} {statuses:?}");
    }
    orbit.stop().await;
}
