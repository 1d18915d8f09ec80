//! The backup loop on the metadata leader. It takes cuts (consistent points across all shards), archives the logs and
//! starts automatic backups.
//!
//! All progress is stored in one row, which the loop updates with conditional writes. A new leader can therefore
//! continue the work, and a deposed leader cannot change the row. Uploads are safe to repeat.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use futures::{StreamExt, stream};
use orbit_raft::Leadership;
use orbit_wire::engine::{BackupState, LogArchive, RestorePoint};
use orbit_wire::node::{Upload, UploadLog, upload};
use tokio::time::Instant;

use super::job::JobProgress;
use super::policy::Schedule;
use super::service::{Backups, State};
use super::store::{BackupFault, DEFAULT_TARGET};
use crate::error::{Code, Error, Result};
use crate::format;

/// Longest pause of the loop, which is also the delay before it notices a new job.
pub(super) const POLL: Duration = Duration::from_secs(1);
/// Delay before a failed cut or log upload is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Groups whose logs are uploaded at a time.
const UPLOADS_MAX: usize = 4;
/// Restore point intervals after which failed pruning is repeated. Pruning delays restore points, so it is rarer.
const PRUNE_RETRY_INTERVALS: u32 = 5;

/// Runs until the engine aborts it.
pub(crate) async fn run(backups: Arc<Backups>) {
    tokio::select! {
        biased;
        () = coordinate(&backups) => {}
        () = backups.log_mismatches() => {}
    }
}

async fn coordinate(backups: &Backups) {
    let mut leadership = backups.meta().leadership();
    while let Ok(now) = leadership.wait_for(|now| matches!(now, Leadership::Leader { .. })).await.map(|now| *now) {
        let start = Instant::now();
        let coordinator = Coordinator {
            backups,
            schedule: backups.schedule(&BackupState::default()),
            next_cut: start,
            next_automatic: start,
            next_prune_retry: start,
            next_agreement: start,
            next_target_check: start,
            pins: Vec::new(),
            job: JobProgress::new(String::new()),
        };
        tokio::select! {
            biased;
            _ = leadership.wait_for(|later| *later != now) => {}
            () = coordinator.lead() => {}
        }
    }
}

/// The coordinator's in-memory state for one leadership term. A new leader can continue without it.
pub(super) struct Coordinator<'a> {
    pub(super) backups: &'a Backups,
    /// The settings in force, as of the current step.
    pub(super) schedule: Schedule,
    pub(super) next_cut: Instant,
    /// No automatic backup starts before this time.
    pub(super) next_automatic: Instant,
    next_prune_retry: Instant,
    /// The nodes are not asked for their settings before this time.
    next_agreement: Instant,
    next_target_check: Instant,
    /// The log pin that each group is known to have.
    pins: Vec<Option<u64>>,
    pub(super) job: JobProgress,
}

