//! Ends the pause of a restored cluster, and keeps the report. These methods are not part of the public API.

use orbit_wire::api as pb;
use orbit_wire::engine::{OutagePeriod, RestoreRecord, ResumedWork};

use super::EngineCore;
use crate::error::Result;
use crate::format;
use crate::storage::backup::{self, Pending, Row};

/// Number of restores whose extensions of timeouts are kept.
const OUTAGES_MAX: usize = 100;

impl EngineCore {
    /// True if the cluster is paused after a restore, as far as this node knows.
    #[doc(hidden)]
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.router().is_ok_and(|router| router.pause.is_paused())
    }

    /// The warning for an execution that a client has just started under an id of its choice.
    #[doc(hidden)]
    #[must_use]
    pub fn start_warning(&self, id: &str) -> Option<String> {
        let router = self.router().ok()?;
        router.pause.may_repeat_lost_work(router.definitions.meta().now_ms()).then(|| {
            format!(
                "the cluster was restored from a backup; if the lost cluster ran {id}, that work runs again: with new \
                 idempotency keys, or under `stable_keys` with the old ones, even those of refunded steps"
            )
        })
    }

    async fn restore_row(&self) -> Result<Row<RestoreRecord>> {
        let router = self.router()?;
        router.peers.read_index(router.definitions.meta(), None).await?;
        router.definitions.meta().read(backup::restore)
    }

    /// The backup that this cluster was restored from, if any, and the report of its resume.
    pub async fn restore_report(&self) -> Result<pb::Restore> {
        let record = self.restore_row().await?.value;
        if record.backup.is_empty() {
            return Ok(pb::Restore { status: "NONE".to_owned(), ..Default::default() });
        }
        Ok(pb::Restore {
            status: if record.paused { "PAUSED" } else { "RESUMED" }.to_owned(),
            resumed_at_ms: record.resumed_at_ms,
            resume: record.resumed_at_ms.map(|_| response(&record)),
            backup_id: Some(record.backup),
            source_cluster: Some(record.cluster),
            time_ms: Some(record.time_ms),
            ..Default::default()
        })
    }

    /// Like [`Self::resume_cluster_with`], without extending timeouts.
    pub async fn resume_cluster(&self, dry_run: bool) -> Result<pb::ResumeClusterResponse> {
        self.resume_cluster_with(pb::ResumeClusterRequest { dry_run, extend_timeouts: false }).await
    }

    /// Ends the pause of a restored cluster, and reports the work that was waiting. With `dry_run`, the cluster stays
    /// paused.
    pub async fn resume_cluster_with(&self, request: pb::ResumeClusterRequest) -> Result<pb::ResumeClusterResponse> {
        let (router, mut row) = (self.router()?, self.restore_row().await?);
        if !row.value.paused {
            return Ok(pb::ResumeClusterResponse::default());
        }
        let mut totals = <[Pending; 4]>::default();
        for shard in 0..router.shard_count() {
            let of_shard = router.shard_at(shard).pending_work().await?;
            totals.iter_mut().zip(of_shard).for_each(|(total, more)| total.merge(more));
        }
        row.value.paused = false;
        let meta = router.definitions.meta();
        // Use the leader's time, because a node with a wrong clock leads nothing.
        let now_ms = router.peers.read_index(meta, None).await?.now_ms.unwrap_or_else(|| meta.now_ms());
        let resumed_work = totals.map(|Pending { count, examples }| ResumedWork { count, examples }).into();
        let mut resumed =
            RestoreRecord { is_delivering: true, resumed_at_ms: Some(now_ms), resumed_work, ..row.value.clone() };
        if request.extend_timeouts {
            router.formats.allows(format::RESUME_RECORDS)?;
            resumed.outages.push(OutagePeriod { from_ms: resumed.time_ms, to_ms: now_ms });
            resumed.outages.drain(..resumed.outages.len().saturating_sub(OUTAGES_MAX));
        }
        let report = response(&resumed);
        if request.dry_run {
            return Ok(report);
        }
        if router.formats.current() >= format::RESUME_RECORDS {
            row.value = resumed;
        }
        // The precondition fails only if another request has just resumed the cluster. Its options then apply.
        router.peers.propose(meta, "", vec![backup::update(backup::restore_key(), &row)]).await?;
        let stored = self.restore_row().await?.value;
        let report = stored.resumed_at_ms.map_or(report, |_| response(&stored));
        router.pause.update(stored);
        tracing::info!(?report, "the cluster has been resumed");
        Ok(report)
    }
}

fn response(record: &RestoreRecord) -> pb::ResumeClusterResponse {
    let [overdue_timers, overdue_timeouts, tasks_in_flight, overdue_schedules] = std::array::from_fn(|kind| {
        record
            .resumed_work
            .get(kind)
            .cloned()
            .map(|ResumedWork { count, examples }| pb::PendingWork { count, examples })
    });
    let outage = record.outages.last().filter(|outage| Some(outage.to_ms) == record.resumed_at_ms);
    pb::ResumeClusterResponse {
        was_paused: true,
        overdue_timers,
        overdue_timeouts,
        tasks_in_flight,
        overdue_schedules,
        timeouts_extended_by_ms: outage.map(|outage| outage.to_ms.saturating_sub(outage.from_ms)),
    }
}
