"""Runs each step on its own nodes. A step returns its figures, with a verdict per target under `targets`."""

import argparse
import asyncio
import json
import os
import signal
import subprocess
import sys
import tempfile
import traceback
from contextlib import ExitStack
from pathlib import Path

from orbit_nodes.measured import Figures, Run

from .churn import churn
from .reconnect import reconnect
from .throughput import throughput
from .unread import unread

WORKER_VARIABLES = ("ORBIT_CACHE", "ORBIT_RUST_WORKER", "ORBIT_JAVA_OPTIONS")
STEPS = {step.__name__: step for step in (reconnect, unread, churn, throughput)}


async def run_step(name: str, options: argparse.Namespace) -> Figures:
    with tempfile.TemporaryDirectory(prefix="orbit-workers-") as home, ExitStack() as cleanup:
        try:
            return await STEPS[name](Run(options.orbit.resolve(), 1, 1, Path(home), cleanup), options)
        except Exception:  # noqa: BLE001 - a failed step must not hide the later ones
            traceback.print_exc()
            for log in sorted(Path(home).glob("*.log")):
                print(f"{log.name}:", *log.read_text().splitlines()[-5:], sep="\n  ", file=sys.stderr)
            for task in asyncio.all_tasks():
                if task is not asyncio.current_task():
                    task.cancel()
            return {"targets": {"finished": False}}


def main() -> None:
    parser = argparse.ArgumentParser(prog="ci/long/workers")
    sizes = {"sessions": int, "unread_mib": int, "rounds": int}
    rates = {"churn_minutes": float, "churn_rate": float, "bench_seconds": float}
    for name, kind in {"orbit": Path, "figures": Path, "languages": str, **sizes, **rates}.items():
        parser.add_argument(f"--{name.replace('_', '-')}", type=kind, required=True)
    parser.add_argument("steps", nargs="*")
    options = parser.parse_args()
    if set(options.steps) - set(STEPS) or not all(getattr(options, name) > 0 for name in (*sizes, *rates)):
        parser.error(f"use sizes above 0, and steps from: {' '.join(STEPS)}")
    if "throughput" in (options.steps or STEPS):
        for language in options.languages.split():
            if not (build := Path(f"workers/{language}/conformance/build")).exists():
                parser.error(f"there is no SDK for {language}")
            subprocess.run([build], check=True)
    options.worker_environment = {name: os.environ.pop(name) for name in WORKER_VARIABLES if name in os.environ}
    # The caller's settings must not reach the measured processes.
    for name in list(os.environ):
        if name.startswith(("ORBIT_", "OTEL_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    version = subprocess.check_output([options.orbit, "--version"], text=True).strip()
    asyncio.run(run_steps(options, {"version": version}))


async def run_steps(options: argparse.Namespace, figures: Figures) -> None:
    missed = []
    for name in options.steps or STEPS:
        figures[name] = await run_step(name, options)
        missed += [f"{name}.{target}" for target, met in figures[name].get("targets", {}).items() if not met]
        print(f"{name}: {json.dumps(figures[name])}", flush=True)
        options.figures.write_text(json.dumps({"seeds": 1, "figures": figures}))
    if missed:
        sys.exit(f"missed targets: {' '.join(missed)}")


main()
