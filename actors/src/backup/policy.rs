//! The backup settings that the cluster remembers, so that a node with other settings cannot weaken its backups.
//!
//! A leader applies the stricter of each remembered value and its own. A node without the target or the key writes
//! nothing. The policy follows a schedule or a target that all nodes have. Any other change needs a leader with a
//! higher `backup.policy_revision`.

use std::time::Duration;

use orbit_wire::engine::{BackupPolicy, BackupState};
use orbit_wire::node::Upload;
use xxhash_rust::xxh3::xxh3_64;

use super::layout::{Folder, is_backup_id};
use super::service::Backups;
use super::store::{BackupFault, BackupStore, DEFAULT_TARGET};
use crate::error::{Error, Result};
use crate::format;
use crate::settings::millis;
use crate::storage::backup;

/// Time between a node's comparisons of its settings with the policy, for its log.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(10);
const NO_KEY: &str = "backups are encrypted, but it has no backup.key_file";
const LEGACY_KEY: &str = "backups are encrypted with the public first line of backup.key_file, so anyone can read \
                          them; run `orbit cluster raise`, or add a first line from `openssl rand -hex 32`";

/// The settings of the default target that are in force on this node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule {
    /// True if the cluster is meant to have backups, even if this node has no target.
    pub(super) is_on: bool,
    pub(super) interval_ms: Option<u64>,
    pub(super) archives: bool,
    pub(super) restore_point_interval: Duration,
    pub(super) prunes: bool,
    pub(super) retention_ms: u64,
}

