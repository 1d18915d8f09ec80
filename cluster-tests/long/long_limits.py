"""Measures limits with default settings. Run it with ci/long/limits.

On three nodes:
`cost` compares latency and throughput with and without a limit, with a worker on each node.
`one_worker` does so with a worker on one node, and also with a limit on another task.
`rates` measures the rates at which a mock API is called.
`fan_out` makes 5,000 calls to a mock API that answers 429 beyond 100 calls in any second.

On one node:
`waiters` queues 100,000 tasks on one key, and deletes their limit. `keys` queues tasks on a million keys.

A wrong result fails the run. A missed performance target is only recorded.
"""

import argparse
import bisect
import json
import os
import statistics
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from long_backup import peak_mib
from long_measure import bench, json_of, period, record, sandbox, set_up
from long_operations import single_node
from orbit_nodes.measured import TIMEOUT_S, Figures, Node, Run, rate, require, since, three_nodes
from orbit_nodes.process import free_ports

API_CALLS_PER_SECOND = 100
RATES = {"1/min": 1 / 60, "1/s": 1, "10/s": 10, "50/s": 50, "200/s": 200}
WORKLOADS = {
    "latency_one_task_ms": ("--callers=1", "--chain=1"),
    "latency_five_tasks_ms": ("--callers=1",),
    "tasks_per_s": (),
}
WORKFLOWS = """
name: calls
version: 1.0.0
steps:
  - id: call
    for: {each: range(input.n), concurrency: 5000}
    task: orbit.http.request
    input: {method: GET, url: "${input.url}"}
---
name: thousand
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: work, for: {each: range(1000), as: i}, task: work, input: {key: "${input.n * 1000 + i}"}}]
"""


class MockApi(ThreadingHTTPServer):
    """Records the time of each call. The path /strict enforces a rate over a sliding second."""

    request_queue_size = 1024

    def __init__(self, run: Run) -> None:
        (port,) = free_ports(1)
        super().__init__(("127.0.0.1", port), MockHandler)
        self.host = f"127.0.0.1:{port}"
        self.calls: dict[str, list[float]] = defaultdict(list)
        self.busiest_second, self.rejected, self.lock = 0, 0, threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()
        run.cleanup.callback(self.shutdown)

    def admit(self, path: str) -> bool:
        with self.lock:
            times = self.calls[path]
            times.append(time.monotonic())
            last_second = len(times) - bisect.bisect(times, times[-1] - 1) if path == "/strict" else 0
            self.busiest_second = max(self.busiest_second, last_second)
            self.rejected += last_second > API_CALLS_PER_SECOND
            return last_second <= API_CALLS_PER_SECOND


class MockHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: MockApi

    def do_GET(self) -> None:
        self.send_response_only(200 if self.server.admit(self.path) else 429)
        self.send_header("content-length", "0")
        self.end_headers()


def figure(workload: str, report: Any) -> float:
    return float(report.get(workload, report["execution_ms"]["p50"]))


def compare(samples: list[list[float]], *names: str) -> Figures:
    """The median of each round's first value, and the median ratios of the others to it."""
    ratios = {name: statistics.median(one[n] / one[0] for one in samples) for n, name in enumerate(names, 1)}
    medians = {"unlimited": statistics.median(one[0] for one in samples)} | ratios
    return {name: round(value, 2) for name, value in medians.items()}


def measure_cost(run: Run, rounds: int) -> Figures:
    def sample(workload: str) -> list[float]:
        flags = ("--nodes=3", "--variants=plain,limit", *period(run.scale, 1, 4), *WORKLOADS[workload])
        return [figure(workload, report) for report in bench(run.orbit, *flags)]

    return {name: compare([sample(name) for _ in range(rounds)], "limited_ratio") for name in WORKLOADS}


def measure_one_worker(run: Run, rounds: int) -> Figures:
    node = three_nodes(run, 16)[0]

    def sample(workload: str, task: str | None) -> float:
        if task:
            node.command("limit", "set", "cost", f"--task={task}", "--concurrency=1000")
        flags = ("--output=json", f"--address=http://{node.http}", *period(run.scale, 1, 4), *WORKLOADS[workload])
        report = json_of(run.orbit, "bench", f"--server-pid={node.process.pid}", *flags)
        if task:
            node.command("limit", "delete", "cost")
        return figure(workload, report)

    figures: Figures = {}
    for workload in WORKLOADS:
        samples = [[sample(workload, task) for task in (None, "other", "*")] for _ in range(rounds)]
        figures[workload] = compare(samples, "other_task_ratio", "limited_ratio")
    return figures


