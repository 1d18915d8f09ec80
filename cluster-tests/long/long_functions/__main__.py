"""Measures durable functions in TypeScript. A cost above its target fails the run; times are only reported."""

import argparse
import json
import subprocess
import sys
from pathlib import Path

from long_measure import record, sandbox, set_up, version
from orbit_nodes.measured import Failed, Figures

from .costs import COSTS
from .throughput import compare
from .worker import NODE_JS


def measure(options: argparse.Namespace, step: str) -> Figures:
    if step == "throughput":
        return compare(options)
    with sandbox(options.orbit, options.scale) as run:
        return COSTS[step](run)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for path in ("--driver", "--restate", "--restate-modules"):
        parser.add_argument(path, type=Path, required=True)
    options = set_up(parser, [*COSTS, "throughput"])
    figures: Figures = {"node_js": version(NODE_JS)}
    for step in options.steps:
        try:
            figures[step] = measure(options, step)
        except (Failed, OSError, subprocess.TimeoutExpired) as error:
            sys.exit(f"{step}: {error}")
        for name, value in figures[step].items():
            print(f"{step:<11}{name:<24}{json.dumps(value)}", flush=True)
        record(options, figures)
    if missed := [step for step in options.steps if step in COSTS and not figures[step]["meets_target"]]:
        sys.exit(f"above the target: {', '.join(missed)}")


if __name__ == "__main__":
    main()
