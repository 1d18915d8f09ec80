//! State that a shard actor shares with its execution actors. None of it is replicated.
//!
//! - `timers`, `short_timers`, `extended_timeouts`, `heartbeat_timeouts`: the next deadlines
//! - `waiters`: callers that wait for an execution to change or end; `streams`: executions with a live stream
//! - `pending_outbox`: outbox slots with unsent messages; `limits`: permit requests; `topic_locks`: keyed signals
//! - `pause`: the pause of a restored cluster; `lost_tasks`: dispatches that paused executions have lost
//! - `set_aside`: faulty or slow executions, which take no requests
//! - `reduced_commits`: executions whose commits must be small; `stalls`: executions that make no progress
//! - `crash_journal`: decisions in progress, to find one that kills the process

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use orbit_raft::internal::GroupHandle;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::Instant;

use crate::api::Register;
use crate::budget::Budgets;
use crate::definitions::Definitions;
use crate::dispatch::Dispatcher;
use crate::error::Result;
use crate::failure;
use crate::format::Formats;
use crate::health::{ClusterHealth, StartPolicy};
use crate::id::ShardId;
use crate::random::RandomSource;
use crate::settings::{Settings, millis};
use crate::storage::index::Change;
use crate::telemetry::Telemetry;
use crate::telemetry::trace::ExportProgress;
use due_schedules::DueSchedules;
use heartbeat_timeouts::HeartbeatTimeouts;
use limits::LimitWork;
use lost_tasks::LostTasks;
use pending_outbox::PendingOutbox;
use reduced_commits::ReducedCommits;
use set_aside::SetAside;
use stalls::Stalls;
use streams::Streams;
use timers::Timers;
use topic_locks::TopicLocks;
pub(crate) use waiters::FinalState;
use waiters::Waiters;

mod crash_journal;
mod due_schedules;
mod extended_timeouts;
mod heartbeat_timeouts;
mod limits;
mod lost_tasks;
mod pause;
mod pending_activity;
mod pending_outbox;
mod reduced_commits;
mod set_aside;
mod short_timers;
mod stalls;
mod streams;
mod timers;
mod topic_locks;
mod waiters;

pub(crate) use crash_journal::{CrashJournal, InputKinds};
pub(crate) use limits::PermitRequests;
pub(crate) use pause::ClusterPause;
pub(crate) use set_aside::{Reason, SLOW_DECISION};
pub use stalls::ProgressOptions;
pub(crate) use stalls::{Attempt, STALLS_MAX};
pub(crate) use streams::STREAM_LEASE;

/// The worker sessions of other nodes.
pub(crate) trait RemoteSessions: Send + Sync {
    /// Tells the dispatcher which tasks of a shard the remote sessions hold. A new leader needs this to distinguish
    /// in-flight tasks from lost ones.
    fn refresh(&self, shard: ShardId) -> BoxFuture<'_, ()>;

    /// The sessions of all nodes that take tasks, with their idle slots, and the nodes that did not respond.
    fn all(&self) -> BoxFuture<'_, (Vec<Register>, Vec<u64>)>;
}

/// Counters since the node started. They include the counts of replicas that the node has deleted meanwhile.
#[derive(Debug, Default)]
pub(crate) struct RunCounters {
    /// Runs removed by retention.
    pub(crate) removed: AtomicU64,
    /// Histories that reached a fifth of the history limit.
    pub(crate) long_histories: AtomicU64,
}

/// The settings of retention that the released `Settings` lack.
#[derive(Clone, Copy, Debug)]
pub struct RetentionOptions {
    /// True if retention waits for the open items of every workflow.
    pub waits_for_open_items: bool,
    /// Time for which the change feed keeps a change.
    pub changes: Duration,
}

impl Default for RetentionOptions {
    fn default() -> Self {
        Self { waits_for_open_items: false, changes: Duration::from_secs(3 * 24 * 3_600) }
    }
}

