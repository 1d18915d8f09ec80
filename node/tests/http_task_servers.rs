//! `orbit.http.request` against servers that deduplicate, send malformed headers or compress.

use std::io::Read;

use flate2::Compression;
use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};
use serde_json::json;

use crate::http_task::Orbit;
use crate::site::{self, Reply, Site};

#[tokio::test(flavor = "multi_thread")]
async fn conflict_is_retried_only_for_a_repeated_write() {
    let orbit = Orbit::start(&[], &[("http_task.allow", "127.0.0.0/8")]).await;
    // Status 0 stands for a request that gets no response.
    for (method, statuses, status, requests) in [
        ("POST", [0, 409, 201], "COMPLETED", 3),
        ("POST", [409, 201, 201], "FAILED", 1),
        ("GET", [503, 409, 200], "FAILED", 2),
    ] {
        let site = Site::open(move |_, number| match statuses[number - 1] {
            0 => Reply::Nothing,
            status => site::text(status, ""),
        })
        .await;
        let state = orbit.call(json!({"method": method, "url": site.url("/charge"), "timeout": "3s"})).await;
        assert_eq!((state["status"].as_str(), site.seen().len()), (Some(status), requests), "{method} {statuses:?}");
    }
    orbit.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn request_headers_beyond_ascii_are_sent_as_utf8() {
    let site = Site::open(|_, _| site::text(200, "")).await;
    let secrets = tempfile::tempdir().unwrap();
    std::fs::write(secrets.path().join("key"), "clé-très-secrète").unwrap();
    let orbit = Orbit::start(&[&site], &[("http_task.secrets_dir", secrets.path().to_str().unwrap())]).await;
    let headers = json!({"x-customer": "José", "x-key": {"secret": "key"}});
    let state = orbit.call(json!({"method": "GET", "url": site.url("/"), "headers": headers})).await;
    assert_eq!(state["status"], "COMPLETED", "{state}");
    let seen = &site.seen()[0].headers;
    assert_eq!((&*seen["x-customer"], &*seen["x-key"]), ("José", "clé-très-secrète"));
    orbit.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_response_headers_do_not_cause_a_retry() {
    let head = "HTTP/1.1 200 OK\r\nx-folded: one,\r\n\t two\r\nx-spaced : three\r\nnot a header\r\ncontent-length: 2";
    let site = Site::open(move |_, _| Reply::Raw(format!("{head}\r\n\r\nok").into())).await;
    let orbit = Orbit::start(&[&site], &[]).await;
    let state = orbit.call(json!({"method": "POST", "url": site.url("/")})).await;
    let headers = json!({"x-folded": "one, two", "x-spaced": "three", "content-length": "2"});
    assert_eq!((&state["output"], site.seen().len()), (&json!({"status": 200, "headers": headers, "body": "ok"}), 1));
    orbit.stop().await;
}

fn compressed(encoding: &str, mut encoder: impl Read, length: usize) -> Reply {
    let mut body = Vec::new();
    encoder.read_to_end(&mut body).unwrap();
    body.truncate(length);
    Reply::Answer(200, vec![("content-type", "application/json".into()), ("content-encoding", encoding.into())], body)
}

#[tokio::test(flavor = "multi_thread")]
async fn body_is_decompressed_unless_the_workflow_asked_for_an_encoding() {
    let (plain, level) = (&br#"{"id": 7}"#[..], Compression::fast());
    let site = Site::open(move |seen, _| match seen.target.as_str() {
        "/gzip" => compressed("GZip", GzEncoder::new(plain, level), usize::MAX),
        "/zlib" => compressed("deflate", ZlibEncoder::new(plain, level), usize::MAX),
        "/raw" => compressed("deflate", DeflateEncoder::new(plain, level), usize::MAX),
        "/cut" => compressed("gzip", GzEncoder::new(plain, level), 14),
        _ => compressed("gzip", GzEncoder::new(std::io::repeat(b' ').take(3 << 20), level), usize::MAX),
    })
    .await;
    let orbit = Orbit::start(&[&site], &[]).await;
    let get =
        async |path, headers| orbit.call(json!({"method": "GET", "url": site.url(path), "headers": headers})).await;
    for path in ["/gzip", "/zlib", "/raw"] {
        let expected = json!({"status": 200, "headers": {"content-type": "application/json"}, "body": {"id": 7}});
        assert_eq!(get(path, json!({})).await["output"], expected, "{path}");
    }
    assert_eq!(get("/cut", json!({})).await["output"]["encoding"], "base64");
    assert_eq!(get("/gzip", json!({"accept-encoding": "gzip"})).await["output"]["encoding"], "base64");
    assert_eq!(get("/large", json!({})).await["error"]["code"], "PAYLOAD_TOO_LARGE");
    orbit.stop().await;
}
