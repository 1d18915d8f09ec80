//! A shop's operator. It takes any action that an execution's status allows, and notes what Orbit reports about it.

use std::time::Duration;

use orbit_harness::Request;
use orbit_harness::load::RetryingClient;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use tokio::time::sleep;
use workflow::internal::working::is_activation;

use super::document::VERSIONS;
use super::execution::{Execution, is_added, is_within, items, text};
use super::features::Feature;
use super::function::BUG_AT_END;
use super::pick;
use super::shop::{Repeatable, Shop, post};
use crate::machine::lock;

const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// Separates the id of a rerun's origin from its serial number.
pub(super) const RERUN: &str = "_rerun";
/// The same for a rerun that a batch has started.
const BULK_RERUN: &str = "-rerun-";
/// Begins the reason of a cancel that may act only on an execution at the step that follows.
pub(super) const ONLY_AT: &str = "only at ";

/// The problems that a settlement closes.
const SETTLED_PROBLEMS: [&str; 7] = [
    "failed",
    "uncertain_effects",
    "compensation_failed",
    "late_success",
    "dropped_signal",
    "cancelled_rerun",
    "repeated_signal",
];

/// The id of the first execution of a chain of reruns.
pub(super) fn origin_id(id: &str) -> &str {
    id.split(RERUN).next().and_then(|id| id.split(BULK_RERUN).next()).unwrap_or(id)
}

/// The actions for an execution. Those that are listed twice are twice as likely.
fn actions(target: &Execution) -> &'static [Feature] {
    use Feature::{
        Batch, Cancel, ForcedCancel, LimitChange, Migrate, Pause, Redrive, Rerun, Resolve, ReusedId, Withdraw,
    };
    match target.status() {
        "RUNNING" if target.number("attention") > 0 => &[Redrive, Redrive, Resolve, Migrate, Cancel, ForcedCancel],
        _ if target.is_open() => &[Pause, Cancel, ForcedCancel, Migrate, Redrive, Withdraw, LimitChange, Batch],
        "FAILED" | "TIMED_OUT" => &[Redrive, Redrive, Redrive, Resolve, Rerun, Rerun, Batch, Batch, ReusedId],
        _ => &[Rerun, Rerun, ReusedId],
    }
}

/// Runs a batch to its end. Returns true if it has acted on an execution.
async fn run_batch(mut client: RetryingClient, request: Value) -> bool {
    let Some(response) = client.try_once(0, &post("executions:batch", request)).await else { return false };
    let Some(id) = response.body["batch_id"].as_str() else { return false };
    loop {
        sleep(POLL_INTERVAL / 2).await;
        let batch = client.call(&Request::get("get", id, &format!("/v1/batches/{id}"))).await.body;
        if batch["status"] != "RUNNING" {
            return batch["done"].as_u64() > Some(0);
        }
    }
}

impl Shop {
    /// Takes a random action on a random execution, preferably one with a problem.
    pub(super) async fn operate(&mut self) {
        let all = self.list().await;
        let weight = |it: &Execution| match it.status() {
            _ if it.is_open() && it.number("attention") > 0 => 8,
            _ if !it.is_root() => u32::from(it.is_open()),
            "FAILED" | "TIMED_OUT" | "PAUSED" => 8,
            _ => 2,
        };
        let Ok(target) = all.choose_weighted(&mut self.rng, weight) else { return };
        if target.status() == "PAUSED" && self.rng.random_ratio(2, 3) {
            self.command(target, "resume", json!({})).await;
            return;
        }
        let action = pick(&mut self.rng, actions(target));
        let misses_functions =
            self.document.has_functions && target.is_open() && !self.state(target.id()).await.has_open_function();
        if self.act(action, target, &all).await && !misses_functions {
            self.cover(target.order(), action);
            if self.rng.random_ratio(1, 6) {
                self.act(action, target, &all).await;
                self.cover(target.order(), Feature::RepeatedAction);
            }
        }
    }

