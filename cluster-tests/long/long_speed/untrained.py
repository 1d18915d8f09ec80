"""A workload for the profile-guided build. Keep its kinds of steps out of node/packaging/train.py."""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from long_operations import single_node
from orbit_nodes.measured import CONNECTIONS, Node, Run, connect, request, require, since

ORDERS = 4_000
PRICES = [40, 0, 25, 310]
WORKFLOWS = """
name: line
version: 1.0.0
steps: [{id: gross, when: "input.price > 0", compute: "input.price * 2"}]
result: "${coalesce(steps.gross.output, 0)}"
---
name: order
version: 1.0.0
input: {type: object, required: [prices], properties: {prices: {type: array, items: {type: integer, minimum: 0}}}}
signals: {approve: {type: object}}
workflows: {line: {version: 1.0.0}}
steps:
  - {id: lines, for: {each: input.prices, as: price}, workflow: {name: line}, input: {price: "${price}"}}
  - id: checks
    after: [lines]
    repeat: {until: "iteration == 3", max: 10}
    steps: [{id: check, compute: "iteration"}]
  - {id: approval, after: [checks], await: {signal: approve}}
result: "${steps.lines.output}"
"""


class Rates(NamedTuple):
    per_s: float
    per_cpu_s: float


def place(node: Node, numbers: range) -> None:
    def caller(first: int) -> None:
        with connect(node.http) as connection:
            for number in numbers[first::CONNECTIONS]:
                name = f"order-{number}"
                start = {"workflow": "order", "execution_id": name, "input": {"prices": PRICES}}
                request(connection, "executions", start)
                request(connection, f"executions/{name}/signals/approve", {})
                state = request(connection, f"executions/{name}/wait?timeout_ms=300000", None)
                require(state.get("output") == [2 * price for price in PRICES], f"{name} has a wrong result: {state}")

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(caller, range(CONNECTIONS)))


def process_orders(run: Run) -> Rates:
    """Orders per second and per CPU second of the node, after a warm-up."""
    node, count = single_node(run), max(CONNECTIONS, run.scaled(ORDERS))
    node.call("workflows", WORKFLOWS)
    place(node, range(count, count + count // 10))
    began, cpu_s = time.monotonic(), node.cpu_seconds()
    place(node, range(count))
    return Rates(count / since(began), count / (node.cpu_seconds() - cpu_s))
