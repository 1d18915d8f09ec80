"""Runs one cluster under mixed load and faults, and fails unless its results are right and its resources flat."""

import argparse
import asyncio
import json
import os
import shutil
import signal
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

from long_measure import version
from orbit_nodes.measured import Figures, Run

from . import final_checks, sampling, verdict, workloads
from .cluster import Cluster
from .faults import Faults
from .journal import Journal
from .load import WORKLOADS, Load


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("--orbit", "--figures", "--out"):
        parser.add_argument(name, type=lambda text: Path(text).absolute(), required=True)
    for name in ("--minutes", "--seed"):
        parser.add_argument(name, type=int, required=True)
    options = parser.parse_args()
    if options.minutes < 6:
        parser.error("the faults need at least 6 minutes")
    options.out.mkdir(parents=True, exist_ok=True)
    if any(options.out.iterdir()):
        parser.error(f"{options.out} is not empty")
    return options


def judge(journal: Journal) -> Figures:
    timeline, series = journal.timeline, journal.series
    trends = verdict.trends(timeline, series)
    print(f"{'':34}{'baseline':>10}{'final':>10}{'limit':>10}")
    for name, trend in trends.items():
        columns = "".join(f"{value!s:>10}" for value in asdict(trend).values())
        print(f"{name:34}{columns}{'' if trend.is_flat else '  NOT FLAT'}")
    is_judged = timeline.minutes >= verdict.STEADY_MINUTES
    if not is_judged:
        print(f"Growth fails only a run of at least {verdict.STEADY_MINUTES} minutes.")
    activities = [*(workload.name for workload in WORKLOADS), *sampling.EXPORTS]
    journal.errors += verdict.failures(timeline, series, activities)
    return {"flatness_judged": is_judged, "trends": {name: asdict(trend) for name, trend in trends.items()}}


async def soak(run: Run, timeline: verdict.Timeline, seed: int) -> Figures:
    # Each HTTP request to a frozen node holds a thread.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(128))
    cluster = Cluster(run)
    await cluster.start()
    await workloads.set_up(cluster)
    journal = Journal(timeline, run.cleanup.enter_context((run.home / "samples.csv").open("w", buffering=1)))
    load = Load(cluster, journal, seed)
    figures: Figures = {}
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(load.run())
            group.create_task(Faults(cluster, journal, seed).run())
            group.create_task(sampling.sample(cluster, journal))
        figures |= judge(journal)
        figures |= await final_checks.run(cluster, journal, load.ledgers)
    except Exception as error:  # noqa: BLE001 - a failed run also reports its figures
        traceback.print_exc()
        journal.errors.append(repr(error))
    return {"errors": journal.errors, "completed": journal.totals("done"), "faults": journal.totals("fault")} | figures


def main() -> None:
    options = parse()
    for name in list(os.environ):
        if name.startswith(("ORBIT_", "OTEL_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"Samples and logs are in {options.out}", flush=True)
    # A build during the run must not change the binary that restarted nodes use.
    orbit = Path(shutil.copy(options.orbit, options.out / "orbit"))
    figures: Figures = {"version": version(orbit), "minutes": options.minutes}
    with ExitStack() as cleanup:
        run = Run(orbit, 1, 0, options.out, cleanup)
        figures |= asyncio.run(soak(run, verdict.Timeline(options.minutes), options.seed))
    options.figures.write_text(json.dumps({"seeds": options.seed, "figures": figures}))
    if figures["errors"]:
        repeat = f"Repeat with: MINUTES={options.minutes} SEED={options.seed} make long PART=soak"
        sys.exit("\n".join(["FAILED", *figures["errors"], f"The data is kept in {options.out}", repeat]))
    orbit.unlink()
    for folder in filter(Path.is_dir, options.out.iterdir()):
        shutil.rmtree(folder)
    print("passed")


if __name__ == "__main__":
    main()
