"""Unit tests of the alert rules, run by `promtool test rules`. Each case changes some series of a healthy cluster."""

import re
import subprocess

import pytest
import yaml
from shipped import ALERTS, ROOT, RULE_FILE

HOUR, DAY = 3600, 86_400
EXPIRY = 'orbit_tls_certificate_expiry_timestamp_seconds{certificate="ca"}'
LIFETIME = 'orbit_tls_certificate_lifetime_seconds{certificate="ca"}'
RESTORE_POINT, LAST_BACKUP = "orbit_backup_restore_point_timestamp_seconds{}", "orbit_backup_last_timestamp_seconds{}"
OVERDUE = 'orbit_schedule_overdue_seconds{shard="0"}'
MISSED, START_FAILURES = 'orbit_schedule_skips_total{reason="missed"}', "orbit_schedule_start_failures_total{}"
KEY_ERRORS = 'orbit_limit_key_errors_total{limit="bank"}'
UNDER_REPLICATED, MOVING = "orbit_cluster_under_replicated_shards{}", "orbit_cluster_moving_shards{}"
ZONE_DEPENDENT = "orbit_cluster_zone_dependent_shards{}"
# Series of one node in promtool's notation, with one sample per minute: `a+bxN` starts at a and adds b, N times.
HEALTHY = {
    "orbit_cluster_nodes{}": "2x40",
    "up{}": "1x40",
    "orbit_ready{}": "1x40",
    'orbit_shard_available{shard="0"}': "1x40",
    'orbit_shard_leader{shard="0"}': "1x40",
    'orbit_leader_changes_total{shard="0"}': "20x40",
    'orbit_follower_lag_entries{shard="0",follower="2"}': "50x40",
    'orbit_raft_commit_duration_seconds_bucket{le="1"}': "0+100x40",
    'orbit_raft_commit_duration_seconds_bucket{le="2.5"}': "0+100x40",
    'orbit_raft_commit_duration_seconds_bucket{le="+Inf"}': "0+100x40",
    UNDER_REPLICATED: "0x40",
    MOVING: "0x40",
    ZONE_DEPENDENT: "0x40",
    "orbit_storage_erase_interval_seconds{}": f"{7 * DAY}x40",
    "orbit_storage_erased_before_seconds{}": f"{-7 * DAY}x40",
    "orbit_disk_level{}": "0x40",
    "orbit_clock_off{}": "0x40",
    "orbit_clock_jump_seconds{}": "0x40",
    EXPIRY: f"{31 * DAY}x40",
    LIFETIME: f"{365 * DAY}x40",
    'orbit_rejections_total{reason="NOT_FOUND"}': "0+100x40",
    'orbit_rejections_total{reason="NO_LEADER"}': "7x40",
    'orbit_otlp_dropped_spans_total{reason="queue_full"}': "7x40",
    'orbit_task_queue_length{task="ship"}': "5x40",
    'orbit_task_queue_oldest_age_seconds{task="ship"}': "2x40",
    'orbit_task_workers{task="ship"}': "1x40",
    'orbit_workflow_duration_seconds_count{workflow="order",status="completed"}': "0+100x40",
    'orbit_workflow_duration_seconds_count{workflow="order",status="cancelled"}': "0+20x40",
    'orbit_workflow_duration_seconds_count{workflow="order",status="failed"}': "0+55x40",
    'orbit_workflow_expected_failures_total{workflow="order"}': "0+50x40",
    "orbit_suspended_executions{}": "0x40",
    "orbit_stalled_executions{}": "0x40",
    "orbit_broken_executions{}": "0x40",
    'orbit_timer_lateness_seconds_bucket{le="5"}': "0+100x40",
    'orbit_timer_lateness_seconds_bucket{le="10"}': "0+100x40",
    'orbit_timer_lateness_seconds_bucket{le="+Inf"}': "0+100x40",
    "orbit_outbox_oldest_age_seconds{}": "1x40",
    OVERDUE: "1x40",
    MISSED: "0x40",
    'orbit_schedule_skips_total{reason="overlap"}': "0+1x40",
    START_FAILURES: "0x40",
    KEY_ERRORS: "7x40",
    # A test starts at time 0, so earlier times are negative.
    RESTORE_POINT: "-30+60x40",
    LAST_BACKUP: f"{-DAY}x40",
    "orbit_backup_archiving{}": "1x40",
    "orbit_backup_running{}": "0x40",
    "orbit_backup_failing{}": "0x40",
    "orbit_backup_policy_mismatch{}": "0x40",
    "orbit_backup_prune_failing{}": "0x40",
    "orbit_cluster_paused{}": "0x40",
}
# A second node, which has queued tasks but no workers of its own.
PEER = {
    "orbit_cluster_nodes{}": "2x40",
    "up{}": "1x40",
    "orbit_ready{}": "1x40",
    'orbit_shard_available{shard="0"}': "1x40",
    'orbit_shard_leader{shard="0"}': "0x40",
    'orbit_task_queue_length{task="ship"}': "5x40",
    'orbit_task_workers{task="ship"}': "0x40",
}
DOWN = {"up{}": "1 0x39", "orbit_ready{}": "1 stale"}
NO_QUORUM = {'orbit_shard_available{shard="0"}': "0x40"}
CUT_OFF = NO_QUORUM | {"orbit_ready{}": "0x40", UNDER_REPLICATED: "16x40", MOVING: "2x40"}
NO_ARCHIVE = {"orbit_backup_archiving{}": "0x40", RESTORE_POINT: f"{-DAY}x40"}
NO_BACKUP = NO_ARCHIVE | {RESTORE_POINT: "0x40", LAST_BACKUP: "0x40"}
FAULTS = {
    "OrbitClusterDown": DOWN,
    "OrbitNodeDown": DOWN,
    "OrbitNodeNotReady": CUT_OFF,
    "OrbitNodesMissing": {"orbit_cluster_nodes{}": "3x40"},
    "OrbitMachineShared": {},
    "OrbitShardUnavailable": NO_QUORUM,
    "OrbitShardWithoutLeader": {'orbit_shard_leader{shard="0"}': "0x40"},
    "OrbitShardsUnderReplicated": {UNDER_REPLICATED: "3x40"},
    "OrbitShardsDependOnZone": {ZONE_DEPENDENT: "5x40"},
    "OrbitMovesStalled": {MOVING: "0 5 4x38"},
    "OrbitFrequentLeaderChanges": {'orbit_leader_changes_total{shard="0"}': "0+1x40"},
    "OrbitFollowerLagging": {'orbit_follower_lag_entries{shard="0",follower="2"}': "0+1000x40"},
    "OrbitSlowCommits": {'orbit_raft_commit_duration_seconds_bucket{le="1"}': "0+95x40"},
    "OrbitDiskFilling": {"orbit_disk_level{}": "1x40"},
    "OrbitDiskFull": {"orbit_disk_level{}": "2x39 3"},
    "OrbitClockSkew": {"orbit_clock_off{}": "1x40"},
    "OrbitTimeJumped": {"orbit_clock_jump_seconds{}": f"{40 * DAY}x40"},
    "OrbitCertificateExpiring": {EXPIRY: f"{29 * DAY}x40"},
    "OrbitRequestsFailing": {'orbit_rejections_total{reason="NO_LEADER"}': "0+1x40"},
    "OrbitSpansDropped": {'orbit_otlp_dropped_spans_total{reason="queue_full"}': "0+1x40"},
    "OrbitNoWorkers": {
        'orbit_task_workers{task="ship"}': "1 stale",
        'orbit_task_queue_oldest_age_seconds{task="ship"}': "0+60x40",
    },
    "OrbitTaskBacklog": {'orbit_task_queue_oldest_age_seconds{task="ship"}': "0+60x40"},
    "OrbitWorkflowFailing": {'orbit_workflow_duration_seconds_count{workflow="order",status="timed_out"}': "0+20x40"},
    "OrbitExecutionsSuspended": {"orbit_suspended_executions{}": "1x40"},
    "OrbitExecutionsStalled": {"orbit_stalled_executions{}": "1x40"},
    "OrbitExecutionsBroken": {"orbit_broken_executions{}": "1x40"},
    "OrbitTimersLate": {'orbit_timer_lateness_seconds_bucket{le="5"}': "0+95x40"},
    "OrbitMessagesUndelivered": {"orbit_outbox_oldest_age_seconds{}": "0+60x40"},
    "OrbitScheduleOverdue": {OVERDUE: "0+60x40"},
    "OrbitScheduleMissed": {MISSED: "0x19 1x20"},
    "OrbitScheduleStartFailed": {START_FAILURES: "0x19 1x20"},
    "OrbitLimitKeyFailing": {KEY_ERRORS: "0x19 1x20"},
    "OrbitRestorePointOld": {RESTORE_POINT: "-30x40"},
    "OrbitErasureOverdue": {"orbit_storage_erased_before_seconds{}": f"{-8 * DAY}x40"},
    "OrbitBackupOld": NO_ARCHIVE | dict.fromkeys((RESTORE_POINT, LAST_BACKUP), f"{-26 * HOUR}x40"),
    "OrbitBackupMissing": NO_BACKUP,
    "OrbitBackupsFailing": {"orbit_backup_failing{}": "1 1 1 0 " * 10 + "1"},
    "OrbitBackupPolicyMismatch": {"orbit_backup_policy_mismatch{}": "1x40"},
    "OrbitBackupPruningFailing": {"orbit_backup_prune_failing{}": "1x40"},
    "OrbitClusterPaused": NO_BACKUP | {"orbit_cluster_paused{}": "1x40"},
}
HARMLESS = {
    "healthy": {},
    "idle": {series: "0x40" for series, values in HEALTHY.items() if values.startswith("0+")},
    "no backup target": {series: "_x40" for series in HEALTHY if series.startswith("orbit_backup_")},
    "no log archive": NO_ARCHIVE,
    "long first backup": NO_BACKUP | {"orbit_backup_running{}": "1x40"},
    "short outage of the backup target": {"orbit_backup_failing{}": "0x9 1x4 0x25"},
    "rolling change of the backup policy": {"orbit_backup_policy_mismatch{}": "0x9 1x5 0x24"},
    "repeated pruning": {"orbit_backup_prune_failing{}": "0x9 1x10 0x19"},
    "rebuilt replicas": {UNDER_REPLICATED: "0 9x15 4x5 0x17"},
    "slow moves": {MOVING: "9x14 8x14 7x10", ZONE_DEPENDENT: "2x40"},
    "restart": {
        "up{}": "1x9 0 0 1x28",
        "orbit_ready{}": "1x9 stale _ 0 1x27",
        'orbit_shard_available{shard="0"}': "1x9 stale _ 0 1x27",
        'orbit_shard_leader{shard="0"}': "1x9 0 1x29",
        'orbit_leader_changes_total{shard="0"}': "20x9 stale _ 1x28",
        'orbit_rejections_total{reason="NO_LEADER"}': "0x9 500x30",
        'orbit_task_workers{task="ship"}': "1x9 stale _ 1x28",
    },
}


