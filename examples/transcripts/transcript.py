"""Reads the `console` blocks of a page, and compares the output that they show with real output.

A line that starts with `$ ` is a command. It continues after a final backslash, and up to the `EOF` of a here-document.
The lines below it are its stdout and stderr, in which a line `…` stands for any number of lines.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

BLOCK = re.compile(r"^```console\n(.*?)^```$", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ (.*<<'EOF'\n(?:.*\n)*?EOF|(?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
GAP = "…"
# These commands use a simulated clock or none, so nothing in their output is masked.
OFFLINE = ("orbit check ", "orbit test ", "orbit explore ")
# What differs between runs on a node: times, elapsed times, generated ids and the widths of columns. So does the hash of
# a document that names the mock's port, and the position of a signal that races with the steps.
MASKS = (
    (re.compile(r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+)?Z"), "TIME"),
    (re.compile(r"\b(\d+(ms|[dhms]) ?)+\b"), "DURATION"),
    (re.compile(r"\b[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b"), "ID"),
    (re.compile(r"sha256:[0-9a-f]{64}"), "HASH"),
    (re.compile(r"\(event \d+\)"), "(EVENT)"),
    (re.compile(r"^ +| +(?= )"), ""),
)


@dataclass(frozen=True)
class Command:
    line: int
    text: str
    shown: list[str]

    def shows(self, output: str) -> bool:
        """Whether the page shows this output."""
        pattern = "".join(r"(?:.*\n)*" if line == GAP else re.escape(self._mask(line) + "\n") for line in self.shown)
        return re.fullmatch(pattern, "".join(self._mask(line) + "\n" for line in output.splitlines())) is not None

    def _mask(self, line: str) -> str:
        if not self.text.startswith(OFFLINE):
            for pattern, replacement in MASKS:
                line = pattern.sub(replacement, line)
        return line.rstrip()


def commands(page: str) -> Iterator[Command]:
    for block in BLOCK.finditer(page):
        if not block[1].startswith("$ "):
            raise ValueError(f"a console block must begin with a command:\n{block[1]}")
        for command in COMMAND.finditer(block[1]):
            line = page.count("\n", 0, block.start(1) + command.start()) + 1
            yield Command(line, command[1], command[2].splitlines())
