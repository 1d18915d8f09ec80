//! Serves the files of the web UI. They need no credential, because the UI gets all data from the API.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{any, get, post};
use bytes::Bytes;
use serde_json::json;
use tower::ServiceExt;
use workflow::internal::CollectTree;

use super::compression::Encoding;
use super::response::{self, error_response};
use crate::access::anonymous::Budget;
use crate::access::host_check::{self, Names};
use crate::auth::TokenRelay;
use crate::config::NodeConfig;
use crate::error::{Code, Error, Result};
use crate::reload::Watched;
use crate::util::gzip;

/// The Content Security Policy. Further origins for `connect-src` are appended.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; connect-src 'self'";

/// Maximum size of a token request.
const GRANT_BYTES_MAX: usize = 32 << 10;

/// The budget for reading token requests.
static BUDGET: Budget = Budget::new();

struct Site {
    names: Names,
    policy: HeaderValue,
    files: BTreeMap<&'static str, File>,
}

struct File {
    plain: Bytes,
    /// The compressed file. It is cached at first use, so that anonymous requests cannot keep the node compressing.
    gzipped: OnceLock<Option<Bytes>>,
}

/// Adds the UI to the router of the API, unless it is turned off.
pub(crate) fn mount(api: Router, config: &NodeConfig, relay: Option<Watched<TokenRelay>>) -> Router {
    if !config.ui.enabled {
        return api;
    }
    let policy = [vec![POLICY.to_owned()], config.ui_origins()].concat().join(" ");
    let bundle = orbit_ui::FILES.iter().map(|(name, contents)| (*name, Bytes::from_static(contents)));
    let files = bundle.chain([("config.json", settings(config).into())]);
    let site = Arc::new(Site {
        names: Names::new(config.http_names.clone()),
        policy: policy.try_into().unwrap_or(HeaderValue::from_static(POLICY)),
        files: files.map(|(name, plain)| (name, File { plain, gzipped: OnceLock::new() })).collect_tree(),
    });
    let mut router = api.clone().route("/", any(move |request| root(api, request)));
    if let Some(relay) = relay {
        let site = Arc::clone(&site);
        let exchange = move |request: Request| async move {
            site.exchange(&relay.get(), request).await.unwrap_or_else(|error| error_response(&error))
        };
        router = router.route("/ui/token", post(exchange));
    }
    let serve = get(async move |request: Request| site.serve(&request).unwrap_or_else(|error| error_response(&error)));
    router.route("/ui", serve.clone()).route("/ui/", serve.clone()).route("/ui/{*file}", serve)
}

/// Sends a browser that opens the node's address to the UI. Programs get the API's response for an unknown route.
async fn root(api: Router, request: Request) -> Response {
    // Browsers send this header when they navigate.
    if request.method() == Method::GET && request.headers().contains_key(header::UPGRADE_INSECURE_REQUESTS) {
        return Redirect::temporary("ui/").into_response();
    }
    api.oneshot(request).await.into_response()
}

/// The settings that the UI needs before sign-in.
fn settings(config: &NodeConfig) -> String {
    let NodeConfig { ui, security, .. } = config;
    let oidc = ui.oidc_client_id.as_ref().zip(security.ui_issuer()).map(|(client_id, issuer)| {
        json!({
            "issuer": issuer.name,
            "audience": issuer.audience,
            "client_id": client_id,
            "scopes": ui.oidc_scopes.as_deref().unwrap_or("openid"),
            "parameters": ui.oidc_parameters,
            "discovery_url": ui.oidc_discovery_url.as_ref().and(config.ui_discovery_url()),
            "relays_tokens": ui.oidc_client_secret_file.is_some(),
        })
    });
    let fields = [
        ("version", json!(env!("CARGO_PKG_VERSION"))),
        ("authentication", json!(security.has_credentials())),
        ("oidc", json!(oidc)),
        ("trace_url", json!(ui.trace_url)),
        ("logs_url", json!(ui.logs_url)),
    ];
    fields.into_iter().filter(|(_, value)| !value.is_null()).collect::<serde_json::Value>().to_string()
}

impl Site {
    async fn exchange(&self, relay: &TokenRelay, request: Request) -> Result<Response> {
        let (head, body) = request.into_parts();
        host_check::check(Some(&self.names), &head.uri, &head.headers)?;
        let (form, _permit) = BUDGET.read(&head.headers, body, GRANT_BYTES_MAX).await?;
        let answer = relay.exchange(&form).await?;
        let mut response = response::raw(answer.status(), "application/json", answer.into_body());
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        Ok(response)
    }

    fn serve(&self, request: &Request) -> Result<Response> {
        host_check::check(Some(&self.names), request.uri(), request.headers())?;
        let name = match request.uri().path().strip_prefix("/ui/") {
            // A relative redirect keeps the path prefix of a proxy.
            None => return Ok(Redirect::temporary("ui/").into_response()),
            Some("") => "index.html",
            Some(name) => name,
        };
        let file = self.files.get(name).ok_or_else(|| Error::new(Code::NotFound, "the web UI has no such file"))?;
        let gzipped = match Encoding::accepted(request.headers()) {
            Encoding::Gzip => file.gzipped.get_or_init(|| gzip(&file.plain).ok().map(Bytes::from)).as_ref(),
            Encoding::Identity => None,
        };
        let mut response = response::raw(StatusCode::OK, media_type(name), gzipped.unwrap_or(&file.plain).clone());
        // Assets can be cached indefinitely, because their names contain a hash of their contents.
        let caching = if name.starts_with("assets/") { "max-age=31536000, immutable" } else { "no-cache" };
        let fixed = [
            (header::CACHE_CONTROL, caching),
            (header::REFERRER_POLICY, "same-origin"),
            (header::VARY, "accept-encoding"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        let fixed = fixed.into_iter().chain(gzipped.map(|_| (header::CONTENT_ENCODING, "gzip")));
        response.headers_mut().extend(fixed.map(|(name, value)| (name, HeaderValue::from_static(value))));
        response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, self.policy.clone());
        Ok(response)
    }
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("json") => "application/json",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    }
}