def check_firing(directory, node, peer, expected, ignored="", machines=("m1", "m2")):
    """Checks that exactly the expected alerts ever fire, and that they have the labels that their summaries use."""
    targets = {
        f'job="prod",instance="a",machine="{machines[0]}"': HEALTHY | node,
        f'job="prod",instance="b",machine="{machines[1]}"': PEER | peer,
        # A healthy cluster must not hide a fault, and another service must not cause an alert.
        'job="staging",instance="c",machine="m1"': HEALTHY | {"orbit_cluster_nodes{}": "1x40"},
        'job="database",instance="d"': {"up{}": "0x40"},
    }
    inputs = [
        {"series": name.replace("{", f"{{{target},"), "values": values}
        for target, series in targets.items()
        for name, values in series.items()
    ]
    selections = {"": expected}
    for name in expected:
        labels = re.findall(r"\$labels\.(\w+)", ALERTS[name]["annotations"]["summary"])
        selections[f',alertname="{name}"' + "".join(f',{label}!=""' for label in labels)] = [name]
    firing = f'alertstate="firing",alertname!="{ignored}"'
    checks = [
        {
            "expr": f"count by (alertname, job) (last_over_time(ALERTS{{{firing}{matchers}}}[1h]))",
            "eval_time": "40m",
            "exp_samples": [{"labels": f'{{alertname="{name}",job="prod"}}', "value": 1} for name in names],
        }
        for matchers, names in selections.items()
    ]
    case = {"interval": "1m", "input_series": inputs, "promql_expr_test": checks}
    file = directory / "test.yaml"
    file.write_text(yaml.safe_dump({"rule_files": [str(RULE_FILE)], "tests": [case]}))
    subprocess.run(["promtool", "test", "rules", file], check=True)


