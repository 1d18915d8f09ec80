//! The state of a cluster's backups, and the backup operations. Any node can serve them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use orbit_raft::NodeId;
use orbit_raft::internal::GroupHandle;
use orbit_wire::api as pb;
use orbit_wire::engine::{BackupJob, BackupPolicy, BackupState, GroupBackup};
use orbit_wire::node::{Upload, UploadAnswer, answer, question, upload};
use tokio::sync::watch;
use uuid::Uuid;

use super::catalog::{self, Catalog};
use super::layout::{self, Folder};
use super::store::{BackupFault, BackupSettings, DEFAULT_TARGET, optional};
use super::uploader::{self, Uploader};
use crate::cluster::members;
use crate::error::{Code, Error, Result};
use crate::failure::{of_storage, shutting_down, unexpected_response};
use crate::format::{self, Formats};
use crate::peer::RpcError;
use crate::random::RandomSource;
use crate::routing::Router;
use crate::settings::millis;
use crate::storage::backup::{self, Row};

/// Time for a node to upload one file.
const UPLOAD_TIME_MAX: Duration = Duration::from_secs(100);
/// Time for a node to confirm that it shares the target.
const PROBE_TIME_MAX: Duration = Duration::from_secs(10);
/// Attempts to add a job while the coordinator changes the state.
const TRIES: usize = 10;

pub(super) type State = Row<BackupState>;

pub(crate) struct Backups {
    pub(super) router: Arc<Router>,
    pub(crate) settings: BackupSettings,
    pub(super) formats: Formats,
    pub(super) random: RandomSource,
    pub(super) cluster: String,
    uploader: Uploader,
    is_closed: watch::Sender<bool>,
}

impl Backups {
    pub(crate) fn new(
        router: &Arc<Router>,
        settings: BackupSettings,
        formats: Formats,
        random: RandomSource,
        cluster: Uuid,
    ) -> Arc<Self> {
        let (router, cluster, is_closed) = (Arc::clone(router), cluster.to_string(), watch::Sender::new(false));
        Arc::new(Self { router, settings, formats, random, cluster, uploader: Uploader::new(), is_closed })
    }

    /// Ends all requests, so that a slow target does not delay the node's shutdown.
    pub(crate) async fn close(&self) {
        self.is_closed.send_replace(true);
        self.uploader.release().await;
    }

