"""The command line of a long suite whose steps each get a sandbox."""

import argparse
import json
import shutil
import sys
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from .sandbox import Sandbox

# A step returns its figures, with the reasons for a failed verdict in `missed`.
Step = Callable[[Sandbox, argparse.Namespace], dict[str, Any]]


def run_steps(suite: str, steps: Mapping[str, Step], *numbers: str) -> None:
    """Runs the selected steps, writes their figures and exits. `numbers` are the suite's own integer flags."""
    parser = argparse.ArgumentParser(prog=f"long_{suite}")
    parser.add_argument("--figures", type=Path, required=True)
    for name in ("--seed", *numbers):
        parser.add_argument(name, type=int, required=True)
    parser.add_argument("steps", nargs="*")
    options = parser.parse_args()
    if unknown := set(options.steps) - steps.keys():
        parser.error(f"unknown step {min(unknown)}; use {', '.join(steps)}")
    figures = {}
    for name in options.steps or steps:
        directory = Path(tempfile.mkdtemp(prefix=f"orbit-long-{suite}-"))
        print(f"{name}: seed {options.seed}; the logs are in {directory} until it has passed", flush=True)
        with Sandbox(directory) as sandbox:
            figures[name] = steps[name](sandbox, options)
        print(json.dumps(figures[name]), flush=True)
        options.figures.write_text(json.dumps({"seeds": [options.seed], "figures": figures}))
        if not figures[name]["missed"]:
            shutil.rmtree(directory)
    sys.exit("\n".join(reason for step in figures.values() for reason in step["missed"]) or None)
