"""The runner finds a planted fault and shrinks it."""

import os
from pathlib import Path

from orbit_programs.generator import Host
from orbit_programs.languages.python import Python
from orbit_programs.runner import Runner

SDK = Path(__file__).parents[2] / "python"


class WithoutCalls(Python):
    """Drops every call of a task, in the first run and in replays alike."""

    def source(self, name, program):
        lines = super().source(name, program).splitlines()
        return "\n".join(line for line in lines if 'ctx.call("call' not in line)


def test_dropped_step_is_reported_with_a_small_program_and_its_command():
    runner = Runner(os.environ["ORBIT_BIN"], WithoutCalls(SDK), Host.SIMULATED)
    (report,) = runner.failures(range(1))
    assert report.startswith("FAIL python, simulated host, seed 0\n")
    shrunk = report.partition("The shrunk program:")[2]
    assert "(call) has not occurred" in shrunk and "await" not in shrunk
    assert report.endswith("workers/programs/run --language python --simulated 1 --seed 0")
