"""`ci/run-parts` counts every part, also one that runs in the background."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def start(directory, arguments, **parts):
    (directory / "ci/parts").mkdir(parents=True)
    (directory / "scripts").mkdir()
    (directory / "scripts/env.sh").write_text('say() { echo "$*"; }\n')
    shutil.copy(ROOT / "ci/run-parts", directory / "ci")
    os.mkfifo(directory / "pipe")
    for name, body in parts.items():
        part = directory / "ci/parts" / name
        part.write_text(f"#!/bin/sh\n{body}\n")
        part.chmod(0o755)
    return subprocess.Popen(["ci/run-parts", *arguments], cwd=directory, stdout=subprocess.PIPE, text=True)


@pytest.mark.parametrize(
    ("ending", "status", "counts"),
    [
        ("true", 0, "4 passed, 0 failed, 0 skipped"),
        ("false", 1, "3 passed, 1 failed, 0 skipped"),
        ('echo 5 2 1 >"$ORBIT_COUNTS"', 1, "8 passed, 2 failed, 1 skipped"),
    ],
)
def test_background_part_runs_concurrently_and_is_counted(tmp_path, ending, status, counts):
    run = start(tmp_path, ["+a", "b"], a=f"cat pipe; {ending}", b='echo hello >pipe; echo 3 0 0 >"$ORBIT_COUNTS"')
    output, _ = run.communicate(timeout=300)
    assert "== a\nhello\n" in output
    assert (run.returncode, output.splitlines()[-1]) == (status, counts)


def test_summary_repeats_the_first_failures_of_each_failed_part(tmp_path):
    parts = {"a": 'seq 10 >"$ORBIT_FAILURES"; false', "b": "false", "c": 'echo unused >"$ORBIT_FAILURES"'}
    output, _ = start(tmp_path, ["+a", "b", "c"], **parts).communicate(timeout=300)
    shown = "".join(f"  {number}\n" for number in range(1, 9))
    assert output.endswith(f"min\nfailed: b\nfailed: a\n{shown}  and 2 more\n\n1 passed, 2 failed, 0 skipped\n")


def test_interrupt_ends_background_parts(tmp_path):
    run = start(tmp_path, ["+a"], a="{ sleep 300; echo survived; } >pipe")
    with (tmp_path / "pipe").open() as pipe:
        run.send_signal(signal.SIGTERM)
        assert pipe.read() == ""
    run.communicate(timeout=300)
    assert run.returncode == 130
