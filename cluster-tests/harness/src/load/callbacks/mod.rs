//! Executions that wait for outside systems.
//!
//! - `round`: three executions that wait for the same keys, and their signals;
//! - `vendor`: a worker that defers its tasks, and the system that completes them;
//! - `reader`: a stream reader that keeps changing nodes.
//!
//! Violations are recorded as unexpected responses. The executions are added to the ledger for the final checks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use orbit_cluster_tests::Fault;
use orbit_cluster_tests::ledger::Start;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::{RetryingClient, Shared};
use crate::{Job, Plan, Request};
use round::{Disturbance, Round};

mod reader;
mod round;
mod vendor;

pub use reader::read_stream;

/// The cases that this workload records in the notebook. A series of test runs must exercise each of them.
pub const CASES: [&str; 13] = [
    "callback cancel",
    "callback pause",
    "callback redrive",
    "callback signal early",
    "callback signal declined",
    "callback signal kept",
    "callback signal expired",
    "callback wait timed out",
    "callback wait continued",
    "callback task deferred",
    "callback token already used",
    "callback token too late",
    "callback stream resumed",
];

/// The tasks for ordinary workers, with their versions.
pub const TASKS: [(&str, &str); 1] = [("keyed.fail", "1.0.0")];
/// The workflow with keyed waits, and the prefix of its execution ids.
pub(super) const KEYED: &str = "keyed";
pub(super) const DEFERRED: &str = "deferred";

/// The waits follow the convention of [`orbit_cluster_tests::keyed`].
const DOCUMENTS: &str = r#"
name: keyed
version: 1.0.0
tasks: {keyed.fail: {version: 1.0.0}}
signals: {paid: {type: object}, refunded: {type: object}}
steps:
  - id: paid
    when: input.shape in ['one', 'again']
    await: {signal: paid, key: "${input.keys[0]}", timeout: "${input.timeout_ms}", on_timeout: continue}
  - id: any
    when: input.shape == 'until'
    await: {signal: [paid, refunded], key: "${input.keys[0]}", until: "count == 3",
            timeout: "${input.timeout_ms}", on_timeout: continue}
  - id: paid_each
    when: input.shape == 'fan'
    for: {each: "input.keys", as: name}
    await: {signal: paid, key: "${name}", timeout: "${input.timeout_ms}", on_timeout: continue}
  - {id: abort, when: input.fails, task: keyed.fail}
  - id: again
    after: [paid]
    when: input.shape == 'again' && !input.fails
    continue_as_new: {input: {keys: "${input.keys}", shape: one, timeout_ms: "${input.timeout_ms}", fails: false}}
---
name: deferred
version: 1.0.0
tasks: {deferred.submit: {version: 1.0.0}}
steps:
  - id: submit
    task: deferred.submit
    timeout: "${input.timeout_ms}"
    heartbeat_timeout: 3s
    retry: {max_attempts: 4, initial_delay: 50ms}
"#;

/// A timeout that no test reaches.
const NEVER_MS: u64 = 3_600_000;

/// Deploys the workflows.
pub async fn prepare(shared: &Arc<Shared>) {
    RetryingClient::of(shared, 0).deploy(DOCUMENTS).await;
}

/// Runs and checks the load until the test ends. `skew_ms` is the tolerance between the clocks of two shards.
pub async fn run(shared: Arc<Shared>, mut rng: SmallRng, skew_ms: u64) {
    let [first, second] = [0, 1].map(|lane| Box::pin(rounds(&shared, lane, SmallRng::from_rng(&mut rng), skew_ms)));
    tokio::join!(first, second, Box::pin(vendor::run(&shared, rng)));
}

/// Runs one round after another. The last round begins after all faults are healed, so its stream must not stall.
async fn rounds(shared: &Arc<Shared>, lane: usize, mut rng: SmallRng, skew_ms: u64) {
    let disturbances = Disturbance::ALL.into_iter().cycle().skip(rng.random_range(0..Disturbance::ALL.len()));
    for (number, disturbance) in disturbances.enumerate() {
        let (name, is_last) = (format!("{KEYED}-{lane}-{number}"), shared.closing());
        let ids = (0..3).map(|index| format!("{name}-{index}")).collect();
        Round::new(shared, number, &name, ids).run(disturbance, &mut rng, skew_ms).await;
        if is_last || !shared.surprises().is_empty() {
            return;
        }
    }
}

/// Lets a restored and resumed cluster deliver its keyed signals, and checks all rounds.
pub async fn finish_restored(shared: &Arc<Shared>, skew_ms: u64) {
    shared.closing.store(true, Ordering::SeqCst);
    let list = Request::get("list", "", &format!("/v1/executions?workflow={KEYED}&limit=1000"));
    let page = succeed(&mut RetryingClient::of(shared, 0), &list).await;
    let listed = page["executions"].as_array().unwrap_or_else(|| panic!("a list: {page}"));
    let mut rounds: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for id in listed.iter().filter_map(|summary| summary["execution_id"].as_str()) {
        rounds.entry(id.rsplit_once('-').map_or(id, |(name, _)| name)).or_default().push(id.to_owned());
    }
    for (name, ids) in rounds {
        Round::new(shared, 0, name, ids).finish_restored(skew_ms).await;
    }
}

/// The behaviour of `keyed.fail`. Its first attempt fails the execution, which cancels the execution's open waits.
pub(super) fn plan(job: &Job) -> Option<Plan> {
    (job.task_name == TASKS[0].0 && job.attempt == 1).then(|| Plan {
        work: Duration::from_millis(150),
        failure: Some(("DECLINED".to_owned(), false)),
        ..Plan::default()
    })
}

async fn succeed(client: &mut RetryingClient, request: &Request) -> Value {
    let response = client.call(request).await;
    assert!(response.status < 300, "{request:?}: {response:?}");
    response.body
}

async fn start(shared: &Shared, client: &mut RetryingClient, workflow: &str, id: &str, input: Value) {
    let body = json!({"workflow": workflow, "execution_id": id, "input": input});
    // The operation is not named `start`, because the pace checker assumes that an execution ends only once.
    succeed(client, &Request::post("start-callback", id, "/v1/executions", body)).await;
    shared.ledger().starts.insert(id.to_owned(), Start { workflow: workflow.to_owned(), input, created: 1 });
}

/// Sends a command to an execution. A refusal is tolerated, because the execution may already have ended.
async fn command(shared: &Shared, client: &mut RetryingClient, id: &str, verb: &str, body: Value) {
    let response = client.call(&Request::post(verb, id, &format!("/v1/executions/{id}/{verb}"), body)).await;
    match response.status {
        200 => shared.cover(&format!("callback {verb}")),
        409 => {}
        _ => shared.surprise(format!("{verb} of {id}: {response:?}")),
    }
}

fn report(shared: &Shared, faults: impl IntoIterator<Item = Fault>) {
    faults.into_iter().for_each(|fault| shared.surprise(fault.to_string()));
}
