# Prometheus alert rules for Orbit. Each cluster must have its own `job` label. The runbooks are in docs/alerts.md.
groups:
  - name: orbit-cluster
    rules:
      - alert: OrbitClusterDown
        expr: group by (job) (last_over_time(orbit_ready[1d])) unless on (job) orbit_ready
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} can be scraped.
          runbook: docs/alerts.md#orbitclusterdown

      - alert: OrbitNodeDown
        expr: up == 0 and on (job) orbit_ready
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} cannot be scraped.
          runbook: docs/alerts.md#orbitnodedown

      - alert: OrbitNodeNotReady
        expr: orbit_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is not ready.
          runbook: docs/alerts.md#orbitnodenotready

      # Needs no target for the missing node. A node that is not ready may have an outdated member list.
      - alert: OrbitNodesMissing
        expr: |
          max by (job) (orbit_cluster_nodes and on (job, instance) orbit_ready == 1) - sum by (job) (orbit_ready) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} has {{ $value }} fewer ready nodes than members.
          runbook: docs/alerts.md#orbitnodesmissing

      # `machine` is a target label, which the chart's ServiceMonitor sets.
      - alert: OrbitMachineShared
        expr: count by (job, machine) (orbit_ready{machine!=""}) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Machine {{ $labels.machine }} runs {{ $value }} nodes of {{ $labels.job }}.
          runbook: docs/alerts.md#orbitmachineshared

      # A node that is not ready may be cut off from a healthy cluster, so it counts only if all nodes agree.
      - alert: OrbitShardUnavailable
        expr: |
          max by (job, shard) (orbit_shard_available) == 0
          or min by (job, shard) (orbit_shard_available and on (job, instance) orbit_ready == 1) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Nodes of {{ $labels.job }} reach no quorum of shard {{ $labels.shard }}.
          runbook: docs/alerts.md#orbitshardunavailable

      - alert: OrbitShardWithoutLeader
        expr: max by (job, shard) (orbit_shard_leader) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has no leader.
          runbook: docs/alerts.md#orbitshardwithoutleader

      # The delay leaves time for `cluster.replace_after` and the rebuild. A node that is not ready may be cut off.
      - alert: OrbitShardsUnderReplicated
        expr: max by (job) (orbit_cluster_under_replicated_shards and on (job, instance) orbit_ready == 1) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} has {{ $value }} shards with too few reachable voters.
          runbook: docs/alerts.md#orbitshardsunderreplicated

      - alert: OrbitShardsDependOnZone
        expr: |
          max by (job) (orbit_cluster_zone_dependent_shards and on (job, instance) orbit_ready == 1) > 0
          and max by (job) (orbit_cluster_nodes) > 1 and min by (job) (orbit_cluster_moving_shards) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} has {{ $value }} shards that the loss of one zone would stop.
          runbook: docs/alerts.md#orbitshardsdependonzone

      - alert: OrbitMovesStalled
        expr: |
          max by (job) (
            orbit_cluster_moving_shards > 0 and changes(orbit_cluster_moving_shards[5m]) == 0
            and on (job, instance) orbit_ready == 1
          )
        for: 25m
        labels: {severity: warning}
        annotations:
          summary: The replicas of {{ $value }} shards of {{ $labels.job }} have stopped moving.
          runbook: docs/alerts.md#orbitmovesstalled

      - alert: OrbitFrequentLeaderChanges
        expr: max by (job) (sum by (job, shard) (increase(orbit_leader_changes_total[15m]))) > 8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Shard leadership in {{ $labels.job }} is unstable.
          runbook: docs/alerts.md#orbitfrequentleaderchanges

      - alert: OrbitFollowerLagging
        expr: max by (job, follower) (orbit_follower_lag_entries) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.follower }} of {{ $labels.job }} is far behind its leaders.
          runbook: docs/alerts.md#orbitfollowerlagging

      - alert: OrbitSlowCommits
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(orbit_raft_commit_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Commits on {{ $labels.instance }} take {{ $value | humanizeDuration }} (p99).
          runbook: docs/alerts.md#orbitslowcommits

      - alert: OrbitDiskFilling
        expr: orbit_disk_level == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} is filling up.
          runbook: docs/alerts.md#orbitdiskfilling

      - alert: OrbitDiskFull
        expr: orbit_disk_level >= 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full.
          runbook: docs/alerts.md#orbitdiskfull

      - alert: OrbitClockSkew
        expr: orbit_clock_off == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} is over 500 ms off the cluster median.
          runbook: docs/alerts.md#orbitclockskew

      - alert: OrbitTimeJumped
        expr: orbit_clock_jump_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Time on {{ $labels.instance }} has jumped, so retention waits and schedules may be late.
          runbook: docs/alerts.md#orbittimejumped

      # cert-manager renews with a third of the lifetime left. Older nodes do not report the lifetime.
      - alert: OrbitCertificateExpiring
        expr: |
          orbit_tls_certificate_expiry_timestamp_seconds - time() < 30 * 24 * 3600
          unless orbit_tls_certificate_expiry_timestamp_seconds - time() >= orbit_tls_certificate_lifetime_seconds / 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires soon or has expired.
          runbook: docs/alerts.md#orbitcertificateexpiring

      - alert: OrbitRequestsFailing
        expr: |
          sum by (job, reason) (
            rate(orbit_rejections_total{reason=~"INTERNAL|NO_LEADER|OUTCOME_UNKNOWN|OVERLOADED|STORAGE_ERROR"}[5m])
          ) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests to {{ $labels.job }} keep failing with {{ $labels.reason }}.
          runbook: docs/alerts.md#orbitrequestsfailing

      - alert: OrbitSpansDropped
        expr: sum by (job, instance, reason) (rate(orbit_otlp_dropped_spans_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is dropping spans ({{ $labels.reason }}).
          runbook: docs/alerts.md#orbitspansdropped

  - name: orbit-executions
    rules:
      - alert: OrbitNoWorkers
        expr: |
          sum by (job, task) (orbit_task_queue_length) > 0
          unless sum by (job, task) (orbit_task_workers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Task {{ $labels.task }} is queued, but no worker serves it.
          runbook: docs/alerts.md#orbitnoworkers

      - alert: OrbitTaskBacklog
        expr: |
          max by (job, task) (orbit_task_queue_oldest_age_seconds) > 300
          and sum by (job, task) (orbit_task_workers) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A {{ $labels.task }} task has been queued for {{ $value | humanizeDuration }}.
          runbook: docs/alerts.md#orbittaskbacklog

      - alert: OrbitWorkflowFailing
        expr: |
          sum by (job, workflow) (
            rate(orbit_workflow_duration_seconds_count{status=~"failed|timed_out"}[10m])
            or -rate(orbit_workflow_expected_failures_total[10m])
          )
          / sum by (job, workflow) (rate(orbit_workflow_duration_seconds_count[10m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Workflow {{ $labels.workflow }} fails in {{ $value | humanizePercentage }} of its runs.
          runbook: docs/alerts.md#orbitworkflowfailing

      - alert: OrbitExecutionsSuspended
        expr: sum by (job) (orbit_suspended_executions) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Executions in {{ $labels.job }} are waiting for an operator.
          runbook: docs/alerts.md#orbitexecutionssuspended

      - alert: OrbitExecutionsBroken
        expr: orbit_broken_executions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Executions on {{ $labels.instance }} were stopped by an internal error.
          runbook: docs/alerts.md#orbitexecutionsbroken

      - alert: OrbitExecutionsStalled
        expr: sum by (job) (orbit_stalled_executions) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Executions in {{ $labels.job }} have due work that does not happen.
          runbook: docs/alerts.md#orbitexecutionsstalled

      - alert: OrbitTimersLate
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(orbit_timer_lateness_seconds_bucket[5m]))) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Timers on {{ $labels.instance }} fire {{ $value | humanizeDuration }} late (p99).
          runbook: docs/alerts.md#orbittimerslate

      - alert: OrbitMessagesUndelivered
        expr: max by (job) (orbit_outbox_oldest_age_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A message in {{ $labels.job }} has been undelivered for {{ $value | humanizeDuration }}.
          runbook: docs/alerts.md#orbitmessagesundelivered

  # Only nodes with a backup.target report orbit_backup_*. A node that is cut off reports outdated values.
  - name: orbit-schedules
    rules:
      # The minimum of the replicas, because one that lags has not seen the latest firings.
      - alert: OrbitScheduleOverdue
        expr: max by (job) (min by (job, shard) (orbit_schedule_overdue_seconds)) > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A schedule of {{ $labels.job }} should have fired {{ $value | humanizeDuration }} ago.
          runbook: docs/alerts.md#orbitscheduleoverdue

      # After downtime, these two counters rise before the first scrape. `increase` misses that, so new series count.
      - alert: OrbitScheduleMissed
        expr: |
          sum by (job) (
            increase(orbit_schedule_skips_total{reason="missed"}[15m]) > 0
            or (
              orbit_schedule_skips_total{reason="missed"} > 0
              unless last_over_time(orbit_schedule_skips_total{reason="missed"}[15m] offset 15m)
            )
          )
        labels: {severity: warning}
        annotations:
          summary: A schedule of {{ $labels.job }} skipped occurrences that were too late.
          runbook: docs/alerts.md#orbitschedulemissed

      - alert: OrbitScheduleStartFailed
        expr: |
          sum by (job) (
            increase(orbit_schedule_start_failures_total[15m]) > 0
            or (
              orbit_schedule_start_failures_total > 0
              unless last_over_time(orbit_schedule_start_failures_total[15m] offset 15m)
            )
          )
        labels: {severity: warning}
        annotations:
          summary: A schedule of {{ $labels.job }} could not start an execution.
          runbook: docs/alerts.md#orbitschedulestartfailed

  - name: orbit-limits
    rules:
      - alert: OrbitLimitKeyFailing
        expr: sum by (job, limit) (increase(orbit_limit_key_errors_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: The key expression of the limit {{ $labels.limit }} fails, so unrelated work shares one key.
          runbook: docs/alerts.md#orbitlimitkeyfailing

  - name: orbit-backups
    rules:
      # Without a log archive, the last full backup is the last restore point, and OrbitBackupOld applies.
      - alert: OrbitRestorePointOld
        expr: |
          time() - max by (job) (orbit_backup_restore_point_timestamp_seconds) > 15 * 60
          and min by (job) (orbit_backup_archiving) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The last restore point of {{ $labels.job }} is {{ $value | humanizeDuration }} old.
          runbook: docs/alerts.md#orbitrestorepointold

      # A node that has never erased reports 0, so it gets a day for its first erasure.
      - alert: OrbitErasureOverdue
        expr: |
          time() - orbit_storage_erased_before_seconds > (orbit_storage_erase_interval_seconds > 0) + 86400
          and (orbit_storage_erased_before_seconds != 0 or orbit_storage_erase_interval_seconds offset 1d > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has not erased its deleted data in time.
          runbook: docs/alerts.md#orbiterasureoverdue

      # The default backup.interval, plus two hours for the backup to run.
      - alert: OrbitBackupOld
        expr: time() - max by (job) (orbit_backup_last_timestamp_seconds != 0) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The last full backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old.
          runbook: docs/alerts.md#orbitbackupold

      - alert: OrbitBackupMissing
        expr: |
          max by (job) (orbit_backup_last_timestamp_seconds) == 0
          unless max by (job) (orbit_backup_running) == 1
          unless min by (job) (orbit_cluster_paused) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} has a backup target, but no backup.
          runbook: docs/alerts.md#orbitbackupmissing

      # An average, because the gauge can drop to 0 between attempts.
      - alert: OrbitBackupsFailing
        expr: max by (job) (avg_over_time(orbit_backup_failing[10m]) and on (job, instance) orbit_ready == 1) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Backups or log archiving of {{ $labels.job }} keep failing.
          runbook: docs/alerts.md#orbitbackupsfailing

      - alert: OrbitBackupPolicyMismatch
        expr: orbit_backup_policy_mismatch == 1 and on (job, instance) orbit_ready == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} does not follow the cluster's backup policy.
          runbook: docs/alerts.md#orbitbackuppolicymismatch

      - alert: OrbitBackupPruningFailing
        expr: max by (job) (orbit_backup_prune_failing and on (job, instance) orbit_ready == 1) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} cannot delete its expired backups.
          runbook: docs/alerts.md#orbitbackuppruningfailing

      - alert: OrbitClusterPaused
        expr: min by (job) (orbit_cluster_paused) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} was restored and has not been resumed.
          runbook: docs/alerts.md#orbitclusterpaused
