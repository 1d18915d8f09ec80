"""Measures an erasure on three nodes under load. Run it with ci/long/erasure.

Half of the store is in table files and half in blob files. A tenth of the executions is deleted. The throughput during
the erasure is compared with the mean of the periods before and after it.
"""

import argparse
import base64
import json
import random
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from long_measure import record, sandbox, set_up
from orbit_nodes.measured import Figures, Node, Run, connect, request, require, since, three_nodes

STORE_BYTES = 2 << 30
# Values from 16 KiB on go to blob files.
PAYLOAD_BYTES = (12 << 10, 256 << 10)
CLIENTS = 16
PERIOD_S = 60
RATIO_MIN = 0.7
WORKFLOW = "{name: one, version: 1.0.0, steps: [{id: a, compute: '1'}]}"


def fill(node: Node, size: int, count: int) -> None:
    def start(first: int) -> None:
        with connect(node.http) as connection:
            for n in range(first, count, CLIENTS):
                name = f"{'kept' if n % 10 else 'gone'}-{size}-{n}"
                text = base64.b64encode(random.Random(name).randbytes(size * 3 // 4)).decode()
                request(connection, "executions", {"workflow": "one", "execution_id": name, "input": {"text": text}})

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(start, range(CLIENTS)))


def throughput(nodes: list[Node], during: Callable[[], None]) -> float:
    """Executions per second while a function runs."""
    done, began = Event(), time.monotonic()

    def client(number: int) -> int:
        count = 0
        with connect(nodes[number % len(nodes)].http) as connection:
            while not done.is_set():
                request(connection, "executions", {"workflow": "one", "wait_ms": 60_000})
                count += 1
        return count

    with ThreadPoolExecutor(CLIENTS) as pool:
        counts = pool.map(client, range(CLIENTS))
        try:
            during()
        finally:
            done.set()
        return round(sum(counts) / since(began), 1)


def erase(node: Node) -> None:
    requested = node.call("admin/erasure", {})["requested_at_ms"]
    while node.call("admin/erasure")["running"]:
        time.sleep(1)
    state = node.call("admin/erasure")
    require(state.get("erased_before_ms") == requested, f"the erasure failed: {state}")


def leader_changes(node: Node) -> float:
    with urllib.request.urlopen(f"http://{node.health}/metrics") as response:
        lines = response.read().decode().splitlines()
    counts = [float(line.split()[-1]) for line in lines if line.startswith("orbit_leader_changes_total")]
    require(bool(counts), "the node reports no leader changes")
    return sum(counts)


def measure(run: Run) -> Figures:
    nodes = three_nodes(run, 12)
    nodes[0].call("workflows", WORKFLOW)
    for size in PAYLOAD_BYTES:
        fill(nodes[0], size, run.scaled(STORE_BYTES // 2 // size))
    nodes[0].command("delete", "--yes", "--filter=id_prefix=gone")
    stored = nodes[0].call("usage")["workflows"][0]["stored_bytes"]
    before = throughput(nodes, lambda: time.sleep(run.scaled(PERIOD_S)))
    changes, began = sum(map(leader_changes, nodes)), time.monotonic()
    during = throughput(nodes, lambda: erase(nodes[0]))
    seconds, changes = since(began), sum(map(leader_changes, nodes)) - changes
    after = throughput(nodes, lambda: time.sleep(run.scaled(PERIOD_S)))
    return {
        "live_mib": stored >> 20,
        "erasure_s": round(seconds, 1),
        "per_second": {"before": before, "during": during, "after": after},
        "ratio": round(2 * during / (before + after), 2),
        "leader_changes": changes,
    }


def main() -> None:
    options = set_up(argparse.ArgumentParser(description=__doc__), [])
    with sandbox(options.orbit, options.scale) as run:
        figures = measure(run)
    print(json.dumps(figures), flush=True)
    record(options, figures)
    require(figures["ratio"] > RATIO_MIN, f"throughput fell to {RATIO_MIN:.0%} or less")
    require(figures["leader_changes"] == 0, "a leadership was lost")


if __name__ == "__main__":
    main()
