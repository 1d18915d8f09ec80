"""Measures an erasure on three nodes under load. Run it with ci/long/erasure.

Half of the store is in table files and half in blob files. A tenth of the executions is deleted. The throughput during
the erasure is compared with the better of two periods before it.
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
# Values from 16 KiB on go to blob files, as the input does. Each step copies one part of it into a table file.
PART_BYTES = 12 << 10
PARTS = 20
CLIENTS = 16
PERIOD_S = 45
RATIO_MIN = 0.7
WORKFLOW = "{name: one, version: 1.0.0, steps: [{id: a, compute: '1'}]}"
COPIES = [{"id": f"s{part}", "compute": f"input.parts[{part}]"} for part in range(PARTS)]


def fill(node: Node, count: int) -> None:
    def start(first: int) -> None:
        with connect(node.http) as connection:
            for n in range(first, count, CLIENTS):
                name = f"{'kept' if n % 10 else 'gone'}-{n}"
                rng = random.Random(name)
                parts = [base64.b64encode(rng.randbytes(PART_BYTES * 3 // 4)).decode() for _ in range(PARTS)]
                request(connection, "executions", {"workflow": "fill", "execution_id": name, "input": {"parts": parts}})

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


def erase(node: Node, stores: int) -> None:
    """Starts an erasure, and waits until that many nodes are done."""
    requested = node.call("admin/erasure", {})["requested_at_ms"]
    while True:
        state = node.call("admin/erasure")
        if sum(it.get("erased_before_ms") == requested for it in state["nodes"]) >= stores:
            return
        require(state["running"], f"the erasure failed: {state}")
        time.sleep(1)


def leader_changes(node: Node) -> float:
    with urllib.request.urlopen(f"http://{node.health}/metrics") as response:
        lines = response.read().decode().splitlines()
    counts = [float(line.split()[-1]) for line in lines if line.startswith("orbit_leader_changes_total")]
    require(bool(counts), "the node reports no leader changes")
    return sum(counts)


def measure(run: Run, stores: int) -> Figures:
    nodes = three_nodes(run, 12)
    nodes[0].call("workflows", WORKFLOW)
    nodes[0].call("workflows", json.dumps({"name": "fill", "version": "1.0.0", "steps": COPIES, "result": 1}))
    fill(nodes[0], run.scaled(STORE_BYTES // (2 * PARTS * PART_BYTES)))
    nodes[0].command("delete", "--yes", "--filter=id_prefix=gone")
    stored = sum(workflow["stored_bytes"] for workflow in nodes[0].call("usage")["workflows"])
    before = max(throughput(nodes, lambda: time.sleep(run.scaled(PERIOD_S))) for _ in range(2))
    changes, began = sum(map(leader_changes, nodes)), time.monotonic()
    during = throughput(nodes, lambda: erase(nodes[0], stores))
    seconds, changes = since(began), sum(map(leader_changes, nodes)) - changes
    return {
        "live_mib": stored >> 20,
        "stores": stores,
        "erasure_s": round(seconds, 1),
        "per_second": {"before": before, "during": during},
        "ratio": round(during / before, 2),
        "leader_changes": changes,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--stores", type=int, choices=[1, 2, 3], required=True, help="the nodes to wait for")
    options = set_up(parser, [])
    with sandbox(options.orbit, options.scale) as run:
        figures = measure(run, options.stores)
    print(json.dumps(figures), flush=True)
    record(options, figures)
    require(figures["ratio"] > RATIO_MIN, f"throughput fell to {RATIO_MIN:.0%} or less")
    require(figures["leader_changes"] == 0, "a leadership was lost")


if __name__ == "__main__":
    main()