def cluster_with_api(run: Run) -> tuple[Node, MockApi]:
    api = MockApi(run)
    node = three_nodes(run, 16, "--http-task-enabled=true", f"--http-task-allow={api.host}")[0]
    node.call("workflows", WORKFLOWS)
    return node, api


def start_calls(node: Node, api: MockApi, name: str, count: int) -> None:
    body = {"workflow": "calls", "execution_id": name, "input": {"n": count, "url": f"http://{api.host}/{name}"}}
    node.call("executions", body)


def measure_rates(run: Run, _rounds: int) -> Figures:
    node, api = cluster_with_api(run)
    names = {text: text.replace("/", "-") for text in RATES}
    overrides = {name: {"rate": text} for text, name in names.items()}
    limit = {"name": "api", "task": "orbit.http.request", "key": "execution.id", "rate": "1/s", "overrides": overrides}
    (run.home / "limit.json").write_text(json.dumps(limit))
    node.command("limit", "apply", "-f", str(run.home / "limit.json"))
    for text, per_second in RATES.items():
        start_calls(node, api, names[text], 1 + run.scaled(max(2, round(30 * per_second))))
        # The lowest rate runs beside the others.
        if per_second >= 1:
            node.finish(names[text])
    figures: Figures = {}
    for text, per_second in RATES.items():
        node.finish(names[text])
        times = api.calls[f"/{names[text]}"]
        measured = (len(times) - 1) / (times[-1] - times[0])
        figures[text] = {"calls": len(times), "error_percent": round(100 * (measured / per_second - 1), 2)}
    return figures


def measure_fan_out(run: Run, _rounds: int) -> Figures:
    node, api = cluster_with_api(run)
    node.command("limit", "set", "api", "--task=orbit.http.request", "--rate=85/s")
    began = time.monotonic()
    start_calls(node, api, "strict", run.scaled(5_000))
    node.finish("strict")
    speed = rate(len(api.calls["/strict"]), since(began))
    require(api.rejected == 0, f"{api.rejected} calls got 429; the busiest second had {api.busiest_second}")
    node.command("admin", "check")
    return speed | {"busiest_second": api.busiest_second, "rejected": api.rejected}


def await_usage(node: Node, name: str, wanted: Callable[[Any], bool]) -> None:
    began = time.monotonic()
    while not any(limit["name"] == name and wanted(limit["usage"]) for limit in node.call("limits")["limits"]):
        require(since(began) < TIMEOUT_S, f"the usage did not settle: {node.call('limits')}")
        time.sleep(0.2)


def queue_tasks(run: Run, thousands: int, *flags: str) -> tuple[Node, Figures]:
    node = single_node(run)
    node.call("workflows", WORKFLOWS)
    node.command("limit", "set", "held", "--task=work", "--concurrency=0", *flags)
    began = time.monotonic()
    node.start("thousand", *range(thousands))
    await_usage(node, "held", lambda usage: usage["waiting"] == 1_000 * thousands)
    figures: Figures = {"queued": rate(1_000 * thousands, since(began)), "rss_peak_mib": peak_mib(node)}
    figures |= {"show_ms": node.latency_ms("limits/held"), "restart_s": node.restart()}
    return node, figures | {"rss_after_restart_mib": node.rss_mib()}


def measure_waiters(run: Run, _rounds: int) -> Figures:
    thousands = run.scaled(100)
    node, figures = queue_tasks(run, thousands)
    figures["check_s"] = node.command("admin", "check")
    # A second limit, which is acquired later, counts the tasks that have passed the first.
    node.command("limit", "set", "passed", "--task=*", "--concurrency=0")
    began = time.monotonic()
    node.command("limit", "delete", "held")
    await_usage(node, "passed", lambda usage: usage["waiting"] == 1_000 * thousands)
    return figures | {"released": rate(1_000 * thousands, since(began))}


def measure_keys(run: Run, _rounds: int) -> Figures:
    return queue_tasks(run, run.scaled(1_000), "--key=input.key")[1]


STEPS: dict[str, Callable[[Run, int], Figures]] = {
    "cost": measure_cost,
    "one_worker": measure_one_worker,
    "rates": measure_rates,
    "fan_out": measure_fan_out,
    "waiters": measure_waiters,
    "keys": measure_keys,
}


def main() -> None:
    options = set_up(argparse.ArgumentParser(description=__doc__), STEPS)
    os.environ["no_proxy"] = "127.0.0.1"
    figures: Figures = {}
    for step in options.steps:
        with sandbox(options.orbit, options.scale) as run:
            figures[step] = STEPS[step](run, options.rounds)
        print(f"{step}: {json.dumps(figures[step])}", flush=True)
    record(options, figures)


if __name__ == "__main__":
    main()