def test_rule_file_is_valid():
    subprocess.run(["promtool", "check", "rules", "--lint-fatal", RULE_FILE], check=True)


@pytest.mark.parametrize("alert", sorted(ALERTS.keys() | FAULTS.keys()))
def test_fault_fires_only_its_alert(tmp_path, alert):
    peer = DOWN if alert == "OrbitClusterDown" else {}
    expected = [alert, "OrbitNodesMissing"] if alert in ("OrbitNodeDown", "OrbitNodeNotReady") else [alert]
    machines = ("m1", "m1" if alert == "OrbitMachineShared" else "m2")
    check_firing(tmp_path, FAULTS[alert], peer, expected, machines=machines)


def test_a_pending_pod_is_reported_although_its_target_disappears(tmp_path):
    check_firing(tmp_path, {}, dict.fromkeys(PEER, "1 stale"), ["OrbitNodesMissing"])


def test_a_removed_node_that_still_runs_is_not_missing(tmp_path):
    remaining, removed = {"orbit_cluster_nodes{}": "2 1x39"}, {"orbit_ready{}": "1 0x39"}
    check_firing(tmp_path, remaining, removed, ["OrbitNodeNotReady"])


def test_targets_without_a_machine_label_share_no_machine(tmp_path):
    check_firing(tmp_path, {}, {}, [], machines=("", ""))


