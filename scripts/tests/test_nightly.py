"""The seeds of the nightly jobs. Stubs replace the programs that would build and run the suites."""

import os
import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
WORKFLOW = (ROOT / ".github/workflows/nightly.yml").read_text()
PARTS = re.search(r"part: \[(.*)\]", WORKFLOW)[1].split(", ")
WITHOUT_SEEDS = {"compat", "roll", "sdk-packages"}


def stub(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/usr/bin/env bash\n{text}\n")
    path.chmod(0o755)


def run(directory, *command, **variables):
    environment = {"PATH": f"{directory}:{os.environ['PATH']}", **variables}
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)


@pytest.fixture
def nightly(tmp_path):
    stub(tmp_path / "make", 'echo "ran: make $*"')
    return lambda *arguments: run(tmp_path, ROOT / "ci/nightly", *arguments)


def test_the_workflow_passes_its_run_number():
    assert "make nightly PART=${{ matrix.part }} RUN=${{ github.run_number }}" in WORKFLOW


@pytest.mark.parametrize("part", sorted(set(PARTS) - WITHOUT_SEEDS))
def test_each_run_has_other_seeds_and_prints_its_command(nightly, part):
    printed, ran = nightly(part, "7").stdout.splitlines()
    assert printed.endswith(ran.removeprefix("ran:"))
    variable = re.fullmatch(rf"ran: make long PART={part} MINUTES=60 (\w+)=7000000", ran)[1]
    assert nightly(part, "8").stdout.endswith(f" {variable}=8000000\n")
    assert re.search(rf"\b{variable}\b", (ROOT / "ci/long" / part).read_text())


@pytest.mark.parametrize("part", sorted(WITHOUT_SEEDS))
def test_a_suite_without_seeds_gets_none(nightly, part):
    assert nightly(part, "7").stdout.endswith(f"ran: make long PART={part} MINUTES=60\n")


@pytest.mark.parametrize("number", ["2000", "2001", "987654321"])
def test_a_seed_is_positive_and_fits_32_bits(nightly, number):
    assert 0 < int(nightly("fuzz", number).stdout.rpartition("=")[2]) < 2**31


@pytest.mark.parametrize("arguments", [("soak", "7"), ("sim", ""), ("sim", "0"), ("sim", "x")])
def test_an_unknown_suite_or_a_bad_number_runs_nothing(nightly, arguments):
    result = nightly(*arguments)
    assert (result.returncode, result.stdout) == (2, "")


def test_differential_begins_at_the_given_seed(tmp_path):
    stub(tmp_path / "scripts/env.sh", "")
    stub(tmp_path / "scripts/long-test", 'echo "$DIFFERENTIAL_SEEDS"')
    assert run(tmp_path, ROOT / "ci/long/differential").stdout == "0..20000\n"
    assert run(tmp_path, ROOT / "ci/long/differential", FROM="500", SEEDS="10").stdout == "500..510\n"


def test_chaos_begins_at_the_given_seed_and_later_baselines_go_on(tmp_path):
    stub(tmp_path / "scripts/env.sh", "")
    stub(tmp_path / "scripts/previous-release", 'if [ $# = 0 ]; then echo "$FROM"; else echo old older; fi')
    stub(tmp_path / "scripts/chaos", 'echo "$*"; echo recorded >"$ORBIT_FIGURES"')
    first, second = run(tmp_path, ROOT / "ci/long/chaos", SEED="500", ORBIT_FIGURES="figures").stdout.splitlines()
    assert "--from 500" in first
    assert "--from" not in second and "--record figures" in second
