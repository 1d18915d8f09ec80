"""Generates the Grafana dashboards in helm/orbit/dashboards."""

from dataclasses import dataclass
from pathlib import Path

from grafana_foundation_sdk.builders import stat, timeseries
from grafana_foundation_sdk.builders.dashboard import Dashboard, DatasourceVariable, TextBoxVariable
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models.dashboard import VariableOption
from panels import board, graph, label_variable, link, number, trace_links

OUTPUT = Path(__file__).resolve().parent.parent / "orbit/dashboards"
JAEGER_URL = "http://localhost:16686"


@dataclass(frozen=True)
class Scope:
    """Label matchers shared by several queries. The aggregations return `{legend: expression}`."""

    matchers: str

    def where(self, matcher: str) -> Scope:
        return Scope(f"{self.matchers}, {matcher}")

    def select(self, metric: str) -> str:
        return f"{metric}{{{self.matchers}}}"

    def total(self, metric: str) -> str:
        return f"sum({self.select(metric)})"

    def sum(self, metric: str, *labels: str) -> dict[str, str]:
        return aggregate("sum", self.select(metric), *labels)

    def max(self, metric: str, *labels: str) -> dict[str, str]:
        return aggregate("max", self.select(metric), *labels)

    def rate(self, metric: str, *labels: str) -> dict[str, str]:
        return aggregate("sum", f"rate({self.select(metric)}[$__rate_interval])", *labels)

    def percentiles(self, histogram: str, *labels: str) -> dict[str, str]:
        (buckets,) = self.rate(f"{histogram}_bucket", *labels, "le").values()
        return {f"{legend(*labels)} p{p}": f"histogram_quantile({p / 100}, {buckets})" for p in (50, 99)}


def legend(*labels: str) -> str:
    return " ".join("{{" + label + "}}" for label in labels)


def aggregate(operator: str, expression: str, *labels: str) -> dict[str, str]:
    return {legend(*labels): f"{operator} by ({', '.join(labels)}) ({expression})"}


JOB = Scope('job="$job"')


def overview() -> Dashboard:
    url = "/d/orbit-workflow?${__url_time_range}&${datasource:queryparam}&${job:queryparam}"
    details = [link("Workflow dashboard", url + "&var-workflow=${__field.labels.workflow:percentencode}")]
    leaderless = f"sum(1 - max by (shard) ({JOB.select('orbit_shard_leader')}))"
    return board(
        "overview",
        "Overview",
        number("Ready nodes", "Nodes that accept requests.", JOB.total("orbit_ready")),
        number("Leaderless shards", "Shards that no scraped node leads.", leaderless, should_be_zero=True),
        number("Active executions", "Unfinished executions.", JOB.total("orbit_active_executions")),
        number("Queued tasks", "Tasks waiting for a worker.", JOB.total("orbit_task_queue_length")),
        number(
            "Suspended executions",
            "Executions with a step that waits for an operator.",
            JOB.total("orbit_suspended_executions"),
            should_be_zero=True,
        ),
        number(
            "Broken executions",
            "Executions stopped by an internal error.",
            JOB.total("orbit_broken_executions"),
            should_be_zero=True,
        ),
        graph(
            "Executions started",
            "Starts per second, including child workflows.",
            "ops",
            JOB.rate("orbit_executions_started_total", "workflow"),
            details,
        ),
        graph(
            "Runs finished",
            "Finished runs per second.",
            "ops",
            JOB.rate("orbit_workflow_duration_seconds_count", "status"),
        ),
        graph(
            "Runs failed or timed out",
            "Empty until the first failure.",
            "ops",
            JOB.where('status=~"failed|timed_out"').rate("orbit_workflow_duration_seconds_count", "workflow"),
            details,
        ),
        graph(
            "Run duration",
            "Duration of finished runs.",
            "s",
            JOB.percentiles("orbit_workflow_duration_seconds", "workflow"),
            details,
        ),
        graph("HTTP requests", "Responses by status.", "reqps", JOB.rate("orbit_http_requests_total", "status")),
        graph("gRPC requests", "Responses by code; 0 is OK.", "reqps", JOB.rate("orbit_grpc_requests_total", "code")),
        graph(
            "Rejected requests",
            "Error responses by API error code.",
            "reqps",
            JOB.rate("orbit_rejections_total", "reason"),
        ),
        graph(
            "Timer lateness",
            "Time from a timer's due time until it fires.",
            "s",
            JOB.percentiles("orbit_timer_lateness_seconds", "instance"),
        ),
        *schedule_panels(),
    )


def schedule_panels() -> list[timeseries.Panel]:
    failures = f"sum(rate({JOB.select('orbit_schedule_start_failures_total')}[$__rate_interval]))"
    overdue = f"max(min by (shard) ({JOB.select('orbit_schedule_overdue_seconds')}))"
    panels = [
        graph("Schedule firings", "Occurrences fired.", "ops", JOB.rate("orbit_schedule_firings_total", "cause")),
        graph(
            "Schedule skips and failed starts",
            "Occurrences that started no execution. Those that are skipped together count once.",
            "ops",
            JOB.rate("orbit_schedule_skips_total", "reason") | {"start failed": failures},
        ),
        graph(
            "Schedule lateness",
            "Time from an occurrence's due time until its execution is created.",
            "s",
            JOB.percentiles("orbit_schedule_lateness_seconds", "job"),
        ),
        graph("Overdue schedules", "Age of the oldest due occurrence that is not handled.", "s", {"oldest": overdue}),
    ]
    return [panel.span(6) for panel in panels]


