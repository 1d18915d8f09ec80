"""Workloads whose cost depends on the number of stored executions."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from long_backup import await_idle
from long_measure import SMALL, bench, json_of, period
from orbit_nodes.measured import Figures, Node, Run, require, since, until
from orbit_nodes.process import free_ports

REFRESHES = 5
RETENTION_S = 10
LOAD_S = 900
SAMPLES = 30
# Half of the stored executions are open, and half are finished.
STORED = 2_000_000
# Enough for many flushes and compactions.
MEASURED = 200_000


class FullStore(NamedTuple):
    # On an empty store, and on the full one.
    executions_per_s: tuple[float, float]
    overview_s: tuple[float, float]
    # Per execution on the full store.
    compaction_us: float
    compaction_kb: float


def start_node(run: Run, *options: str) -> Node:
    node = Node(run, "node", free_ports(4), *options)
    node.command("init")
    until("readiness", node.ready)
    return node


def bench_node(node: Node, *arguments: str) -> Figures:
    target = f"--address=http://{node.http}", f"--server-pid={node.process.pid}"
    return dict(json_of(node.run.orbit, "bench", "--output=json", *target, *arguments))


def refresh_overview(node: Node) -> tuple[float, float]:
    """The CPU seconds and the seconds for the requests of the UI's overview. All executions must be healthy."""
    await_idle(node)
    began, used = time.monotonic(), node.cpu_seconds()
    for _ in range(REFRESHES):
        counts = [*node.call("problems")["groups"], node.call("executions:count?problem=stuck")]
        require(not any(one["count"] or one.get("at_least") for one in counts), f"wrong or incomplete: {counts}")
        node.call("executions:count?statuses=RUNNING,PAUSED")
        node.call("executions?limit=8")
    return (node.cpu_seconds() - used) / REFRESHES, since(began) / REFRESHES


def overview_cpu_s(run: Run) -> float:
    node = start_node(run)
    bench_node(node, f"--sleepers={min(run.scaled(22_000), 22_000)}")
    return refresh_overview(node)[0]


def compaction_totals(node: Node) -> tuple[int, int]:
    """The CPU nanoseconds and the written bytes of RocksDB's compaction threads, once they are idle."""
    await_idle(node)
    threads = Path(f"/proc/{node.process.pid}/task").iterdir()
    compacting = [thread for thread in threads if (thread / "comm").read_text().startswith("rocksdb:low")]
    require(bool(compacting), "the node has no thread named rocksdb:low")
    cpu_ns = sum(int((thread / "schedstat").read_text().split()[0]) for thread in compacting)
    written = sum(int((thread / "io").read_text().partition("wchar:")[2].split()[0]) for thread in compacting)
    return cpu_ns, written


def full_store(run: Run) -> FullStore:
    """The rate on an empty store is the mean of a run before and one after."""
    load = *SMALL, "--callers=64"
    node = start_node(run)
    _, empty_s = refresh_overview(node)
    half = run.scaled(STORED // 2)
    bench_node(node, *load, f"--prefill-open={half}", f"--prefill-finished={half}", *period(run.scale, 0, 2))
    cpu_before_ns, written_before = compaction_totals(node)
    before = bench(run.orbit, *load, *period(run.scale, 3, 20))["executions_per_s"]
    count = run.scaled(MEASURED)
    full = bench_node(node, *load, f"--executions={count}", "--warm-up=0")["executions_per_s"]
    cpu_ns, written = compaction_totals(node)
    after = bench(run.orbit, *load, *period(run.scale, 3, 20))["executions_per_s"]
    return FullStore(
        executions_per_s=((before + after) / 2, full),
        overview_s=(empty_s, refresh_overview(node)[1]),
        compaction_us=(cpu_ns - cpu_before_ns) / count / 1000,
        compaction_kb=(written - written_before) / count / 1000,
    )


def overdue_s(node: Node) -> float:
    """The time since the oldest finished execution should have been removed."""
    oldest = node.call("executions?status=COMPLETED&oldest_first=true&limit=1")["executions"]
    return max([0.0] + [time.time() - one["finished_at_ms"] / 1000 - RETENTION_S for one in oldest])


def retention_delays_s(run: Run) -> list[float]:
    """Samples the delay of retention at even intervals, under full load."""
    node, delays = start_node(run, f"--retention={RETENTION_S}s"), []
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(bench_node, node, *SMALL, *period(run.scale, 0, LOAD_S))
        for _ in range(SAMPLES):
            time.sleep(LOAD_S * run.scale / (SAMPLES + 1))
            delays.append(overdue_s(node))
        load.result()
    return delays
