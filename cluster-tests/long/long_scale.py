"""Measures what each node stores and applies in clusters of 3, 5 and 9 nodes. Run it with ci/long/scale.

Every cluster has default settings and runs the same executions. An unbalanced placement fails the run. A missed
performance target is only recorded.
"""

import argparse
import json
import statistics
import time

from long_measure import json_of, record, sandbox, set_up
from orbit_nodes.measured import TIMEOUT_S, Figures, Node, Run, require, until
from orbit_nodes.process import free_ports

EXECUTIONS = 20_000
IDLE_S = 10
WORKLOAD = ("--chain=3", "--payload-bytes=1024", "--warm-up=0s")


def start_cluster(run: Run, size: int) -> list[Node]:
    ports = free_ports(4 * size)
    seeds = ",".join(f"127.0.0.1:{port}" for port in ports[3::4])
    nodes = [Node(run, f"node-{n}", ports[4 * n : 4 * n + 4], f"--cluster-seeds={seeds}") for n in range(size)]
    nodes[0].command("init")
    until("readiness", lambda: all(node.ready() for node in nodes))
    nodes[0].command("cluster", "replicas", "--wait")
    return nodes


def applied_entries(node: Node) -> int:
    health = node.call("health")
    return sum(shard["applied"] for shard in health["shards"] if shard["id"] not in health.get("remote_shards", []))


def idle_cpu_percent(nodes: list[Node]) -> float:
    before = statistics.mean(node.cpu_seconds() for node in nodes)
    time.sleep(IDLE_S)
    return (statistics.mean(node.cpu_seconds() for node in nodes) - before) / IDLE_S * 100


def stop_and_measure_disks(run: Run, nodes: list[Node]) -> list[int]:
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        node.process.wait(TIMEOUT_S)
    return [sum(file.stat().st_size for file in (run.home / node.name).rglob("*")) for node in nodes]


def measure(run: Run, size: int) -> Figures:
    nodes = start_cluster(run, size)
    placement = nodes[0].call("cluster/placement")["nodes"]
    figures: Figures = {kind: [node[kind] for node in placement] for kind in ("replicas", "leaders")}
    require(all(max(counts) - min(counts) <= 1 for counts in figures.values()), f"unbalanced: {figures}")
    figures["idle_cpu_percent_per_node"] = round(idle_cpu_percent(nodes), 2)
    before, count = [(applied_entries(node), node.cpu_seconds()) for node in nodes], run.scaled(EXECUTIONS)
    target = (f"--address=http://{nodes[0].http}", f"--server-pid={nodes[0].process.pid}")
    json_of(run.orbit, "bench", "--output=json", *target, f"--executions={count}", *WORKLOAD)
    totals: dict[str, list[float]] = {
        "applied_entries": [applied_entries(node) - entries for node, (entries, _) in zip(nodes, before, strict=True)],
        "cpu_ms": [(node.cpu_seconds() - cpu) * 1000 for node, (_, cpu) in zip(nodes, before, strict=True)],
    }
    nodes[-1].command("admin", "check")
    totals["disk_bytes"] = list(stop_and_measure_disks(run, nodes))
    figures["per_node_and_execution"] = {
        f"{name}_{kind}": round(value / count, 3)
        for name, values in totals.items()
        for kind, value in (("mean", statistics.mean(values)), ("max", max(values)))
    }
    return figures


def main() -> None:
    options = set_up(argparse.ArgumentParser(description=__doc__), ["5", "9"])
    figures: Figures = {}
    for size in ["3", *options.steps]:
        with sandbox(options.orbit, options.scale) as run:
            own = figures[f"{size}_nodes"] = measure(run, int(size))
        costs, base = own["per_node_and_execution"], figures["3_nodes"]["per_node_and_execution"]
        own["ratio_to_3_nodes"] = {name: round(cost / base[name], 3) for name, cost in costs.items()}
        print(f"{size} nodes: {json.dumps(own)}", flush=True)
        record(options, figures)


if __name__ == "__main__":
    main()
