"""The cost of the wrappers and of the relay. Variants alternate, and a result is the median of the rounds' ratios."""

import statistics
import subprocess
import time
from argparse import Namespace
from functools import partial
from typing import Any

from orbit_nodes.process import kill
from orbit_nodes.rates import compare
from orbit_nodes.sandbox import ENVIRONMENT, Node, Sandbox
from orbit_postgres.programs import COMMANDS, LANGUAGES, TASKS, Relay, await_delivery, deploy, start_worker
from orbit_postgres.servers import Database, Postgres

MIN_STEP_RATIO = 0.7
MIN_RELAY_RATIO = 0.8
MAX_ADDED_MS = 50
SLOTS = 16
# The tasks of a round are one fan-out, which costs the node least and so shows the wrapper most.
TASKS_PER_ROUND = 1500
STARTS_PER_ROUND = 5000
LATENCY_SAMPLES = 200
IDLE = {"name": "idle", "signals": {"end": {}}, "steps": [{"id": "end", "await": {"signal": "end"}}]}
# Moves one cent into a random wallet, with an entry in the ledger.
SCRIPT = {"run": ["SELECT move('', floor(random() * 1000)::integer, 1)"]}


def steps(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    node = sandbox.node().start().init()
    database = Postgres(sandbox).bank()
    for task in ("plain", "apply"):
        step = {"id": "move", "task": task, "input": SCRIPT, "for": {"each": "input.items", "concurrency": 2 * SLOTS}}
        deploy(node, {"name": task, "tasks": TASKS, "steps": [step]})
    figures: dict[str, Any] = {}
    for language in LANGUAGES:
        worker = start_worker(sandbox, [node], language, database.url("shop"), slots=SLOTS)
        measure = partial(task_rate, node, database)
        figures[language] = compare(options.rounds, partial(measure, "plain"), partial(measure, "apply"))
        kill(worker)
    slow = [language for language, result in figures.items() if result["ratio"] < MIN_STEP_RATIO]
    return figures | {"missed": [f"a wrapped step in {name} keeps under {MIN_STEP_RATIO}" for name in slow]}


def task_rate(node: Node, database: Database, workflow: str) -> float:
    entries = database.value("SELECT count(*) FROM ledger")
    began = time.monotonic()
    start = {"workflow": workflow, "input": {"items": [0] * TASKS_PER_ROUND}}
    execution = node.call("/v1/executions", start).json()["execution_id"]
    state = node.call(f"/v1/executions/{execution}/wait?timeout_ms=50000").json()
    seconds = time.monotonic() - began
    assert state["status"] == "COMPLETED", state
    assert database.value("SELECT count(*) FROM ledger") == entries + TASKS_PER_ROUND
    return TASKS_PER_ROUND / seconds


def relay(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    node = sandbox.node().start().init()
    database = Postgres(sandbox).bank()
    deploy(node, IDLE)
    Relay(sandbox, [node], database).await_leadership()
    figures = compare(options.rounds, partial(direct_rate, node), partial(relay_rate, database)) | latency(
        node, database
    )
    assert database.run("SELECT DISTINCT state FROM orbit.outbox") == [("sent",)]
    missed = []
    if figures["ratio"] < MIN_RELAY_RATIO:
        missed.append(f"the relay reaches under {MIN_RELAY_RATIO} of direct starts")
    if figures["added_median_ms"] >= MAX_ADDED_MS:
        missed.append(f"the relay adds {MAX_ADDED_MS} ms or more")
    return figures | {"missed": missed}


def direct_rate(node: Node) -> float:
    command = [*COMMANDS["go"], "starts", node.address("grpc"), "idle", str(STARTS_PER_ROUND)]
    return STARTS_PER_ROUND / float(subprocess.check_output(command, env=ENVIRONMENT))


def relay_rate(database: Database) -> float:
    """Measures from the commit of a backlog to its last mark."""
    queue = "SELECT min(orbit.start('idle', gen_random_uuid()::text)) FROM generate_series(1, %s)"
    first = database.value(queue, STARTS_PER_ROUND)
    committed_at = database.value("SELECT now()")
    await_delivery(database)
    ended_at = database.value("SELECT max(finished_at) FROM orbit.outbox WHERE id >= %s", first)
    return float(STARTS_PER_ROUND / (ended_at - committed_at).total_seconds())


def latency(node: Node, database: Database) -> dict[str, Any]:
    """One start at a time. The relay's time ends with its mark, which follows the acknowledgement by 10 ms."""
    direct_ms = []
    relayed_ms = []
    for number in range(LATENCY_SAMPLES):
        began = time.monotonic()
        assert node.call("/v1/executions", {"workflow": "idle"}).status < 300
        direct_ms.append((time.monotonic() - began) * 1000)
        request = database.value("SELECT orbit.start('idle', %s)", f"single-{number}")
        await_delivery(database)
        elapsed = database.value("SELECT finished_at - queued_at FROM orbit.outbox WHERE id = %s", request)
        relayed_ms.append(elapsed.total_seconds() * 1000)
    return {
        "direct_median_ms": round(statistics.median(direct_ms), 1),
        "added_median_ms": round(statistics.median(relayed_ms) - statistics.median(direct_ms), 1),
    }
