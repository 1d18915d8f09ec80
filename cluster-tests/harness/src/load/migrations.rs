//! Migrations: in place, at the next run, two at once, and in batches.
//!
//! Violations are recorded as unexpected responses. The executions are added to the ledger for all other checkers.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use orbit_cluster_tests::ledger::Start;
use orbit_cluster_tests::migration::{self, AnnotatedRun, Requested};
use orbit_cluster_tests::{Event, History};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::sleep;
use workflow::document::Format;
use workflow::internal::compile_documents;
use workflow::internal::working::{LoadedDefinition, Migration, Recorded, replay_migrated};

use super::{RetryingClient, Shared, caller};
use crate::Request;

/// The cases that this workload counts in the notebook.
pub const CASES: [&str; 6] = [IN_PLACE, AT_NEXT_RUN, CONCURRENT, UNDER_OPEN_TASK, IN_BATCH, BATCH_WITH_NEW_LEADER];
/// The `limits.batch_rate` that makes a batch last long enough for faults to interrupt it.
pub const BATCH_RATE: u32 = 15;
pub(super) const WORKFLOW: &str = "migrant";

const IN_PLACE: &str = "migrations in place";
const AT_NEXT_RUN: &str = "migrations at the next run";
const CONCURRENT: &str = "concurrent migrations";
const UNDER_OPEN_TASK: &str = "migrations under an open task";
const IN_BATCH: &str = "migrations in a batch";
const BATCH_WITH_NEW_LEADER: &str = "migration batches across a leader change";

const FIRST_VERSION: &str = "1.0.0";
const TARGETS: &[&str] = &["2.0.0", "3.0.0"];
/// Number of ids in a batch. A batch stores its ids in pages of 50, so 51 ids make two pages. To keep the
/// test cheap, most of the ids belong to no execution.
const BATCH_IDS: usize = 51;
/// The positions in a batch of the ids that belong to real executions.
const BATCH_MEMBERS: [usize; 3] = [0, 49, 50];
const POLL_INTERVAL: Duration = Duration::from_millis(400);

const DOCUMENT: &str = "
name: migrant
version: VERSION
tasks: {do.step: {version: 1.0.0}, do.flaky: {version: 1.0.0}}
signals: {add: {type: object}}
steps:
  - {id: early, task: do.flaky, input: {version: VERSION}, retry: {max_attempts: 5, initial_delay: 200ms}}
  - {id: nap, after: [early], sleep: 300ms}
  - {id: hold, after: [nap], when: execution.run == 1, await: {signal: add}}
  - {id: late, after: [hold], task: do.step, input: {version: VERSION}}
  - {id: again, after: [late], when: input.again, continue_as_new: {input: {again: false}}}
";
/// A step that only the target versions have. An in-place migration schedules it in the migration's own commit.
const ADDED_STEP: &str = "  - {id: added, task: do.step, input: {version: VERSION}}\n";

/// Migrates executions until the test ends, and checks each when it has ended.
pub async fn run(shared: Arc<Shared>, rng: SmallRng) {
    let mut documents = vec![DOCUMENT.replace("VERSION", FIRST_VERSION)];
    documents.extend(TARGETS.iter().map(|version| [DOCUMENT, ADDED_STEP].concat().replace("VERSION", version)));
    let source = documents.join("---");
    RetryingClient::of(&shared, 0).deploy(&source).await;
    let definitions = Definitions::compile(&source);
    let client =
        |home| Migrator { shared: &shared, client: RetryingClient::of(&shared, home), definitions: &definitions };
    tokio::join!(client(1).singles(rng), client(2).batches());
}

struct Migrator<'a> {
    shared: &'a Arc<Shared>,
    client: RetryingClient,
    definitions: &'a Definitions,
}