def limit_panels() -> list[timeseries.Panel]:
    panels = [
        graph("Permits held", "Holders of each limit, over all keys.", "short", JOB.sum("orbit_limit_held", "limit")),
        graph(
            "Waiting for a limit",
            "Tasks and executions without a permit. They do not count as queued.",
            "short",
            JOB.sum("orbit_limit_waiting", "limit"),
        ),
        graph("Permits granted", "Grants per second.", "ops", JOB.rate("orbit_limit_wait_seconds_count", "limit")),
        graph(
            "Time to a permit",
            "Time from being ready until the grant. Work that still waits is not included.",
            "s",
            # The comparison hides the limits without recent grants, whose percentiles are NaN.
            {name: f"{query} >= 0" for name, query in JOB.percentiles("orbit_limit_wait_seconds", "limit").items()},
        ),
    ]
    return [panel.span(6) for panel in panels]


def queues() -> Dashboard:
    task = JOB.where('task=~"$task"')
    tasks = label_variable("task", JOB.select("orbit_task_queue_length")).multi(True).include_all(True).all_value(".*")
    return board(
        "queues",
        "Queues and workers",
        graph("Queue length", "Tasks waiting for a worker.", "short", task.sum("orbit_task_queue_length", "task")),
        graph(
            "Oldest queued task",
            "Age of the oldest waiting task.",
            "s",
            task.max("orbit_task_queue_oldest_age_seconds", "task"),
        ),
        graph(
            "Schedule-to-start latency",
            "Time that attempts waited for limits and a worker. Tasks that are still queued are not included.",
            "s",
            task.percentiles("orbit_task_schedule_to_start_seconds", "task"),
        ),
        graph(
            "Attempts dispatched",
            "Attempts sent to workers per second, without redeliveries.",
            "ops",
            task.rate("orbit_task_schedule_to_start_seconds_count", "task"),
        ),
        graph("Workers", "Worker sessions that serve the task.", "short", task.sum("orbit_task_workers", "task")),
        graph(
            "Free slots",
            "Idle worker slots. A slot counts for each task that its worker serves.",
            "short",
            task.sum("orbit_task_free_slots", "task"),
        ),
        graph(
            "Undelivered messages",
            "Messages between executions, such as child starts and signals.",
            "short",
            JOB.sum("orbit_outbox_messages", "instance"),
        ),
        graph(
            "Oldest undelivered message",
            "Age of the oldest message on the shards that the node leads.",
            "s",
            JOB.max("orbit_outbox_oldest_age_seconds", "instance"),
        ),
        *limit_panels(),
    ).with_variable(tasks)


def backup_row() -> list[stat.Panel]:
    def age(title: str, description: str, metric: str) -> stat.Panel:
        query = f"time() - max({JOB.select(metric)} != 0)"
        return number(title, f"{description} Empty until the first backup.", query, unit="s")

    def flag(title: str, description: str, metric: str, *, should_be_zero: bool = False) -> stat.Panel:
        query = f"max({JOB.select(metric)} and on (instance) {JOB.select('orbit_ready')} == 1)"
        return number(title, description, query, should_be_zero=should_be_zero)

    return [
        age("Restore point age", "A restore now would lose this much.", "orbit_backup_restore_point_timestamp_seconds"),
        age("Full backup age", "Time since the last full backup.", "orbit_backup_last_timestamp_seconds"),
        flag("Backup running", "1 while a full backup runs.", "orbit_backup_running"),
        flag("Log archiving", "1 while the log archive adds restore points.", "orbit_backup_archiving"),
        flag("Backups failing", "1 if the last attempt failed.", "orbit_backup_failing", should_be_zero=True),
        flag("Paused", "1 from a restore until the cluster is resumed.", "orbit_cluster_paused", should_be_zero=True),
    ]


