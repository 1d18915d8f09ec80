"""Fills a language's templates.

`NAME.txt` has a section for each form, and for `module`, `function`, `block`, `continue`, `continue_lazily` and
`report`. A section begins with `== FORM…`. Each block of a statement becomes a local function of `(v, at)`, where `at`
is the prefix of its labels. A template calls those as `$first` and `$last`.
"""

import os
import re
import shutil
import textwrap
from abc import ABC, abstractmethod
from collections.abc import Mapping
from pathlib import Path
from string import Template
from typing import ClassVar

from ..program import ITEMS, PERIOD_MS, WINDOW_MS, Block, Form, Program, Statement

FOLDER = Path(__file__).parent


class Language(ABC):
    name: ClassVar[str]
    suffix: ClassVar[str]
    indent: ClassVar[str]

    def __init__(self, sdk: Path) -> None:
        """`sdk` is the folder of the SDK to test, such as `workers/python`."""
        self.sdk = sdk.resolve()
        _, *parts = re.split(r"^== (.*)\n", (FOLDER / f"{self.name}.txt").read_text(), flags=re.MULTILINE)
        sections = zip(parts[::2], parts[1::2], strict=True)
        self._templates = {name: Template(text.rstrip()) for names, text in sections for name in names.split()}

    @abstractmethod
    def worker_command(self, module: Path) -> list[str]:
        """Runs the module as a worker. It prints its deploy errors as JSON, and connects when it reads a line."""

    @abstractmethod
    def tool_command(self, subcommand: str, module: Path, address: str = "") -> list[str]:
        """Runs `orbit-functions`."""

    @abstractmethod
    def format_options(self, options: Mapping[str, str]) -> str:
        """The last arguments of a step. The values are source code."""

    def environment(self) -> dict[str, str]:
        return dict(os.environ)

    def write_build(self, folder: Path, programs: Mapping[str, Program]) -> Path:
        """Writes the programs into one module, and returns its path."""
        folder.mkdir()
        shutil.copy(FOLDER / f"prelude{self.suffix}", folder)
        functions = "\n\n".join(self.source(name, program) for name, program in programs.items())
        module = folder / f"programs{self.suffix}"
        module.write_text(self._fill("module", functions=functions) + "\n")
        return module

    def source(self, name: str, program: Program) -> str:
        lines = self._statements(program.body)
        if program.runs > 1:
            # The SDKs refuse a plain input while a listener that changes a variable is busy.
            has_counter = any(it.form is Form.COUNT for it in program.statements())
            lines.append(self._fill("continue_lazily" if has_counter else "continue", last_run=program.runs - 1))
        input = f"{'Described' * program.is_described}{'Numbered' * program.generates_id}Order"
        retired = ", ".join(f'"{it}"' for it in program.retired)
        return self._fill("function", name=name, input=input, retired=retired, body=self._indented(lines))

    def _statements(self, block: Block) -> list[str]:
        lines = []
        for statement in block:
            for index, inner in enumerate(statement.blocks):
                body = self._indented(self._statements(inner))
                lines.append(self._fill("block", name=f"block{statement.id}_{index}", body=body))
            lines.append(self._fill(statement.form, **self._fields(statement)))
        return lines

    def _fields(self, it: Statement) -> dict[str, object]:
        label = f'at + "{it.id}"'
        options = {
            "compensate": it.is_compensated and "refund",
            "key": it.is_keyed and label,
            "late": it.late and f'"{it.late}"',
            "was": it.declares_rename and f'"{it.first_name}"',
        }
        return {
            "id": it.id,
            "name": it.name,
            "label": label,
            "first": f"block{it.id}_0",
            "last": f"block{it.id}_{len(it.blocks) - 1}",
            "items": ITEMS,
            "window": WINDOW_MS,
            "period": PERIOD_MS,
            "signal": "".join(it.signals[:1]),
            "result": "_" if it.ignores_result else "v",
            "revision": "2" * it.is_revised,
            "options": self.format_options({name: value for name, value in options.items() if value}),
            "report": self._fill("report", id=it.id, label=label),
        }

    def _indented(self, lines: list[str]) -> str:
        return textwrap.indent("\n".join(lines), self.indent)

    def _fill(self, section: str, **fields: object) -> str:
        return self._templates[section].substitute(fields)
