"""Prints each figure beside its target. A workload that fails makes the run fail; a missed target does not."""

import argparse
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

from long_measure import record, set_up, version
from orbit_nodes.measured import Failed, Figures

from .rows import HEADING
from .steps import STEPS, Comparison


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", type=Path)
    parser.add_argument("--baseline-name")
    parser.add_argument("--no-targets", action="store_true")
    options = set_up(parser, STEPS, on_request=["untrained"])
    both = Comparison(options.baseline, options.orbit, options.scale, options.rounds)
    figures: Figures = {}
    if options.baseline:
        figures = {"baseline": options.baseline_name, "baseline_version": version(options.baseline)}
    failed = []
    print(HEADING, flush=True)
    for name in options.steps:
        try:
            for measured in STEPS[name](both):
                target = None if options.no_targets else measured.target
                has_baseline = measured.has_baseline or options.baseline is not None
                row = replace(measured, target=target, has_baseline=has_baseline)
                print(row, flush=True)
                figures.setdefault(name, {})[row.name] = row.figures()
        except (Failed, OSError, subprocess.TimeoutExpired) as error:
            print(f"{name}: {error}", file=sys.stderr)
            failed.append(name)
        record(options, figures | {"failed": failed})
    if failed:
        sys.exit(f"failed steps: {' '.join(failed)}")


if __name__ == "__main__":
    main()
