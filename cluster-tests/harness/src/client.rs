//! A client whose every operation is recorded.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use orbit_cluster_tests::History;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::pages::Pages;
use crate::recorder::{Outcome, Recorder};
use crate::{Addresses, Dial, Error};

/// The default request timeout. It exceeds every long poll in the tests.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(15);
/// The connect timeout.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
/// Pause between the attempts of [`Client::settle`].
const PAUSE: Duration = Duration::from_millis(20);

/// A request to one node.
#[derive(Debug, Clone)]
pub struct Request {
    name: String,
    key: String,
    method: Method,
    path: String,
    media_type: &'static str,
    headers: Vec<(&'static str, String)>,
    body: Option<String>,
    input: Value,
}

impl Request {
    /// A GET request. For the checkers, `name` is the kind of operation, such as `read`, and `key` is its subject,
    /// usually an execution id.
    #[must_use]
    pub fn get(name: &str, key: &str, path: &str) -> Self {
        let (path, media_type) = (path.to_owned(), "application/json");
        let (name, key) = (name.to_owned(), key.to_owned());
        Self { name, key, method: Method::GET, path, media_type, headers: Vec::new(), body: None, input: Value::Null }
    }

    /// A POST request. Its JSON body is recorded as the input.
    #[must_use]
    pub fn post(name: &str, key: &str, path: &str, body: Value) -> Self {
        let text = Some(body.to_string());
        Self { method: Method::POST, body: text, input: body, ..Self::get(name, key, path) }
    }

    /// Like [`Request::post`], with the method PUT.
    #[doc(hidden)]
    #[must_use]
    pub fn put(name: &str, key: &str, path: &str, body: Value) -> Self {
        Self { method: Method::PUT, ..Self::post(name, key, path, body) }
    }

    /// Adds a header.
    #[doc(hidden)]
    #[must_use]
    pub fn header(mut self, name: &'static str, value: String) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Like [`Request::get`], with the method DELETE.
    #[doc(hidden)]
    #[must_use]
    pub fn delete(name: &str, key: &str, path: &str) -> Self {
        Self { method: Method::DELETE, ..Self::get(name, key, path) }
    }

    /// Registers workflows, given as YAML.
    #[must_use]
    pub fn deploy(documents: &str) -> Self {
        let whole = Self::post("deploy", "", "/v1/workflows", json!(documents));
        Self { media_type: "application/yaml", body: Some(documents.to_owned()), ..whole }
    }

    /// Starts an execution.
    #[must_use]
    pub fn start(workflow: &str, execution_id: &str, input: &Value) -> Self {
        let body = json!({"workflow": workflow, "execution_id": execution_id, "input": input});
        Self::post("start", execution_id, "/v1/executions", body)
    }

    /// Waits up to `time` for an execution to end, and reads its state.
    #[must_use]
    pub fn wait(execution_id: &str, time: Duration) -> Self {
        let path = format!("/v1/executions/{execution_id}/wait?timeout_ms={}", time.as_millis());
        Self::get("wait", execution_id, &path)
    }
}

/// The connection to the nodes: real or simulated.
#[derive(Debug)]
enum Transport {
    /// The real network.
    Real(reqwest::Client),
    /// A custom network, such as a simulated one: its dialer and the request timeout.
    Custom(Dial, Duration),
}

/// The result of a call.
enum CallResult {
    Answer(u16, Bytes),
    /// The request was never sent.
    NoConnection(String),
    Unknown(String),
}

/// A client. It runs one operation at a time, so calls take `&mut self`.
#[derive(Debug)]
pub struct Client {
    recorder: Arc<Recorder>,
    transport: Transport,
    /// The Jepsen-style process number under which operations are recorded. `None` during an operation. It stays `None`
    /// after an unknown outcome, because that operation may still be running.
    process: Option<u64>,
}

impl Client {
    /// Creates a client with its own process numbers. Use it only within [`World::run`](crate::World::run).
    ///
    /// # Errors
    ///
    /// The HTTP client cannot be built.
    pub fn new(recorder: &Arc<Recorder>) -> Result<Self, Error> {
        Self::patient(recorder, ANSWER_TIME_MAX)
    }