impl Backups {
    /// The remembered policy, unless this node's settings are meant to replace it.
    fn policy<'a>(&self, state: &'a BackupState) -> Option<&'a BackupPolicy> {
        state.policy.as_ref().filter(|policy| policy.revision >= self.settings.policy_revision)
    }

    /// This node's settings as a policy, without its key.
    pub(super) fn own_policy(&self) -> BackupPolicy {
        BackupPolicy {
            revision: self.settings.policy_revision,
            interval_ms: self.settings.interval.map(millis),
            retention_ms: millis(self.settings.retention),
            archive: self.settings.archive,
            restore_point_interval_ms: millis(self.settings.restore_point_interval),
            target_hash: xxh3_64(self.settings.location.as_bytes()),
            ..BackupPolicy::default()
        }
    }

    pub(super) fn schedule(&self, state: &BackupState) -> Schedule {
        let own = self.own_policy();
        let policy = self.policy(state).unwrap_or(&own);
        let point_interval_ms = policy.restore_point_interval_ms.min(own.restore_point_interval_ms);
        Schedule {
            is_on: self.are_expected(state),
            interval_ms: policy.interval_ms.into_iter().chain(own.interval_ms).min(),
            archives: policy.archive || own.archive,
            restore_point_interval: Duration::from_millis(point_interval_ms),
            prunes: policy.interval_ms.is_some() && own.interval_ms.is_some(),
            retention_ms: policy.retention_ms.max(own.retention_ms),
        }
    }

    /// True if this node or the policy has a default target.
    pub(crate) fn are_expected(&self, state: &BackupState) -> bool {
        self.settings.targets.contains_key(DEFAULT_TARGET) || self.policy(state).is_some()
    }

    /// Stores this node's settings if there is no policy, and follows a rotation of the key.
    pub(super) fn remember_policy(&self, state: &mut BackupState) {
        let key_ids = self.settings.target(DEFAULT_TARGET).and_then(|store| store.key_ids());
        if let (Ok(key_ids), Ok(())) = (key_ids, self.formats.allows(format::BACKUP_POLICY)) {
            let policy = state.policy.get_or_insert_with(|| self.own_policy());
            // The key file may have lost the remembered key since the caller checked it.
            if policy.key_id.is_none_or(|id| key_ids.contains(&id)) {
                policy.key_id = key_ids.first().copied();
            }
        }
    }

    /// Records that the default target has a complete backup, which this node can read.
    pub(super) fn remember_target(&self, state: &mut BackupState) {
        // The format was raised during this backup or restore point. A policy would hide that it must be replaced.
        if self.must_replace_legacy_key(state) {
            return;
        }
        self.remember_policy(state);
        if let Some(policy) = &mut state.policy {
            // A node of an earlier revision may still have the previous target.
            policy.has_backup |= policy.revision == self.settings.policy_revision;
        }
    }

    /// True if the target of this node's revision is not known to have a backup.
    pub(super) fn is_target_new(&self, state: &BackupState) -> bool {
        state.policy.is_some_and(|policy| !policy.has_backup && policy.revision == self.settings.policy_revision)
    }

    fn has_legacy_key(&self) -> bool {
        self.settings.targets.get(DEFAULT_TARGET).is_some_and(|store| store.with_legacy_key().is_some())
    }

    /// True from an upgrade of the format until a backup has begun that replaces those under a public line.
    pub(super) fn must_replace_legacy_key(&self, state: &BackupState) -> bool {
        let is_upgraded = state.policy.is_none() && self.formats.current() >= format::WHOLE_BACKUP_KEYS;
        is_upgraded && state.last_backup_ms > 0 && self.has_legacy_key()
    }

    /// Replaces a policy of a lower revision with this node's settings. Returns true if there was one.
    pub(super) fn revise_policy(&self, state: &mut BackupState) -> bool {
        let is_revised = state.policy.take_if(|policy| policy.revision < self.settings.policy_revision).is_some();
        if is_revised {
            self.remember_policy(state);
        }
        is_revised
    }

    /// Takes this node's schedule and its target into the policy, each if all nodes have it.
    pub(super) async fn adopt_agreed_settings(&self, state: &mut BackupState) -> Result<()> {
        let (own, has_target) = (self.own_policy(), self.settings.targets.contains_key(DEFAULT_TARGET));
        let same_schedule = |other: &BackupPolicy| settings_of(other) == settings_of(&own);
        let same_target = |other: &BackupPolicy| other.target_hash == own.target_hash;
        let Some(policy) = state.policy.as_mut().filter(|it| has_target && !(same_schedule(it) && same_target(it)))
        else {
            return Ok(());
        };
        let answers = self.call_all(&Upload::default()).await?.into_iter();
        let Some(all) = answers.map(|answer| answer?.ok()?.settings).collect::<Option<Vec<_>>>() else { return Ok(()) };
        if all.iter().all(same_schedule) {
            let BackupPolicy { revision, key_id, has_backup, target_hash, .. } = *policy;
            *policy = BackupPolicy { revision, key_id, has_backup, target_hash, ..own };
        }
        if all.iter().all(same_target) && !same_target(policy) {
            (policy.target_hash, policy.has_backup) = (own.target_hash, false);
        }
        Ok(())
    }

    fn violation(&self, policy: &BackupPolicy, problem: &str) -> Error {
        BackupFault::Target.error(format!(
            "node {} does not follow the cluster's backup policy: {problem}; if that is intended, set \
             backup.policy_revision to {} on every node",
            self.router.peers.me,
            policy.revision.saturating_add(1)
        ))
    }

    /// Checks that this node has a target and the cluster's key.
    pub(super) fn check_may_write(&self, state: &BackupState, target: &str) -> Result<()> {
        let key_ids = self.settings.targets.get(target).map(|store| store.key_ids()).transpose()?;
        let Some(policy) = self.policy(state) else { return Ok(()) };
        let problem = match (key_ids, policy.key_id) {
            (None, _) if target == DEFAULT_TARGET => "it has no backup.target",
            (Some(ids), Some(_)) if ids.is_empty() => NO_KEY,
            (Some(ids), Some(id)) if !ids.contains(&id) => "its backup.key_file lacks the key of the last backup",
            _ => return Ok(()),
        };
        Err(self.violation(policy, problem))
    }

    /// Checks that the default target still has backups of this cluster. The mount point of an unmounted share is a
    /// writable folder too, and differs only in that.
    pub(super) async fn check_same_target(&self, state: &BackupState) -> Result<()> {
        let Some(policy) = self.policy(state).filter(|policy| policy.has_backup) else { return Ok(()) };
        if self.settings.target(DEFAULT_TARGET)?.list(&self.cluster).await?.is_empty() {
            let problem = "its backup.target has none of the cluster's backups, as when a share is not mounted";
            return Err(self.violation(policy, problem));
        }
        Ok(())
    }

    /// Checks that a plain backup does not follow an encrypted one, in a cluster that has no policy yet.
    pub(super) async fn check_stays_encrypted(&self, state: &BackupState, target: &str) -> Result<()> {
        let store = self.settings.target(target)?;
        if state.policy.is_some() || self.settings.policy_revision > 0 || !store.key_ids()?.is_empty() {
            return Ok(());
        }
        let mut newest = newest_backup(store, vec![self.cluster.clone()]).await;
        // A recovery or a restore has changed the id under which this cluster made its backups.
        if newest.is_none() && self.meta().read(backup::state)?.value.epoch > 0 {
            newest = newest_backup(store, store.list("").await.unwrap_or_default()).await;
        }
        let Some(folder) = newest else { return Ok(()) };
        match store.get(&folder.path("started")).await {
            Err(error) if error.message.contains("backup.key_file") => Err(self.violation(&self.own_policy(), NO_KEY)),
            _ => Ok(()),
        }
    }

    /// The first difference between this node's settings and the policy.
    pub(crate) fn mismatch(&self, state: &BackupState) -> Option<String> {
        if let Err(error) = self.check_may_write(state, DEFAULT_TARGET) {
            return Some(error.message);
        }
        if self.has_legacy_key() && self.formats.current() < format::WHOLE_BACKUP_KEYS {
            return Some(LEGACY_KEY.to_owned());
        }
        let policy = self.policy(state)?;
        let mut pairs = settings_of(policy).into_iter().zip(settings_of(&self.own_policy()));
        let ((name, remembered), (_, own)) = pairs.find(|(remembered, own)| remembered != own)?;
        Some(format!(
            "node {} does not follow the cluster's backup policy: its backup.{name} is {own} instead of {remembered}; \
             the new value applies once every node runs with it",
            self.router.peers.me
        ))
    }

    /// Logs each new mismatch. It never returns.
    pub(super) async fn log_mismatches(&self) {
        let mut logged = None;
        loop {
            let mismatch = self.local_state().ok().and_then(|state| self.mismatch(&state.value));
            if let Some(message) = mismatch.as_ref().filter(|_| mismatch != logged) {
                tracing::warn!("{message}");
            }
            logged = mismatch;
            tokio::time::sleep(COMPARISON_INTERVAL).await;
        }
    }
}

/// The newest backup of these clusters. A failed listing counts as empty, because the probe explains it.
async fn newest_backup(store: &dyn BackupStore, clusters: Vec<String>) -> Option<Folder<'_>> {
    let mut backups = Vec::new();
    for cluster in clusters {
        let ids = store.list(&cluster).await.unwrap_or_default();
        backups.extend(ids.into_iter().filter(|id| is_backup_id(id)).max().map(|id| (id, cluster)));
    }
    backups.into_iter().max().map(|(id, cluster)| Folder { store, cluster, id })
}

/// The names and values of a policy's `backup.*` keys.
fn settings_of(policy: &BackupPolicy) -> [(&'static str, String); 4] {
    let time = |ms: u64| format!("{:#}", jiff::SignedDuration::from_millis(ms.try_into().unwrap_or(i64::MAX)));
    [
        ("interval", policy.interval_ms.map_or_else(|| "off".to_owned(), time)),
        ("retention", time(policy.retention_ms)),
        ("archive", policy.archive.to_string()),
        ("restore_point_interval", time(policy.restore_point_interval_ms)),
    ]
}