    pub(crate) async fn until_closed<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        let mut is_closed = self.is_closed.subscribe();
        tokio::select! {
            biased;
            _ = is_closed.wait_for(|is_closed| *is_closed) => Err(shutting_down()),
            result = work => result,
        }
    }

    pub(super) fn meta(&self) -> &GroupHandle {
        self.router.definitions.meta()
    }

    /// The number of Raft groups.
    pub(super) fn groups(&self) -> u16 {
        self.router.shard_count() + 1
    }

    pub(super) fn folder(&self, target: &str, id: &str) -> Result<Folder<'_>> {
        let store = self.settings.target(target)?;
        // Until the format is raised, 0.8.0 must be able to read every file.
        let store =
            store.with_legacy_key().filter(|_| self.formats.current() < format::WHOLE_BACKUP_KEYS).unwrap_or(store);
        Ok(Folder { store, cluster: self.cluster.clone(), id: id.to_owned() })
    }

    /// The backup state in this node's replica. After a restore or a quorum recovery, state that the old cluster wrote
    /// reads as empty, except for the policy.
    pub(crate) fn local_state(&self) -> Result<State> {
        let mut state = self.meta().read(backup::state)?;
        if state.value.cluster != self.cluster {
            let policy = state.value.policy.map(|policy| BackupPolicy { has_backup: false, ..policy });
            state.value = BackupState { policy, ..BackupState::default() };
        }
        Ok(state)
    }

    pub(super) async fn state(&self) -> Result<State> {
        self.router.peers.read_index(self.meta(), None).await?;
        self.local_state()
    }

    /// Stores the state. Fails with `NO_LEADER` if it has changed since it was read.
    pub(super) async fn save(&self, state: &mut State) -> Result<()> {
        if state.value.cluster != self.cluster {
            // Continue from the highest epoch of any group. After a restore or a recovery, the groups still have the
            // epochs of the old cluster.
            let epochs = (0..self.groups()).map(|group| async move { self.router.group_epochs(group).epoch().await });
            state.value.epoch = try_join_all(epochs).await?.into_iter().max().unwrap_or(0);
            state.value.cluster.clone_from(&self.cluster);
        }
        let row = Some(crate::storage::table::encode(&state.value));
        if row == state.stored {
            return Ok(());
        }
        if self.router.peers.propose(self.meta(), "", vec![backup::update(backup::state_key(), state)]).await? != [true]
        {
            return Err(Error::new(Code::NoLeader, "conflict with a concurrent backup request; retry the request"));
        }
        state.stored = row;
        Ok(())
    }

    /// Starts a backup, or joins the one that is running for this target.
    pub(crate) async fn create(&self, target: &str) -> Result<pb::Backup> {
        self.check_may_write(&self.local_state()?.value, target)?;
        self.settings.target(target)?;
        self.formats.allows(format::BACKUPS)?;
        let mut new_job = None;
        for tries in 1.. {
            let mut state = self.state().await?;
            let mut job = match (state.value.job.take(), new_job.take()) {
                (Some(job), _) if job.target != target => {
                    let message = format!("backup {} to the target {:?} is running; wait for it", job.id, job.target);
                    return Err(Error::new(Code::Overloaded, message));
                }
                (Some(job), _) => job,
                (None, prepared) => {
                    self.adopt_agreed_settings(&mut state.value).await?;
                    let job = if let Some(job) = prepared { job } else { self.prepare(&state.value, target).await? };
                    if target == DEFAULT_TARGET {
                        self.remember_policy(&mut state.value);
                    }
                    new_job.insert(job).clone()
                }
            };
            // Changing the row makes the coordinator discard a cut that it took before this request.
            job.requests += 1;
            let described = self.describe(&job, "RUNNING");
            state.value.job = Some(job);
            match self.save(&mut state).await {
                Err(error) if error.code == Code::NoLeader && tries < TRIES => {}
                saved => return saved.map(|()| described),
            }
        }
        Err(shutting_down())
    }

    /// Creates the folder of a new backup, and checks that every reachable node can read it.
    async fn prepare(&self, state: &BackupState, target: &str) -> Result<BackupJob> {
        self.check_may_write(state, target)?;
        if target == DEFAULT_TARGET {
            self.check_same_target(state).await?;
        }
        self.check_stays_encrypted(state, target).await?;
        let id = layout::backup_id(self.meta().now_ms(), u64::from_be_bytes(self.random.eight_bytes()) as u16);
        let folder = self.folder(target, &id)?;
        folder.store.put(&folder.path("started"), Bytes::new()).await?;
        if let Err(error) = self.probe(target, &folder).await {
            // Ignore failures: pruning deletes what remains. The first request works even if listing does not.
            let _ = folder.store.delete(&folder.path("started")).await;
            let _ = folder.store.delete_folder(&folder.path("")).await;
            return Err(error);
        }
        let groups = vec![GroupBackup::default(); self.groups().into()];
        Ok(BackupJob { id, target: target.to_owned(), groups, ..BackupJob::default() })
    }

    async fn probe(&self, target: &str, folder: &Folder<'_>) -> Result<()> {
        catalog::probe(folder).await?;
        let request = Upload { target: target.to_owned(), backup: folder.id.clone(), group: 0, what: None };
        let answers = self.call_all(&request).await?;
        let (me, is_plain) = (self.router.peers.me, folder.store.key_ids()?.is_empty());
        answers.into_iter().flatten().try_for_each(|answer| match answer {
            // This protects a cluster that has no policy yet.
            Ok(answer) if answer.encrypts && is_plain => Err(BackupFault::Target.error(format!(
                "other nodes encrypt backups, but node {me} has no backup.key_file; give every node the same keys"
            ))),
            Err(error) if error.code != Code::NoLeader => Err(error),
            _ => Ok(()),
        })
    }

    fn describe(&self, job: &BackupJob, status: &str) -> pb::Backup {
        pb::Backup {
            id: job.id.clone(),
            cluster: self.cluster.clone(),
            status: status.to_owned(),
            groups: self.groups().into(),
            groups_done: job.groups.iter().filter(|group| group.image.is_some()).count() as u32,
            bytes: job.bytes,
            error: job.error.clone(),
            ..pb::Backup::default()
        }
    }

    /// The running and the last failed backup of a target. Only the cluster knows their status.
    fn jobs(&self, state: &BackupState, target: &str) -> Vec<pb::Backup> {
        let jobs = [(&state.job, "RUNNING"), (&state.failed_job, "FAILED")].into_iter();
        let jobs = jobs.filter_map(|(job, status)| job.as_ref().filter(|job| job.target == target).zip(Some(status)));
        jobs.map(|(job, status)| self.describe(job, status)).collect()
    }

    pub(crate) async fn list(&self, target: &str) -> Result<pb::ListBackupsResponse> {
        // Accept a stale state without a leader, because operators need the list most during an outage.
        self.router.peers.read_index_if_led(self.meta()).await?;
        let state = self.local_state()?.value;
        if !self.settings.targets.contains_key(target) {
            self.check_may_write(&state, target)?;
        }
        let mut backups = self.jobs(&state, target);
        let mut stored = Catalog(self.settings.target(target)?).list().await?;
        stored.retain(|backup| backups.iter().all(|job| job.id != backup.id));
        backups.extend(stored);
        backups.sort_by(|a, b| b.id.cmp(&a.id));
        let too_old =
            self.formats.allows(format::BACKUPS).err().map(|error| format!("no backups are made: {}", error.message));
        let mismatch = self.mismatch(&state);
        let error = too_old.or(state.error).or(state.archive_error).or(state.prune_error).or(mismatch);
        Ok(pb::ListBackupsResponse { backups, cluster: Some(self.cluster.clone()), error })
    }

    pub(crate) async fn show(&self, target: &str, id: &str) -> Result<pb::Backup> {
        match self.jobs(&self.state().await?.value, target).into_iter().find(|job| job.id == id) {
            Some(job) => Ok(job),
            None => Catalog(self.settings.target(target)?).show(id).await,
        }
    }

    /// Deletes this cluster's backups that the retention period does not need. Returns their ids.
    pub(crate) async fn prune(
        &self,
        target: &str,
        retention: Option<Duration>,
        is_dry_run: bool,
    ) -> Result<Vec<String>> {
        let now_ms = crate::storage::clock::retention_time_ms(self.meta(), self.meta());
        let before = self.state().await?.value;
        let since_ms = now_ms.saturating_sub(retention.map_or(self.schedule(&before).retention_ms, millis));
        let failed = before.failed_job.as_ref().map(|job| job.id.as_str());
        let mut expired = Catalog(self.settings.target(target)?).expired(&self.cluster, since_ms, failed).await?;
        // Ids from different nodes need not sort by age, so protect the backups in use explicitly.
        for state in [before, self.state().await?.value] {
            let in_use = [state.job.map(|job| job.id), state.archive.map(|archive| archive.backup)];
            expired.retain(|folder| !in_use.contains(&Some(folder.id.clone())));
        }
        for folder in expired.iter().rev().filter(|_| !is_dry_run) {
            catalog::delete(folder).await?;
            tracing::info!(backup = folder.id, target, "deleted an expired backup");
        }
        Ok(expired.into_iter().map(|folder| folder.id).collect())
    }

    /// Sends a quick request to every node. One that does not answer in time gives `None`.
    pub(super) async fn call_all(&self, request: &Upload) -> Result<Vec<Option<Result<UploadAnswer>>>> {
        let call =
            |node| async move { tokio::time::timeout(PROBE_TIME_MAX, self.call(node, request.clone())).await.ok() };
        Ok(join_all(members::present(&members::nodes(self.meta())?).into_keys().map(call)).await)
    }

    /// Sends an upload request to a node, which may be this one. An unreachable node gives `NO_LEADER`.
    pub(super) async fn call(&self, node: NodeId, request: Upload) -> Result<UploadAnswer> {
        let call = async {
            if node == self.router.peers.me {
                return self.handle(request).await;
            }
            match self.router.peers.call(node, question::What::Upload(request)).await {
                Ok(answer::What::Upload(answer)) => Ok(answer),
                Ok(_) => Err(unexpected_response()),
                Err(RpcError::Fault(error)) => Err(error),
                Err(RpcError::NotSent | RpcError::Unknown) => Err(Error::new(Code::NoLeader, "it is unreachable")),
            }
        };
        let slow = |_| Err(BackupFault::Target.error(format!("an upload took over {UPLOAD_TIME_MAX:?}")));
        let result = tokio::time::timeout(UPLOAD_TIME_MAX, call).await.unwrap_or_else(slow);
        result.map_err(|error| match error.message.starts_with(&format!("node {node} ")) {
            true => error,
            false => Error { message: format!("node {node}: {}", error.message), ..error },
        })
    }

    /// Serves an upload request from this node's replica.
    pub(crate) async fn handle(&self, request: Upload) -> Result<UploadAnswer> {
        if request.backup.is_empty() {
            return Ok(UploadAnswer { settings: Some(self.own_policy()), ..UploadAnswer::default() });
        }
        let permitted = self.check_may_write(&self.local_state()?.value, &request.target);
        if request.what.is_none() {
            // A probe writes nothing. If it fails, a missing key or target is the cause.
            return self.upload(request).await.map_err(|error| permitted.err().unwrap_or(error));
        }
        permitted?;
        self.upload(request).await
    }

    async fn upload(&self, request: Upload) -> Result<UploadAnswer> {
        let folder = self.folder(&request.target, &request.backup)?;
        let moved = || Error::new(Code::NoLeader, "its replica has moved to another node");
        let group = &match u16::try_from(request.group).map_err(of_storage)?.checked_sub(1) {
            Some(shard) => self.router.local_shard(shard).ok_or_else(moved)?.context.group.clone(),
            None => self.meta().clone(),
        };
        let upload = async {
            check_shared(&folder, &request.target).await?;
            match request.what {
                Some(upload::What::Rows(rows)) => self.uploader.rows(&self.router.peers, group, &folder, rows).await,
                Some(upload::What::Log(log)) => uploader::log(group, &folder, log).await,
                None => Ok(UploadAnswer { encrypts: !folder.store.key_ids()?.is_empty(), ..UploadAnswer::default() }),
            }
        };
        // The reads of a deleted replica fail. Report that as a move, so that the coordinator asks another node.
        self.until_closed(upload).await.map_err(|error| if group.is_deleted() { moved() } else { error })
    }
}

/// Checks that this node has the target and the key with which a backup began.
pub(super) async fn check_shared(folder: &Folder<'_>, target: &str) -> Result<()> {
    if optional(folder.store.get(&folder.path("started")).await)?.is_none() {
        return Err(BackupFault::Missing.error(format!(
            "its target {target:?} has no folder of backup {}; all nodes must share one folder or bucket",
            folder.id
        )));
    }
    Ok(())
}
