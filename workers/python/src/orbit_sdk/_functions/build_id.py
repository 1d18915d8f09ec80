"""Identifies the worker's code. A needless difference costs only a longer replay."""

import hashlib
import inspect
import os
import sys
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

DIGITS = 16


def build_id(functions: Iterable[Callable[..., Any]]) -> str:
    """Hashes `ORBIT_BUILD_ID`, the imported modules, and the files beside the functions, for later imports."""
    modules = [module for name, module in sys.modules.copy().items() if not _is_standard(name)]
    files = set(filter(None, map(_file_of, modules)))
    parts = [os.environ.get("ORBIT_BUILD_ID", "")]
    for function in functions:
        file = _file_of(sys.modules.get(function.__module__))
        if not file or not hasattr(function, "__code__"):
            return uuid.uuid4().hex[:DIGITS]
        files.update(map(str, _sources(Path(file).parent)))
        parts.append(f"{function.__module__}:{function.__code__.co_firstlineno}")
    return hashlib.sha256(ascii(sorted([*parts, *map(_digest, files)])).encode()).hexdigest()[:DIGITS]


def _sources(folder: Path) -> Iterator[Path]:
    yield from folder.glob("*.py")
    if folder.name not in ("site-packages", "dist-packages"):
        with suppress(OSError):
            for marker in folder.glob("*/__init__.py"):
                yield from marker.parent.rglob("*.py")


def _is_standard(module: str) -> bool:
    return module.partition(".")[0] in sys.stdlib_module_names


def _file_of(module: object) -> str | None:
    # Attribute access could run the code of a lazy module.
    file = inspect.getattr_static(module, "__file__", None)
    return file if isinstance(file, str) and file.endswith((".py", ".pyc")) else None


def _digest(file: str) -> str:
    try:
        return _cached_digest(file, Path(file).stat().st_mtime_ns)
    except OSError:
        return uuid.uuid4().hex


@cache
def _cached_digest(file: str, _modified_ns: int) -> str:
    return hashlib.sha256(Path(file).read_bytes()).hexdigest()