/// Node-wide services that every shard uses.
pub(crate) struct Services {
    pub(crate) dispatcher: Dispatcher,
    pub(crate) definitions: Definitions,
    pub(crate) remote_sessions: Arc<dyn RemoteSessions>,
    pub(crate) telemetry: Arc<Telemetry>,
    pub(crate) health: ClusterHealth,
    pub(crate) formats: Formats,
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) journal: Arc<CrashJournal>,
    pub(crate) pause: ClusterPause,
    pub(crate) counters: Arc<RunCounters>,
    pub(crate) progress: ProgressOptions,
    pub(crate) retention: RetentionOptions,
}

/// State that a shard shares with its executions.
pub(crate) struct Context {
    pub(crate) shard: ShardId,
    /// Total number of shards.
    pub(crate) shards: u16,
    pub(crate) group: GroupHandle,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) definitions: Definitions,
    pub(crate) remote_sessions: Arc<dyn RemoteSessions>,
    pub(crate) formats: Formats,
    /// The node's work budgets, shared by all its shards.
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) timers: Timers,
    pub(crate) heartbeats: HeartbeatTimeouts,
    /// Callers waiting for an execution to finish.
    pub(crate) waiters: Waiters,
    /// Callers waiting for any change to an execution.
    pub(crate) changes: Waiters,
    pub(crate) streams: Arc<Streams>,
    pub(crate) set_aside: SetAside,
    pub(crate) reduced_commits: ReducedCommits,
    pub(crate) stalls: Stalls,
    pub(crate) progress: ProgressOptions,
    /// The node's crash journal, shared by all its shards.
    pub(crate) journal: Arc<CrashJournal>,
    pub(crate) pause: ClusterPause,
    /// True once the shard's leader may pass its tasks to the dispatcher. It is false while a restored cluster is
    /// paused.
    pub(crate) is_dispatching: AtomicBool,
    pub(crate) outbox: PendingOutbox,
    /// Notified when a batch operation is created.
    pub(crate) batches: Notify,
    /// Notified after a commit that may have written an expiry row.
    pub(crate) expiries: Notify,
    /// Wakes the ledger indexer after a commit that has marked a run.
    pub(crate) ledger_marks: Notify,
    /// Wakes the readers of the change feed after a commit that has added to it.
    pub(crate) feed: Notify,
    pub(crate) activity: pending_activity::PendingActivity,
    pub(crate) due_schedules: DueSchedules,
    pub(crate) lost_tasks: LostTasks,
    pub(crate) limits: LimitWork,
    pub(crate) topics: TopicLocks,
    pub(crate) random: RandomSource,
    pub(crate) telemetry: Arc<Telemetry>,
    pub(crate) trace_progress: ExportProgress,
    /// Maximum size of a task output.
    pub(crate) output_bytes_max: usize,
    /// Retention for workflows that set none.
    pub(crate) retention_ms: u64,
    pub(crate) retention: RetentionOptions,
    /// Limits the number of requests that are queued on the shard.
    pub(crate) permits: Arc<Semaphore>,
    health: ClusterHealth,
    /// True while the disks of a quorum of the shard's nodes are nearly full.
    read_only: watch::Sender<bool>,
    active: AtomicI64,
    counters: Arc<RunCounters>,
    resident: AtomicU64,
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("shard", &self.shard).finish_non_exhaustive()
    }
}