    /// Creates a client with a custom request timeout.
    ///
    /// # Errors
    ///
    /// The HTTP client cannot be built.
    pub fn patient(recorder: &Arc<Recorder>, answer_time_max: Duration) -> Result<Self, Error> {
        let http = http_builder().timeout(answer_time_max).connect_timeout(CONNECT_TIME_MAX);
        let http = http.build().map_err(|error| Error::system("an HTTP client")(std::io::Error::other(error)))?;
        Ok(Self { recorder: Arc::clone(recorder), transport: Transport::Real(http), process: None })
    }

    /// Creates a client that connects through `dial`, with a custom request timeout.
    #[must_use]
    pub fn through(dial: Dial, recorder: &Arc<Recorder>, answer_time_max: Duration) -> Self {
        Self { recorder: Arc::clone(recorder), transport: Transport::Custom(dial, answer_time_max), process: None }
    }

    /// Makes one attempt at one node.
    pub async fn call(&mut self, node: &Addresses, request: &Request) -> Outcome {
        let Request { name, key, input, .. } = request;
        let process = self.process.take().unwrap_or_else(|| self.recorder.process());
        let operation = self.recorder.call(process, name, key, &node.http, input.clone());
        let said = match &self.transport {
            Transport::Real(http) => over_real_network(http, &node.http, request).await,
            Transport::Custom(dial, answer_time_max) => through(dial, &node.http, request, *answer_time_max).await,
        };
        let outcome = match said {
            CallResult::Answer(status, bytes) => outcome(status, &bytes),
            CallResult::NoConnection(why) => Outcome::Refused(format!("no connection: {why}")),
            CallResult::Unknown(why) => Outcome::Unknown(why),
        };
        if !matches!(outcome, Outcome::Unknown(_)) {
            self.process = Some(process);
        }
        operation.end(outcome.clone());
        outcome
    }

    /// Tries the nodes in turn until one responds, and returns the status and body. The request must be idempotent.
    ///
    /// # Errors
    ///
    /// Fails if no node responds within `time_limit`.
    pub async fn settle(
        &mut self,
        nodes: &[Addresses],
        request: &Request,
        time_limit: Duration,
    ) -> Result<(u16, Value), Error> {
        let deadline = Instant::now() + time_limit;
        for node in nodes.iter().cycle() {
            let why = match self.call(node, request).await {
                Outcome::Answered { status, output } => return Ok((status, output)),
                Outcome::Refused(why) | Outcome::Unknown(why) => why,
            };
            if Instant::now() >= deadline {
                let what = format!("{} {} at {} after {time_limit:?}", request.method, request.path, node.http);
                return Err(Error::system(what)(std::io::Error::new(std::io::ErrorKind::TimedOut, why)));
            }
            sleep(PAUSE).await;
        }
        Err(Error::name("", "are no nodes"))
    }

