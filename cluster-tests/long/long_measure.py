"""Shared parts of the suites `speed`, `peers` and `functions`, which compare measurements of the same run."""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from orbit_nodes.measured import Figures, Run, require

# Three tasks, with small inputs and outputs that all differ.
SMALL = ("--chain=3", "--payload-bytes=32")
TIMEOUT_S = 3_600


def set_up(
    parser: argparse.ArgumentParser, steps: Collection[str], on_request: Collection[str] = ()
) -> argparse.Namespace:
    """Parses the command line, and keeps the caller's settings away from the measured servers."""
    parser.add_argument("--orbit", type=Path, required=True)
    parser.add_argument("--figures", type=Path, required=True)
    parser.add_argument("--scale", type=float, required=True)
    parser.add_argument("--rounds", type=int, required=True)
    parser.add_argument("steps", nargs="*", default=[step for step in steps if step not in on_request])
    options = parser.parse_args()
    if not 0 < options.scale <= 10 or options.rounds < 1 or set(options.steps) - set(steps):
        parser.error(f"use a scale above 0 and up to 10, at least one round, and steps from: {' '.join(steps)}")
    for name in [name for name in os.environ if name.startswith(("ORBIT_", "OTEL_", "RESTATE_", "TEMPORAL_"))]:
        del os.environ[name]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    return options


@contextmanager
def sandbox(orbit: Path, scale: float) -> Iterator[Run]:
    """A temporary directory whose processes end with it. After a failure, prints the ends of their logs."""
    with tempfile.TemporaryDirectory(prefix="orbit-measure-") as home, ExitStack() as cleanup:
        try:
            yield Run(orbit, scale, 0, Path(home), cleanup)
        except Exception:
            for log in sorted(Path(home).glob("*.log")):
                print(f"{log.name}:", *log.read_text().splitlines()[-5:], sep="\n  ", file=sys.stderr)
            raise


def json_of(program: Path, *arguments: str) -> Any:
    """Runs a program and parses its output. If this is interrupted, the program's children end too."""
    with subprocess.Popen([program, *arguments], stdout=subprocess.PIPE, process_group=0) as process:
        try:
            output, _ = process.communicate(timeout=TIMEOUT_S)
        except BaseException:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            raise
    require(process.returncode == 0, f"{program.name} {' '.join(arguments)} exited with {process.returncode}")
    return json.loads(output)


def bench(orbit: Path, *arguments: str) -> Any:
    with tempfile.TemporaryDirectory(prefix="orbit-measure-") as home:
        return json_of(orbit, "bench", "--output=json", f"--data-dir={home}", *arguments)


def period(scale: float, warm_up_s: int, time_s: int) -> tuple[str, str]:
    """The flags for a scaled measuring period, which lasts at least two seconds."""
    return f"--warm-up={round(warm_up_s * scale * 1000)}ms", f"--time={max(2000, round(time_s * scale * 1000))}ms"


def version(program: Path) -> str:
    return subprocess.check_output([program, "--version"], text=True).strip()


def record(options: argparse.Namespace, figures: Figures) -> None:
    settings = {"version": version(options.orbit), "scale": options.scale, "rounds": options.rounds}
    options.figures.write_text(json.dumps({"figures": settings | figures}))
