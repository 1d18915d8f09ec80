"""The steps of `make long PART=build`; see ci/long/build. Each replaces only its own figures in the record."""

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from . import parts, record, sizes, units
from .record import RECORD, ROOT, Json

STEPS = ["ci", "demo", "sizes"]
# Settings of this suite and of make, and those that would let a run use an earlier build.
NOT_INHERITED = """ACCEPT CI_CACHE DEMO_CACHE PART STEPS ORBIT_CHECKOUT ORBIT_FIGURES MAKEFLAGS MAKELEVEL MAKEOVERRIDES
MFLAGS CARGO_TARGET_DIR CARGO_INCREMENTAL ORBIT_BIN PYTHONPATH"""
# What scripts/env.sh derives from the cache, if the caller's shell has sourced it.
DERIVED = "CARGO_BUILD_RUSTFLAGS CARGO_BUILD_RUSTDOCFLAGS ROCKSDB_LIB_DIR RUSTC_WORKSPACE_WRAPPER CCACHE_DIR"


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).strip()


def environment_with(cache: Path) -> dict[str, str]:
    environment = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED.split()}
    if "ORBIT_ROOT" in environment:
        folders = environment["PATH"].split(":")
        environment["PATH"] = ":".join(each for each in folders if not each.startswith(os.environ["ORBIT_CACHE"] + "/"))
        environment = {name: value for name, value in environment.items() if name not in DERIVED.split()}
    return environment | {"ORBIT_CACHE": str(cache)}


class Suite:
    """One invocation, with a temporary folder for its clones and unnamed caches."""

    def __init__(self, work: Path) -> None:
        self.work = work
        self.commit = git("rev-parse", "HEAD")

    def cache(self, step: str) -> Path:
        named = os.environ.get(f"{step.upper()}_CACHE")
        return Path(os.path.abspath(os.path.expanduser(named))) if named else self.work / f"{step}-cache"

    def cold_run(self, step: str, command: list[str], **settings: str) -> Json:
        clone = self.work / step
        git("clone", "--quiet", "--no-checkout", ".", str(clone))
        git("-C", str(clone), "checkout", "--quiet", "--detach", self.commit)
        print(f"build: running {' '.join(command)} on {self.commit[:8]}, with the cache {self.cache(step)}", flush=True)
        environment = environment_with(self.cache(step)) | {"PWD": str(clone)} | settings
        began = time.monotonic()
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        status = subprocess.call(command, cwd=clone, env=environment)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return {
            "commit": self.commit,
            "verdict": "failed" if status else "passed",
            "seconds": round(time.monotonic() - began),
            "cpu_seconds": round(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime),
        }

    def ci(self) -> Json:
        run = self.cold_run("ci", [".ci/run"])
        times = record.read_json(self.cache("ci") / "target" / parts.TIMES).get("parts", {})
        run["cpu_seconds_by_target"] = {
            target: round(sum(part["cpu_seconds"] for part in times.values() if target in part["targets"]))
            for target in ("check", "test")
        }
        run["parts"] = {name: {key: part[key] for key in ("seconds", "cpu_seconds")} for name, part in times.items()}
        run["units"] = {name: units.slowest(part["units"]) for name, part in times.items() if part["units"]}
        return run

    def demo(self) -> Json:
        reports = self.work / "demo.timings"
        run = self.cold_run("demo", ["make", "demo"], ORBIT_TIMINGS=str(reports))
        return run | {"units": units.slowest(units.seconds_by_unit(reports))}

    def sizes(self) -> Json:
        root = self.work / "demo" if (self.work / "demo").exists() else ROOT
        has_demo_cache = root != ROOT or os.environ.get("DEMO_CACHE")
        crates = sizes.measure(root, environment_with(self.cache("demo")) if has_demo_cache else dict(os.environ))
        for name, size in crates.items():
            print(f"{name:24} {size['source_lines']:7,} lines {size['code_bytes'] / 1e6:6.1f} MB")
        committed = json.loads(git("show", f"HEAD:{RECORD}"))["figures"]["sizes"]
        grown = list(sizes.growth(committed["crates"], crates, "code_bytes"))
        print(*grown, sep="\n")
        if grown and os.environ.get("ACCEPT", "0") in ("", "0"):
            print("Compile less, or accept the new sizes with: make long PART=build STEPS=sizes ACCEPT=1")
            return {**committed, "verdict": "failed"}
        return {"commit": self.commit, "verdict": "passed", "crates": crates}


def check_settings(suite: Suite, steps: list[str]) -> None:
    if unknown := set(steps) - set(STEPS):
        sys.exit(f"build: unknown step '{min(unknown)}'; use {', '.join(STEPS)}")
    caches = [suite.cache(step) for step in ("ci", "demo") if step in steps]
    if len(set(caches)) < len(caches):
        sys.exit("build: CI_CACHE and DEMO_CACHE must differ")
    for cache in caches:
        if cache.exists() and any(cache.iterdir()):
            sys.exit(f"build: a cold run needs an empty cache, and {cache} is not empty")


def run() -> bool:
    steps = os.environ.get("STEPS", "").split() or STEPS
    results: Json = {}
    try:
        with tempfile.TemporaryDirectory(prefix="orbit-build-", ignore_cleanup_errors=True) as work:
            # Some tests run nodes as another user.
            os.chmod(work, 0o755)
            suite = Suite(Path(work).resolve())
            check_settings(suite, steps)
            for step in filter(steps.__contains__, STEPS):
                results[step] = getattr(suite, step)()
    finally:
        # scripts/long replaces the record even after a failure.
        figures = {"figures": dict(sorted((record.figures() | results).items()))}
        Path(os.environ.get("ORBIT_FIGURES", os.devnull)).write_text(json.dumps(figures), encoding="utf-8")
    return all(result["verdict"] == "passed" for result in results.values())
