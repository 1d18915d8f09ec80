"""Measures the operations in docs/benchmarks.md that `orbit bench` does not cover. Run it with ci/long/operations.

Each step starts its own nodes. A wrong result fails the run; a slow one does not.
"""

import argparse
import json
import os
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from orbit_nodes.measured import Failed, Figures, Node, Run, rate, require, since, three_nodes, until
from orbit_nodes.process import free_ports, kill

WORKFLOWS = """
name: item
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
attributes: {customer: {type: integer, value: "input.n % 1000"}}
steps: [{id: open, when: "input.n % 10 == 0", sleep: 1d}]
---
name: child
version: 1.0.0
steps: [{id: one, compute: "1"}]
---
name: parent
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
workflows: {child: {version: 1.0.0}}
steps: [{id: children, for: {each: range(input.n), as: i}, workflow: {name: child}}]
---
name: sender
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
steps: [{id: send, for: {each: range(input.n), as: i}, signal: {execution: "receiver-${input.n}", name: ping}}]
---
name: receiver
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
signals: {ping: {}}
steps: [{id: receive, await: {signal: ping, until: "count == input.n"}}]
---
name: history
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
queries: {size: input.n}
steps:
  - id: rounds
    repeat: {until: "iteration == input.n", max: 10000}
    steps: [{id: values, for: {each: range(332), as: i}, steps: [{id: value, compute: i}]}]
---
name: task
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
tasks: {hold: {version: 1.0.0}}
steps: [{id: hold, task: hold, timeout: 1h}]
"""


def single_node(run: Run, *options: str) -> Node:
    node = Node(run, "node", free_ports(4), *options)
    node.command("init")
    until("readiness", node.ready)
    node.call("workflows", WORKFLOWS)
    return node


def idle_cluster(run: Run, shards: int) -> Figures:
    nodes = three_nodes(run, shards)
    time.sleep(run.scaled(3))
    before, began = [node.cpu_seconds() for node in nodes], time.monotonic()
    time.sleep(run.scaled(10))
    cpu = [round(100 * (node.cpu_seconds() - used) / since(began), 1) for node, used in zip(nodes, before, strict=True)]
    figures = {"cpu_percent": cpu, "rss_mib": [node.rss_mib() for node in nodes]}
    for node in nodes:
        kill(node.process)
    return figures


def idle(run: Run) -> Figures:
    """CPU and memory of each of three nodes without executions."""
    return {f"{shards}_shards": idle_cluster(run, shards) for shards in (16, 64)}


def listing(run: Run) -> Figures:
    """Lists, counts and deletes executions, of which one in ten is running."""
    node, running = single_node(run, "--limits-batch-rate=10000"), run.scaled(2_000)
    began = time.monotonic()
    node.fill("item", 10 * running)
    figures: Figures = {"start": rate(10 * running, since(began))}
    until("executions to complete", lambda: node.call("health")["active_executions"] == running)
    require(node.call("executions:count")["count"] == 10 * running, "the count is incomplete; lower SCALE")
    for name, suffix in {
        "list_100_ms": "?limit=100",
        "list_1000_ms": "?limit=1000",
        "count_ms": ":count",
        "count_running_ms": ":count?status=RUNNING",
        "count_completed_ms": ":count?status=COMPLETED",
        "count_attribute_and_status_ms": ":count?status=COMPLETED&attr.customer=1",
    }.items():
        figures[name] = node.latency_ms(f"executions{suffix}")
    figures["delete"] = rate(9 * running, node.command("delete", "--filter=status=COMPLETED", "--yes"))
    figures["list_1000_after_delete_ms"] = node.latency_ms("executions?limit=1000")
    require(node.call("executions:count")["count"] == running, "the deletion left a wrong number of executions")
    return figures


def messages(run: Run) -> Figures:
    """Child executions and signals across 16 shards."""
    node, children = single_node(run), []
    for count in (run.scaled(1_000), 10 * run.scaled(1_000)):
        began = time.monotonic()
        node.start("parent", count)
        node.finish(f"parent-{count}")
        children.append(rate(count, since(began)))
    count = min(run.scaled(5_000), 10_000)  # The limit of buffered signals.
    node.start("receiver", count)
    began = time.monotonic()
    node.start("sender", count)
    node.finish(f"sender-{count}")
    node.finish(f"receiver-{count}")
    return {"children": children, "signals": rate(count, since(began))}


