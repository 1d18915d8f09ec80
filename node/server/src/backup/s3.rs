//! The client of an S3-compatible store. It sends its requests through Orbit's resolver and TLS configuration.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http_body_util::BodyExt;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions, ObjectStore, RetryConfig};
use url::Url;

use crate::config::{BackupFiles, Bucket};
use crate::net;
use crate::reload::Watched;
use crate::tls::ClientFiles;
use crate::util::{causes, read_text};

const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
const REQUEST_TIME_MAX: Duration = Duration::from_secs(90);
/// The S3 client retries only briefly, because the engine itself retries failed uploads and reports their errors in the
/// meantime.
const RETRIES: usize = 3;
const RETRY_TIME_MAX: Duration = Duration::from_secs(10);
/// Time for which a restore or a verification retries one request.
const LONG_RETRY_TIME_MAX: Duration = Duration::from_secs(300);

/// The clients of one store. There are several, because `object_store` fixes its options per client.
pub(super) struct Clients {
    pub(super) usual: Arc<dyn ObjectStore>,
    /// The client for requests that the store has refused. It sends checksums, which Object Lock requires but some
    /// stores reject, and deletes objects one by one.
    pub(super) fallback: Arc<dyn ObjectStore>,
    pub(super) long_retries: Arc<dyn ObjectStore>,
    /// True once the store has asked for a checksum.
    pub(super) needs_checksum: AtomicBool,
}

impl Clients {
    /// Uses one client for everything.
    pub(super) fn of(usual: Arc<dyn ObjectStore>) -> Self {
        Self { fallback: Arc::clone(&usual), long_retries: Arc::clone(&usual), usual, needs_checksum: false.into() }
    }
}

/// Builds the S3 clients, and rebuilds them whenever the credentials file or the CA file changes.
pub(super) fn watch(bucket: &Bucket, files: &BackupFiles) -> Result<Watched<Clients>, String> {
    let (bucket, file) = (bucket.clone(), files.credentials.clone());
    let tls = ClientFiles { ca: files.ca.clone(), identity: None };
    let paths = tls.paths().into_iter().chain([file.clone()]).collect();
    Watched::start("backup credentials", paths, move || {
        let mut builder = AmazonS3Builder::from_env().with_bucket_name(&bucket.name);
        if let Some(path) = &file {
            let Credentials { id, secret, token } =
                Credentials::parse(&read_text(path)?).map_err(|cause| format!("{}: {cause}", path.display()))?;
            // Set the key through a credential provider, so that it is not combined with a session token from the
            // environment.
            let credential = object_store::aws::AwsCredential { key_id: id, secret_key: secret, token };
            builder = builder.with_credentials(Arc::new(object_store::StaticCredentialProvider::new(credential)));
        }
        build(builder, &bucket, &tls)
    })
}

fn build(mut builder: AmazonS3Builder, bucket: &Bucket, tls: &ClientFiles) -> Result<Clients, String> {
    if let Some(region) = &bucket.region {
        builder = builder.with_region(region);
    }
    let endpoints = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint];
    let endpoint = bucket.endpoint.as_ref().map(Url::to_string);
    let endpoint = endpoint.or_else(|| endpoints.iter().find_map(|key| builder.get_config_value(key)));
    if let Some(endpoint) = &endpoint {
        // In the virtual-hosted style, a final slash would become the start of every object's key.
        builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint.trim_end_matches('/'));
    }
    let endpoint = endpoint.as_deref().unwrap_or("https://s3.amazonaws.com");
    let endpoint = Url::parse(endpoint).map_err(|error| format!("the S3 endpoint {endpoint:?} is invalid: {error}"))?;
    let retry = RetryConfig { max_retries: RETRIES, retry_timeout: RETRY_TIME_MAX, ..RetryConfig::default() };
    let builder = builder.with_allow_http(endpoint.scheme() == "http").with_retry(retry);
    let connector = Connector { endpoint, tls: tls.load()?, retries_first_contact: true };
    let finish = |builder: AmazonS3Builder, connector: Connector| {
        builder.with_http_connector(connector).build().map(Arc::new).map_err(|error| error.to_string())
    };
    let usual = finish(builder.clone(), connector.clone())?;
    let builder = builder.with_credentials(Arc::clone(usual.credentials()));
    let fallback = builder.clone().with_checksum_algorithm(Checksum::SHA256).with_disable_bulk_delete(true);
    let retry = RetryConfig { max_retries: 10_000, retry_timeout: LONG_RETRY_TIME_MAX, ..RetryConfig::default() };
    Ok(Clients {
        fallback: finish(fallback, connector.clone())?,
        long_retries: finish(builder.with_retry(retry), Connector { retries_first_contact: false, ..connector })?,
        ..Clients::of(usual)
    })
}

