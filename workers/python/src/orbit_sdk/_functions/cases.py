"""Runs a test case against a function, with `orbit test` or `orbit explore`."""

import os
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .. import _json
from .._dev_node import find_binary
from . import cli, document
from .definition import Function


def run_case(
    function: Function[Any, Any], case: Mapping[str, Any], *, explore: bool = False, binary: str | Path | None = None
) -> None:
    """Runs a case of `orbit test`, and raises AssertionError with the report if it fails.

    With `explore`, `orbit explore` varies the case. Another process imports the function's module, so patches do not
    apply. The program is `binary`, or else `$ORBIT_BIN`, or else `orbit` on the PATH.
    """
    __tracebackhide__ = True  # pytest then shows the caller.
    worker = shlex.join([sys.executable, "-m", "orbit_sdk._functions", "test", _module_of(function)])
    env = os.environ | {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))}
    with tempfile.TemporaryDirectory(prefix="orbit-") as directory:
        # The module's other functions, and other versions of this one, stay out of the case.
        Path(directory, f"{function.name}.yaml").write_bytes(document.source([function]).encode())
        cases = Path(directory, f"{function.name}.test.yaml")
        cases.write_bytes(_json.encode([{"name": function.name, "workflow": function.name, **case}]))
        command = [find_binary(binary), "explore" if explore else "test", str(cases), "--worker", worker]
        run = subprocess.run(command, env=env, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if run.returncode:
        raise AssertionError((run.stdout + run.stderr).decode(errors="replace").replace(directory + os.sep, ""))


def _module_of(function: Function[Any, Any]) -> str:
    if not isinstance(function, Function):
        raise TypeError(f"a case needs the result of @worker.function; got {function!r}")
    module = sys.modules[function.code.__module__]
    if not getattr(module, "__file__", None) or function not in cli.functions_in(module):
        raise ValueError(f"another process cannot import {function.name}; register it at the top level of its module")
    return module.__spec__.name if module.__spec__ and module.__spec__.parent else str(module.__file__)