impl Coordinator<'_> {
    async fn lead(mut self) {
        if let (Err(error), false) =
            (self.backups.formats.allows(format::BACKUPS), self.backups.settings.targets.is_empty())
        {
            tracing::warn!("no backups are made: {}", error.message);
        }
        loop {
            let pause = self.step().await.unwrap_or_else(|error| {
                tracing::debug!(%error, "a step of the backup coordinator failed; retrying");
                POLL
            });
            tokio::time::sleep(pause).await;
        }
    }

    /// Does the work that is due, and returns the time until the next step.
    async fn step(&mut self) -> Result<Duration> {
        let backups = self.backups;
        let mut state = backups.local_state()?;
        if backups.revise_policy(&mut state.value) {
            backups.save(&mut state).await?;
            tracing::info!(revision = backups.settings.policy_revision, "replaced the backup policy");
        }
        if Instant::now() >= self.next_agreement {
            let before = state.value.policy;
            backups.adopt_agreed_settings(&mut state.value).await?;
            self.next_agreement = Instant::now() + RETRY_DELAY;
            if state.value.policy != before {
                backups.save(&mut state).await?;
                tracing::info!("the backup policy now has the settings that all nodes share");
            }
        }
        self.schedule = backups.schedule(&state.value);
        if backups.must_replace_legacy_key(&state.value) {
            state.value.archive = None;
            backups.save(&mut state).await?;
        }
        if state.value.prune_error.is_some() && Instant::now() >= self.next_prune_retry {
            self.prune(&mut state).await?;
        }
        if Instant::now() >= self.next_automatic && self.is_backup_due(&state.value) {
            self.next_automatic = Instant::now() + self.schedule.restore_point_interval;
            if state.value.failed_job.is_some() {
                // Free the space of the failed attempt, so that retries do not fill the target.
                self.prune(&mut state).await?;
            }
            let created = backups.create(DEFAULT_TARGET).await;
            state = backups.state().await?;
            if let Err(error) = created {
                // Retry soon if the cluster is at fault, as during an election.
                if BackupFault::of(&error).is_none() {
                    self.next_automatic = Instant::now() + RETRY_DELAY;
                }
                report(&mut state.value.error, &error, "cannot start an automatic backup");
                backups.save(&mut state).await?;
            }
        }
        if state.stored.is_none() {
            return Ok(POLL);
        }
        if !self.archives() {
            state.value.archive = None;
            self.check_target(&mut state.value).await;
        }
        if Instant::now() >= self.next_cut && (state.value.archive.is_some() || state.value.job.is_some()) {
            let interval = self.schedule.restore_point_interval;
            let (start, is_archived) = (Instant::now(), self.archive(&mut state).await);
            self.next_cut = if is_archived { start + interval } else { Instant::now() + RETRY_DELAY.min(interval) };
            backups.save(&mut state).await?;
        }
        let pause = self.advance_job(&mut state).await?;
        backups.save(&mut state).await?;
        self.pin_logs(&state.value).await?;
        let until_cut = Some(self.next_cut.saturating_duration_since(Instant::now())).filter(|time| !time.is_zero());
        Ok(pause.min(until_cut.unwrap_or(POLL)))
    }

    pub(super) fn archives(&self) -> bool {
        self.schedule.is_on && self.schedule.archives && !self.backups.router.pause.is_paused()
    }

    /// Reports a target that has lost its backups. Without archiving, nothing else reads it until a backup is due.
    async fn check_target(&mut self, state: &mut BackupState) {
        if Instant::now() < self.next_target_check {
            return;
        }
        match self.backups.check_same_target(state).await {
            Ok(()) => state.archive_error = None,
            Err(error) => report(&mut state.archive_error, &error, "cannot find the backups"),
        }
        self.next_target_check = Instant::now() + self.schedule.restore_point_interval;
    }

    /// Deletes the expired backups in the default target, unless backups are manual. Stores the outcome.
    pub(super) async fn prune(&mut self, state: &mut State) -> Result<()> {
        let backups = self.backups;
        let is_automatic = self.schedule.is_on && self.schedule.prunes;
        let error = if is_automatic { backups.prune(DEFAULT_TARGET, None, false).await.err() } else { None };
        self.next_prune_retry = Instant::now() + self.schedule.restore_point_interval * PRUNE_RETRY_INTERVALS;
        // A request may have started a backup meanwhile.
        *state = backups.state().await?;
        match error {
            Some(error) => report(&mut state.value.prune_error, &error, "cannot delete expired backups"),
            None => state.value.prune_error = None,
        }
        if backups.formats.allows(format::BACKUP_POLICY).is_err() {
            // Older formats have only the error of full backups, which lasts until the next one.
            state.value.error = state.value.error.take().or(state.value.prune_error.take());
        }
        backups.save(state).await
    }

    /// True if an automatic backup should start. Never true in a paused cluster, which may be a restore drill and must
    /// not write to the backup target of the original cluster.
    fn is_backup_due(&self, state: &BackupState) -> bool {
        let Backups { formats, router, .. } = self.backups;
        let is_old = |interval_ms| self.backups.meta().now_ms() >= state.last_backup_ms.saturating_add(interval_ms);
        let lacks_archive = self.archives() && state.archive.is_none() && state.last_backup_ms > 0;
        let lacks_backup = !self.archives() && self.schedule.interval_ms.is_some() && self.backups.is_target_new(state);
        self.schedule.is_on
            && formats.allows(format::BACKUPS).is_ok()
            && !router.pause.is_paused()
            && state.job.is_none()
            && (self.schedule.interval_ms.is_some_and(is_old)
                || lacks_archive
                || lacks_backup
                || self.backups.must_replace_legacy_key(state))
    }

    /// Opens an epoch, and returns the cut of each group.
    pub(super) async fn cut(&self, state: &mut State) -> Result<RestorePoint> {
        let (backups, router) = (self.backups, &self.backups.router);
        state.value.epoch += 1;
        backups.save(state).await?;
        let epoch = state.value.epoch;
        let cut = |group| async move {
            let overtaken = || Error::new(Code::NoLeader, "another node has opened a later epoch");
            router.group_epochs(group).cut(epoch).await?.ok_or_else(overtaken)
        };
        let mut indexes = try_join_all((1..backups.groups()).map(cut)).await?;
        // Read the metadata group last, so that it has every definition that the shards use.
        indexes.insert(0, router.group_epochs(0).applied_index().await?);
        Ok(RestorePoint { time_ms: backups.meta().now_ms(), indexes })
    }

    /// Takes a cut, archives the logs up to it, and publishes a restore point. Returns false if it must be repeated.
    async fn archive(&mut self, state: &mut State) -> bool {
        let point = match self.cut(state).await {
            Ok(point) => point,
            Err(error) => {
                report(&mut state.value.archive_error, &error, "cannot take a cut of all shards");
                return false;
            }
        };
        if let Some(job) = &mut state.value.job
            && let Err(error) = self.upload_job_logs(job, &point).await
        {
            job.error = Some(error.message);
        }
        let Some(mut archive) = state.value.archive.take() else {
            state.value.archive_error = None;
            return true;
        };
        let extended = self.extend(&state.value, &mut archive, &point).await;
        state.value.archive = Some(archive);
        let Err(error) = extended else {
            if state.value.archive_error.take().is_some() {
                tracing::info!("log archiving has recovered");
            }
            state.value.restore_point_ms = point.time_ms;
            self.backups.remember_target(&mut state.value);
            return true;
        };
        // The archive cannot continue after a gap or in a damaged backup, so a new backup must start a new archive.
        if BackupFault::of(&error).is_some_and(|fault| fault != BackupFault::Target) {
            state.value.archive = None;
        }
        report(&mut state.value.archive_error, &error, "cannot archive the logs");
        false
    }

    async fn extend(&self, state: &BackupState, archive: &mut LogArchive, point: &RestorePoint) -> Result<()> {
        self.backups.check_may_write(state, DEFAULT_TARGET)?;
        // Without the key, the manifest would look damaged, which ends the archive.
        self.backups.check_stays_encrypted(state, DEFAULT_TARGET).await?;
        let (folder, next_indexes) = (self.backups.folder(DEFAULT_TARGET, &archive.backup)?, &mut archive.next_indexes);
        // Check that the backup still has its manifest. Without the manifest, its restore points are unusable.
        let Some(manifest) = folder.manifest().await? else {
            self.backups.check_same_target(state).await?;
            return Err(BackupFault::Missing.error(format!("the manifest of backup {} is missing", folder.id)));
        };
        // An older copy of the target has the manifest too, but lacks part of the log.
        if manifest.point.is_some_and(|first| first.time_ms < state.restore_point_ms) {
            folder.point(state.restore_point_ms).await?;
        }
        let groups = (0..).zip(next_indexes).collect();
        let errors = self.upload_logs(DEFAULT_TARGET, &archive.backup, groups, point).await;
        match errors.into_iter().max_by_key(|(_, error)| BackupFault::of(error) == Some(BackupFault::Purged)) {
            Some((_, error)) => Err(error),
            None => folder.write_point(point).await,
        }
    }

    /// Uploads each group's log from its next index up to the cut, and advances that index. Returns the failed groups.
    pub(super) async fn upload_logs(
        &self,
        target: &str,
        backup: &str,
        groups: Vec<(u16, &mut u64)>,
        point: &RestorePoint,
    ) -> Vec<(u16, Error)> {
        let mut uploads = Vec::new();
        for (group, next) in groups {
            let last = point.indexes.get(usize::from(group)).copied().unwrap_or(0);
            uploads.push(async move {
                while *next <= last {
                    let what = Some(upload::What::Log(UploadLog { first: *next, last }));
                    let request = Upload { target: target.into(), backup: backup.into(), group: group.into(), what };
                    *next = self.upload_segment(group, request).await.map_err(|error| (group, error))?;
                }
                Ok(())
            });
        }
        let results: Vec<_> = stream::iter(uploads).buffered(UPLOADS_MAX).collect().await;
        results.into_iter().filter_map(Result::err).collect()
    }

    /// Uploads a log segment. Tries the replicas in turn, because a replica that was created from a snapshot lacks
    /// older entries. If all replicas have moved since the last cut, those entries may be gone everywhere, and the
    /// group then needs a new image.
    async fn upload_segment(&self, group: u16, request: Upload) -> Result<u64> {
        let mut errors = Vec::new();
        for node in self.backups.router.group_epochs(group).replicas().await? {
            match self.backups.call(node, request.clone()).await {
                Ok(answer) => return Ok(answer.next_index),
                Err(error) => errors.push(error),
            }
        }
        // Report a retryable error first, then a purged or missing log, and an unreachable node last.
        let rank = |error: &Error| match BackupFault::of(error) {
            Some(BackupFault::Purged | BackupFault::Missing) => 1,
            _ if error.code == Code::NoLeader => 2,
            _ => 0,
        };
        Err(errors.into_iter().min_by_key(rank).unwrap_or_else(crate::failure::no_leader))
    }

    /// Pins each group's log at the first entry that the archive or the job still needs.
    pub(super) async fn pin_logs(&mut self, state: &BackupState) -> Result<()> {
        let needed = |group: usize| {
            let of_archive = state.archive.as_ref().and_then(|archive| archive.next_indexes.get(group).copied());
            let of_job = state.job.as_ref().and_then(|job| job.groups.get(group)?.next_index);
            of_archive.into_iter().chain(of_job).min()
        };
        let pins: Vec<_> = (0..self.backups.groups().into()).map(needed).collect();
        let (known, router) = (std::mem::take(&mut self.pins), &self.backups.router);
        let changed = (0..).zip(pins.clone()).filter(|(group, pin)| known.get(usize::from(*group)) != Some(pin));
        try_join_all(changed.map(|(group, pin)| async move { router.group_epochs(group).pin_log(pin).await })).await?;
        self.pins = pins;
        Ok(())
    }
}

/// Records an error of the automatic backups or the archive. Only the first of an outage is logged.
pub(super) fn report(current: &mut Option<String>, error: &Error, what: &str) {
    if current.replace(format!("{what}: {}", error.message)).is_none() {
        tracing::warn!(error = error.message, "{what}; retrying");
    }
}
