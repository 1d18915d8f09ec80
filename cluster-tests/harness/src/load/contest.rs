//! Workloads with races: concurrent starts of one id, a signal against a timeout, a result against a heartbeat timeout,
//! bank transfers, a compare-and-set register, and signals during continue-as-new.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use orbit_cluster_tests::ledger::Start;
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::caller::{cancel, follow, signals, start};
use super::workload::SIGNALS;
use super::{RetryingClient, Shared};
use crate::{Job, Plan, Request};

/// Workflows to deploy together with those of [`workload`](super::workload). They need nodes that support signals and
/// `continue_as_new`.
pub const DOCUMENTS: &str = r#"
name: duel
version: 1.0.0
signals: {go: {type: object}}
steps:
  - {id: wait, await: {signal: go, timeout: 400ms, on_timeout: continue}}
result: {first: "${steps.wait.output == null ? 'time' : 'signal'}"}
---
name: tardy
version: 1.0.0
tasks: {do.late: {version: 1.0.0}}
steps:
  - {id: work, task: do.late, heartbeat_timeout: 500ms, retry: {max_attempts: 10, initial_delay: 50ms}}
---
name: booking
version: 1.0.0
tasks: {bank.book: {version: 1.0.0}}
steps:
  - {id: book, task: bank.book, input: {account: "${input.account}", amount: "${input.amount}"}}
---
name: transfer
version: 1.0.0
tasks: {bank.book: {version: 1.0.0}, bank.ask: {version: 1.0.0}}
workflows: {booking: {version: 1.0.0}}
steps:
  - {id: take, task: bank.book, input: {account: "${input.from}", amount: "${0 - input.amount}"},
     compensate: {task: bank.book,
                  input: {account: "${input.from}", amount: "${input.amount}", of: "${idempotency_key}"}}}
  - {id: ask, after: [take], task: bank.ask}
  - {id: give, after: [ask], workflow: {name: booking}, input: {account: "${input.to}", amount: "${input.amount}"}}
---
name: entity
version: 1.0.0
tasks: {do.step: {version: 1.0.0}, do.undo: {version: 1.0.0}}
input: {type: object, properties: {round: {type: integer, default: 1}}}
signals: {add: {type: object}}
steps:
  - {id: lock, task: do.step,
     compensate: {task: do.undo, always: true, input: {by: "${output.by}", key: "${idempotency_key}"}}}
  - {id: some, await: {signal: add, until: "count == 4"}}
  - {id: next, after: [some], when: "input.round < 3", continue_as_new: {input: {round: "${input.round + 1}"}}}
result: {rounds: "${input.round}"}
---
name: register
version: 1.0.0
input: {type: object, required: [swaps], properties: {swaps: {type: integer}}}
signals: {swap: {type: object}}
queries: {value: "steps.turns.output"}
steps:
  - id: turns
    repeat: {until: "iteration == input.swaps"}
    steps:
      - {id: next, await: {signal: swap}}
    result: "${steps.next.output.from == previous ? steps.next.output.to : previous}"
"#;

/// Number of swaps per client on a register.
const SWAPS: usize = 6;

/// The names and versions of these workflows' tasks.
pub const TASKS: [(&str, &str); 3] = [("do.late", "1.0.0"), ("bank.book", "1.0.0"), ("bank.ask", "1.0.0")];

/// Chooses how a worker performs a task, based on `hash`, the hash of the task's step instance. Returns `None` if the
/// default behaviour applies.
pub(super) fn plan(job: &Job, hash: u64) -> Option<Plan> {
    match job.task_name.as_str() {
        // Early attempts take about as long as the heartbeat timeout. Later ones are fast, so that the execution ends.
        "do.late" if job.attempt < 4 => {
            let work = Duration::from_millis(300 + (hash + 97 * u64::from(job.attempt)) % 400);
            Some(Plan { work, ..Plan::default() })
        }
        "bank.ask" if hash.is_multiple_of(3) => {
            Some(Plan { failure: Some(("DECLINED".to_owned(), false)), ..Plan::default() })
        }
        _ => None,
    }
}

/// True if `workflow` may end with `end`. `None` if this module has no special rule for it.
pub(super) fn may_end(workflow: &str, end: &str) -> Option<bool> {
    match workflow {
        "transfer" => Some(["WorkflowCompleted", "WorkflowFailed"].contains(&end)),
        "entity" => Some(["WorkflowCompleted", "WorkflowContinuedAsNew", "WorkflowCancelled"].contains(&end)),
        _ => None,
    }
}