    /// Returns true if the action is accepted.
    async fn act(&mut self, action: Feature, target: &Execution, all: &[Execution]) -> bool {
        match action {
            Feature::Pause => self.command(target, "pause", json!({})).await,
            Feature::Cancel => self.command(target, "cancel", json!({})).await,
            Feature::ForcedCancel => self.command(target, "cancel", json!({"force": true})).await,
            Feature::Migrate => {
                let at = pick(&mut self.rng, &["now", "now", "next_run"]);
                let updates = at == "now" && self.rng.random();
                let body = json!({"version": VERSIONS[1], "at": at, "update_queued_tasks": updates});
                self.command(target, "migrate", body).await
            }
            Feature::Withdraw => {
                let (version, verb) = (pick(&mut self.rng, &VERSIONS), pick(&mut self.rng, &["withdraw", "reinstate"]));
                let request = post(&format!("workflows/{}/versions/{version}/{verb}", self.name), json!({}));
                self.send(request).await && verb == "withdraw"
            }
            Feature::LimitChange => {
                let concurrency = self.rng.random_range(0..=2);
                self.set_limit(concurrency).await
            }
            Feature::Redrive => self.retry(target).await,
            Feature::Resolve => self.resolve(target).await,
            Feature::Rerun => self.any_rerun(target).await,
            Feature::Batch => self.batch(target).await,
            Feature::ReusedId => self.reuse_id(target, all).await,
            _ => unreachable!("{action:?} is not an action"),
        }
    }

    async fn command(&mut self, target: &Execution, verb: &str, body: Value) -> bool {
        self.send(post(&format!("executions/{}/{verb}", target.id()), body)).await
    }

    /// A request body that sometimes asks for the corrected version.
    fn any_version(&mut self) -> Value {
        if self.rng.random_ratio(1, 4) { json!({"version": VERSIONS[1]}) } else { json!({}) }
    }

    /// The key of a random unit that has one of the statuses.
    fn any_unit(&mut self, execution: &Execution, statuses: &[&str]) -> Option<String> {
        let units = execution.state["units"].as_object()?.iter();
        let units: Vec<_> = units.filter(|(_, unit)| statuses.contains(&text(&unit["status"]))).collect();
        units.choose(&mut self.rng).map(|(key, _)| (*key).clone())
    }

    async fn retry(&mut self, target: &Execution) -> bool {
        let mut body = self.any_version();
        if target.is_open() {
            let state = self.state(target.id()).await;
            let Some(unit) = self.any_unit(&state, &["SUSPENDED", "RETRY_WAIT", "SCHEDULED"]) else { return false };
            body["steps"] = json!([unit]);
        }
        self.record(Repeatable::Redrive(target.clone(), body)).await
    }

    /// Resolves a failed notification, or a failed charge that the bank has booked. Resolves or fails an activation.
    async fn resolve(&mut self, target: &Execution) -> bool {
        let state = self.state(target.id()).await;
        let Some(unit) = self.any_unit(&state, &["SUSPENDED", "FAILED"]) else { return false };
        let Some(history) = self.client().run(target.id(), state.number("run")).await else { return false };
        if is_activation(&unit) {
            let failure = history.of_kind("StepAttemptFailed").filter(|event| event.step() == unit).last();
            let is_done = failure.is_some_and(|event| event.0["error"]["code"] == BUG_AT_END);
            let body = json!({"steps": [unit], "action": if is_done { "resolve" } else { "fail" }});
            return self.record(Repeatable::Redrive(target.clone(), body)).await && is_done;
        }
        let Some(first) = history.of_kind("StepScheduled").find(|event| event.step() == unit) else { return false };
        let key = text(&state.state["units"][&unit]["idempotency_key"]);
        let is_done = text(&first.0["queue"]["task"]).ends_with("notify") || lock(&self.bank).is_paid(key);
        is_done && self.record(Repeatable::Redrive(target.clone(), json!({"steps": [unit], "action": "resolve"}))).await
    }

    async fn preview_redrive(&mut self, target: &Execution, mut body: Value) -> Option<Value> {
        body["redrive_action"] = body.get("action").cloned().unwrap_or(json!("retry"));
        body["action"] = json!("redrive");
        let preview = self.call(&post(&format!("executions/{}/preview", target.id()), body)).await;
        (preview.status == 200).then_some(preview.body)
    }