impl Migrator<'_> {
    async fn singles(mut self, mut rng: SmallRng) {
        let shared = self.shared;
        for number in (0_usize..).take_while(|_| !shared.closing()) {
            let (id, case) = (format!("migrant-{number}"), [IN_PLACE, AT_NEXT_RUN, CONCURRENT][number % 3]);
            let versions = if case == CONCURRENT { TARGETS } else { &TARGETS[..1] };
            self.start(&id, json!({"again": case != CONCURRENT})).await;
            sleep(Duration::from_millis([0, 10, 100, 600][rng.random_range(0..4)])).await;
            let at = if case == AT_NEXT_RUN { "next_run" } else { "now" };
            join_all((number..).zip(versions).map(|(home, version)| migrate(shared, home, &id, version, at))).await;
            // Leave time for a fault between the acknowledgement and the work that depends on it.
            sleep(POLL_INTERVAL).await;
            self.finish(&id, Requested { versions, at_next_run: case == AT_NEXT_RUN, is_acknowledged: true }).await;
            shared.cover(case);
        }
    }

    async fn batches(mut self) {
        let shared = self.shared;
        for number in (0_u64..).take_while(|_| !shared.closing()) {
            let ids: Vec<_> = (0..BATCH_IDS).map(|index| format!("migrant-batch-{number}-{index:02}")).collect();
            let members = BATCH_MEMBERS.map(|index| ids[index].as_str());
            for id in members {
                self.start(id, json!({"again": false})).await;
            }
            let batch = self.run_batch(&ids).await;
            let errors = items(&batch["errors"]);
            if batch["failed"] != errors.len() || batch["done"] != BATCH_IDS.saturating_sub(errors.len()) {
                shared.surprise(format!("I33 {}: its batch did not count each id once: {batch}", members[0]));
            }
            for id in members {
                let error = errors.iter().find(|error| error["execution_id"] == id);
                match error.and_then(|error| error["code"].as_str()) {
                    None => shared.cover(IN_BATCH),
                    // A batch gives up on an execution whose shard stays unavailable.
                    Some("NO_LEADER" | "OVERLOADED" | "OUTCOME_UNKNOWN" | "STORAGE_ERROR") => {}
                    Some(_) => shared.surprise(format!("I33 {id}: its batch did not migrate it: {error:?}")),
                }
                let is_acknowledged = error.is_none();
                self.finish(id, Requested { versions: &TARGETS[..1], at_next_run: false, is_acknowledged }).await;
            }
        }
    }

    /// Runs a migration batch and returns its final state. A retried request may start a second batch, which must not
    /// migrate any execution again.
    async fn run_batch(&mut self, ids: &[String]) -> Value {
        let body = json!({"action": "migrate", "version": TARGETS[0], "execution_ids": ids});
        let started = self.call(&Request::post("start-batch", "", "/v1/executions:batch", body)).await;
        let id = started["batch_id"].as_str().unwrap_or_default();
        let mut leaders = BTreeSet::new();
        loop {
            leaders.extend(self.client.leader_of(id).await);
            let batch = self.call(&Request::get("batch", id, &format!("/v1/batches/{id}"))).await;
            if batch["status"] == "DONE" {
                if leaders.len() > 1 {
                    self.shared.cover(BATCH_WITH_NEW_LEADER);
                }
                return batch;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn call(&mut self, request: &Request) -> Value {
        let response = self.client.call(request).await;
        assert!(response.status < 300, "{request:?}: {response:?}");
        response.body
    }

    async fn start(&mut self, id: &str, input: Value) {
        let body = json!({"workflow": WORKFLOW, "version": FIRST_VERSION, "execution_id": id, "input": input});
        self.call(&Request::post("start", id, "/v1/executions", body)).await;
        self.shared.ledger().starts.insert(id.to_owned(), Start { workflow: WORKFLOW.to_owned(), input, created: 1 });
    }

    /// Lets an execution end, and checks its runs.
    async fn finish(&mut self, id: &str, requested: Requested<'_>) {
        caller::signals(self.shared, &mut self.client, id, 1).await;
        caller::follow(self.shared, &mut self.client, id).await;
        let mut runs = Vec::new();
        while let Some(history) = self.client.run(id, runs.len() as u64 + 1).await {
            runs.push(annotate(&mut self.client, history).await);
        }
        for fault in migration::check(&runs, FIRST_VERSION, requested) {
            self.shared.surprise(fault.to_string());
        }
        for run in &runs {
            if let Err(error) = self.definitions.replay(run) {
                self.shared.surprise(format!("I33 {id}: run {} does not replay: {error:?}", run.history.run));
            }
            let early = run.history.of_kind("StepSucceeded").find(|event| event.step() == "early");
            if run.annotations.iter().any(|annotation| (1..early.map_or(0, Event::seq)).contains(&annotation.seq())) {
                self.shared.cover(UNDER_OPEN_TASK);
            }
        }
    }
}

/// Reads the annotations of a run.
#[doc(hidden)]
pub async fn annotate(client: &mut RetryingClient, history: History) -> AnnotatedRun {
    let (id, run) = (&history.execution_id, history.run);
    let request = Request::get("annotations", id, &format!("/v1/executions/{id}/history?limit=1&run={run}"));
    let page = client.call(&request).await;
    assert!(page.status < 300, "{request:?}: {page:?}");
    AnnotatedRun { history, annotations: items(&page.body["annotations"]).iter().cloned().map(Event).collect() }
}

/// Definitions by hash.
#[doc(hidden)]
#[derive(Debug)]
pub struct Definitions(BTreeMap<String, Arc<LoadedDefinition>>);

impl Definitions {
    /// Compiles a YAML stream, which must be valid.
    #[must_use]
    pub fn compile(source: &str) -> Self {
        let compiled = compile_documents(source, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}"));
        Self(compiled.into_iter().map(|one| (one.compiled.hash.clone(), one.into_definition())).collect())
    }

    /// Fails unless the rules reproduce a run's history.
    pub fn replay(&self, AnnotatedRun { history, annotations }: &AnnotatedRun) -> Result<(), Box<dyn Error>> {
        let definition = |of: &Event| self.0.get(of.text("definition_hash")).ok_or("an unknown definition");
        let mut migrations = Vec::new();
        for annotation in annotations.iter().filter(|it| it.kind() == "migration") {
            let revised = items(&annotation.0["revised_steps"]).iter().filter_map(Value::as_str);
            migrations.push(Migration {
                seq: annotation.seq(),
                definition: Arc::clone(definition(annotation)?),
                revised_steps: revised.map(str::to_owned).collect(),
            });
        }
        let events = history.events.iter().map(|event| Recorded::from_json(&event.0.to_string()));
        let first = definition(history.events.first().ok_or("no events")?)?;
        replay_migrated(first, &migrations, &history.execution_id, &events.collect::<Result<Vec<_>, _>>()?)?;
        Ok(())
    }
}

/// Migrates an execution through the node `home`. A retry after a lost response gets the outcome `unchanged`.
async fn migrate(shared: &Arc<Shared>, home: usize, id: &str, version: &str, at: &str) {
    let (path, body) = (format!("/v1/executions/{id}/migrate"), json!({"version": version, "at": at}));
    let response = RetryingClient::of(shared, home).call(&Request::post("migrate", id, &path, body)).await;
    if response.status != 200 || response.body["version"] != version {
        shared.surprise(format!("I33 {id}: its migration to {version} was answered {response:?}"));
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
