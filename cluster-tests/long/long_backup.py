"""Measures backup and restore on one node with a folder as its target. Run it with ci/long/backup.

`quarter` and `full` back up an idle node without a rate limit and restore it, at two sizes of the state.
`under_load` runs `orbit bench` without backups, during a backup and during archiving, at the default settings.

Wrong data or too much memory fails the run. A missed throughput target is only recorded.
"""

import argparse
import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from typing import Any

from orbit_nodes.measured import TIMEOUT_S, Failed, Figures, Node, Run, connect, request, require, since, until
from orbit_nodes.process import free_ports, kill

MIB = 1 << 20
WRITERS = 32
ORDER_LINES = 80
DEFAULT_RATE_MIB = 32
BACKUP_THROUGHPUT_MIN = 0.8
ARCHIVING_COST_MAX = 0.05
# Limit on the additional peak memory for four times the state. Bounded caches may still fill between the two sizes.
PEAK_DIFFERENCE_MAX_MIB = 128
WORDS = ["red", "blue", "steel", "oak", "small", "large", "spare", "lamp", "cable", "chair", "bolt", "filter", "kit"]
WORKFLOW = """
name: order
version: 1.0.0
signals: {ship: {}}
steps: [{id: shipped, await: {signal: ship, timeout: 30d}}]
"""


@cache
def order_lines() -> list[dict[str, Any]]:
    """Far more lines than fit into a compression window."""
    source = random.Random(0)
    return [
        {
            "sku": source.randbytes(8).hex(),
            "title": " ".join(source.choices(WORDS, k=5)),
            "quantity": source.randint(1, 20),
            "cents": source.randint(100, 99_999),
            "reservation": source.randbytes(32).hex(),
        }
        for _ in range(50_000)
    ]


def order(number: int) -> dict[str, Any]:
    """About 14 KiB of JSON with repeated keys, words and random ids."""
    return {"number": number, "lines": random.Random(number).choices(order_lines(), k=ORDER_LINES)}


def orders_for(mib: int) -> int:
    """An execution stores a large input once, and little else."""
    return mib * MIB // len(json.dumps(order(0), separators=(",", ":")))


def fill(node: Node, first: int, end: int) -> None:
    def write(writer: int) -> None:
        with connect(node.http) as connection:
            for number in range(first + writer, end, WRITERS):
                body = {"workflow": "order", "execution_id": f"order-{number}", "input": order(number)}
                deadline = time.monotonic() + TIMEOUT_S
                while True:
                    try:
                        request(connection, "executions", body)
                        break
                    except Failed as error:
                        is_busy = any(f"returned {status}" in str(error) for status in (429, 503))
                        require(is_busy and time.monotonic() < deadline, str(error))
                        time.sleep(0.1)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


def command(node: Node, *arguments: str) -> Any:
    """The JSON output of an `orbit` command."""
    line = [str(node.run.orbit), *arguments, f"--address=http://{node.http}", "--output=json"]
    result = subprocess.run(line, check=False, capture_output=True, text=True, timeout=TIMEOUT_S)
    require(result.returncode == 0, f"orbit {arguments[0]} failed: {result.stdout} {result.stderr}")
    return json.loads(result.stdout)


def reconfigure(node: Node, *options: str) -> None:
    """Restarts the node with only these backup options."""
    node.options = [option for option in node.options if not option.startswith("--backup-")] + list(options)
    node.restart()


def reset_peak(node: Node) -> float:
    """Resets the kernel's record of the peak RSS, and returns the current RSS in MiB."""
    Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    return node.rss_mib()


def peak_mib(node: Node) -> int:
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) >> 10


def await_idle(node: Node) -> None:
    """Waits for compactions to end, so that they do not count towards the next measurement."""

    def is_idle() -> bool:
        before = node.cpu_seconds()
        time.sleep(0.5)
        return node.cpu_seconds() - before < 0.15

    until("an idle node", is_idle)


def files(folder: Path) -> list[Path]:
    return [path for path in folder.rglob("*") if path.is_file()]


def copy_seconds(folder: Path, copy: Path) -> float:
    """Time to copy the files of a backup. Like a backup, it syncs each file."""
    copy.mkdir()
    began = time.monotonic()
    for number, path in enumerate(files(folder)):
        with path.open("rb") as source, (copy / str(number)).open("wb") as destination:
            shutil.copyfileobj(source, destination, MIB)
            destination.flush()
            os.fsync(destination.fileno())
    seconds = since(began)
    shutil.rmtree(copy)
    return seconds


def speed(size: int, seconds: float, copy: float) -> Figures:
    """A ratio of 1 is the speed of the copy."""
    rates = {"mib_per_s": round(size / MIB / seconds, 1), "speed_ratio_to_copy": round(copy / seconds, 3)}
    return {"seconds": round(seconds, 1)} | rates


def measure_restore(run: Run, target: Path, orders: int) -> tuple[float, int]:
    """Returns the seconds until the node is ready, and its peak RSS in MiB."""
    node = Node(run, "restored", free_ports(4), f"--backup-target={target}")
    node.command("backup", "list")
    began = time.monotonic()
    node.command("backup", "restore")
    until("the restored node", node.ready)
    seconds, peak = since(began), peak_mib(node)
    for number in [0, orders - 1, *random.Random(orders).choices(range(orders), k=200)]:
        require(node.call(f"executions/order-{number}")["input"] == order(number), f"order {number} has changed")
    kill(node.process)
    shutil.rmtree(run.home / node.name)
    return seconds, peak