    /// Reads the whole history of an execution's newest run. `None` if the execution does not exist.
    ///
    /// # Errors
    ///
    /// Fails if [`settle`](Self::settle) fails, or if a response is not a history page.
    pub async fn history(
        &mut self,
        nodes: &[Addresses],
        id: &str,
        time_limit: Duration,
    ) -> Result<Option<History>, Error> {
        let mut pages = Pages::of(id);
        loop {
            let request = Request::get("history", id, &pages.path());
            let (status, body) = self.settle(nodes, &request, time_limit).await?;
            match pages.add(status, &body)? {
                ControlFlow::Break(history) => return Ok(history),
                ControlFlow::Continue(more) => pages = more,
            }
        }
    }
}

async fn over_real_network(http: &reqwest::Client, node: &str, request: &Request) -> CallResult {
    let Request { method, path, media_type, body, .. } = request;
    let mut call = http.request(method.clone(), format!("http://{node}{path}"));
    call = request.headers.iter().fold(call, |call, (name, value)| call.header(*name, value));
    if let Some(body) = body {
        call = call.header("content-type", *media_type).body(body.clone());
    }
    match call.send().await {
        Ok(response) => {
            let status = response.status().as_u16();
            match response.bytes().await {
                Ok(bytes) => CallResult::Answer(status, bytes),
                Err(error) => CallResult::Unknown(format!("HTTP {status}, then: {error}")),
            }
        }
        Err(error) if error.is_connect() => CallResult::NoConnection(error.to_string()),
        Err(error) => CallResult::Unknown(error.to_string()),
    }
}

/// Makes a call on a new connection.
async fn through(dial: &Dial, node: &str, request: &Request, answer_time_max: Duration) -> CallResult {
    let Request { method, path, media_type, body, .. } = request;
    let wire = match timeout(CONNECT_TIME_MAX, dial.open(node)).await {
        Ok(Ok(wire)) => wire,
        Ok(Err(error)) => return CallResult::NoConnection(error.to_string()),
        Err(_) => return CallResult::NoConnection(format!("none within {CONNECT_TIME_MAX:?}")),
    };
    let (mut sender, connection) = match hyper::client::conn::http1::handshake(TokioIo::new(wire)).await {
        Ok(begun) => begun,
        Err(error) => return CallResult::NoConnection(error.to_string()),
    };
    // Run the connection in a `JoinSet`, so that it is closed when this function returns.
    let mut carried = JoinSet::new();
    carried.spawn(connection);
    let call = hyper::Request::builder().method(method).uri(path).header("host", node);
    let call = request.headers.iter().fold(call, |call, (name, value)| call.header(*name, value));
    let call = match body {
        Some(body) => call.header("content-type", *media_type).body(Full::new(Bytes::from(body.clone()))),
        None => call.body(Full::default()),
    };
    let call = match call {
        Ok(call) => call,
        Err(error) => return CallResult::NoConnection(error.to_string()),
    };
    let answered = timeout(answer_time_max, async {
        let response = sender.send_request(call).await?;
        let status = response.status().as_u16();
        Ok::<_, hyper::Error>((status, response.into_body().collect().await?.to_bytes()))
    });
    match answered.await {
        Ok(Ok((status, bytes))) => CallResult::Answer(status, bytes),
        Ok(Err(error)) => CallResult::Unknown(error.to_string()),
        Err(_) => CallResult::Unknown(format!("no answer within {answer_time_max:?}")),
    }
}

/// Classifies a response.
fn outcome(status: u16, bytes: &[u8]) -> Outcome {
    let output: Value = match serde_json::from_slice(bytes) {
        _ if bytes.is_empty() => Value::Null,
        Ok(output) => output,
        Err(error) => return Outcome::Unknown(format!("HTTP {status}, and the body is no JSON: {error}")),
    };
    match (status, output["error"]["code"].as_str()) {
        (_, Some(code @ ("NO_LEADER" | "OVERLOADED"))) => Outcome::Refused(code.to_owned()),
        (500.., code) => Outcome::Unknown(code.map_or_else(|| format!("HTTP {status}"), ToOwned::to_owned)),
        _ => Outcome::Answered { status, output },
    }
}

/// An HTTP client for plain connections to nodes. It uses no proxy.
pub fn http_builder() -> reqwest::ClientBuilder {
    // reqwest needs a provider even without TLS. This fails only if the process already has one.
    #[expect(deprecated, reason = "it is the provider that the node links")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    #[allow(clippy::disallowed_methods, reason = "this is the replacement")]
    reqwest::Client::builder().tls_certs_only([]).no_proxy()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn definite_refusals_are_distinguished_from_unknown_outcomes() {
        let of = |status, code: &str| outcome(status, json!({"error": {"code": code}}).to_string().as_bytes());
        assert_eq!(of(503, "NO_LEADER"), Outcome::Refused("NO_LEADER".into()));
        assert_eq!(of(429, "OVERLOADED"), Outcome::Refused("OVERLOADED".into()));
        assert_eq!(of(503, "OUTCOME_UNKNOWN"), Outcome::Unknown("OUTCOME_UNKNOWN".into()));
        assert_eq!(of(500, "STORAGE_ERROR"), Outcome::Unknown("STORAGE_ERROR".into()));
        assert!(matches!(of(409, "EXECUTION_EXISTS"), Outcome::Answered { status: 409, .. }));
        assert_eq!(outcome(204, b""), Outcome::Answered { status: 204, output: Value::Null });
        assert!(matches!(outcome(200, b"{"), Outcome::Unknown(_)));
    }
}
