"""`ci/run-parts` counts every part, also one that runs in the background."""

import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
ENV = """say() { echo "$*"; }
die() { say "$*"; exit 1; }
export CARGO_TARGET_DIR="$PWD/target"
"""
DEPS = """#!/bin/sh
echo "$1" >>installed
case "$1" in
  privileged) echo needs root; exit 3 ;;
  broken) exit 1 ;;
esac
"""


def lay_out(directory, table, parts):
    (directory / "ci/parts").mkdir(parents=True)
    (directory / "scripts").mkdir()
    (directory / "scripts/env.sh").write_text(ENV)
    shutil.copytree(ROOT / "scripts/build_cost", directory / "scripts/build_cost")
    (directory / "scripts/deps").write_text(DEPS)
    (directory / "scripts/deps").chmod(0o755)
    (directory / "ci/parts.txt").write_text(table)
    shutil.copy(ROOT / "ci/skip", directory / "ci")
    shutil.copy(ROOT / "ci/run-parts", directory / "ci")
    os.mkfifo(directory / "pipe")
    for name, body in parts.items():
        part = directory / "ci/parts" / name
        part.write_text(f"#!/bin/sh\n{body}\n")
        part.chmod(0o755)


def start(directory, arguments, table="", **parts):
    if parts:
        lay_out(directory, table, parts)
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


@pytest.mark.parametrize("argument", ["+a", "%a,a"])
def test_interrupt_ends_background_parts(tmp_path, argument):
    run = start(tmp_path, [argument], a="{ sleep 300; echo survived; } >pipe")
    with (tmp_path / "pipe").open() as pipe:
        run.send_signal(signal.SIGTERM)
        assert pipe.read() == ""
    run.communicate(timeout=300)
    assert run.returncode == 130


def test_target_runs_its_lanes_in_order_and_installs_only_their_tools(tmp_path):
    table = "d clients test x\ne clients test\nc faults test\nb alone test x\na first test,quick\nz first quick y\n"
    parts = {name: f"printf {name} >>order" for name in "abez"}
    parts |= {"c": "printf c >>order; echo >pipe", "d": "cat pipe; printf d >>order; false"}
    output, _ = start(tmp_path, ["--target", "test"], table, **parts).communicate(timeout=300)
    assert output.endswith("failed: d\n\n4 passed, 1 failed, 0 skipped\n")
    assert ((tmp_path / "order").read_text(), (tmp_path / "installed").read_text()) == ("abcde", "x\n")


@pytest.mark.parametrize(
    ("goals", "order", "counts"),
    [("check test", "abc", "1 passed, 2 failed"), ("test", "bc", "1 passed, 1 failed"), ("check", "a", "0 passed, 1")],
)
def test_make_runs_its_goals_in_one_schedule_despite_failures(tmp_path, goals, order, counts):
    table = "a first check,quick\ndeps first test\nc alone test\nd first quick\n"
    parts = {"a": "printf a >>order; false", "deps": "printf b >>order; false", "c": "printf c >>order", "d": "true"}
    lay_out(tmp_path, table, parts)
    make = ["make", "-f", ROOT / "Makefile", *goals.split()]
    run = subprocess.run(
        make, cwd=tmp_path, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False
    )
    assert (run.returncode, (tmp_path / "order").read_text(), run.stdout.count("== summary")) == (2, order, 1)
    assert run.stdout.splitlines()[-1].startswith(counts)


def test_results_and_progress_appear_while_a_part_runs(tmp_path, monkeypatch):
    monkeypatch.setenv("ORBIT_PROGRESS_SECONDS", "0.1")
    (tmp_path / "target").mkdir()
    earlier = {"seconds": 1e9, "cpu_seconds": 0}
    (tmp_path / "target/parts.json").write_text(json.dumps({"parts": {"a": earlier, "b": earlier}}))
    run = start(tmp_path, ["+a", "b"], a="false", b="cat pipe")
    try:
        assert "FAILED 0 passed 1 failed" in next(line for line in run.stdout if line.startswith("-- a "))
        assert " min so far, about 1666" in next(line for line in run.stdout if "running b" in line)
    finally:
        (tmp_path / "pipe").write_text("")
    assert run.stdout.read().endswith("\n1 passed, 1 failed, 0 skipped\n")
    run.communicate(timeout=300)


def test_times_are_recorded_and_survive_a_run_of_other_parts(tmp_path):
    report = """echo 'const UNIT_DATA = [{"name": "x", "target": "", "duration": 2}];' >>"$ORBIT_TIMINGS\""""
    start(tmp_path, ["+a"], "a compute check,quick\n", a=report, b="false").communicate(timeout=300)
    start(tmp_path, ["b"]).communicate(timeout=300)
    times = json.loads((tmp_path / "target/parts.json").read_text())
    a, b = times["parts"].values()
    assert (a["targets"], a["units"], a["verdict"], b["verdict"]) == (["check", "quick"], {"x": 2}, "ok", "failed")
    assert (times["last_run"]["parts"], times["last_run"]["cpu_seconds"]) == (["b"], b["cpu_seconds"])


def test_one_lane_runs_after_the_build_alone(tmp_path):
    table = "build first test\na first test\nb alone test\nc faults test\n"
    parts = {name: f"echo {name} >>order" for name in ("build", "a", "b", "c")}
    start(tmp_path, ["--lane", "faults", "--target", "test"], table, **parts).communicate(timeout=300)
    assert (tmp_path / "order").read_text() == "build\nc\n"
    assert (
        "unknown lane 'fault'" in start(tmp_path, ["--lane", "fault", "--target", "test"]).communicate(timeout=300)[0]
    )


def test_misspelled_lane_is_refused(tmp_path):
    run = start(tmp_path, ["--target", "test"], "a first test\nb fault test\n", a="true", b="true")
    assert "unknown lane 'fault'" in run.communicate(timeout=300)[0]
    assert run.returncode == 1


@pytest.mark.parametrize(
    ("ci", "tool", "status", "text"),
    [
        ("", "privileged", 0, "== skipped\na: needs root\n"),
        ("true", "privileged", 1, "failed: a"),
        ("", "broken", 1, "scripts/deps broken failed"),
        ("", "present", 0, "== skipped\na: 2 tests"),
        ("true", "present", 1, "CI must not skip tests"),
    ],
)
def test_skips_are_listed_and_fail_in_ci(tmp_path, monkeypatch, ci, tool, status, text):
    monkeypatch.setenv("CI", ci)
    run = start(tmp_path, ["a"], f"a first test {tool}\n", a='echo 1 0 2 >"$ORBIT_COUNTS"')
    assert text in run.communicate(timeout=300)[0]
    assert run.returncode == status


def test_twenty_slowest_tests_are_listed(tmp_path):
    output, _ = start(tmp_path, ["a"], a="seq -f '%g case' 30 >$ORBIT_DURATIONS").communicate(timeout=300)
    listed = "".join(f"{seconds:7.1f} s  a: case\n" for seconds in range(30, 10, -1))
    assert f"== slowest tests\n{listed}\n" in output


def test_ci_has_every_part_that_no_other_one_repeats():
    rows = [line.split() for line in (ROOT / "ci/parts.txt").read_text().splitlines() if line[:1].isalpha()]
    assert sorted(row[0] for row in rows) == sorted(os.listdir(ROOT / "ci/parts"))
    assert {row[0] for row in rows if not {"check", "test"} & set(row[2].split(","))} == {"quick"}
