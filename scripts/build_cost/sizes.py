"""The size of the product's crates.

Unoptimised code size predicts compile time, and does not depend on the machine. Measuring it needs a build, so
`make check` counts lines of source instead, to tell when the record is out of date.
"""

import json
import re
import subprocess
import tomllib
from collections.abc import Iterator
from pathlib import Path

from .record import Json

GROWTH_MAX = 0.1
# Smaller growth is not reported, because a tenth of a tiny crate is one function.
GROWTH_IGNORED = {"source_lines": 100, "code_bytes": 50_000}
TEST_FILE = re.compile(r"(^|/)tests?(/|\.rs$)|_tests?\.rs$")
# The build of scripts/demo.
BUILD = """source scripts/env.sh && scripts/deps demo >&2 && cargo build --locked --profile fast-build \
--package orbit-node --bin orbit --no-default-features --message-format json-render-diagnostics"""


def manifest(folder: Path) -> Json:
    return tomllib.loads((folder / "Cargo.toml").read_text(encoding="utf-8"))


def product_crates(root: Path) -> dict[str, Path]:
    """The folder of each crate of the workspace that every `orbit` binary contains, by package name."""
    shared = manifest(root)["workspace"]["dependencies"]
    crates: dict[str, Path] = {}
    pending = [root / "node"]
    while pending:
        folder = pending.pop().resolve()
        crate = manifest(folder)
        if crate["package"]["name"] in crates:
            continue
        crates[crate["package"]["name"]] = folder
        for table in [crate, *crate.get("target", {}).values()]:
            for name, entry in table.get("dependencies", {}).items():
                if isinstance(entry, dict) and not entry.get("optional"):
                    base, source = (root, shared[name]) if entry.get("workspace") else (folder, entry)
                    if isinstance(source, dict) and "path" in source:
                        pending.append(base / source["path"])
    return dict(sorted(crates.items()))


def source_lines(crate: Path) -> int:
    """Lines in src/, without blank lines, comments and files of tests."""
    files = [file for file in crate.glob("src/**/*.rs") if not TEST_FILE.search(file.relative_to(crate).as_posix())]
    lines = (line.strip() for file in files for line in file.read_text(encoding="utf-8").splitlines())
    return sum(1 for line in lines if line and not line.startswith("//"))


def sources(root: Path) -> Json:
    return {name: {"source_lines": source_lines(folder)} for name, folder in product_crates(root).items()}


def code_bytes(library: str) -> int:
    """The text of all objects in an rlib."""
    return int(subprocess.check_output(["size", "--totals", library], text=True).splitlines()[-1].split()[0])


def measure(root: Path, environment: dict[str, str]) -> Json:
    """Builds the product without optimisation, and returns both sizes of each crate."""
    output = subprocess.check_output(["bash", "-c", BUILD], cwd=root, env=environment, text=True)
    messages = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    libraries = {
        Path(message["manifest_path"]).parent.resolve(): file
        for message in messages
        for file in message.get("filenames", [])
        if file.endswith(".rlib")
    }
    return {
        name: {"source_lines": source_lines(folder), "code_bytes": code_bytes(libraries[folder])}
        for name, folder in product_crates(root).items()
    }


def growth(recorded: Json, current: Json, figure: str) -> Iterator[str]:
    """Describes each recorded crate whose figure has grown too much."""
    for name, sizes in current.items():
        before = recorded.get(name, {}).get(figure)
        if before is not None and sizes[figure] - before > max(before * GROWTH_MAX, GROWTH_IGNORED[figure]):
            unit = figure.replace("_", " ")
            yield f"{name} has grown by more than a tenth, from {before:,} to {sizes[figure]:,} {unit}"


def outdated(recorded: Json, root: Path) -> list[str]:
    """The reasons to measure again."""
    current = sources(root)
    missing = [f"{name} has no recorded size" for name in current if name not in recorded]
    return [*missing, *growth(recorded, current, "source_lines")]
