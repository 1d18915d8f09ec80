"""Runs generated programs against the SDKs of this checkout."""

import os
from pathlib import Path

import pytest
from orbit_programs.generator import Host
from orbit_programs.languages import LANGUAGES
from orbit_programs.runner import Runner

WORKERS = Path(__file__).parents[2]
PROGRAMS = {Host.SIMULATED: 70, Host.NODE: 20}


@pytest.mark.parametrize("host", Host)
@pytest.mark.parametrize("language", LANGUAGES)
def test_programs_have_the_properties(language, host):
    runner = Runner(os.environ["ORBIT_BIN"], LANGUAGES[language](WORKERS / language), host, max_shrinks=1)
    if failures := list(runner.failures(range(PROGRAMS[host]))):
        pytest.fail("\n\n".join(failures), pytrace=False)
    assert runner.counts["completed"] > PROGRAMS[host] / 3


@pytest.mark.parametrize("seed", [4207, 7688], ids=["failure beside an unread helper", "order of returned signals"])
def test_go_passes_a_rare_case(seed):
    runner = Runner(os.environ["ORBIT_BIN"], LANGUAGES["go"](WORKERS / "go"), Host.SIMULATED, max_shrinks=0)
    assert list(runner.failures(range(seed, seed + 1))) == []
