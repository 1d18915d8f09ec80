//! Worker registration and heartbeats.
//!
//! Registrations and heartbeats both list the tokens of all in-flight tasks, so any node can resume the session. If
//! several requests get `UNKNOWN_SESSION` at once, the worker registers again only once.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex as StdMutex, PoisonError};
use std::time::Duration;

use orbit_client::responses::{Alive, Registered, TaskVersion};
use orbit_client::{self as client, Backoff, Call, Client, Idempotency};
use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::tasks::TaskSelection;
use super::{InFlightTasks, Logger};
use crate::cli::Error;
use crate::cli::output::wording;

/// Interval between checks for new workflows.
const REFRESH: Duration = Duration::from_secs(5);
/// Timeout for unregistering.
const CLOSE: Duration = Duration::from_secs(3);

pub(super) struct Identity {
    pub(super) worker_id: String,
    pub(super) runtime: String,
    pub(super) slots: u32,
}

/// A worker's session.
pub(super) struct Session {
    client: Client,
    identity: Identity,
    in_flight: Arc<InFlightTasks>,
    log: Logger,
    /// The tasks to register. The lock is held during a registration, so that only one runs at a time.
    wanted: Mutex<Registration>,
    id: StdMutex<String>,
    interval: StdMutex<Duration>,
}

/// The selected tasks and the versions last registered.
struct Registration {
    wanted: TaskSelection,
    versions: BTreeSet<TaskVersion>,
}

#[derive(Serialize)]
struct Register<'a> {
    worker_id: &'a str,
    runtime: &'a str,
    sdk: &'a str,
    contracts: &'a BTreeSet<TaskVersion>,
    slots: u32,
    tokens: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    worker_session_id: Option<String>,
}

#[derive(Serialize)]
struct Heartbeat {
    worker_session_id: String,
    tokens: Vec<String>,
}

impl Session {
    /// Registers the worker. Waits indefinitely until a node is reachable and some workflow uses the requested tasks.
    pub(super) async fn open(
        client: Client,
        identity: Identity,
        wanted: TaskSelection,
        in_flight: Arc<InFlightTasks>,
        log: Logger,
    ) -> Result<Self, Error> {
        let (id, interval) = (StdMutex::default(), StdMutex::default());
        let registration = Mutex::new(Registration { wanted, versions: BTreeSet::new() });
        let session = Self { client, identity, in_flight, log, wanted: registration, id, interval };
        session.register_first().await?;
        Ok(session)
    }

    async fn register_first(&self) -> Result<(), Error> {
        let mut registration = self.wanted.lock().await;
        let (mut backoff, mut last_line) = (Backoff::without_deadline(), String::new());
        loop {
            let opened = match registration.wanted.refresh(&self.client).await {
                Ok(()) if registration.wanted.contracts().is_empty() => {
                    let unused = registration.wanted.unused_warning().unwrap_or_default();
                    self.log_once(&wording::waiting_for_workflow(unused), &mut last_line);
                    sleep(REFRESH).await;
                    continue;
                }
                Ok(()) => self.register(&mut registration).await,
                Err(error) if error.code() == Some("FORBIDDEN") => {
                    self.log.line("a worker's credential cannot look up task versions; pass --task NAME@VERSION");
                    Err(error)
                }
                Err(error) => Err(error),
            };
            match opened {
                Ok(()) => {
                    let Identity { worker_id, slots, .. } = &self.identity;
                    self.log.line(wording::worker_ready(worker_id, slots));
                    if let Some(unused) = registration.wanted.unused_warning() {
                        self.log.line(format_args!("warning: {unused}"));
                    }
                    return Ok(());
                }
                Err(error) if error.is_transient() => self.log_once(&wording::worker_retrying(&error), &mut last_line),
                Err(error) => return Err(error.into()),
            }
            backoff.wait(None).await;
        }
    }

    fn log_once(&self, text: &str, last_line: &mut String) {
        if last_line != text {
            self.log.line(text);
            text.clone_into(last_line);
        }
    }