impl Context {
    pub(crate) fn new(
        (shard, shards): (ShardId, u16),
        group: GroupHandle,
        services: &Services,
        settings: &Settings,
    ) -> Self {
        // Initialize the counter to zero, so that Prometheus's `increase` sees the first leader change.
        services.telemetry.metrics.count_leader_changes(shard, 0);
        Self {
            shard,
            shards,
            group,
            dispatcher: services.dispatcher.clone(),
            definitions: services.definitions.clone(),
            remote_sessions: Arc::clone(&services.remote_sessions),
            formats: services.formats.clone(),
            budgets: Arc::clone(&services.budgets),
            timers: Timers::default(),
            heartbeats: HeartbeatTimeouts::default(),
            waiters: Waiters::default(),
            changes: Waiters::default(),
            streams: Arc::default(),
            set_aside: SetAside::default(),
            reduced_commits: ReducedCommits::default(),
            stalls: Stalls::default(),
            progress: services.progress,
            journal: Arc::clone(&services.journal),
            pause: services.pause.clone(),
            is_dispatching: AtomicBool::new(services.pause.is_running()),
            outbox: PendingOutbox::default(),
            batches: Notify::new(),
            expiries: Notify::new(),
            ledger_marks: Notify::new(),
            feed: Notify::new(),
            activity: pending_activity::PendingActivity::default(),
            due_schedules: DueSchedules::default(),
            lost_tasks: LostTasks::default(),
            limits: LimitWork::default(),
            topics: TopicLocks::default(),
            random: settings.dice,
            telemetry: Arc::clone(&services.telemetry),
            trace_progress: ExportProgress::default(),
            retention_ms: millis(settings.retention),
            retention: services.retention,
            output_bytes_max: settings.output_bytes_max,
            permits: Arc::new(Semaphore::new(settings.in_flight_max)),
            health: services.health.clone(),
            read_only: watch::Sender::new(false),
            active: AtomicI64::new(0),
            counters: Arc::clone(&services.counters),
            resident: AtomicU64::new(0),
        }
    }

    /// Tells the timer and retention loops about an applied commit of an execution of `workflow`.
    pub(crate) fn update_deadlines(&self, workflow: &str, changes: &[Change]) {
        self.timers.update(workflow, changes, || self.group.now_ms());
        self.expiries.notify_one();
    }

    /// True if the shard accepts only deletions and forced cancels.
    pub(crate) fn is_read_only(&self) -> bool {
        *self.read_only.borrow()
    }

    /// Sets the read-only flag. Returns true if it changed.
    pub(crate) fn set_read_only(&self, read_only: bool) -> bool {
        self.read_only.send_if_modified(|known| std::mem::replace(known, read_only) != read_only)
    }

    pub(crate) async fn until_writable(&self) {
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.read_only.subscribe().wait_for(|read_only| !read_only).await;
    }

    /// True if the disk of this node is full, or those of a quorum of the shard's voters.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.health.is_full(&self.group.status().voters, Instant::now())
    }

    /// Refuses to start an execution if this node's disk is full. Call it before changing anything.
    pub(crate) fn admit_start(&self) -> Result<()> {
        match self.health.start_policy(|| self.group.status().voters, Instant::now()) {
            StartPolicy::Accept => Ok(()),
            StartPolicy::Redirect => Err(failure::not_leader()),
            StartPolicy::Reject => Err(failure::disk_full()),
        }
    }

    /// Adjusts the number of unfinished executions.
    pub(crate) fn add_active(&self, more: i64) {
        if more != 0 {
            self.active.fetch_add(more, Ordering::Relaxed);
        }
    }

    /// Counts a run that was removed because its retention had passed.
    pub(crate) fn count_removed(&self) {
        self.counters.removed.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a history that reached a fifth of the history limit.
    pub(crate) fn count_long_history(&self) {
        self.counters.long_histories.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn set_active(&self, alive: u64) {
        self.active.store(i64::try_from(alive).unwrap_or(i64::MAX), Ordering::Relaxed);
    }

    pub(crate) fn set_resident(&self, awake: usize) {
        self.resident.store(awake as u64, Ordering::Relaxed);
    }

    /// Number of executions in memory.
    pub(crate) fn resident(&self) -> u64 {
        self.resident.load(Ordering::Relaxed)
    }

    /// Number of unfinished executions. It is valid only while this node leads the shard.
    pub(crate) fn active(&self) -> u64 {
        u64::try_from(self.active.load(Ordering::Relaxed)).unwrap_or(0)
    }
}