/// Runs one race after another until the test ends.
pub async fn run(shared: Arc<Shared>, number: usize, mut rng: SmallRng) {
    let mut client = RetryingClient::of(&shared, number);
    let mut count = 0;
    while !shared.closing() {
        let id = format!("r{number}-{count}");
        count += 1;
        match rng.random_range(0..7) {
            0 => storm(&shared, &id, rng.random_range(2..=4)).await,
            1 => duel(&shared, &mut client, &id, Duration::from_millis(rng.random_range(150..600))).await,
            2 => start(&shared, &mut client, &id, "tardy", &json!({})).await,
            3 | 4 => {
                let input = json!({"from": "a", "to": "b", "amount": rng.random_range(1..100)});
                start(&shared, &mut client, &id, "transfer", &input).await;
            }
            5 => swaps(&shared, &mut client, &id, rng.random_range(2..=4)).await,
            _ => {
                start(&shared, &mut client, &id, "entity", &json!({"round": 1})).await;
                // An `entity` continues as new after every fourth signal. Sometimes cancel it at that point, so that
                // the cancel races with the continue-as-new.
                let count = [4, 8, SIGNALS, SIGNALS][rng.random_range(0..4)];
                signals(&shared, &mut client, &id, count).await;
                if count < SIGNALS {
                    cancel(&shared, &mut client, &id).await;
                }
            }
        }
        follow(&shared, &mut client, &id).await;
    }
}

/// Starts one id concurrently through different nodes, with two different inputs. Exactly one input must win.
async fn storm(shared: &Arc<Shared>, id: &str, rivals: usize) {
    let starts = (0..rivals).map(|rival| async move {
        let input = json!({"n": rival % 2});
        let answer = RetryingClient::of(shared, rival).call(&Request::start("leaf", id, &input)).await;
        (input, answer)
    });
    let answers = join_all(starts).await;
    let (accepted, refused): (Vec<_>, Vec<_>) = answers.iter().partition(|(_, answer)| answer.status < 300);
    let same = |(input, _): &&&(Value, _)| accepted.first().is_some_and(|first| first.0 == *input);
    let one_won = accepted.iter().all(|answer| same(&answer));
    let others_heard = refused.iter().all(|answer| answer.1.code() == "EXECUTION_EXISTS" && !same(&answer));
    let Some((input, _)) = accepted.first().filter(|_| one_won && others_heard) else {
        return shared.surprise(format!("I12 {id}: starts at the same time came to {answers:?}"));
    };
    let created = accepted.iter().filter(|(_, answer)| answer.body["created"] == true).count();
    let start = Start {
        workflow: "leaf".to_owned(),
        input: input.clone(),
        created: u32::try_from(created).unwrap_or(u32::MAX),
    };
    shared.ledger().starts.insert(id.to_owned(), start);
    shared.acknowledged();
}

/// Runs `rivals` clients on different nodes. Each repeatedly reads a register, then tries to swap the value that it
/// read for a unique one.
async fn swaps(shared: &Arc<Shared>, client: &mut RetryingClient, id: &str, rivals: usize) {
    start(shared, client, id, "register", &json!({"swaps": rivals * SWAPS})).await;
    let rounds = (0..rivals).map(|rival| async move {
        let mut client = RetryingClient::of(shared, rival);
        for round in 0..SWAPS {
            let seen = client.call(&Request::get("query", id, &format!("/v1/executions/{id}/queries/value"))).await;
            let to = rival * SWAPS + round;
            let path = format!("/v1/executions/{id}/signals/swap?dedup_id={id}-{to}");
            let swap = Request::post("signal", id, &path, json!({"from": seen.body["value"], "to": to}));
            let answer = client.call(&swap).await;
            if (seen.status, answer.status) != (200, 200) {
                shared.surprise(format!("a swap of {id}: {seen:?}, {answer:?}"));
            }
        }
    });
    join_all(rounds).await;
}

/// Sends a signal at about the time when the wait for it times out.
async fn duel(shared: &Shared, client: &mut RetryingClient, id: &str, after: Duration) {
    start(shared, client, id, "duel", &json!({})).await;
    sleep(after).await;
    let name = format!("{id}-go");
    shared.ledger().signals.entry(id.to_owned()).or_default().0.insert(name.clone());
    let path = format!("/v1/executions/{id}/signals/go?dedup_id={name}");
    let answer = client.call(&Request::post("signal", id, &path, json!({"go": id}))).await;
    match (answer.status, answer.code()) {
        (200, _) => shared.ledger().signals.entry(id.to_owned()).or_default().1.push(name),
        (409, "EXECUTION_FINISHED") => {}
        _ => shared.surprise(format!("signal {name}: {answer:?}")),
    }
}
