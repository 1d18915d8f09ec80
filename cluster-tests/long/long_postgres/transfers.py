"""The bank on three nodes."""

from argparse import Namespace
from typing import Any

from orbit_nodes.sandbox import Node, Sandbox, until
from orbit_postgres.bank import WITHOUT_BLOCKED, Bank

TRANSFERS_PER_ROUND = 1250


def under_faults(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    figures = run(sandbox, options.seed, options.transfers)
    missed = [f"the bank has {name}" for name in figures["violations"]]
    if not figures["late_steps_refused"]:
        missed.append("no step arrived after its compensation, so the faults were too mild")
    return figures | {"missed": missed}


def without_blocked(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    """The audit must notice a protocol that lacks the state. A quarter of the transfers is enough for that."""
    figures = run(sandbox, options.seed, options.transfers // 4, WITHOUT_BLOCKED)
    is_noticed = "wrong_balances" in figures["violations"]
    return figures | {"missed": [] if is_noticed else ["all balances are right without the state blocked"]}


def run(sandbox: Sandbox, seed: int, count: int, *scripts: str) -> dict[str, Any]:
    nodes = [sandbox.node() for _ in range(3)]

    def start(node: Node) -> Node:
        return node.start(cluster_seeds=",".join(peer.address("peer") for peer in nodes))

    for node in nodes:
        start(node)
    first = nodes[0].init()
    until("three members", lambda: len(first.call("/v1/cluster").json().get("nodes", ())) == 3)
    until("three voters in every group", lambda: first.call("/v1/cluster/plan").json().get("moves") == [])
    bank = Bank(sandbox, nodes, seed, *scripts)
    return bank.run(count, max(1, count // TRANSFERS_PER_ROUND), lambda node: start(node).ready())