def measure_idle(node: Node, orders: int) -> Figures:
    target = node.run.home / "manual"
    reconfigure(node, f"--backup-targets=manual={target}", f"--backup-rate-bytes={1 << 40}")
    await_idle(node)
    before, began = reset_peak(node), time.monotonic()
    size = command(node, "backup", "create", "--target=manual")["bytes"]
    seconds, peak = since(began), peak_mib(node)
    stored = sum(path.stat().st_size for path in files(target))
    copy = copy_seconds(target, node.run.home / "copy")
    restore_seconds, restore_peak = measure_restore(node.run, target, orders)
    shutil.rmtree(target)
    return {
        "executions": orders,
        "state_mib": size // MIB,
        "backup_mib": stored // MIB,
        "copy_seconds": copy,
        "backup": speed(size, seconds, copy) | {"rss_before_mib": round(before), "rss_peak_mib": peak},
        "restore": speed(size, restore_seconds, copy) | {"rss_peak_mib": restore_peak},
    }


def bench(node: Node, seconds: float, warm_up: float) -> Figures:
    times = [f"--time={round(seconds * 1000)}ms", f"--warm-up={round(warm_up * 1000)}ms"]
    reset_peak(node)
    report = command(node, "bench", f"--grpc-address={node.grpc}", f"--server-pid={node.process.pid}", *times)
    return {
        "seconds": round(seconds, 1),
        "executions_per_s": round(report["executions_per_s"], 1),
        "p99_ms": report["execution_ms"]["p99"],
        "cpu_ms_per_execution": round(report["cpu_ms_per_execution"], 3),
        "rss_peak_mib": peak_mib(node),
    }


def measure_under_load(node: Node, full: Figures, interval: int) -> Figures:
    """The baseline runs before and after, because the load itself adds state."""
    warm_up = interval / 12
    reconfigure(node)
    before = bench(node, interval / 3, warm_up)

    reconfigure(node, f"--backup-target={node.run.home / 'default'}", f"--backup-restore-point-interval={interval}s")
    began = time.monotonic()
    path = f"backups/{command(node, 'backup', 'create', '--no-wait')['id']}"
    # The rate limit keeps the backup running for at least this long.
    shortest = full["state_mib"] / DEFAULT_RATE_MIB
    during = bench(node, 0.8 * shortest, min(warm_up, 0.05 * shortest))
    is_covered = node.call(path)["status"] == "RUNNING"
    while (backup := node.call(path))["status"] == "RUNNING":
        time.sleep(0.1)
    seconds = since(began)
    require(backup["status"] == "COMPLETE", f"the backup has failed: {backup}")

    archiving = bench(node, interval, warm_up)
    points = node.call(path)["restore_points"] - backup["restore_points"]
    reconfigure(node, "--backup-policy-revision=1")
    after = bench(node, interval / 3, warm_up)

    normal = statistics.mean(run["executions_per_s"] for run in (before, after))
    ratio, cost = during["executions_per_s"] / normal, 1 - archiving["executions_per_s"] / normal
    copy = full["copy_seconds"] * backup["bytes"] / (full["state_mib"] * MIB)
    return {
        "normal_before": before,
        "during_backup": during | {"backup_ran_throughout": is_covered},
        "archiving": archiving | {"restore_points": points},
        "normal_after": after,
        "backup": {"state_mib": backup["bytes"] // MIB} | speed(backup["bytes"], seconds, copy),
        "backup_throughput_ratio": round(ratio, 3),
        "backup_throughput_target_met": is_covered and ratio >= BACKUP_THROUGHPUT_MIN,
        "archiving_cost": round(cost, 3),
        "archiving_target_met": points > 0 and cost <= ARCHIVING_COST_MAX,
        "baseline_spread": round(abs(before["executions_per_s"] - after["executions_per_s"]) / normal, 3),
    }


def measure(run: Run, mib: int, interval: int, figures: Figures) -> None:
    def record(name: str, value: Figures) -> None:
        figures[name] = value
        print(f"after {since(began):.0f} s: {json.dumps({name: value}, indent=2)}", flush=True)

    began, orders = time.monotonic(), orders_for(mib)
    node = Node(run, "node", free_ports(4))
    node.command("init")
    until("readiness", node.ready)
    node.call("workflows", WORKFLOW)
    for name, first, end in (("quarter", 0, orders // 4), ("full", orders // 4, orders)):
        fill(node, first, end)
        record(name, measure_idle(node, end))
    require(figures["full"]["state_mib"] >= 0.95 * mib, f"the state is smaller than {mib} MiB")
    record("under_load", measure_under_load(node, figures["full"], interval))
    for step in ("backup", "restore"):
        difference = figures["full"][step]["rss_peak_mib"] - figures["quarter"][step]["rss_peak_mib"]
        require(difference <= PEAK_DIFFERENCE_MAX_MIB, f"the full {step} needs {difference} MiB more memory")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--orbit", type=Path, required=True)
    parser.add_argument("--figures", type=Path, required=True)
    parser.add_argument("--mib", type=int, required=True)
    parser.add_argument("--bench-seconds", type=int, required=True)
    options = parser.parse_args()
    os.environ["no_proxy"] = "127.0.0.1"
    home = Path(tempfile.mkdtemp(prefix="orbit-backup-"))
    figures: Figures = {}
    try:
        with ExitStack() as cleanup:
            measure(Run(options.orbit, 1, 0, home, cleanup), options.mib, options.bench_seconds, figures)
    except Failed as error:
        print(f"backup: {error}; logs are in {home}", file=sys.stderr)
        return 1
    finally:
        options.figures.write_text(json.dumps({"seeds": 1, "figures": figures}))
        for folder in filter(Path.is_dir, list(home.iterdir())):
            shutil.rmtree(folder)
    shutil.rmtree(home)
    return 0


if __name__ == "__main__":
    sys.exit(main())
