"""`make try` compiles exactly the units that `make test` does, and only those of one crate's tests."""

import functools
import json
import subprocess
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
MEMBERS = set(tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["members"]) - {"ci/features"}


@functools.cache
def units(selection):
    """The units of a build, by a hash of their settings and dependencies. Cargo compiles nothing for this."""
    cargo = f"RUSTC_BOOTSTRAP=1 cargo test {selection} --tests --profile checked -Z unstable-options --unit-graph"
    graph = json.loads(subprocess.check_output(["bash", "-c", f"source scripts/env.sh && {cargo}"], cwd=ROOT))["units"]

    @functools.cache
    def identity(index):
        dependencies = sorted(identity(dependency["index"]) for dependency in graph[index]["dependencies"])
        return hash(json.dumps(graph[index] | {"dependencies": dependencies}))

    return {identity(index): unit for index, unit in enumerate(graph)}


@pytest.mark.parametrize("member", sorted(MEMBERS))
def test_one_crate_reuses_the_workspace_build(member):
    package = tomllib.loads((ROOT / member / "Cargo.toml").read_text())["package"]["name"]
    whole, one = units('"${TESTED[@]}"'), units(f'"${{TESTED_PACKAGES[@]}}" --package {package}')
    rebuilt = sorted({unit["pkg_id"].rpartition("#")[2] for key, unit in one.items() if key not in whole})
    assert not rebuilt, "add the new dependency or feature to ci/features/Cargo.toml"
    assert len({unit["pkg_id"] for unit in one.values() if unit["mode"] == "test"}) <= 1