def cluster() -> Dashboard:
    elections = f"increase({JOB.select('orbit_leader_changes_total')}[15m])"
    return board(
        "cluster",
        "Cluster",
        graph("Readiness", "1 if the node accepts requests.", "short", JOB.max("orbit_ready", "instance")),
        graph("Shards led", "Healthy nodes lead similar numbers.", "short", JOB.sum("orbit_shard_leader", "instance")),
        graph("Replicas", "Shard replicas on each node.", "short", JOB.max("orbit_node_replicas", "instance")),
        graph(
            "Placement",
            "Shards that lack reachable voters, would stop with one zone, or have replicas to move.",
            "short",
            {
                "under-replicated": f"max({JOB.select('orbit_cluster_under_replicated_shards')})",
                "zone-dependent": f"max({JOB.select('orbit_cluster_zone_dependent_shards')})",
                "moving": f"max({JOB.select('orbit_cluster_moving_shards')})",
            },
        ),
        graph(
            "Leader changes", "Changes per shard in the past 15 minutes.", "short", aggregate("sum", elections, "shard")
        ),
        graph(
            "Commit time",
            "Time from proposing a decision until it is applied.",
            "s",
            JOB.percentiles("orbit_raft_commit_duration_seconds", "instance"),
        ),
        graph(
            "Fsync time",
            "Time to sync the Raft log.",
            "s",
            JOB.percentiles("orbit_raft_fsync_duration_seconds", "instance"),
        ),
        graph(
            "Apply time",
            "Time to apply a batch of log entries.",
            "s",
            JOB.percentiles("orbit_raft_apply_duration_seconds", "instance"),
        ),
        graph(
            "Follower lag",
            "Unacknowledged log entries on the slowest shard, by node id. Empty on a single node.",
            "short",
            JOB.max("orbit_follower_lag_entries", "follower"),
        ),
        graph(
            "Apply lag",
            "Entries committed but not yet applied, on the node's slowest shard.",
            "short",
            JOB.max("orbit_shard_lag_entries", "instance"),
        ),
        graph(
            "Storage size",
            "Size of the Raft log and of the state.",
            "bytes",
            JOB.sum("orbit_storage_size_bytes", "instance", "store"),
        ),
        graph(
            "Disk usage",
            "Usage of the disk that holds the data directory.",
            "percentunit",
            JOB.max("orbit_disk_used_ratio", "instance"),
        ),
        graph(
            "Executions in memory",
            "Executions loaded on the shards that the node leads.",
            "short",
            JOB.sum("orbit_awake_executions", "instance"),
        ),
        graph(
            "Clock offset",
            "Offset from the cluster median; positive is ahead. Empty on a single node.",
            "s",
            JOB.max("orbit_clock_ahead_seconds", "instance"),
        ),
        graph(
            "Spans exported",
            "Empty unless OTLP export is on.",
            "ops",
            JOB.rate("orbit_otlp_exported_spans_total", "instance"),
        ),
        graph(
            "Spans dropped",
            "Spans that did not reach the collector.",
            "ops",
            JOB.rate("orbit_otlp_dropped_spans_total", "instance", "reason"),
        ),
        *backup_row(),
    )


def workflow() -> Dashboard:
    scope = JOB.where('workflow="$workflow"')
    run = {"orbit.workflow.name": "${workflow}"}
    step = run | {"orbit.step.name": "${__field.labels.step}"}
    error = step | {"error.type": "${__field.labels.code}"}
    result = board(
        "workflow",
        "Workflow",
        graph(
            "Executions started",
            "Starts per second.",
            "ops",
            scope.rate("orbit_executions_started_total", "workflow"),
            trace_links(run),
        ),
        graph(
            "Runs finished",
            "Finished runs per second.",
            "ops",
            scope.rate("orbit_workflow_duration_seconds_count", "status"),
            trace_links(run),
        ),
        graph(
            "Run duration",
            "Duration of finished runs.",
            "s",
            scope.percentiles("orbit_workflow_duration_seconds", "status"),
            trace_links(run),
        ),
        graph(
            "Step duration",
            "Duration of finished steps, including queueing and all attempts.",
            "s",
            scope.percentiles("orbit_step_duration_seconds", "step"),
            trace_links(step),
        ),
        graph(
            "Steps finished",
            "Finished steps per second, with any status.",
            "ops",
            scope.rate("orbit_step_duration_seconds_count", "step"),
            trace_links(step),
        ),
        graph(
            "Steps failed",
            "Steps that failed after all retries. Empty until the first failure.",
            "ops",
            scope.where('status="failed"').rate("orbit_step_duration_seconds_count", "step"),
            trace_links(step),
        ),
        graph(
            "Attempts failed",
            "Failed attempts by error code. Empty until the first failure.",
            "ops",
            scope.where('code!="OK"').rate("orbit_step_results_total", "step", "code"),
            trace_links(error),
        ),
        graph(
            "Retries",
            "Retries scheduled per second. Empty until the first retry.",
            "ops",
            scope.rate("orbit_step_retries_total", "step"),
            trace_links(step),
        ),
    )
    # After a restart, a long-running workflow has results but may have no starts.
    workflows = JOB.where('__name__=~"orbit_executions_started_total|orbit_step_results_total"').select("")
    jaeger = VariableOption(text=JAEGER_URL, value=JAEGER_URL)
    return (
        result.with_variable(label_variable("workflow", workflows))
        .with_variable(DatasourceVariable("tempo").label("Tempo").type("tempo"))
        .with_variable(TextBoxVariable("jaeger").label("Jaeger URL").default_value(JAEGER_URL).current(jaeger))
    )


def render() -> dict[str, str]:
    """The JSON of each dashboard, by file name."""
    encoder = JSONEncoder(sort_keys=True, indent=2)
    builders = (overview, queues, cluster, workflow)
    return {f"{builder.__name__}.json": encoder.encode(builder().build()) + "\n" for builder in builders}


if __name__ == "__main__":
    for name, text in render().items():
        (OUTPUT / name).write_text(text)
