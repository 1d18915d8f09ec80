"""Runs cases with `orbit test`: once without interruption, and once with a replay in another process at each result."""

import json
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from random import Random
from typing import Any

from . import signals
from .generator import Case
from .history import Event
from .interpreter import FAILURE_CODE
from .languages import Language
from .observation import Effect, Observation, read_history
from .program import CHARGES, QUOTES, Form, Statement

RELAY = Path(__file__).with_name("relay.py")
# On a busy machine, the workers may not load in time. No case has run then.
STARTS = 10
TAKES = ("SignalConsumed", "SignalReturned")
COMPENSATE = "compensate:"
CHARGE = "${(input.value * 31 + 7) % 9973}"
QUOTE = {"value": CHARGE, "due": "2030-01-02T00:00:00Z"}
# Few distinct times make results and signals coincide.
TIMES_MS = (0, 0, 5, 10, 10, 20, 40, 100, 300)

CASE_LINE = re.compile(r"^(?:ok  |FAIL) .*: p\d+ \(.*\n", re.MULTILINE)
EVENT_LINE = re.compile(r" *(?P<time>\d+\.\d{3})s x (?P<line>.*?)(?:  (?P<field>input|output|message)=(?P<value>.*))?")


def run(binary: str, language: Language, cases: Sequence[Case], folder: Path) -> list[Observation]:
    named = {f"p{index}": case for index, case in enumerate(cases)}
    module = language.write_build(folder / "build", {name: case.program for name, case in named.items()})
    file = folder / "programs.test.yaml"
    file.write_text(json.dumps([_test_case(name, case) for name, case in named.items()]))
    inputs_file = folder / "inputs.json"
    relay = [sys.executable, "-I", str(RELAY), str(inputs_file), *language.tool_command("test", module)]
    command = [binary, "test", "--verbose", str(file), "--worker", shlex.join(relay)]
    for _ in range(STARTS):
        ended = subprocess.run(command, env=language.environment(), capture_output=True, text=True, check=False)
        if ended.stdout or "did not respond within" not in ended.stderr:
            break
    _, *reports = CASE_LINE.split(ended.stdout)
    if len(reports) != len(cases) or not inputs_file.exists():
        raise RuntimeError(f"orbit test has not run all cases:\n{ended.stdout[-2000:]}{ended.stderr[-4000:]}")
    inputs = json.loads(inputs_file.read_text())
    return [read_report(report, inputs.get(name, {})) for name, report in zip(named, reports, strict=True)]


def _test_case(name: str, case: Case) -> dict[str, Any]:
    def delay(subject: str) -> str:
        return f"{Random(f'{case.seed} {subject}').choice(TIMES_MS) + 1}ms"

    mocks: dict[str, dict[str, Any]]
    mocks = {"charge": {"output": CHARGE}, "quote": {"output": QUOTE}, "refund": {"output": None}}
    mocks |= {f"{name}.{step}": mock for it in case.program.statements() for step, mock in _inline_mocks(it)}
    sent = []
    for signal, waits in signals.most_waits(case.program).items():
        random = Random(f"{case.seed} {signal}")
        at_ms = 0
        for number in range(waits + random.randint(0, 8 if signal in signals.COUNTED else 2)):
            at_ms += random.choice(TIMES_MS)
            sent.append({"at": f"{at_ms}ms", "name": signal, "payload": signals.payload(signal, number)})
    return {
        "name": name,
        "workflow": name,
        "input": {"run": 0, "value": 1},
        "mocks": {task: {**mock, "after": delay(task.removeprefix(name))} for task, mock in mocks.items()},
        "signals": sent,
        "until": "1d",
        # A case needs an expectation. The properties judge the run, whether this one holds or not.
        "expect": {"status": "completed"},
    }


def _inline_mocks(it: Statement) -> Iterator[tuple[str, dict[str, Any]]]:
    if it.form in (*CHARGES, Form.CANCEL_SCOPE, Form.CANCEL_STEP):
        # The SDKs record the name `sendEmail` as a step id.
        yield it.name.replace("E", "_e"), {"output": CHARGE}
    if it.form in QUOTES:
        yield it.name, {"output": QUOTE}
    if it.form is Form.CANCEL_STEP:
        yield f"hold{it.id}", {"output": CHARGE}
    if it.form in (Form.COUNT, Form.BACKLOG):
        yield f"work{it.id}", {"output": CHARGE}
    if it.form is Form.DECLINE:
        yield it.name, {"error": {"code": FAILURE_CODE, "retryable": False}}


def read_report(report: str, inputs: Mapping[str, Any]) -> Observation:
    """Reads the lines that `orbit test --verbose` prints below the name of a case."""
    events: list[Event] = []
    for line in report.splitlines():
        if not (match := EVENT_LINE.fullmatch(line)):
            break
        events.append(_event(match, events[-1]["seq"] + 1 if events else 1))
    seen = read_history(events)
    seen.effects = list(_effects(events, inputs))
    # The lines omit the count of the last event, so it is derived from the events that change the buffer.
    seen.buffered_signals = seen.accepted_signals - len(seen.consumed_signals)
    if difference := re.search(r"a replay of the code of x: (.*)", report):
        seen.replay_difference = difference[1]
    return seen


def _event(match: re.Match[str], seq: int) -> Event:
    """Gives a line the fields of a history's event. A value that is cut short stays a text."""
    type, *words = match["line"].split()
    step = words.pop(0) if type.startswith("Step") or type in (*TAKES, "ResultReleased") else ""
    event: dict[str, Any] = {"type": type, "step": step, "seq": seq}
    event["timestamp_ms"] = int(match["time"].replace(".", ""))
    if type == "SignalReceived":
        event["signal"] = words[0]
    if type in TAKES:
        event["signal_seq"] = int(words[0].removeprefix("signal_seq="))
    if match["field"] == "output":
        event["output"] = match["value"] if match["value"].endswith("…") else json.loads(match["value"])
    if type == "WorkflowCreated":
        event["run"] = int(words[0].removeprefix("run="))
        event["seq"] = 1
    if type in ("StepSuspended", "WorkflowFailed"):
        event["error"] = {"code": words[0], "message": match["value"] or ""}
    return event


def _effects(events: Sequence[Event], inputs: Mapping[str, Any]) -> Iterator[Effect]:
    """No body runs, so a dispatch counts as the effect."""
    run = 0
    for event in events:
        step = event["step"]
        run = event.get("run", run)
        input = inputs.get(f"{run} {step.removeprefix(COMPENSATE)}")
        if event["type"] == "StepDispatched" and isinstance(input, dict) and "label" in input:
            yield Effect(f"{run} {step}", input["label"], input["value"], is_refund=step.startswith(COMPENSATE))
