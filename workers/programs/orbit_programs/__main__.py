"""Runs generated durable functions against the SDKs, and compares each run with a reference interpreter."""

import argparse
import json
import os
import sys
from pathlib import Path

from .generator import Host
from .languages import LANGUAGES
from .runner import Runner

WORKERS = Path(__file__).parents[2]


def main() -> int:
    options = _parser().parse_args()
    figures = {}
    failures = 0
    for name in options.language or LANGUAGES:
        language = LANGUAGES[name](getattr(options, f"{name}_sdk"))
        for host in (it for it in Host if getattr(options, it)):
            runner = Runner(os.environ["ORBIT_BIN"], language, host, options.shrink)
            for report in runner.failures(range(options.seed, options.seed + getattr(options, host))):
                failures += 1
                print(report, end="\n\n", flush=True)
            figures[f"{name}, {host}"] = counts = dict(+runner.counts)
            print(f"{name}, {host} host: " + "; ".join(f"{what}: {n}" for what, n in counts.items()), flush=True)
    if options.figures:
        seeds = sum(getattr(options, host) for host in Host)
        options.figures.write_text(json.dumps({"seeds": seeds, "figures": figures}))
    return int(failures > 0)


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
