"""The signals that the hosts send. Each payload is unique, so a report says which signal has arrived."""

from collections import Counter
from typing import Any

from .program import ITEMS, REPEATED, Block, Program

NUMBERED = ("left", "right", "note", "go", "stop", "item", "vote", "bid", "spare", "part")
FIRST_PAYLOADS = {signal: 1000 * number for number, signal in enumerate(NUMBERED, 1)}
COUNTED = ("vote", "bid", "part")
"""The code counts these, so the hosts send more of them."""
AWAITED = ("left", "right", "go")
"""A program ends only if each wait for one of these gets a signal."""


def payload(signal: str, number: int) -> Any:
    return {"value": number, "due": "tomorrow"} if signal == "dated" else FIRST_PAYLOADS[signal] + number


def most_waits(program: Program) -> Counter[str]:
    """For each signal, the number of waits if every branch runs to its end. A listener counts once."""

    def waits(block: Block, times: int) -> Counter[str]:
        total: Counter[str] = Counter()
        for statement in block:
            total.update(dict.fromkeys(statement.signals, times))
            for inner in statement.blocks:
                total += waits(inner, times * (ITEMS if statement.form in REPEATED else 1))
        return total

    return waits(program.body, program.runs)
