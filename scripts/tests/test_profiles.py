"""Each build optimizes what it must, and an edit of a command compiles only the command line."""

import json
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SERVING = ["orbit_allocator", "orbit_server", "orbit_actors", "orbit_raft", "orbit_wire", "workflow", "orbit_bench"]


def linked_units(profile):
    """The crates in the binary, without macros and build scripts. Cargo compiles nothing for this."""
    cargo = f"RUSTC_BOOTSTRAP=1 cargo build --package orbit-node --profile {profile} -Z unstable-options --unit-graph"
    graph = json.loads(subprocess.check_output(["bash", "-c", f"source scripts/env.sh && {cargo}"], cwd=ROOT))
    linked, pending = {}, list(graph["roots"])
    while pending:
        unit = graph["units"][index := pending.pop()]
        if index not in linked and unit["target"]["kind"] not in (["custom-build"], ["proc-macro"]):
            linked[index] = unit
            pending += [dependency["index"] for dependency in unit["dependencies"]]
    return list(linked.values())


def test_production_optimizes_every_crate_fully():
    levels = {(unit["target"]["name"], unit["profile"]["opt_level"]) for unit in linked_units("production")}
    assert len(levels) > 100
    assert [name for name, level in levels if level != "3"] == [], "reset these in [profile.production.package]"


@pytest.mark.parametrize("profile", ["release", "checked"])
def test_the_server_is_optimized_more_than_the_command_line(profile):
    levels = {unit["target"]["name"]: unit["profile"]["opt_level"] for unit in linked_units(profile)}
    assert {levels[name] for name in SERVING} == {"2"}
    assert levels["orbit_node"] < "2"


def test_no_crate_needs_the_command_line():
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=ROOT))
    users = [one["name"] for one in metadata["packages"] if "orbit-node" in [d["name"] for d in one["dependencies"]]]
    assert users == ["orbit-features"]
