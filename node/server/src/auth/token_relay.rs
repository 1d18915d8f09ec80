//! Relays the web UI's token requests to an issuer that requires a client secret, as Google does.
//!
//! Callers are anonymous. So only grants that prove a user's sign-in are relayed, and only to the configured issuer.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OnceCell, Semaphore};
use url::Url;
use workflow::internal::CollectTree;

use super::key_source::secure_url;
use crate::config::NodeConfig;
use crate::error::{Code, Error, Result};
use crate::net;
use crate::reload::{Reloader, Watched};
use crate::tls::ClientFiles;
use crate::util::{LogThrottle, causes, read_body, read_text};

const REQUEST_TIME_MAX: Duration = Duration::from_secs(7);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Maximum concurrent requests to the issuer.
const REQUESTS_MAX: usize = 16;

struct TokenEndpoint {
    url: Url,
    /// False if the issuer lists its methods, and `client_secret_post` is not among them.
    takes_post: bool,
}

pub(crate) struct TokenRelay {
    http: reqwest::Client,
    discovery_url: Url,
    endpoint: OnceCell<TokenEndpoint>,
    client_id: String,
    secret: String,
    requests: Semaphore,
    log: LogThrottle,
}

impl TokenRelay {
    /// Builds the relay, if the UI has a client secret.
    pub(crate) fn watch(config: &NodeConfig, reloader: &mut Reloader) -> Result<Option<Watched<Self>>, String> {
        let Some((file, url)) = config.ui.oidc_client_secret_file.clone().zip(config.ui_discovery_url()) else {
            return Ok(None);
        };
        let (url, client_id) = (secure_url("ui.oidc_discovery_url", &url)?, config.ui.oidc_client_id.clone());
        let tls = ClientFiles { ca: config.security.ui_issuer().and_then(|issuer| issuer.ca), identity: None };
        let files = [tls.paths(), vec![Some(file.clone())]].concat();
        let load = move || {
            let secret = Some(read_text(&file)?.trim().to_owned()).filter(|secret| !secret.is_empty());
            let http =
                net::http_client(&url).tls_backend_preconfigured(tls.load()?).https_only(!net::is_loopback(&url));
            let http = http.redirect(reqwest::redirect::Policy::none()).timeout(REQUEST_TIME_MAX);
            Ok(Self {
                http: http.build().map_err(|error| causes(&error))?,
                discovery_url: url.clone(),
                endpoint: OnceCell::new(),
                client_id: client_id.clone().unwrap_or_default(),
                secret: secret.ok_or_else(|| format!("{} is empty", file.display()))?,
                requests: Semaphore::new(REQUESTS_MAX),
                log: LogThrottle::default(),
            })
        };
        reloader.watch("client secret of the UI", files, load).map(Some)
    }

    /// Sends the grant in a form to the token endpoint, and returns the issuer's response.
    pub(crate) async fn exchange(&self, form: &[u8]) -> Result<http::Response<Bytes>> {
        let given: BTreeMap<_, _> = url::form_urlencoded::parse(form).collect_tree();
        let names: &[&str] = match given.get("grant_type").map(|grant| &**grant) {
            Some("authorization_code") => &["grant_type", "code", "code_verifier", "redirect_uri"],
            Some("refresh_token") => &["grant_type", "refresh_token"],
            _ => return Err(Error::invalid("`grant_type` must be authorization_code or refresh_token")),
        };
        let mut fields = Vec::new();
        for &name in names {
            let value = given.get(name).filter(|value| !value.is_empty());
            fields.push((name, &**value.ok_or_else(|| Error::invalid(format!("`{name}` is required")))?));
        }
        let overloaded = |_| Error::new(Code::Overloaded, "too many sign-ins are in progress; retry the request");
        let _permit = self.requests.try_acquire().map_err(overloaded)?;
        self.post(&fields).await.map_err(|cause| {
            if self.log.allows(&cause) {
                tracing::warn!(cause, "cannot relay a token request to the OIDC issuer");
            }
            Error::new(Code::NoLeader, "this node cannot reach the OIDC issuer; its log has the cause")
        })
    }

