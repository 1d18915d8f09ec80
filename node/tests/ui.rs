//! The files and headers of the web UI. The browser tests are in `ui/tests`.

use serde_json::json;

use crate::process::{NodeProcess, run};
use crate::support::Ask;

#[test]
fn files_need_no_credential_but_keep_the_host_and_origin_checks() {
    let node = NodeProcess::dev(
        "ORBIT_AUTH_ADMIN_TOKEN=token-for-tests-admin --ui-trace-url=https://t.example/{trace_id} \
         --ui-connect-origins=https://id.example/token",
    );
    let get = |path| Ask::new("GET", path);
    let page = get("/ui/").send(node.http);
    assert_eq!((page.status, page.headers["cache-control"].as_str()), (200, "no-cache"));
    let policy = &page.headers["content-security-policy"];
    assert!(policy.ends_with("frame-ancestors 'none'; connect-src 'self' https://id.example"), "{policy}");
    assert_eq!(get("/ui").send(node.http).headers["location"], "ui/");
    assert_eq!(get("/").header("upgrade-insecure-requests", "1").send(node.http).headers["location"], "ui/");
    assert_eq!(get("/").send(node.http).status, get("/unknown").send(node.http).status);
    let (version, trace_url) = (env!("CARGO_PKG_VERSION"), "https://t.example/{trace_id}");
    let settings = json!({"version": version, "authentication": true, "trace_url": trace_url});
    assert_eq!(get("/ui/config.json").send(node.http).json(), settings);
    assert_eq!(get("/ui/../v1/caller").send(node.http).status, 404);
    assert_eq!(get("/v1/caller").send(node.http).status, 401);
    for (name, value) in [("host", "other.example"), ("origin", "http://other.example")] {
        assert_eq!(get("/ui/").header(name, value).send(node.http).status, 403, "{name}");
    }
}

#[test]
fn a_setting_turns_the_ui_off() {
    let node = NodeProcess::dev("--ui-enabled=false");
    for path in ["/ui/", "/ui/config.json"] {
        assert_eq!(Ask::new("GET", path).send(node.http).status, 404, "{path}");
    }
}

#[test]
fn single_sign_on_needs_an_issuer() {
    let error = run(&mut NodeProcess::new().command("dev", "--ui-oidc-client-id=orbit")).unwrap_err();
    assert!(error.contains("ui.oidc_client_id needs auth.oidc_issuer"), "{error}");
}
