"""The `orbit-functions` command."""

import argparse
import asyncio
import importlib
import sys
from collections.abc import Sequence
from contextlib import redirect_stdout
from pathlib import Path
from types import ModuleType
from typing import Any

from .. import _client_flags
from .._errors import OrbitError
from .._worker import Worker
from . import document, stdio
from .check import check
from .definition import Function


def main(arguments: Sequence[str] | None = None) -> int:
    options = _parser().parse_args(arguments)
    try:
        if options.command == "test":
            streams = stdio.take_streams()  # The import may print.
            stdio.serve(_load(options.module), *streams)
            return 0
        functions = _load(options.module)
        if options.command == "check":
            return asyncio.run(_check(functions, options))
        sys.stdout.write(document.source(functions))
    except (ImportError, OSError, OrbitError, TypeError, ValueError) as error:
        print(f"orbit-functions: {error}", file=sys.stderr)
        return 2
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="orbit-functions", description="Export, check and test durable functions.")
    commands = parser.add_subparsers(dest="command", required=True)
    export = commands.add_parser("export", help="print the functions' documents, for orbit deploy")
    check = commands.add_parser("check", help="replay open executions against this code, without running a step")
    test = commands.add_parser("test", help="run this code as the --worker of orbit test or orbit explore")
    for command in (export, check, test):
        command.add_argument("module", metavar="MODULE", help="a module name or a .py file, with workers or functions")
    _client_flags.add_to(check)
    return parser


def _load(module: str) -> list[Function[Any, Any]]:
    directory, name = (Path(module).parent, Path(module).stem) if module.endswith(".py") else (Path(), module)
    sys.path.insert(0, str(directory.resolve()))
    with redirect_stdout(sys.stderr):
        functions = functions_in(importlib.import_module(name))
    if not functions:
        raise ValueError(f"{module} has no durable function; register one with @worker.function")
    return functions


def functions_in(module: ModuleType) -> list[Function[Any, Any]]:
    values = list(vars(module).values())
    values += [function for value in values if isinstance(value, Worker) for function in value._functions.values()]
    return list(dict.fromkeys(value for value in values if isinstance(value, Function)))


async def _check(functions: list[Function[Any, Any]], options: argparse.Namespace) -> int:
    counts = {"passed": 0, "failed": 0, "unchecked": 0}
    async with _client_flags.client(options) as client:
        async for verdict in check(client, functions):
            counts[verdict.status] += 1
            if verdict.reason:
                print(f"{verdict.execution}: {verdict.status}: {verdict.reason}")
    print(", ".join(f"{count} {status}" for status, count in counts.items()))
    return int(counts["failed"] > 0)
