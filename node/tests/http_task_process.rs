//! `orbit.http.request` in a separate node process: a kill during a request, and trusted certificates.

use std::sync::Arc;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::process::NodeProcess;
use crate::site;
use crate::site::{Reply, Site};
use crate::support::Ask;

const DOCUMENT: &str = "name: call
version: 1.0.0
input: {type: object, required: [request], properties: {request: {type: object}}}
steps: [{id: get, task: orbit.http.request, input: '${input.request}', retry: {max_attempts: 1}}]
result: ${steps.get.output}
";

fn start(node: &mut NodeProcess, settings: &str) {
    node.start("dev", settings);
    node.wait_until_ready();
}

fn begin(node: &NodeProcess, id: &str, request: Value) {
    let body = json!({"workflow": "call", "execution_id": id, "input": {"request": request}});
    node.ok(Ask::new("POST", "/v1/executions").json(&body.to_string()));
}

fn end(node: &NodeProcess, id: &str) -> Value {
    node.ok(Ask::new("GET", &format!("/v1/executions/{id}/wait?timeout_ms=60000")))
}

/// The redelivery keeps its attempt number and does not wait for a timeout (language L5).
#[tokio::test(flavor = "multi_thread")]
async fn request_of_a_killed_node_is_resent_with_the_same_key() {
    let site = Site::open(|_, number| if number == 1 { Reply::Nothing } else { site::text(200, "again") }).await;
    let mut node = NodeProcess::new();
    node.write("kingdom", "Bearer k3y-of-the-kingdom");
    let allow = site.address.to_string();
    // Set a session timeout longer than the test, so that a session expiry cannot be the reason why the task is
    // requeued.
    let settings = format!("--http-task-allow={allow} --http-task-secrets-dir=. --limits-session-timeout-ms=3600000");
    start(&mut node, &format!("{settings} --log-level=trace,orbit_raft=info,openraft=info"));
    node.deploy(DOCUMENT);
    let request = json!({"method": "POST", "url": site.url("/"), "headers": {"authorization": {"secret": "kingdom"}}});
    begin(&node, "x", request);
    site.until(|log| log.seen.len() == 1).await;
    node.kill();
    let log = node.log();
    assert!(!log.is_empty() && !log.contains("k3y-of"), "no level of the log tells a secret");

    start(&mut node, &settings);
    let state = end(&node, "x");
    assert_eq!(state["output"]["body"], "again", "{state}");
    let seen = site.seen();
    assert_eq!(seen[0].headers["idempotency-key"], seen[1].headers["idempotency-key"]);
    assert_eq!(seen[1].headers["authorization"], "Bearer k3y-of-the-kingdom");
    let history = node.ok(Ask::new("GET", "/v1/executions/x/history"));
    let events = history["events"].as_array().unwrap();
    let of = |kind: &str| events.iter().filter(|event| event["type"] == kind).collect::<Vec<_>>();
    let scheduled: Vec<_> =
        of("StepScheduled").iter().map(|e| (e["attempt"].clone(), e["redelivery"].clone())).collect();
    assert_eq!(scheduled, [(json!(1), json!(false)), (json!(1), json!(true))]);
    assert_eq!(of("StepAttemptUncertain").len(), 1);
    let sessions: Vec<_> = of("StepDispatched").iter().map(|event| event["worker_session"].clone()).collect();
    assert_eq!(sessions[0], sessions[1], "the incarnation of the node, in either process");
}

#[tokio::test(flavor = "multi_thread")]
async fn https_accepts_only_certificates_that_the_system_trusts() {
    let mut node = NodeProcess::new();
    let certified = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    let cert = certified.cert.der().clone();
    node.write("roots.pem", certified.cert.pem());
    let key = rustls::pki_types::PrivateKeyDer::try_from(certified.signing_key.serialize_der()).unwrap();
    #[expect(deprecated, reason = "it is the provider that the node links")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = config.with_no_client_auth().with_single_cert(vec![cert], key).unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            // Ignore a failed handshake, which is expected from a client that does not trust the certificate.
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut head = [0; 4_096];
            let _ = stream.read(&mut head).await;
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nsecure").await;
            let _ = stream.shutdown().await;
        }
    });
    let get = |host: &str| json!({"method": "GET", "url": format!("https://{host}:{port}/")});
    let settings = "--http-task-allow=127.0.0.1,localhost SSL_CERT_FILE=roots.pem";

    start(&mut node, settings);
    node.deploy(DOCUMENT);
    begin(&node, "trusted", get("localhost"));
    assert_eq!(end(&node, "trusted")["output"]["body"], "secure");
    begin(&node, "other-name", get("127.0.0.1"));
    assert_eq!(end(&node, "other-name")["error"]["code"], "HTTP_UNREACHABLE", "the certificate is not for the address");
    node.kill();

    node.write("roots.pem", "");
    start(&mut node, settings);
    begin(&node, "untrusted", get("localhost"));
    let state = end(&node, "untrusted");
    assert_eq!(state["error"]["code"], "HTTP_UNREACHABLE", "{state}");
}
