"""Measures schedules on single nodes with default settings. Run it with ci/long/schedules.

`idle` compares a node that has 100,000 schedules with one that has none, after their creation and after a restart.
`storm` makes 10,000 schedules due in the same second, while one client runs another workflow.

A missing, early or extra execution fails the run. A missed performance target is only recorded.
"""

import argparse
import json
import math
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from long_backup import await_idle, peak_mib, reset_peak
from orbit_nodes.measured import Failed, Figures, Node, Run, connect, rate, request, require, since, until
from orbit_nodes.process import free_ports, kill

IDLE_SCHEDULES = 100_000
STORM_SCHEDULES = 10_000
WRITERS = 64
IDLE_S = 15
BASELINE_S = 5
DRAIN_MAX_S = 90
EXTRA_RSS_MAX_MIB = 50
# In percent of one core. The kernel counts CPU time in ticks of 10 ms, so smaller differences are noise.
EXTRA_CPU_MAX_PERCENT = 0.5
P99_RATIO_MAX = 10
WORKFLOWS = """
{name: job, version: 1.0.0, steps: [{id: one, compute: "1"}]}
---
{name: other, version: 1.0.0, steps: [{id: one, compute: "1"}]}
"""


def start_node(run: Run, name: str) -> Node:
    node = Node(run, name, free_ports(4))
    node.command("init")
    until("readiness", node.ready)
    node.call("workflows", WORKFLOWS)
    return node


def create_schedules(node: Node, count: int, timing: Callable[[int], dict[str, str]]) -> Figures:
    def write(writer: int) -> None:
        with connect(node.http) as connection:
            for number in range(writer, count, WRITERS):
                body = {"schedule_id": f"s-{number}", "workflow": "job", "input": {"customer": number}}
                request(connection, "schedules", {**body, **timing(number)})

    began = time.monotonic()
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))
    return rate(count, since(began))


def list_all(node: Node, resource: str) -> Iterator[Any]:
    """All schedules or executions of the workflow `job`."""
    query = {"workflow": "job", "limit": "1000"}
    while True:
        page = node.call(f"{resource}?{urlencode(query)}")
        yield from page[resource]
        if "next_cursor" not in page:
            return
        query["cursor"] = page["next_cursor"]


def compare_idle(empty: Node, full: Node) -> Figures:
    """Measures both nodes over the same period, so that other load on the machine affects them alike."""
    nodes = (empty, full)
    for node in nodes:
        await_idle(node)
    began, before = time.monotonic(), [node.cpu_seconds() for node in nodes]
    time.sleep(full.run.scaled(IDLE_S))
    cpu = [100 * (node.cpu_seconds() - used) / since(began) for node, used in zip(nodes, before, strict=True)]
    rss = [node.rss_mib() for node in nodes]
    return {
        "without_schedules": {"cpu_percent": round(cpu[0], 2), "rss_mib": rss[0]},
        "with_schedules": {"cpu_percent": round(cpu[1], 2), "rss_mib": rss[1]},
        "extra_cpu_percent": round(cpu[1] - cpu[0], 2),
        "extra_rss_mib": round(rss[1] - rss[0], 1),
        "cpu_target_met": cpu[1] - cpu[0] <= EXTRA_CPU_MAX_PERCENT,
        "memory_target_met": rss[1] - rss[0] < EXTRA_RSS_MAX_MIB,
    }


def measure_idle(run: Run) -> Figures:
    empty, full = start_node(run, "empty"), start_node(run, "full")
    count, distant_month = run.scaled(IDLE_SCHEDULES), (time.gmtime().tm_mon + 5) % 12 + 1

    def timing(n: int) -> dict[str, str]:
        return {"cron": f"{n % 60} {n // 60 % 24} {n // 1440 % 28 + 1} {distant_month} *", "timezone": "Europe/Berlin"}

    figures: Figures = {"creation": create_schedules(full, count, timing), "after_creation": compare_idle(empty, full)}
    figures["restart_seconds"] = {"without_schedules": empty.restart(), "with_schedules": full.restart()}
    figures["after_restart"] = compare_idle(empty, full)
    listed = sum(1 for _ in list_all(full, "schedules"))
    require(listed == count, f"{listed} of {count} schedules exist after the restart")
    require(not list(list_all(full, "executions")), "an idle schedule has fired")
    kill(empty.process)
    kill(full.process)
    return figures


