"""Samples the resources of the processes, and prints the progress."""

import asyncio
import os
import time
from contextlib import suppress
from pathlib import Path

from orbit_nodes.measured import Node, connect, require

from .cluster import Cluster
from .journal import Journal
from .services import OTLP_SIGNALS

PERIOD_S = 10
EXPORTS = {f"otlp_{name}": f"/v1/{name}" for name in OTLP_SIGNALS}


def size_mib(folder: Path, *excluded: str) -> float:
    total = 0
    for parent, folders, files in os.walk(folder):
        folders[:] = set(folders) - set(excluded)
        for file in files:
            with suppress(FileNotFoundError):
                total += os.stat(os.path.join(parent, file)).st_size
    return total / 2**20


def process_usage(name: str, pid: int) -> dict[str, float]:
    process = Path(f"/proc/{pid}")
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    require("VmRSS" in status, f"{name} has exited")
    descriptors = 0
    for link in (process / "fd").iterdir():
        with suppress(FileNotFoundError):
            # Live RocksDB files follow the size on disk. A deleted one has the suffix " (deleted)", and counts.
            descriptors += link.readlink().suffix not in (".sst", ".blob")
    return {
        f"rss_mib:{name}": int(status["VmRSS"].split()[0]) / 1024,
        f"threads:{name}": int(status["Threads"]),
        f"descriptors:{name}": descriptors,
    }


def metric_series(node: Node) -> int:
    with connect(node.health) as connection:
        connection.request("GET", "/metrics")
        count = connection.getresponse().read().count(b"\norbit_")
    require(count > 0, f"{node.name} has no metrics")
    return count


def reference_ms() -> float:
    """CPU time of a fixed computation. If it rises with the latencies, the machine has slowed down."""
    began = time.thread_time()
    sum(n * n for n in range(50_000))
    return (time.thread_time() - began) * 1000


def measure(cluster: Cluster) -> dict[str, float]:
    values = process_usage("worker", cluster.workers[0].pid)
    for node in cluster.permanent:
        values |= process_usage(node.name, node.process.pid)
        values[f"metric_series:{node.name}"] = metric_series(node)
    # Replicas move, so the fullest node is comparable over time, and a single node is not.
    folders = [cluster.home / node.name for node in cluster.nodes]
    for store in ("log", "state"):
        sizes = {f"node_{store}_mib:{folder.name}": size_mib(folder / store) for folder in folders}
        values |= sizes | {f"{store}_mib": max(sizes.values())}
    values["other_mib"] = max(size_mib(folder, "log", "state") for folder in folders)
    return values | {"backup_mib": size_mib(cluster.home / "backups"), "reference_ms": reference_ms()}


async def sample(cluster: Cluster, journal: Journal) -> None:
    cpu_before: dict[int, float] = {}
    for at_s in range(0, journal.timeline.seconds, PERIOD_S):
        await journal.sleep_until(at_s)
        cpu = {}
        for node in cluster.nodes:
            with suppress(FileNotFoundError, ProcessLookupError):  # The node is down.
                cpu[node.process.pid] = node.cpu_seconds()
        journal.add("cpu_percent", sum(used - cpu_before.get(pid, 0) for pid, used in cpu.items()) * 100 / PERIOD_S)
        cpu_before = cpu
        values = await asyncio.to_thread(measure, cluster)
        for name, value in values.items():
            journal.add(name, value)
        for name, path in EXPORTS.items():
            journal.add(f"done:{name}", cluster.services.requests.pop(path, 0))
        if at_s % 60 == 0:
            done = sum(count for name, count in journal.totals("done").items() if name not in EXPORTS)
            shown = ("rss_mib:node-1", "rss_mib:node-2", "log_mib", "state_mib", "backup_mib")
            sizes = ", ".join(f"{name} {values[name]:.0f}" for name in shown)
            journal.say(f"{done} operations, {len(journal.errors)} errors, {sizes}")
