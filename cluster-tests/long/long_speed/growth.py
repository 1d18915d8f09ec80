"""Workloads in which one execution grows large."""

import base64
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from long_operations import single_node
from orbit_nodes.measured import Node, Run

# It signals the end of its loop and then waits, so that memory can be read just before it finishes.
LOOP = """
name: loop
version: 1.0.0
input: {type: object, required: [n, text], properties: {n: {type: integer}, text: {type: string}}}
signals: {finish: {}}
steps:
  - id: rounds
    repeat: {until: "iteration == input.n", max: 10000}
    steps: [{id: one, compute: "1"}]
    result: "${input.text + string(iteration)}"
  - {id: tell, after: [rounds], signal: {execution: receiver-1, name: ping}}
  - {id: hold, after: [tell], await: {signal: finish}}
"""


def text(size: int, seed: int) -> str:
    return base64.b64encode(random.Random(seed).randbytes(size)).decode()[:size]


def counter(node: Node, file: str, name: str) -> int:
    words = Path(f"/proc/{node.process.pid}/{file}").read_text().split()
    return int(words[words.index(f"{name}:") + 1])


def collect_signals(run: Run, count: int) -> float:
    """MB that a node writes while one `await` collects signals of 1 KB."""
    node = single_node(run)
    node.start("receiver", count)
    before = counter(node, "io", "write_bytes")
    for number in range(count):
        node.call(f"executions/receiver-{count}/signals/ping", {"data": text(1_000, number)})
    node.finish(f"receiver-{count}")
    return (counter(node, "io", "write_bytes") - before) / 1e6


def finish_loop(run: Run) -> tuple[float, float]:
    """MiB of memory after a long `repeat`, and the peak while its execution ends and a caller waits."""
    node = single_node(run)
    node.call("workflows", LOOP)
    node.start("receiver", 1)
    arguments = {"n": min(run.scaled(10_000), 10_000), "text": text(16_000, 0)}
    node.call("executions", {"workflow": "loop", "execution_id": "loop", "input": arguments})
    node.finish("receiver-1")
    Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # Resets the peak.
    before = node.rss_mib()
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(node.finish, "loop")
        time.sleep(1)
        node.call("executions/loop/signals/finish", {})
        waiting.result()
    return before, counter(node, "status", "VmHWM") / 1024
