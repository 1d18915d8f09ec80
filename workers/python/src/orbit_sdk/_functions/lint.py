"""Finds clocks, random numbers and blocking I/O in the source of a function.

The event loop cannot see these calls. Nested and called functions are not searched, because they may be step bodies.
"""

import ast
import inspect
import sys
import textwrap
from collections.abc import Callable, Iterator
from pathlib import Path
from types import LazyImportType
from typing import Any

# The module, its functions, and their replacement.
FORBIDDEN = (
    ("time", "time time_ns monotonic monotonic_ns", "await ctx.now()"),
    ("datetime", "datetime.now datetime.utcnow datetime.today date.today", "await ctx.now()"),
    ("time", "sleep", "ctx.sleep"),
    ("random", "random randint randrange randbytes choice choices sample shuffle uniform gauss", "ctx.random"),
    ("uuid", "uuid1 uuid4 uuid7", "ctx.uuid"),
    ("secrets", "token_bytes token_hex token_urlsafe choice randbelow", "ctx.step"),
    ("os", "urandom system", "ctx.step"),
    ("socket", "socket create_connection", "ctx.step"),
    ("subprocess", "run call check_call check_output Popen", "ctx.step"),
    ("urllib.request", "urlopen", "ctx.step"),
    ("requests", "request get post put patch delete", "ctx.step"),
    ("httpx", "request get post put patch delete", "ctx.step"),
)


def check_source(function: Callable[..., Any]) -> None:
    """Raises TypeError for the first forbidden call."""
    function = inspect.unwrap(function)
    try:
        lines, first_line = inspect.getsourcelines(function)
        definition = ast.parse(textwrap.dedent("".join(lines))).body[0]
    except OSError, TypeError, SyntaxError:
        return
    if not isinstance(definition, ast.AsyncFunctionDef):
        return
    code = function.__code__
    local = {*code.co_varnames, *code.co_cellvars, *code.co_freevars}
    calls = []
    for call in (call for statement in definition.body for call in _calls(statement)):
        root, *path = (text := ast.unparse(call.func)).split(".")
        calls.append((call, text, None if root in local else lookup(function.__globals__.get(root), path)))
    # The lookups above have loaded the modules of lazy imports.
    forbidden = [
        (lookup(sys.modules.get(module), name.split(".")), advice)
        for module, names, advice in FORBIDDEN
        for name in names.split()
    ]
    for call, text, called in calls:
        for other, advice in forbidden:
            if called is not None and type(called) is type(other) and called == other:
                source = f"{Path(code.co_filename).name}:{first_line + call.lineno - 1}"
                raise TypeError(f"{source}: {text}() outside a step would run again in each replay; use {advice}")


def _calls(node: ast.AST) -> Iterator[ast.Call]:
    if isinstance(node, ast.Call):
        yield node
    if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
        for child in ast.iter_child_nodes(node):
            yield from _calls(child)


def lookup(value: Any, path: list[str]) -> Any:
    """Follows the attributes of modules and classes only, since those of other objects can have side effects."""
    value = resolve_import(value)
    for name in path:
        value = getattr(value, name, None) if inspect.ismodule(value) or inspect.isclass(value) else None
    return value


def resolve_import(value: Any) -> Any:
    """The object behind a `lazy import`, so that no judgement depends on whether the code has used it yet."""
    if type(value) is not LazyImportType:
        return value
    try:
        return value.resolve()
    except Exception:  # noqa: BLE001 - the code gets this error if it ever uses the name
        return None
