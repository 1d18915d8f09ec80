"""Measures migrations and backtests on single nodes with default settings. Run it with ci/long/migration.

`migrate` moves 10,000 sleeping executions to a new version in one batch, and samples the node's memory.
`backtest` runs an unchanged and a changed document over 10,000 finished executions of three tasks.

A wrong result fails the run. A missed performance target is only recorded.
"""

import argparse
import json
import os
import statistics
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from long_backup import await_idle, peak_mib, reset_peak
from long_measure import record, sandbox, set_up
from long_operations import single_node
from orbit_nodes.measured import CONNECTIONS, TIMEOUT_S, Figures, Node, Run, connect, rate, request, require, since

EXECUTIONS = 10_000
# The default of `limits.batch_rate`, and the share of it that meets the target.
BATCH_RATE = 200
BATCH_RATE_SHARE_MIN = 0.9
RSS_GROWTH_MAX_MIB = 50
BACKTEST_RATE_MIN = 1_000
SUBSCRIPTION = """
name: subscription
version: 1.0.0
tasks: {charge: {version: 1.0.0}}
steps:
  - {id: month, sleep: 30d}
  - {id: charge, after: [month], task: charge, input: {cents: "${input.n * 100}"}}
  - {id: again, after: [charge], continue_as_new: {input: "${input}"}}
"""
FIXED_SUBSCRIPTION = SUBSCRIPTION.replace("1.0.0", "1.0.1", 1).replace(" * 100", "")
ORDER = """
name: order
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps:
  - {id: reserve, task: work, input: {order: "${input.n}"}}
  - {id: charge, task: work, input: "${steps.reserve.output}"}
  - {id: ship, task: work, input: "${steps.charge.output}"}
"""
CHANGED_ORDER = ORDER.replace("id: ship,", 'id: ship, when: "input.n % 10 != 0",')


def add_up(node: Node, path: str, body: dict[str, Any], expected: dict[str, int]) -> float:
    """Requests all pages, checks the sums of their counts, and returns the duration in seconds."""
    began, sums = time.monotonic(), Counter[str]()
    while True:
        page = node.call(path, body)
        sums.update({name: page.get(name, 0) for name in expected})
        if "next_cursor" not in page:
            require(sums == Counter(expected), f"{path} counted {dict(sums)}, expected {expected}")
            return since(began)
        body = body | {"cursor": page["next_cursor"]}


def histories(node: Node, count: int) -> list[Any]:
    with connect(node.http) as connection:
        return [request(connection, f"executions/subscription-{n}/history", None) for n in range(count)]


def follow_batch(node: Node, batch_id: str, count: int) -> tuple[Any, list[float]]:
    """Returns the final state of a batch, and the RSS in MiB after each tenth of its executions."""
    began = time.monotonic()
    rss: list[float] = []
    while True:
        batch = node.call(f"batches/{batch_id}")
        rss += [node.rss_mib()] * (10 * batch["done"] // count - len(rss))
        if batch["status"] == "DONE":
            return batch, rss
        require(since(began) < 2 * TIMEOUT_S, f"the batch has not finished: {batch}")
        time.sleep(0.25)


def measure_migration(run: Run) -> Figures:
    node, count = single_node(run), run.scaled(EXECUTIONS)
    node.call("workflows", SUBSCRIPTION)
    node.fill("subscription", count)
    node.call("workflows", FIXED_SUBSCRIPTION)
    before = histories(node, count)
    # Restart, so that the batch must load each execution and cannot reuse the memory of the starts.
    node.restart()
    body = {"filter": {"workflow": "subscription"}, "version": "1.0.1"}
    dry_run_s = add_up(node, "migrations/check", body, {"movable": count, "unchanged": 0, "refused": 0})
    await_idle(node)
    rss_before = reset_peak(node)
    batch, rss = follow_batch(node, node.call("executions:batch", body | {"action": "migrate"})["batch_id"], count)
    peak = peak_mib(node)

    require((batch["done"], batch["failed"]) == (count, 0), f"the batch did not migrate {count} executions: {batch}")
    for old, new in zip(before, histories(node, count), strict=True):
        versions = [annotation["version"] for annotation in new.get("annotations", [])]
        require(new["events"] == old["events"] and versions == ["1.0.1"], f"wrong history after the migration: {new}")
    node.command("admin", "check")
    speed = rate(count, max(1, batch["finished_at_ms"] - batch["created_at_ms"]) / 1000)
    return {
        "dry_run": rate(count, dry_run_s),
        "batch": speed,
        "rss_before_mib": rss_before,
        "rss_by_tenth_mib": rss,
        "rss_peak_mib": peak,
        "rate_target_met": speed["per_second"] >= BATCH_RATE * BATCH_RATE_SHARE_MIN,
        "memory_target_met": peak - rss_before < RSS_GROWTH_MAX_MIB,
    }


def complete_tasks(node: Node, worker: int, count: int) -> None:
    """Completes `count` tasks, each with its input as the output."""
    contracts = [{"task_name": "work", "contract_version": "1.0.0"}]
    with connect(node.http) as connection:
        registration = {"worker_id": f"worker-{worker}", "runtime": "python", "contracts": contracts}
        session = request(connection, "workers/register", registration)["worker_session_id"]
        for _ in range(count):
            task = request(connection, "workers/poll", {"worker_session_id": session})
            request(connection, "tasks/complete", {"token": task["token"], "output": task["input"]})


def measure_backtest(run: Run, rounds: int) -> Figures:
    node, count = single_node(run), run.scaled(EXECUTIONS)
    node.call("workflows", ORDER)
    node.fill("order", count)
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(lambda n: complete_tasks(node, n, len(range(n, 3 * count, CONNECTIONS))), range(CONNECTIONS)))
    node.restart()
    await_idle(node)
    figures: Figures = {"events_per_history": len(node.call("executions/order-0/history")["events"])}
    figures["rss_before_mib"] = reset_peak(node)
    candidates = {"same_document": (ORDER, 0), "changed_document": (CHANGED_ORDER, len(range(0, count, 10)))}
    for name, (source, changed) in candidates.items():
        body = {"source": source, "filter": {"status": "COMPLETED"}}
        expected = {"unchanged": count - changed, "changed": changed, "untested": 0}
        figures[name] = rate(count, statistics.median(add_up(node, "backtests", body, expected) for _ in range(rounds)))
    figures["rss_peak_mib"] = peak_mib(node)
    figures["rate_target_met"] = all(figures[name]["per_second"] >= BACKTEST_RATE_MIN for name in candidates)
    return figures


def main() -> None:
    options = set_up(argparse.ArgumentParser(description=__doc__), ("migrate", "backtest"))
    os.environ["no_proxy"] = "127.0.0.1"
    figures: Figures = {}
    for step in options.steps:
        with sandbox(options.orbit, options.scale) as run:
            figures[step] = measure_migration(run) if step == "migrate" else measure_backtest(run, options.rounds)
        print(f"{step}: {json.dumps(figures[step])}", flush=True)
    record(options, figures)


if __name__ == "__main__":
    main()