@pytest.mark.parametrize("lifetime", [HOUR, DAY, 30 * DAY, 90 * DAY])
def test_certificate_alert_allows_a_renewal_with_a_third_of_the_lifetime_left(tmp_path, lifetime):
    due = 20 * 60
    renewed = {EXPIRY: f"{due + lifetime // 3}x22 {due + lifetime}x17", LIFETIME: f"{lifetime}x40"}
    check_firing(tmp_path, renewed, {}, [])
    # The shortest of these certificates expires just after the test's 40 minutes.
    overdue = renewed | {EXPIRY: f"{26 * 60 + lifetime // 4}x40"}
    check_firing(tmp_path, overdue, {}, ["OrbitCertificateExpiring"])


@pytest.mark.parametrize(("days", "expected"), [(31, []), (29, ["OrbitCertificateExpiring"])])
def test_certificate_of_an_older_node_has_30_days(tmp_path, days, expected):
    check_firing(tmp_path, {EXPIRY: f"{days * DAY}x40", LIFETIME: "_x40"}, {}, expected)


def test_a_shard_that_no_node_can_serve_is_named(tmp_path):
    check_firing(tmp_path, CUT_OFF, CUT_OFF, ["OrbitShardUnavailable"], ignored="OrbitNodeNotReady")


def test_outdated_backup_state_of_a_node_that_is_cut_off_is_ignored(tmp_path):
    outdated = dict.fromkeys(("orbit_backup_failing{}", "orbit_backup_archiving{}", "orbit_cluster_paused{}"), "1x40")
    outdated |= dict.fromkeys(("orbit_backup_policy_mismatch{}", "orbit_backup_prune_failing{}"), "1x40")
    peer = CUT_OFF | outdated | dict.fromkeys((RESTORE_POINT, LAST_BACKUP), f"{-2 * DAY}x40")
    check_firing(tmp_path, NO_ARCHIVE, peer, ["OrbitNodeNotReady", "OrbitNodesMissing"])


def test_overdue_schedule_on_a_lagging_replica_is_ignored(tmp_path):
    check_firing(tmp_path, {}, {OVERDUE: "0+60x40"}, [])


@pytest.mark.parametrize("values", ["_x20 1x20", "0 stale _x20 1x18"])
def test_schedule_faults_before_the_first_scrape_are_reported(tmp_path, values):
    node = {MISSED: values, START_FAILURES: values}
    check_firing(tmp_path, node, {}, ["OrbitScheduleMissed", "OrbitScheduleStartFailed"])


@pytest.mark.parametrize("case", HARMLESS)
def test_no_alert_fires(tmp_path, case):
    check_firing(tmp_path, HARMLESS[case], {}, [])


def test_each_alert_has_a_runbook():
    assert re.findall(r"^### (\w+)$", (ROOT / "docs/alerts.md").read_text(), re.MULTILINE) == list(ALERTS)
    for name, rule in ALERTS.items():
        assert rule["annotations"]["runbook"] == f"docs/alerts.md#{name.lower()}"