    async fn post(&self, fields: &[(&str, &str)]) -> Result<http::Response<Bytes>, String> {
        let discover = || async {
            let response = send(self.http.get(self.discovery_url.clone())).await?;
            let document: serde_json::Value = serde_json::from_slice(response.body()).unwrap_or_default();
            let missing = || format!("{} returned {} without a token_endpoint", self.discovery_url, response.status());
            let url = secure_url("token_endpoint", document["token_endpoint"].as_str().ok_or_else(missing)?)?;
            let methods = document["token_endpoint_auth_methods_supported"].as_array();
            let takes_post = methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_post"));
            Ok::<_, String>(TokenEndpoint { url, takes_post })
        };
        let TokenEndpoint { url, takes_post } = self.endpoint.get_or_try_init(discover).await?;
        if *takes_post {
            let credentials = [("client_id", self.client_id.as_str()), ("client_secret", self.secret.as_str())];
            let response = send(self.http.post(url.clone()).form(&[&credentials, fields].concat())).await?;
            // An issuer may take only `client_secret_basic`: by default, or for this client.
            if !refuses_client(&response) {
                return Ok(response);
            }
        }
        // RFC 6749, section 2.3.1.
        let encoded = |text: &str| url::form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        let request = self.http.post(url.clone()).basic_auth(encoded(&self.client_id), Some(encoded(&self.secret)));
        send(request.form(fields)).await
    }
}

fn refuses_client(response: &http::Response<Bytes>) -> bool {
    let body: serde_json::Value = serde_json::from_slice(response.body()).unwrap_or_default();
    response.status() == http::StatusCode::UNAUTHORIZED || body["error"] == "invalid_client"
}

async fn send(request: reqwest::RequestBuilder) -> Result<http::Response<Bytes>, String> {
    let response = request.send().await.map_err(|error| causes(&error))?;
    read_body(response, RESPONSE_BYTES_MAX).await.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use axum::routing::{get, post};
    use serde_json::{Value, json};

    use super::*;

    /// An issuer that takes only `client_secret_basic`. Returns the relay's status, and the number of token requests.
    async fn sign_in(methods: Value) -> (u16, usize) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = Url::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        let discovery =
            json!({"token_endpoint": format!("{base}token"), "token_endpoint_auth_methods_supported": methods});
        let (count, requests) = std::sync::mpsc::channel();
        let token = async move |headers: http::HeaderMap, body: String| {
            count.send(()).unwrap();
            // `ui:a%3Ab`
            let is_client = headers.get("authorization").is_some_and(|it| it == "Basic dWk6YSUzQWI=");
            if is_client && !body.contains("secret") { http::StatusCode::OK } else { http::StatusCode::UNAUTHORIZED }
        };
        let issuer =
            axum::Router::new().route("/", get(async move || discovery.to_string())).route("/token", post(token));
        tokio::spawn(axum::serve(listener, issuer).into_future());
        let tls = ClientFiles { ca: None, identity: None }.load().unwrap();
        let relay = TokenRelay {
            http: net::http_client(&base).tls_backend_preconfigured(tls).build().unwrap(),
            discovery_url: base,
            endpoint: OnceCell::new(),
            client_id: "ui".to_owned(),
            secret: "a:b".to_owned(),
            requests: Semaphore::new(1),
            log: LogThrottle::default(),
        };
        let response = relay.exchange(b"grant_type=refresh_token&refresh_token=r").await.unwrap();
        (response.status().as_u16(), requests.try_iter().count())
    }

    #[tokio::test]
    async fn relay_uses_basic_authentication_if_the_issuer_needs_it() {
        assert_eq!(sign_in(json!(["client_secret_basic"])).await, (200, 1));
        assert_eq!(sign_in(Value::Null).await, (200, 2));
    }
}
