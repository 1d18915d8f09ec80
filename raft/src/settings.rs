//! Raft settings.

use std::time::Duration;

use openraft::{Config, ConfigError, SnapshotPolicy};

use crate::format_gate::SupportedFormats;
use crate::start::Start;

/// The settings of all groups of a node. The defaults fit nodes in one data centre.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Interval between a leader's heartbeats. Must be less than `election_min`.
    pub heartbeat: Duration,
    /// Minimum election timeout. A follower campaigns after `election_max` plus a random time between `election_min`
    /// and `election_max`.
    pub election_min: Duration,
    /// Maximum election timeout, and the duration of a leader's lease.
    pub election_max: Duration,
    /// Number of entries between snapshots. Soon after one the state is durable, so that the log can be purged.
    pub snapshot_every: u64,
    /// Approximate size of new entries that triggers a snapshot, even if `snapshot_every` has not been reached.
    pub snapshot_every_bytes: u64,
    /// Number of entries retained before the snapshot, for lagging followers.
    pub log_kept: u64,
    /// Approximate size limit of each group's retained entries. The stricter of this limit and `log_kept` applies.
    pub log_kept_bytes: u64,
    /// Minimum number of entries in a purge triggered by `log_kept`.
    pub purge_batch: u64,
    /// Time limit for installing a snapshot, in addition to the time for sending it.
    pub install_timeout: Duration,
    /// Time limit of a proposal or a read. After it, a proposal's outcome is reported as unknown.
    pub deadline: Duration,
    /// Maximum number of parts per entry.
    pub entry_parts_max: usize,
    /// Approximate size limit of an entry. A larger proposal is rejected.
    pub entry_bytes_max: usize,
    /// Maximum number of entries per group that are proposed but not yet applied.
    pub entries_under_way_max: usize,
    /// Capacity of each group's proposal queue.
    pub proposals_waiting_max: usize,
    /// The supported formats, sent to peers in the handshake.
    pub knows: SupportedFormats,
    /// The start count and process id of this start of the node.
    pub start: Start,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            heartbeat: Duration::from_millis(200),
            election_min: Duration::from_millis(400),
            election_max: Duration::from_millis(600),
            snapshot_every: 10_000,
            snapshot_every_bytes: 32 << 20,
            log_kept: 50_000,
            log_kept_bytes: 128 << 20,
            purge_batch: 1_000,
            install_timeout: Duration::from_secs(15),
            deadline: Duration::from_secs(10),
            entry_parts_max: 1_024,
            // The largest event, and the rows that accompany it.
            entry_bytes_max: (8 << 20) + (64 << 10),
            entries_under_way_max: 4,
            proposals_waiting_max: 4_096,
            knows: SupportedFormats::default(),
            start: Start::default(),
        }
    }
}

fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Settings {
    /// Converts the settings to an openraft configuration. Fails if the timeouts are inconsistent.
    pub(crate) fn consensus(&self) -> Result<Config, ConfigError> {
        let lease_and_election = self.election_max * 2;
        let config = Config {
            cluster_name: "orbit".into(),
            // Disable openraft's heartbeats, because the node sends those of all its groups together.
            // `heartbeat_interval` only sets the time after which openraft logs a heartbeat as late.
            enable_heartbeat: false,
            heartbeat_interval: ms(self.election_min * 4 / 5),
            election_timeout_min: ms(self.election_min),
            election_timeout_max: ms(self.election_max),
            install_snapshot_timeout: ms(self.install_timeout),
            max_payload_entries: 256,
            // Send a snapshot only when the entries that a follower needs have been purged.
            replication_lag_threshold: u64::MAX,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            // Disable openraft's own purging, which can only limit the entry count. `log_retention` triggers all purges
            // instead.
            max_in_snapshot_log_to_keep: u64::MAX,
            api_channel_size: Some(4_096),
            quorum_loss_probe_interval: Some(ms(lease_and_election)),
            // Use pre-votes, so that a node that returns from a partition does not disrupt a healthy leader.
            enable_pre_vote: Some(true),
            // Make a restarted leader win a new election, because only then is its state known to be up to date.
            enable_leader_restore: Some(false),
            // Allow a follower's log to shrink, although the follower has then lost acknowledged entries. The handshake
            // normally rejects such a stale copy of the data (`network::peer_identities`). If the handshake misses a
            // stale copy, the group must still make progress, and without this option the leader would resend the same
            // entries forever.
            allow_log_reversion: Some(true),
            ..Config::default()
        };
        config.validate()
    }
}
