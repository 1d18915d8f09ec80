"""Runs generated durable functions against the SDKs, and compares each run with a reference interpreter."""

import argparse
import json
import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from .generator import Host
from .languages import LANGUAGES
from .runner import Runner

WORKERS = Path(__file__).parents[2]


def main() -> int:
    options = _parser().parse_args()
    languages = [LANGUAGES[name](getattr(options, f"{name}_sdk")) for name in options.language or LANGUAGES]
    hosts = [host for host in Host if getattr(options, host)]
    runners = [Runner(os.environ["ORBIT_BIN"], it, host, options.shrink) for it in languages for host in hosts]
    # A batch on a node mostly waits, so the runners share the machine.
    with ThreadPoolExecutor() as pool:
        figures = dict(pool.map(partial(_run, options), runners))
    if options.figures:
        seeds = sum(getattr(options, host) for host in Host)
        options.figures.write_text(json.dumps({"seeds": seeds, "figures": figures}))
    return int(any(runner.counts["failures"] for runner in runners))


def _run(options: argparse.Namespace, runner: Runner) -> tuple[str, dict[str, int]]:
    title = f"{runner.language.name}, {runner.host}"
    try:
        for report in runner.failures(range(options.seed, options.seed + getattr(options, runner.host))):
            print(f"{report}\n", flush=True)
    except Exception:  # noqa: BLE001 - the other runners may need an hour to end
        print(f"FAIL {title} host has stopped\n{traceback.format_exc()}", flush=True)
        runner.counts["failures"] += 1
    counts = dict(+runner.counts)
    print(f"{title} host: " + "; ".join(f"{what}: {n}" for what, n in counts.items()), flush=True)
    return title, counts


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="workers/programs/run", description=__doc__)
    parser.add_argument("--simulated", type=int, default=0, metavar="N", help="programs to run with orbit test")
    parser.add_argument("--node", type=int, default=0, metavar="N", help="programs to run on a node, with edits")
    parser.add_argument("--seed", type=int, default=0, help="the first seed (0)")
    parser.add_argument("--language", action="append", choices=LANGUAGES, help="may be repeated (all)")
    parser.add_argument(
        "--shrink", type=int, default=3, metavar="N", help="failures to shrink per language and host (3)"
    )
    parser.add_argument("--figures", type=Path, metavar="FILE", help="write the counts as JSON")
    for name in LANGUAGES:
        text = f"the SDK to test (workers/{name})"
        parser.add_argument(f"--{name}-sdk", type=Path, default=WORKERS / name, metavar="FOLDER", help=text)
    return parser


if __name__ == "__main__":
    sys.exit(main())