    /// A redrive is not idempotent, so it is sent once. The preview stands in for a lost response.
    pub(super) async fn redrive(&mut self, target: &Execution, body: Value) -> bool {
        let Some(preview) = self.preview_redrive(target, body.clone()).await else { return false };
        self.evidence.note(target, &preview);
        let request = post(&format!("executions/{}/redrive", target.id()), body);
        let Some(response) = self.client().try_once(0, &request).await else { return false };
        self.evidence.reports.pop();
        self.evidence.note(target, &response.body);
        response.status == 200
    }

    async fn any_rerun(&mut self, target: &Execution) -> bool {
        let id = format!("{}{RERUN}{}", target.id(), self.next_serial());
        let mut body = self.any_version();
        body["from_step"] = json!(pick(&mut self.rng, &self.document.steps));
        if self.document.has_functions && self.rng.random_ratio(2, 3) {
            let state = self.state(target.id()).await;
            let units = state.state["units"].as_object().into_iter().flatten().map(|(key, _)| key);
            let added: Vec<_> = units.filter(|key| is_added(key) && !key.contains(':')).collect();
            if let Some(step) = added.choose(&mut self.rng) {
                body["from_step"] = json!(step);
            }
        }
        body["new_execution_id"] = json!(id);
        self.record(Repeatable::Rerun(target.clone(), body)).await
    }

    pub(super) async fn rerun(&mut self, target: &Execution, mut body: Value) -> bool {
        let route = format!("executions/{}/rerun", target.id());
        for dry_run in [true, false] {
            body["dry_run"] = json!(dry_run);
            let response = self.call(&post(&route, body.clone())).await;
            if response.status >= 300 {
                return false;
            }
            self.evidence.note(target, &response.body);
        }
        if is_added(text(&body["from_step"])) {
            self.cover(target.order(), Feature::RerunFromAddedStep);
        }
        true
    }

    /// Acts on all executions that have the target's workflow and status.
    async fn batch(&mut self, target: &Execution) -> bool {
        let mut filter = json!({"workflow": target.state["workflow"], "status": target.status()});
        let action = if target.is_open() { pick(&mut self.rng, &["cancel", "pause", "resume"]) } else { "redrive" };
        if action == "redrive" && self.rng.random() {
            return self.competing_batches(&filter).await;
        } else if action == "cancel" && self.rng.random() {
            return self.cancel_at_step(target).await;
        } else if action == "redrive" {
            // A batch has no report for each execution, so it must select only those that the operator has previewed.
            let roots: Vec<_> = self.list().await.into_iter().filter(Execution::is_root).collect();
            let bound = |it: &Execution| it.number("created_at_ms");
            let open_ms = roots.iter().filter(|it| it.is_open()).map(bound).min();
            let until_ms = open_ms.unwrap_or(roots.iter().map(bound).max().unwrap_or_default() + 1);
            filter["until"] = json!(until_ms);
            for root in roots.iter().filter(|it| it.status() == target.status() && bound(it) < until_ms) {
                // A superseded execution must be skipped, so its preview excuses nothing.
                if self.get(&format!("executions/{}/explanation", root.id())).await["superseded_by"].is_null() {
                    let preview = self.preview_redrive(root, json!({})).await;
                    self.evidence.note(root, &preview.unwrap_or_default());
                }
            }
        }
        run_batch(self.client(), json!({"filter": filter, "action": action})).await
    }

    /// Cancels the open orders that are at the same step as the target. They go on while the batch runs.
    async fn cancel_at_step(&mut self, target: &Execution) -> bool {
        let state = self.state(target.id()).await;
        let is_open = |step: &&String| state.state["units"].get(*step).is_some_and(|it| it["finished_at_ms"].is_null());
        let Some(step) = self.document.steps.iter().find(is_open).cloned() else { return false };
        let roots = self.list().await.into_iter().filter(|it| it.is_root() && it.is_open());
        let ids: Vec<_> = roots.map(|it| it.id().to_owned()).collect();
        let reason = format!("{ONLY_AT}{step}");
        let request = json!({"execution_ids": ids, "filter": {"step": step}, "action": "cancel", "reason": reason});
        run_batch(self.client(), request).await
    }

