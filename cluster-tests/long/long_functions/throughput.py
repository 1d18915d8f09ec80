"""Three inline steps on Orbit and on Restate in turn, each with its TypeScript SDK and the same callers."""

import json
from argparse import Namespace
from collections.abc import Callable
from functools import partial
from statistics import median
from typing import NamedTuple

from long_measure import json_of, period, sandbox, version
from long_peers.servers import restate_servers, start_server
from orbit_nodes.measured import Figures, Run, cpu_seconds
from orbit_nodes.process import Process, free_ports

from .worker import HERE, NODE_JS, Worker

CALLERS = 64
WARM_UP_S = 6
MEASURE_S = 8


class System(NamedTuple):
    name: str
    address: str
    server: Process
    worker: Process


def orbit(run: Run) -> System:
    worker = Worker(run)
    return System("orbit", worker.node.http, worker.node.process, worker.process)


def restate(options: Namespace, run: Run) -> System:
    port, *ports = free_ports(4)
    # By default, the SDK logs every invocation.
    variables = {"NODE_PATH": str(options.restate_modules), "RESTATE_LOGGING": "WARN"}
    worker = start_server(run, NODE_JS, str(HERE / "restate-worker.cjs"), str(port), **variables)
    (server,), address = restate_servers(run, options.restate, port, ports)
    return System("restate", address, server, worker)


def measure(options: Namespace, start: Callable[[Run], System]) -> Figures:
    with sandbox(options.orbit, options.scale) as run:
        system = start(run)
        load = f"--system={system.name}", f"--address={system.address}", "--workflow=three", f"--callers={CALLERS}"
        json_of(options.driver, *load, *period(options.scale, 0, WARM_UP_S))
        server_s, worker_s = cpu_seconds(system.server), cpu_seconds(system.worker)
        report = json_of(options.driver, *load, *period(options.scale, 0, MEASURE_S))
        return {
            "executions_per_s": report["executions_per_s"],
            "p50_ms": report["execution_ms"]["p50"],
            "p99_ms": report["execution_ms"]["p99"],
            "server_cpu_ms": (cpu_seconds(system.server) - server_s) * 1000 / report["executions"],
            "worker_cpu_ms": (cpu_seconds(system.worker) - worker_s) * 1000 / report["executions"],
        }


def compare(options: Namespace) -> Figures:
    sdk = json.loads((options.restate_modules / "@restatedev/restate-sdk/package.json").read_text())
    systems = compare_systems(options, {"orbit": orbit, "restate": partial(restate, options)})
    return {"peer": f"{version(options.restate)}, SDK {sdk['version']}", **systems}


def compare_systems(options: Namespace, systems: dict[str, Callable[[Run], System]]) -> Figures:
    """The medians of the rounds. CPU times are per execution."""
    rounds = [{name: measure(options, start) for name, start in systems.items()} for _ in range(options.rounds)]
    for one in rounds:
        for row in one.values():
            row["ratio_to_restate"] = row["executions_per_s"] / one["restate"]["executions_per_s"]
    return {
        name: {figure: round(median(one[name][figure] for one in rounds), 2) for figure in row}
        for name, row in rounds[0].items()
    }