def replay(run: Run) -> Figures:
    """Writes and replays long histories, then reads the longest execution after a restart."""
    node, histories = single_node(run), []
    # A round has about 1,000 events. The cap keeps a run below the history limit.
    for rounds in sorted({min(run.scaled(size), 980) for size in (30, 90, 200)}):
        execution, began = f"history-{rounds}", time.monotonic()
        node.start("history", rounds)
        node.finish(execution)
        written = since(began)
        replayed = node.command("replay", execution)
        page: Any = {"next": 1}
        while "next" in page:
            page = node.call(f"executions/{execution}/history?limit=10000&from={page['next']}")
        histories.append({"events": page["events"][-1]["seq"], "write_seconds": written, "replay_seconds": replayed})
    node.restart()
    return {
        "histories": histories,
        "show_after_restart_ms": node.latency_ms(f"executions/{execution}", rounds=1),
        "query_after_restart_ms": node.latency_ms(f"executions/{execution}/queries/size", rounds=1),
    }


def memory(run: Run) -> Figures:
    """Memory with one task per execution, first queued and then dispatched."""
    node, count = single_node(run, "--limits-session-timeout-ms=3600000"), run.scaled(10_000)
    figures: Figures = {"tasks": count, "empty_rss_mib": node.rss_mib()}
    node.fill("task", count)
    time.sleep(run.scaled(3))
    figures["queued_rss_mib"] = node.rss_mib()
    contracts = [{"task_name": "hold", "contract_version": "1.0.0"}]
    held: set[str] = set()
    while len(held) < count:
        worker = {"worker_id": f"worker-{len(held)}", "runtime": "python", "contracts": contracts}
        poll = {"worker_session_id": node.call("workers/register", worker)["worker_session_id"], "max_tasks": 100}
        goal = min(count, len(held) + 10_000)  # A session has a limited number of slots.
        while len(held) < goal:
            held.update(task["execution_id"] for task in node.call("workers/poll", poll)["tasks"])
    time.sleep(run.scaled(3))
    figures["dispatched_rss_mib"] = node.rss_mib()
    in_flight = sum(worker["in_flight"] for worker in node.call("workers")["workers"])
    require(in_flight == count, f"{in_flight} of {count} tasks are dispatched")
    return figures


def restart_under_load(run: Run, node: Node, seconds: float) -> tuple[float, int]:
    """Returns the time to readiness, and the number of commits under the load before the kill."""
    target = [f"--address=http://{node.http}", f"--grpc-address={node.grpc}"]
    before = node.commits()
    bench = run.spawn("bench", "bench", *target, "--chain=3", "--callers=64", "--time=1h")
    until("load", lambda: bench.poll() is not None or node.commits() > before + 200)
    time.sleep(seconds)
    require(bench.poll() is None, "orbit bench exited before the kill")
    commits = node.commits() - before
    kill(node.process)
    kill(bench)
    return node.restart(), commits


def restart(run: Run) -> Figures:
    """Time from process start to /readyz after SIGKILL under load. The data accumulates over the kills."""
    node, delays = single_node(run), random.Random(1)
    rounds = [restart_under_load(run, node, run.scale * delays.uniform(1, 3)) for _ in range(run.kills)]
    seconds, commits = zip(*rounds, strict=True)
    median = round(statistics.median(seconds), 4)
    return {"ready_seconds": seconds, "median_seconds": median, "max_seconds": max(seconds), "commits": commits}


def main() -> None:
    steps = {step.__name__: step for step in (idle, listing, messages, replay, memory, restart)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--orbit", type=Path, required=True)
    parser.add_argument("--figures", type=Path, required=True)
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--kills", type=int, default=10)
    parser.add_argument("steps", nargs="*")
    options = parser.parse_args()
    if not 0 < options.scale <= 10 or options.kills < 1 or set(options.steps) - set(steps):
        parser.error(f"use a scale above 0 and up to 10, at least one kill, and steps from: {' '.join(steps)}")
    # The caller's settings must not reach the measured nodes.
    for name in [name for name in os.environ if name.startswith(("ORBIT_", "OTEL_"))]:
        del os.environ[name]
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    orbit = options.orbit.resolve()
    version = subprocess.check_output([orbit, "--version"], text=True).strip()
    figures: Figures = {"version": version, "scale": options.scale}
    for name in options.steps or steps:
        began = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="orbit-operations-") as home, ExitStack() as cleanup:
            try:
                figures[name] = steps[name](Run(orbit, options.scale, options.kills, Path(home), cleanup))
            except (Failed, OSError, subprocess.TimeoutExpired) as error:
                for log in sorted(Path(home).glob("*.log")):
                    print(f"{log.name}:", *log.read_text().splitlines()[-5:], sep="\n  ", file=sys.stderr)
                sys.exit(f"{name}: {error}")
        print(f"{name} ({since(began):.0f} s): {json.dumps(figures[name])}", flush=True)
        options.figures.write_text(json.dumps({"seeds": 1, "figures": figures}))


if __name__ == "__main__":
    main()
