"""Measures the resources of three nodes with large inputs. Run it with ci/long/catch-up.

In `log` and `snapshot`, one node misses 9,000 starts of 1 MB and returns. It must stay within the chart's memory.
A shard keeps 128 MiB of log, so the node catches up from the logs of 128 shards, and from snapshots with 16.
In `quiet`, the logs must shrink after 600 starts.
"""

import argparse
import os
import random
import re
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from long_measure import record, sandbox, set_up
from orbit_nodes.measured import Failed, Figures, Node, Run, require, since, three_nodes, until
from orbit_nodes.process import kill

MISSED_STARTS = 9_000
QUIET_STARTS = 600
MEMORY_MAX_MIB = 1_024
QUIET_LOG_MAX_MIB = 150
WAIT_S = 1_200
WORKFLOW = "name: large\nversion: 1.0.0\nsteps: [{id: done, compute: '1'}]"


def is_accepted(node: Node, start: object) -> bool:
    """False if a client would repeat the start, as during an election."""
    try:
        node.call("executions", start)
    except Failed as error:
        if not re.search("NO_LEADER|OVERLOADED|OUTCOME_UNKNOWN", str(error)):
            raise
        return False
    return True


def start_large(node: Node, count: int, repeats: int) -> None:
    """Each input repeats its random parts, so that RocksDB compresses it by about that factor."""

    def start(number: int) -> None:
        source = random.Random(number)
        text = "".join(source.randbytes(500).hex() * repeats for _ in range(1_000 // repeats))
        body = {"workflow": "large", "execution_id": f"large-{number}", "input": {"text": text}}
        wait_for(f"start {number}", lambda: is_accepted(node, body))

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(start, range(count)))


def wait_for(what: str, condition: Callable[[], bool]) -> float:
    began = time.monotonic()
    while not condition():
        require(since(began) < WAIT_S, f"timed out waiting for {what}")
        time.sleep(1)
    return round(since(began))


def peak_mib(node: Node) -> int:
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) >> 10


def applied(node: Node) -> list[int]:
    return [shard["applied"] for shard in node.call("health")["shards"]]


def catch_up(run: Run, shards: int) -> Figures:
    first, second, absent = three_nodes(run, shards)
    first.call("workflows", WORKFLOW)
    kill(absent.process)

    def leaders() -> int:
        return sum(shard["role"] == "leader" for node in (first, second) for shard in node.call("health")["shards"])

    until("new leaders", lambda: leaders() == shards)
    count = run.scaled(MISSED_STARTS)
    start_large(first, count, repeats=10)
    goal = applied(first)
    absent.launch()
    if cgroup := os.environ.get("CGROUP"):
        Path(cgroup, "cgroup.procs").write_text(str(absent.process.pid))
    seconds = wait_for("the node", lambda: absent.ready() and all(map(int.__ge__, applied(absent), goal, strict=False)))
    figures = {"starts": count, "shards": shards, "seconds": seconds, "peak_mib": peak_mib(absent)}
    figures["snapshots"] = (run.home / f"{absent.name}.log").read_text().count("installed a snapshot")
    require(figures["peak_mib"] < MEMORY_MAX_MIB, f"the node needs too much memory: {figures}")
    require(absent.call("executions:count")["count"] == count, "executions are missing")
    return figures | {"is_capped": bool(cgroup), "peak_mib_of_others": max(peak_mib(first), peak_mib(second))}


def shrink(run: Run) -> Figures:
    nodes = three_nodes(run, 16)
    nodes[0].call("workflows", WORKFLOW)
    start_large(nodes[0], run.scaled(QUIET_STARTS), repeats=1)

    def log_mib() -> int:
        logs = [run.home / node.name / "log" for node in nodes]
        return max(sum(file.stat().st_size for file in log.iterdir()) for log in logs) >> 20

    before = log_mib()
    seconds = wait_for("the logs to shrink", lambda: log_mib() < QUIET_LOG_MAX_MIB)
    return {"log_mib_before": before, "log_mib_after": log_mib(), "seconds": seconds}


STEPS: dict[str, Callable[[Run], Figures]] = {
    "log": lambda run: catch_up(run, 128),
    "snapshot": lambda run: catch_up(run, 16),
    "quiet": shrink,
}


def main() -> None:
    options = set_up(argparse.ArgumentParser(description=__doc__), STEPS)
    os.environ["no_proxy"] = "127.0.0.1"
    figures: Figures = {}
    for step in options.steps:
        with sandbox(options.orbit, options.scale) as run:
            figures[step] = STEPS[step](run)
        print(f"{step}: {figures[step]}", flush=True)
    record(options, figures)


if __name__ == "__main__":
    main()
