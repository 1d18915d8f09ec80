"""Measures Orbit and the other systems in turn, each on a new server, and prints Orbit's ratio to them."""

import argparse
import subprocess
import sys
from itertools import product
from pathlib import Path
from statistics import median

from long_measure import SMALL, bench, json_of, period, record, sandbox, set_up, version
from orbit_nodes.measured import Failed, Figures

from .servers import CLUSTER_SIZES, DURABILITY, SERVERS

WORKFLOWS = {"remote steps": "RemoteSteps", "local steps": "LocalSteps"}
LAYOUT = "{:>5} {:>7}  {:<24} {:>12} {:>10} {:>10} {:>14}"


def measure_round(options: argparse.Namespace, nodes: int, callers: int) -> dict[str, Figures]:
    load = f"--callers={callers}", *period(options.scale, 3, 10)
    reports = {"orbit": bench(options.orbit, *SMALL, f"--nodes={nodes}", *load)}
    for system in (name for name in options.steps if nodes in CLUSTER_SIZES[name]):
        for kind, workflow in WORKFLOWS.items():
            with sandbox(options.orbit, options.scale) as run:
                addresses = SERVERS[system](run, options, nodes)
                target = f"--system={system}", f"--address={addresses}", f"--workflow={workflow}"
                reports[f"{system}, {kind}"] = json_of(options.driver, *target, *load)
    return reports


def medians(rounds: list[dict[str, Figures]], name: str) -> Figures:
    samples = {
        "executions_per_s": [one[name]["executions_per_s"] for one in rounds],
        "p50_ms": [one[name]["execution_ms"]["p50"] for one in rounds],
        "p99_ms": [one[name]["execution_ms"]["p99"] for one in rounds],
        "orbit_ratio": [one["orbit"]["executions_per_s"] / one[name]["executions_per_s"] for one in rounds],
    }
    return {figure: round(median(values), 2) for figure, values in samples.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for program in ("--driver", "--restate", "--restate-workload", "--temporal"):
        parser.add_argument(program, type=Path, required=True)
    parser.add_argument("--callers", type=int, nargs="+", required=True)
    options = set_up(parser, SERVERS)
    figures: Figures = {}
    for system in ("orbit", *options.steps):
        figures[system] = {"version": version(getattr(options, system)), "durability": DURABILITY[system]}
        print(*figures[system].values(), sep="; ")
    print(LAYOUT.format("nodes", "callers", "system", "executions/s", "p50, ms", "p99, ms", "Orbit's ratio"))
    sizes = sorted({nodes for system in options.steps for nodes in CLUSTER_SIZES[system]})
    for nodes, callers in product(sizes, options.callers):
        try:
            rounds = [measure_round(options, nodes, callers) for _ in range(options.rounds)]
        except (Failed, OSError, subprocess.TimeoutExpired) as error:
            sys.exit(f"{nodes} nodes, {callers} callers: {error}")
        figures[f"{nodes}_nodes_{callers}_callers"] = rows = {name: medians(rounds, name) for name in rounds[0]}
        for name, row in rows.items():
            print(LAYOUT.format(nodes, callers, name, *row.values()), flush=True)
        record(options, figures)


if __name__ == "__main__":
    main()
