"""Follows docs/first-workflow.md from top to bottom: its commands, and the edits in its `diff` blocks."""

import os
import re

from orbit_nodes.sandbox import ROOT, open_sandbox
from terminal import Terminal
from test_transcripts import DOCS, check
from transcript import Command, commands

PAGE = "first-workflow.md"
EDIT = re.compile(r"^```diff\n--- (\S+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
INSTALL_TIMEOUT_S = 600


def apply(edit, directory):
    file = directory / edit[1]
    for hunk in edit[2].split("@@\n"):
        lines = hunk.splitlines(keepends=True)
        old, new = ("".join(line[1:] or "\n" for line in lines if line[0] != other) for other in "+-")
        text = file.read_text()
        assert text.count(old) == 1, f"{edit[1]} must have these lines once:\n{old}"
        file.write_text(text.replace(old, new))


def test_tutorial_works_from_top_to_bottom(tmp_path):
    page = (DOCS / PAGE).read_text(encoding="utf-8")
    steps = {command.line: command for command in commands(page)}
    steps |= {page.count("\n", 0, edit.start()): edit for edit in EDIT.finditer(page)}
    with open_sandbox(tmp_path) as sandbox:
        node = sandbox.node()
        # pip needs the machine's settings. The SDK must come from the project's own installation.
        variables = {name: value for name, value in os.environ.items() if not re.match("ORBIT_|MAKE|PATH$", name)}
        variables |= node.variables() | {"ORBIT_SOURCE": str(ROOT), "PYTHONPATH": ""}
        terminal = Terminal(sandbox, None, node, variables)
        terminal.timeout_s = INSTALL_TIMEOUT_S
        for _, step in sorted(steps.items()):
            if isinstance(step, Command):
                check(PAGE, step, terminal)
            else:
                apply(step, terminal.directory)
