"""Runs the steps of ci/long/postgres, and writes their figures."""

import argparse
import json
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from orbit_nodes.sandbox import Sandbox

from . import benchmark, transfers

# A step returns its figures, with the reasons for a failed verdict in `missed`.
STEPS: dict[str, Callable[[Sandbox, argparse.Namespace], dict[str, Any]]] = {
    "transfers": transfers.under_faults,
    "without_blocked": transfers.without_blocked,
    "steps": benchmark.steps,
    "relay": benchmark.relay,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--figures", type=Path, required=True)
    for name in ("--seed", "--transfers", "--rounds"):
        parser.add_argument(name, type=int, required=True)
    parser.add_argument("steps", nargs="*")
    options = parser.parse_args()
    if unknown := set(options.steps) - STEPS.keys():
        parser.error(f"unknown step {min(unknown)}; use {', '.join(STEPS)}")
    figures = {}
    for name in options.steps or STEPS:
        directory = Path(tempfile.mkdtemp(prefix="orbit-long-postgres-"))
        print(f"{name}: seed {options.seed}; the logs are in {directory} until it has passed", flush=True)
        with Sandbox(directory) as sandbox:
            figures[name] = STEPS[name](sandbox, options)
        print(json.dumps(figures[name]), flush=True)
        options.figures.write_text(json.dumps({"seeds": [options.seed], "figures": figures}))
        if not figures[name]["missed"]:
            shutil.rmtree(directory)
    sys.exit("\n".join(reason for step in figures.values() for reason in step["missed"]) or None)


if __name__ == "__main__":
    main()
