//! Durable functions on the Python SDK, judged by the effects that `function_worker.py` records.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use orbit_harness::load::{RetryingClient, Shared};
use orbit_harness::{Launch, Process, Request, World};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::error::Result;

/// The cases that a series of runs must cover.
pub const CASES: [&str; 3] = ["function completed", "function compensated", "function step redelivered"];
/// The payments of one execution, without the refund.
const PAYMENTS: usize = 5;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Deserialize)]
struct Effect {
    id: String,
    key: String,
    /// The results that the code had seen.
    after: Vec<u64>,
    receipt: u64,
}

/// The worker's process. Dropping it ends the process.
#[derive(Debug)]
pub struct FunctionWorker {
    process: Process,
    folder: PathBuf,
}

impl FunctionWorker {
    pub fn start(world: &World, cluster: &Cluster) -> Result<Self> {
        let root = &cluster.settings.checkout;
        let launch = Launch::program(cluster.settings.python.join("bin/python"))
            .env("PYTHONPATH", root.join("workers/python/src"))
            .arg(root.join("cluster-tests/chaos/function_worker.py"))
            .arg(world.dir());
        let launch = cluster.nodes.iter().fold(launch, |launch, node| launch.arg(node.addresses().grpc));
        Ok(Self { process: world.start_program("functions", &launch)?, folder: world.dir().to_owned() })
    }

    /// Runs one execution at a time until the test ends, and then checks them all.
    pub async fn run(self, shared: Arc<Shared>) {
        let mut ends = Vec::new();
        for number in (0..).take_while(|number| *number < 2 || !shared.closing()) {
            let (id, fails) = (format!("loan-{number}"), number % 3 == 1);
            let mut client = RetryingClient::of(&shared, number);
            tokio::select! {
                state = execute(&mut client, &id, fails) => ends.push((id, fails, state)),
                status = self.process.ended() => {
                    let log = read(&self.folder.join("functions.log"));
                    return shared.surprise(format!("the function worker ended with {status:?}: {log}"));
                }
            }
        }
        let text = read(&self.folder.join("effects.jsonl"));
        let effects: Vec<Effect> = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        for (id, fails, state) in ends {
            let own: Vec<_> = effects.iter().filter(|effect| effect.id == id).collect();
            match check(&own, fails, &state) {
                Ok(()) => shared.cover(CASES[usize::from(fails)]),
                Err(problem) => shared.surprise(format!("{id} {problem}: {own:?}, {state}")),
            }
            if own.len() > PAYMENTS + usize::from(fails) {
                shared.cover(CASES[2]);
            }
        }
    }
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// Returns the final state. The operations have their own names, so that the checkers of documents ignore them.
async fn execute(client: &mut RetryingClient, id: &str, fails: bool) -> Value {
    let body = json!({"workflow": "loan", "execution_id": id, "input": fails});
    let start = Request::post("start-function", id, "/v1/executions", body);
    // The worker deploys the workflow.
    while client.call(&start).await.code() == "WORKFLOW_NOT_FOUND" {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let path = format!("/v1/executions/{id}");
    client.call(&Request::post("signal-function", id, &format!("{path}/signals/approved?dedup_id=a"), json!(1))).await;
    loop {
        let state = client.call(&Request::get("wait-function", id, &format!("{path}/wait?timeout_ms=2000"))).await.body;
        if state["status"] != "RUNNING" {
            return state;
        }
    }
}

/// A step may be delivered again, but only with its key, and the code may see only one of its results.
fn check(effects: &[&Effect], fails: bool, state: &Value) -> std::result::Result<(), &'static str> {
    let output: Vec<u64> = serde_json::from_value(state["output"].clone()).unwrap_or_default();
    let keys: BTreeMap<u64, &str> = effects.iter().map(|effect| (effect.receipt, effect.key.as_str())).collect();
    let seen: BTreeSet<_> = effects.iter().flat_map(|effect| &effect.after).chain(&output).collect();
    let has_ended_well = if fails { state["error"]["code"] == "DEFAULTED" } else { output.len() == PAYMENTS };
    if !has_ended_well {
        Err("has the wrong result")
    } else if keys.values().collect::<BTreeSet<_>>().len() != PAYMENTS + usize::from(fails) {
        Err("has lost an effect, or repeated one under another key")
    } else if seen.iter().filter_map(|receipt| keys.get(*receipt)).collect::<BTreeSet<_>>().len() != seen.len() {
        Err("has seen two results of one step")
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redelivery_is_valid_only_with_its_key_and_an_unused_result() {
        let effect = |key: u64, receipt, after| Effect { id: String::new(), key: key.to_string(), after, receipt };
        let paid: Vec<_> = (0..5).map(|number| effect(number, number, Vec::new())).collect();
        let with = |more: Effect| {
            check(&paid.iter().chain([&more]).collect::<Vec<_>>(), false, &json!({"output": [0, 1, 2, 3, 4]}))
        };
        assert_eq!(with(effect(1, 9, vec![0])), Ok(()));
        assert!(with(effect(7, 9, vec![0])).unwrap_err().contains("another key"));
        assert!(with(effect(1, 9, vec![9])).unwrap_err().contains("two results"));
        let unrefunded = check(&paid.iter().collect::<Vec<_>>(), true, &json!({"error": {"code": "DEFAULTED"}}));
        assert!(unrefunded.unwrap_err().contains("lost an effect"));
    }
}