#[derive(Debug, PartialEq, Eq)]
struct Credentials {
    id: String,
    secret: String,
    token: Option<String>,
}

impl Credentials {
    /// Parses an AWS credentials file with one profile. The same keys in environment-variable syntax are accepted too.
    /// Error messages never quote the file.
    fn parse(text: &str) -> Result<Self, String> {
        let pairs: Vec<_> = text.lines().filter_map(|line| line.split_once('=')).collect();
        let value = |name: &str| {
            let is_named = |key: &str| key.trim().trim_start_matches("export ").eq_ignore_ascii_case(name);
            let mut values =
                pairs.iter().filter(|(key, _)| is_named(key)).map(|pair| pair.1.trim().trim_matches(['"', '\'']));
            match (values.next(), values.next()) {
                (_, Some(_)) => Err(format!("{name} is set twice; the file must have one profile")),
                (Some(value), _) if !value.bytes().all(|byte| byte.is_ascii_graphic()) => {
                    Err(format!("{name} has a space or a character that is not ASCII"))
                }
                (value, None) => Ok(value.filter(|value| !value.is_empty()).map(str::to_owned)),
            }
        };
        let required = |name| value(name)?.ok_or_else(|| format!("expected a line `{name} = VALUE`"));
        let (id, secret) = (required("aws_access_key_id")?, required("aws_secret_access_key")?);
        Ok(Self { id, secret, token: value("aws_session_token")? })
    }
}

#[derive(Clone, Debug)]
struct Connector {
    endpoint: Url,
    tls: rustls::ClientConfig,
    /// If false, a failure to connect is final until the store has answered once. A wrong endpoint or CA then shows at
    /// once.
    retries_first_contact: bool,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp).is_some_and(|value| value == "true");
        let client =
            net::http_client(&self.endpoint).tls_backend_preconfigured(self.tls.clone()).https_only(!allows_http);
        let client = client.redirect(reqwest::redirect::Policy::none());
        let client = client.connect_timeout(CONNECT_TIME_MAX).timeout(REQUEST_TIME_MAX).build();
        let failed = |error: reqwest::Error| object_store::Error::Generic { store: "S3", source: error.into() };
        let retries_connections = self.retries_first_contact.into();
        Ok(HttpClient::new(Service { client: client.map_err(failed)?, retries_connections }))
    }
}

#[derive(Debug)]
struct Service {
    client: reqwest::Client,
    retries_connections: AtomicBool,
}

#[async_trait::async_trait]
impl HttpService for Service {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let request = reqwest::Request::try_from(request.map(reqwest::Body::wrap)).map_err(http_error)?;
        let response = self.client.execute(request).await.map_err(|error| {
            if error.is_connect() && !self.retries_connections.load(Ordering::Relaxed) {
                return HttpError::new_boxed(HttpErrorKind::Unknown, causes(&error.without_url()).into());
            }
            http_error(error)
        })?;
        self.retries_connections.store(true, Ordering::Relaxed);
        Ok(http::Response::from(response).map(|body| HttpResponseBody::new(body.map_err(http_error))))
    }
}

/// Converts a `reqwest` error. `object_store` uses the error kind to decide whether to retry.
fn http_error(error: reqwest::Error) -> HttpError {
    let kind = match &error {
        error if error.is_connect() => HttpErrorKind::Connect,
        error if error.is_timeout() => HttpErrorKind::Timeout,
        error if error.is_builder() => HttpErrorKind::Unknown,
        _ => HttpErrorKind::Interrupted,
    };
    HttpError::new_boxed(kind, causes(&error.without_url()).into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn credentials_parse_the_same_in_every_supported_syntax(
            id in "[A-Z0-9]{1,20}", secret in "[a-zA-Z0-9/+=]{1,40}", start in "(export )?", equals in " ?= ?",
            quote in "\"?", end in "\r?\n", is_upper: bool,
        ) {
            let line = |name: &str, value| {
                let name = if is_upper { name.to_uppercase() } else { name.to_owned() };
                format!("{start}{name}{equals}{quote}{value}{quote}{end}")
            };
            let (first, second) = (line("aws_access_key_id", &id), line("aws_secret_access_key", &secret));
            let text = format!("[default]{end}# aws_session_token = old{end}{first}{second}");
            prop_assert!(Credentials::parse(&text.repeat(2)).is_err_and(|error| error.contains("one profile")));
            prop_assert!(Credentials::parse(&first).is_err_and(|error| error.contains("aws_secret_access_key")));
            prop_assert_eq!(Credentials::parse(&text), Ok(Credentials { id, secret, token: None }));
        }
    }
}
