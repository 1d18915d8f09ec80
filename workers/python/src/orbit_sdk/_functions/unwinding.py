"""Tells whether a step is requested by a `finally` through which a bug is leaving the code.

Recording that step would release what the run still needs, and the corrected code would diverge from it. The source
must prove that nothing catches the exception. In any doubt, the step runs.
"""

import ast
import asyncio
import builtins
import functools
import linecache
import sys
from collections.abc import Iterator
from itertools import pairwise
from types import FrameType
from typing import Any

from .. import _failures
from .lint import lookup
from .replay import Replay
from .step import LIBRARY_MODULES, InvalidSignal
from .task import Task, current_task

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
TRIES = (ast.Try, ast.TryStar)


def stop_if_escaping(replay: Replay) -> None:
    """Fails the activation now if the exception in flight is certain to do that later."""
    error = sys.exception()
    if isinstance(error, InvalidSignal):
        if replay.current_scope().kind != "scope" and _escapes(error):
            replay.fail(error.describe_uncaught())
    elif isinstance(error, Exception) and not _failures.as_failure(error) and _escapes(error):
        replay.on_bug(error)


def _escapes(error: Exception) -> bool:
    if not error.__traceback__:
        return False
    frames, cleaning = _running_frames(), error.__traceback__.tb_frame
    if cleaning not in frames:
        return False
    inner, outer = frames[: frames.index(cleaning)], frames[frames.index(cleaning) :]
    if not _is_cleaning_up(cleaning, inner) or any(_may_stop(frame, error) for frame in outer):
        return False
    task = current_task()
    while task and task.parent and task.parent.scope is task.scope:
        if getattr(task.parent, "_fut_waiter", None) not in (task, *task.gathers()):
            return False
        task = task.parent
        if any(_may_stop(frame, error) for frame in _suspended_frames(task)):
            return False
    return bool(task and task.is_main)


def _running_frames() -> list[FrameType]:
    frames, frame = [], sys._getframe(1)
    while frame.f_back and frame.f_code is not asyncio.Handle._run.__code__:
        frames.append(frame)
        frame = frame.f_back
    return frames


def _suspended_frames(task: Task) -> Iterator[FrameType]:
    coroutine: Any = task.get_coro()
    while frame := getattr(coroutine, "cr_frame", None):
        yield frame
        coroutine = coroutine.cr_await


def _is_cleaning_up(frame: FrameType, inner: list[FrameType]) -> bool:
    """True in a `finally`, or in an `__aexit__` that cannot suppress the exception."""
    if inner and inner[-1].f_code.co_name == "__aexit__":
        path = _path_to(inner[-1])
        return bool(path) and not any(isinstance(it, ast.Return) and it.value for it in ast.walk(path[0]))
    path = _path_to(frame)
    return any(isinstance(node, TRIES) and child in node.finalbody for node, child in pairwise(path))


def _may_stop(frame: FrameType, error: Exception) -> bool:
    if frame.f_globals.get("__name__", "").startswith(LIBRARY_MODULES):
        return False
    path = _path_to(frame)
    for node, child in pairwise(path):
        if isinstance(node, ast.With | ast.AsyncWith) and child in node.body:
            return True
        if isinstance(node, TRIES):
            jumps = (ast.Return, ast.Break, ast.Continue)
            if child in node.handlers or any(isinstance(it, jumps) for last in node.finalbody for it in ast.walk(last)):
                return True
            if child in node.body and any(_may_match(it.type, frame, error) for it in node.handlers):
                return True
    return not path


def _may_match(expression: ast.expr | None, frame: FrameType, error: Exception) -> bool:
    if isinstance(expression, ast.Tuple):
        return any(_may_match(member, frame, error) for member in expression.elts)
    if expression is None or isinstance(error, ExceptionGroup):
        return True
    root, *path = ast.unparse(expression).split(".")
    kind = lookup((vars(builtins) | frame.f_globals | dict(frame.f_locals)).get(root), path)
    return not isinstance(kind, type) or isinstance(error, kind)


def _path_to(frame: FrameType) -> list[ast.AST]:
    """The nodes from the frame's function down to its current line. Empty without the source."""
    path: list[ast.AST] = []
    node: ast.AST | None = _parse("".join(linecache.getlines(frame.f_code.co_filename, frame.f_globals)))
    while node:
        if isinstance(node, FUNCTIONS) and getattr(node, "name", "<lambda>") == frame.f_code.co_name:
            path.clear()
        path.append(node)
        children = ast.iter_child_nodes(node)
        node = next((child for child in children if _has_line(child, frame.f_lineno)), None)
    return path if path and isinstance(path[0], FUNCTIONS) else []


def _has_line(node: Any, line: int) -> bool:
    if isinstance(node, ast.match_case):
        return any(_has_line(statement, line) for statement in node.body)
    return hasattr(node, "end_lineno") and bool(node.lineno <= line <= node.end_lineno)


@functools.lru_cache(maxsize=16)
def _parse(source: str) -> ast.AST | None:
    try:
        return ast.parse(source)
    except SyntaxError:
        return None