def first_occurrence(earliest_s: float) -> tuple[int, int]:
    """A Unix time soon after `earliest_s`, and a long interval that is next due then. Cron could take a minute more."""
    now_s = int(time.time())
    candidates = (((now_s // interval_s + 1) * interval_s, interval_s) for interval_s in range(600, 86_400))
    return min(candidate for candidate in candidates if candidate[0] >= earliest_s)


def finished_jobs(node: Node) -> float:
    """Reads a metric, because counting executions would scan them and add to the load."""
    with connect(node.health) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    counts = (line for line in lines if line.startswith("orbit_workflow_duration_seconds_count{"))
    return sum(float(line.split()[-1]) for line in counts if 'workflow="job"' in line)


def probe(node: Node, jobs: int, end_s: float) -> list[tuple[float, float]]:
    """Runs one execution at a time until all jobs have finished, or until `end_s`. Returns their starts and ends."""
    samples = []
    with connect(node.http) as connection:
        while time.time() < end_s and finished_jobs(node) < jobs:
            next_check_s = time.time() + 0.5
            while (began := time.time()) < next_check_s:
                execution = request(connection, "executions", {"workflow": "other"})["execution_id"]
                status = request(connection, f"executions/{execution}/wait", None)["status"]
                require(status == "COMPLETED", f"{execution} is {status}")
                samples.append((began, time.time()))
    return samples


def latency(seconds: list[float]) -> Figures:
    require(bool(seconds), "the other workflow has no samples")
    ordered, ranks = sorted(seconds), {"p50_ms": 0.5, "p99_ms": 0.99, "max_ms": 1.0}
    values = {name: round(ordered[math.ceil(rank * len(ordered)) - 1] * 1000, 2) for name, rank in ranks.items()}
    return {"samples": len(ordered), **values}


def measure_storm(run: Run, creations_per_s: float) -> Figures:
    node, count, baseline_s = start_node(run, "storm"), run.scaled(STORM_SCHEDULES), run.scaled(BASELINE_S)
    due_s, interval_s = first_occurrence(time.time() + 2 * count / creations_per_s + baseline_s + 5)
    create_schedules(node, count, lambda _: {"interval": f"{interval_s}s"})
    await_idle(node)
    require(time.time() < due_s - baseline_s, "creating the schedules left no time for the baseline")
    reset_peak(node)
    samples = probe(node, count, due_s + DRAIN_MAX_S)
    peak = peak_mib(node)

    jobs, suffix = list(list_all(node, "executions")), time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(due_s))
    expected = sorted(f"s-{number}:{suffix}" for number in range(count))
    require(sorted(job["execution_id"] for job in jobs) == expected, f"{len(jobs)} executions for {count} schedules")
    require(all(job["status"] == "COMPLETED" for job in jobs), "an execution has not completed")
    lateness = [job["created_at_ms"] / 1000 - due_s for job in jobs]
    require(min(lateness) >= 0, "a schedule has fired early")

    drained_s = max(job["finished_at_ms"] for job in jobs) / 1000
    idle = latency([end - start for start, end in samples if due_s - baseline_s <= end < due_s])
    during = latency([end - start for start, end in samples if end >= due_s and start <= drained_s])
    ratio = during["p99_ms"] / idle["p99_ms"]
    return {
        "drain": rate(count, round(drained_s - due_s, 3)),
        "lateness": latency(lateness),
        "rss_peak_mib": peak,
        "other_workflow_idle": idle,
        "other_workflow_during_storm": during,
        "p99_ratio": round(ratio, 2),
        "p99_target_met": ratio <= P99_RATIO_MAX,
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--orbit", type=Path, required=True)
    parser.add_argument("--figures", type=Path, required=True)
    parser.add_argument("--scale", type=float, required=True)
    options = parser.parse_args()
    os.environ["no_proxy"] = "127.0.0.1"
    home = Path(tempfile.mkdtemp(prefix="orbit-schedules-"))
    figures: Figures = {}
    try:
        with ExitStack() as cleanup:
            run = Run(options.orbit, options.scale, 0, home, cleanup)
            figures["idle"] = measure_idle(run)
            figures["storm"] = measure_storm(run, figures["idle"]["creation"]["per_second"])
    except Failed as error:
        print(f"schedules: {error}; logs are in {home}", file=sys.stderr)
        return 1
    finally:
        print(json.dumps(figures, indent=2))
        options.figures.write_text(json.dumps({"seeds": 1, "figures": figures}))
        for folder in filter(Path.is_dir, list(home.iterdir())):
            shutil.rmtree(folder)
    shutil.rmtree(home)
    return 0


if __name__ == "__main__":
    sys.exit(main())
