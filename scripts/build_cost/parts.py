"""The times of a run of ci/run-parts.

In the run's work folder, a part has the file NAME.began once it has started, and NAME.result once it has ended.
"""

import json
import os
import re
import time
from pathlib import Path

from . import record, units
from .record import Json

# In the target directory. It has the totals of the last run, and the latest result of every part.
TIMES = "parts.json"


def times_file() -> Path:
    return Path(os.environ["CARGO_TARGET_DIR"]) / TIMES


def write_times(work: Path, seconds: int) -> None:
    rows = [line.split() for line in (record.ROOT / "ci/parts.txt").read_text(encoding="utf-8").splitlines()]
    targets = {row[0]: row[2].split(",") for row in rows if row and not row[0].startswith("#")}
    parts: Json = {}
    for result in sorted(work.glob("*.result")):
        wall, cpu, verdict, *_counts = result.read_text().split()
        parts[result.stem] = {
            "targets": targets.get(result.stem, []),
            "verdict": verdict.lower(),
            "seconds": int(wall),
            "cpu_seconds": float(cpu),
            "units": units.seconds_by_unit(result.with_suffix(".timings")),
        }
    cpu_seconds = round(sum(part["cpu_seconds"] for part in parts.values()), 1)
    file = times_file()
    earlier = record.read_json(file).get("parts", {})
    times = {
        "last_run": {"parts": list(parts), "seconds": seconds, "cpu_seconds": cpu_seconds},
        "parts": earlier | parts,
    }
    file.parent.mkdir(parents=True, exist_ok=True)
    # Another run may be reading the file.
    partial = file.with_suffix(f".{os.getpid()}")
    partial.write_text(json.dumps(times, indent=2) + "\n", encoding="utf-8")
    partial.replace(file)


def seconds_left(plan: list[str], known: Json, elapsed: dict[str, float], cores: int) -> float:
    """Estimates the rest of a run. `plan` has the arguments of ci/run-parts, and `known` the parts that have not ended.

    Once parts run in the background, either the longest lane or the processors set the pace.
    """

    def left(name: str, figure: str) -> float:
        if name not in known:
            return 0
        share = max(0.0, 1 - elapsed.get(name, 0) / max(known[name]["seconds"], 1))
        return float(known[name][figure]) * share

    first_background = next((index for index, step in enumerate(plan) if step[0] in "+%"), len(plan))
    foreground = longest_lane = cpu = 0.0
    for step in plan[first_background:]:
        names = step.lstrip("+%").split(",")
        cpu += sum(left(name, "cpu_seconds") for name in names)
        if step[0] == "%":
            longest_lane = max(longest_lane, foreground + sum(left(name, "seconds") for name in names))
        elif step[0] != "+":
            foreground += left(step, "seconds")
    return sum(left(name, "seconds") for name in plan[:first_background]) + max(foreground, longest_lane, cpu / cores)


def crates_being_compiled() -> list[str]:
    """The crates that a compiler is writing into the target directory."""
    output = os.fsencode(os.environ["CARGO_TARGET_DIR"]) + b"/"
    crates = set()
    for process in Path("/proc").glob("[0-9]*"):
        try:
            command = (process / "cmdline").read_bytes()
        except OSError:
            continue
        if b"\0--out-dir\0" + output in command and (crate := re.search(rb"\0--crate-name\0(\w+)", command)):
            crates.add(crate[1].decode())
    return sorted(crates)


def progress(work: Path, seconds: int, plan: list[str]) -> str:
    """The estimate uses each part's last time on this machine, or else that of the recorded cold run."""
    unfinished = [name for name in re.findall(r"[^+%, ]+", " ".join(plan)) if not (work / f"{name}.result").exists()]
    began = [work / f"{name}.began" for name in unfinished]
    elapsed = {file.stem: time.time() - file.stat().st_mtime for file in began if file.exists()}
    recorded = record.figures().get("ci", {}).get("parts", {}) | record.read_json(times_file()).get("parts", {})
    known = {name: recorded[name] for name in unfinished if name in recorded}
    text = f"{seconds / 60:.1f} min so far"
    if 2 * len(known) > len(unfinished):
        text += f", about {max(1, round(seconds_left(plan, known, elapsed, os.cpu_count() or 1) / 60))} left"
    if elapsed:
        text += f"; running {', '.join(elapsed)}"
    if crates := crates_being_compiled():
        text += f"; compiling {', '.join(crates[:4])}"
    return text
