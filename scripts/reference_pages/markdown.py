"""Markdown that renders alike in mdBook and on a code host."""

import re
from collections.abc import Iterable, Sequence

# A code span, or a word that needs one: smart punctuation changes `--` and quotes, and a bare URL becomes a link.
LITERAL = re.compile(r"(`[^`]+`|(?<![^ (])'[^'`]*'|(?<![\w-])--[a-z][a-z0-9-]*|\b[a-z][a-z0-9]*://[^\s`]*[^\s`.,;)])")
SPECIAL = re.compile(r"[\\`*<>\[\]&~$]|(?<![^\W_])_|_(?![^\W_])|^[#+-]")


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def escape(text: str) -> str:
    """Converts plain text with code spans to one line of Markdown."""
    parts = LITERAL.split(" ".join(text.split()))
    return "".join(code(part.strip("`")) if i % 2 else SPECIAL.sub(r"\\\g<0>", part) for i, part in enumerate(parts))


def sentences(*parts: str) -> str:
    return " ".join(part.removesuffix(".") + "." for part in parts if part)


def anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def blocks(*parts: str) -> str:
    return "\n\n".join(part for part in parts if part)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Omits empty columns, and the whole table if it has no rows."""
    columns = [column for column in zip(header, *rows, strict=True) if any(column[1:])]
    if not columns:
        return ""
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in zip(*columns, strict=True)]
    return "\n".join([lines[0], "|---" * len(columns) + "|", *lines[1:]])


def page(title: str, source: str, *parts: str) -> str:
    return blocks(f"# {title}", f"<!-- Generated from {source} by `make generate`. Do not edit. -->", *parts) + "\n"
