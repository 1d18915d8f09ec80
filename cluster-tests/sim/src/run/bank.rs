//! Runs a bank plan.
//!
//! ```text
//!   shops under faults ─┬─▶ healing ───────────────────────────────────────────────┬─▶ all executions end ─▶ audit
//!                       └─▶ the cluster is lost ─▶ restore ─▶ repeats ─▶ resume ───┘
//! ```

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use orbit_actors::internal::Catalog;
use orbit_harness::Request;
use orbit_harness::load::{RetryingClient, Shared};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{ENDS_WITHIN, Findings, Phase, RunState, digest, feed};
use crate::Plan;
use crate::backup::restore;
use crate::bank::audit::Audit;
use crate::bank::listener::Listener;
use crate::bank::shop::Shop;
use crate::bank::{features, worker};
use crate::environment::BEGAN_MS;
use crate::machine::lock;
use crate::verdict::Coverage;

/// Requests are repeated from this long before the restore point, because the shards are cut one after the other.
const REPEAT_MARGIN_MS: u64 = 500;

/// The shops of a run, which outlive a lost cluster.
#[derive(Debug)]
pub(super) struct Market {
    shops: Vec<Shop>,
    listeners: Vec<Listener>,
    /// The wall-clock time at which the fault phase began.
    began_ms: u64,
}

/// Runs the shops until they have finished, or the cluster is lost.
pub(super) async fn judge(state: Arc<RunState>, plan: Plan) -> turmoil::Result {
    state.settle().await;
    let numbers = plan.bank.iter().flat_map(|bank| &bank.shops);
    let mut shops: Vec<_> = numbers.map(|number| Shop::new(&plan, *number, &state.shared, &state.bank)).collect();
    join_all(shops.iter_mut().map(Shop::prepare)).await;
    let mut listeners = Listener::all(&plan);
    join_all(listeners.iter_mut().map(|listener| listener.prepare(&state.shared))).await;
    if plan.backups.is_some() {
        restore::wait_for_last_point(&state.store).await.map_or(Ok(()), Err)?;
    }
    let mut market = Market { shops, listeners, began_ms: BEGAN_MS + turmoil::elapsed().as_millis() as u64 };
    state.phase.send_replace(Phase::Ready);
    let feed = plan.backups.is_none().then(|| feed::FeedReader::start(&state.shared, &plan)).flatten();
    let scripts = join_all(market.shops.iter_mut().map(Shop::run));
    let findings = if plan.backups.is_some() {
        let fault_phase = Duration::from_millis(plan.trouble_ms);
        let invoices = join_all(market.listeners.iter_mut().map(|listener| listener.run(&state.shared)));
        let _ = tokio::join!(timeout(fault_phase, scripts), timeout(fault_phase, invoices), sleep(fault_phase));
        Findings { faults: state.shared.surprises(), market: Some(market), ..Findings::default() }
    } else {
        let healing = async {
            // The wait cannot fail, because `RunState` owns the sender.
            let _ = state.operated.subscribe().wait_for(|operated| *operated).await;
            state.settle().await;
        };
        tokio::join!(scripts, healing);
        let mut findings = market.finish(&state, &state.shared, &plan).await;
        if findings.faults.is_empty() {
            findings.faults = feed::check(feed, market.shops.iter().flat_map(Shop::histories)).await;
        }
        findings.faults.extend(state.check_across_shards(plan.shards).await);
        findings
    };
    *lock(&state.findings) = findings;
    state.phase.send_replace(Phase::Over);
    Ok(())
}

impl Market {
    /// Follows the restore runbook on a new node, and lets the shops finish there.
    pub(super) fn restore(mut self, state: &Arc<RunState>, plan: &Plan, dir: &Path) -> turmoil::Result<Findings> {
        let lost_at_ms = self.began_ms + plan.trouble_ms;
        let until_ms = (lost_at_ms - plan.bank.as_ref().map_or(0, |bank| bank.lost_ms)).max(self.began_ms);
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        let selection = runtime.block_on(Catalog(&*state.store).select(None, None, Some(until_ms)))?;
        let since_ms = selection.point.time_ms - REPEAT_MARGIN_MS;
        let elapsed = Duration::from_millis(lost_at_ms - BEGAN_MS);
        lock(&state.bank).is_after_restore = true;
        let (store, owned) = (Arc::clone(&state.store), (Arc::clone(state), plan.clone()));
        restore::on_restored_node(plan, store, selection, elapsed, dir, async move |engine, shared| {
            let (state, plan) = owned;
            restore::check_consistency(&engine).await?;
            join_all(self.shops.iter_mut().map(|shop| shop.repeat_requests(&shared, lost_at_ms, since_ms))).await;
            join_all(self.listeners.iter_mut().map(|listener| listener.repeat_requests(&shared))).await;
            let _workers = worker::start(&shared, &state.bank, &plan);
            let extends = SmallRng::seed_from_u64(!plan.seed).random_ratio(1, 2);
            let resume = Request::post("resume", "", "/v1/cluster/resume", json!({"extend_timeouts": extends}));
            let response = RetryingClient::of(&shared, 0).call(&resume).await;
            if response.body["was_paused"] != true {
                return Err(format!("a restored node was not resumed: {response:?}").into());
            }
            let listeners = join_all(self.listeners.iter_mut().map(|listener| listener.finish(&shared, &state.bank)));
            let (conflicts, _) = tokio::join!(listeners, join_all(self.shops.iter_mut().map(Shop::run)));
            let mut findings = self.finish(&state, &shared, &plan).await;
            let conflicts = conflicts.into_iter().map(u64::from).sum();
            findings.coverage.payments.insert("listeners with changed keys".to_owned(), conflicts);
            findings.faults.extend(restore::check_consistency(&engine).await.err().map(|error| error.to_string()));
            findings.coverage.restores = 1;
            Ok(findings)
        })
    }

    /// Waits for all executions to end, and audits the bank.
    async fn finish(&mut self, state: &RunState, shared: &Shared, plan: &Plan) -> Findings {
        let time_limit = ENDS_WITHIN * 3 / 4;
        if timeout(time_limit, join_all(self.shops.iter_mut().map(Shop::finish))).await.is_err() {
            let mut faults = vec![format!("work is unfinished after {time_limit:?} without faults")];
            faults.extend(join_all(self.shops.iter_mut().map(Shop::unfinished_work)).await.concat());
            return Findings { faults, ..Findings::default() };
        }
        let bank = lock(&state.bank);
        let Audit { faults, outcomes } = Audit::of(&bank, &self.shops, plan.skew_ms());
        let histories = || self.shops.iter().flat_map(Shop::histories);
        let count = |kind| histories().flat_map(|history| history.of_kind(kind)).count() as u64;
        let coverage = Coverage {
            executions: histories().filter(|history| history.run == 1).count() as u64,
            results: count("StepSucceeded") + count("StepAttemptFailed"),
            payments: outcomes,
            pairs: features::covered_pairs(&bank, &self.shops, plan, self.began_ms),
            ..Coverage::default()
        };
        let faults = [faults, shared.surprises()].concat();
        Findings { faults, coverage, digest: digest(histories()), ..Findings::default() }
    }
}