    /// The current session id.
    pub(super) fn id(&self) -> String {
        self.id.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn register(&self, registration: &mut Registration) -> Result<(), client::Error> {
        let contracts = registration.wanted.contracts();
        let earlier = self.id();
        let request = Register {
            worker_id: &self.identity.worker_id,
            runtime: &self.identity.runtime,
            sdk: concat!("orbit-worker-exec/", env!("CARGO_PKG_VERSION")),
            contracts: &contracts,
            slots: self.identity.slots,
            tokens: self.in_flight.list(),
            worker_session_id: Some(earlier).filter(|id| !id.is_empty()),
        };
        let call = Call::post(["v1", "workers", "register"], Idempotency::Idempotent).json(&request);
        let registered: Registered = self.client.once(&call).await?.read()?;
        for warning in &registered.warnings {
            self.log.line(format_args!("warning: {warning}"));
        }
        *self.id.lock().unwrap_or_else(PoisonError::into_inner) = registered.worker_session_id;
        let interval = Duration::from_millis(registered.heartbeat_interval_ms.max(100));
        *self.interval.lock().unwrap_or_else(PoisonError::into_inner) = interval;
        registration.versions = contracts;
        Ok(())
    }

    /// Registers again after a node rejected the session id `unknown`. Does nothing if a concurrent call has already
    /// replaced that session.
    pub(super) async fn renew(&self, unknown: &str) -> Result<(), client::Error> {
        let mut registration = self.wanted.lock().await;
        if self.id() != unknown {
            return Ok(());
        }
        let renewed = self.register(&mut registration).await;
        if renewed.is_ok() {
            self.log.line(wording::worker_registered_again());
        }
        renewed
    }

    /// Sends heartbeats and checks for new workflows until dropped.
    pub(super) async fn send_heartbeats(self: Arc<Self>) {
        let (mut last_line, mut refreshed) = (String::new(), Instant::now());
        loop {
            let interval = *self.interval.lock().unwrap_or_else(PoisonError::into_inner);
            sleep(interval).await;
            let mut done = self.heartbeat(interval).await;
            if done.is_ok() && refreshed.elapsed() >= REFRESH {
                done = self.refresh().await.and(done);
                refreshed = Instant::now();
            }
            match done {
                Ok(None) => last_line.clear(),
                Ok(Some(warning)) => self.log_once(&format!("warning: {warning}"), &mut last_line),
                Err(error) => self.log_once(&wording::worker_retrying(&error), &mut last_line),
            }
        }
    }

    /// Sends one heartbeat. Returns the node's warning, if it has one.
    async fn heartbeat(&self, interval: Duration) -> Result<Option<String>, client::Error> {
        let id = self.id();
        let request = Heartbeat { worker_session_id: id.clone(), tokens: self.in_flight.list() };
        // Time out after one interval, because by then the next heartbeat replaces this one.
        let call = Call::post(["v1", "workers", "heartbeat"], Idempotency::Idempotent).json(&request).within(interval);
        match self.client.once(&call).await {
            Ok(response) => match response.read()? {
                Alive { accepted: true, cancel } => {
                    self.in_flight.cancel(&cancel);
                    Ok(response.warning)
                }
                Alive { accepted: false, .. } => self.renew(&id).await.map(|()| None),
            },
            Err(error) if error.code() == Some("UNKNOWN_SESSION") => self.renew(&id).await.map(|()| None),
            Err(error) => Err(error),
        }
    }

    async fn refresh(&self) -> Result<(), client::Error> {
        let mut registration = self.wanted.lock().await;
        if !registration.wanted.may_grow() {
            return Ok(());
        }
        registration.wanted.refresh(&self.client).await?;
        // Register again only if there are new versions. Unused versions are left registered, because they are harmless
        // and a session needs at least one.
        if registration.wanted.contracts().is_subset(&registration.versions) {
            return Ok(());
        }
        self.register(&mut registration).await
    }

    /// Unregisters the worker. If the request fails, the session expires on its own.
    pub(super) async fn close(&self) {
        #[derive(Serialize)]
        struct Unregister {
            worker_session_id: String,
        }
        let request = Unregister { worker_session_id: self.id() };
        let call = Call::post(["v1", "workers", "unregister"], Idempotency::Idempotent).json(&request).within(CLOSE);
        match self.client.once(&call).await {
            Ok(_) => self.log.line(wording::worker_unregistered()),
            Err(error) => self.log.line(wording::worker_not_unregistered(error)),
        }
    }
}