    /// Two operators recover the same executions at once. Neither gives consent, so nothing excuses a second charge.
    async fn competing_batches(&mut self, filter: &Value) -> bool {
        let redrive = json!({"filter": filter, "action": "redrive", "on_repeat": "skip"});
        let from_step = pick(&mut self.rng, &self.document.steps);
        let rerun = json!({"filter": filter, "action": "rerun", "from_step": from_step, "on_repeat": "skip"});
        let (one, other) = tokio::join!(run_batch(self.client(), redrive), run_batch(self.client(), rerun));
        one || other
    }

    /// Deletes an execution and its finished descendants, and starts another order with its id.
    async fn reuse_id(&mut self, target: &Execution, all: &[Execution]) -> bool {
        let is_own_id = !target.id().contains(':') && origin_id(target.id()) == target.id();
        if !is_own_id || !self.record(Repeatable::Deletion(target.identity())).await {
            return false;
        }
        for child in all.iter().filter(|it| !it.is_root() && is_within(it.id(), target.id())) {
            self.record(Repeatable::Deletion(child.identity())).await;
        }
        let order = self.start(Feature::Request, Some(target.id())).await;
        self.cover(&order, Feature::ReusedId);
        true
    }

    /// Releases all work that waits for the operator, until every execution has ended. Then reads their histories.
    pub(crate) async fn finish(&mut self) {
        self.pause_schedule().await;
        self.set_limit(1).await;
        let mut archived = Vec::new();
        for poll in 0.. {
            let all = self.list().await;
            // A list is no snapshot across shards, and a batch may still be running. Two equal lists settle both.
            let summaries: Vec<_> = all.iter().map(|it| it.state.clone()).collect();
            if summaries == archived {
                return self.settle(&all).await;
            }
            if all.iter().any(Execution::is_open) {
                self.release(&all, if poll < 8 { "retry" } else { "fail" }).await;
                sleep(POLL_INTERVAL * (1 + poll / 8)).await;
                continue;
            }
            for summary in &all {
                let state = self.state(summary.id()).await;
                self.archive(state).await;
            }
            archived = summaries;
        }
    }

    /// I59: an operator can settle every problem of a finished execution.
    async fn settle(&mut self, all: &[Execution]) {
        let mut left = Vec::new();
        // A late result or a released origin can open an item meanwhile.
        for _ in 0..10 {
            let report = self.get(&format!("problems?id_prefix={}-", self.name)).await;
            let is_left = |group: &&Value| SETTLED_PROBLEMS.contains(&text(&group["kind"])) && group["count"] != 0;
            left = items(&report["groups"]).iter().filter(is_left).cloned().collect();
            if left.is_empty() {
                return;
            }
            for execution in all {
                self.call(&post(&format!("executions/{}/settle", execution.id()), json!({"reason": "seen"}))).await;
            }
            sleep(POLL_INTERVAL).await;
        }
        self.shared.surprise(format!("I59 {}: problems remain after settling: {left:?}", self.name));
    }

    async fn release(&mut self, all: &[Execution], action: &str) {
        for execution in all.iter().filter(|it| it.is_open()) {
            if execution.status() == "PAUSED" {
                self.command(execution, "resume", json!({})).await;
            } else if execution.number("attention") > 0 {
                self.redrive(execution, json!({"action": action})).await;
            }
        }
    }

    /// Describes the executions that have not ended.
    pub(crate) async fn unfinished_work(&mut self) -> Vec<String> {
        let mut faults = Vec::new();
        for summary in self.list().await.iter().filter(|it| it.is_open()) {
            let history = self.client().history(summary.id()).await;
            let explanation = self.get(&format!("executions/{}/explanation", summary.id())).await;
            tracing::info!(target: "bank", id = summary.id(), %explanation, ?history);
            let last = history.and_then(|mut history| history.events.pop()).map(|event| event.0).unwrap_or_default();
            faults.push(format!("{} is still {} after {last}", summary.id(), summary.status()));
        }
        faults
    }
}
