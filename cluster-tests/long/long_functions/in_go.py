"""Measures durable functions in Go. Goroutines that grow with the sleepers fail the run; times are only reported."""

import argparse
import json
import subprocess
import sys
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from long_measure import record, sandbox, set_up, version
from long_operations import single_node
from long_peers.servers import restate_servers, start_server, until_accepted
from orbit_nodes.measured import CONNECTIONS, Failed, Figures, Run
from orbit_nodes.process import free_ports

from .throughput import System, compare_systems
from .worker import Worker

SLEEPERS = 100_000
# Those of the connections, and of the last functions while they unwind.
GOROUTINE_NOISE = 20


class GoWorker(Worker):
    """The worker of the folder `go`, on a new node."""

    def __init__(self, run: Run, program: Path) -> None:
        self.node = single_node(run)
        (self.port,) = free_ports(1)
        self.process = start_server(run, program, "orbit", str(self.port), self.node.grpc)
        until_accepted(self.process, self.port, "/v1/counters")


def orbit(options: Namespace, run: Run) -> System:
    worker = GoWorker(run, options.worker)
    return System("orbit", worker.node.http, worker.node.process, worker.process)


def restate(options: Namespace, run: Run) -> System:
    port, *ports = free_ports(4)
    worker = start_server(run, options.worker, "restate", str(port))
    (server,), address = restate_servers(run, options.restate, port, ports)
    return System("restate", address, server, worker)


def throughput(options: Namespace) -> Figures:
    systems = compare_systems(options, {"orbit": partial(orbit, options), "restate": partial(restate, options)})
    return {"peer": f"{version(options.restate)}, SDK {options.restate_sdk}", **systems}


def sleepers(options: Namespace) -> Figures:
    with sandbox(options.orbit, options.scale) as run:
        worker, count = GoWorker(run, options.worker), run.scaled(SLEEPERS)
        before = worker.read("heap")
        shares = [range(first, count, CONNECTIONS) for first in range(CONNECTIONS)]
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(lambda numbers: worker.node.start("sleeper", *numbers), shares))
        worker.await_count("parks", count)
        after = worker.read("heap")
    return {
        "goroutines": {0: before["goroutines"], count: after["goroutines"]},
        "heap_mib": {0: round(before["bytes"] / 2**20, 2), count: round(after["bytes"] / 2**20, 2)},
        "meets_target": after["goroutines"] <= before["goroutines"] + GOROUTINE_NOISE,
    }


STEPS = {"sleepers": sleepers, "throughput": throughput}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for path in ("--driver", "--restate", "--worker"):
        parser.add_argument(path, type=Path, required=True)
    parser.add_argument("--restate-sdk", required=True)
    options = set_up(parser, STEPS)
    figures: Figures = {}
    for step in options.steps:
        try:
            figures[step] = STEPS[step](options)
        except (Failed, OSError, subprocess.TimeoutExpired) as error:
            sys.exit(f"{step}: {error}")
        for name, value in figures[step].items():
            print(f"{step:<11}{name:<24}{json.dumps(value)}", flush=True)
        record(options, figures)
    if "sleepers" in figures and not figures["sleepers"]["meets_target"]:
        sys.exit("above the target: sleepers")


if __name__ == "__main__":
    main()
