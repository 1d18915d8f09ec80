"""The page of node settings."""

from collections.abc import Iterable

from .command_tree import Option
from .markdown import code, escape, page, sentences, table

INTRODUCTION = """These settings configure `orbit server` and `orbit dev`. Each is listed with its TOML key, its flag
and its environment variable. [Node configuration](../configuration.md) describes their precedence and further rules."""


def by_key(options: Iterable[Option]) -> dict[str, Option]:
    """The options that are settings, by their TOML key."""
    return {option.id: option for option in options if option.variable}


def render(settings: dict[str, Option]) -> str:
    sections: dict[str, list[tuple[str, str, str]]] = {}
    for key, option in sorted(settings.items()):
        names = f"**`{key}`**<br>`{option.flag}`<br>`{option.variable}`"
        row = (names, code(option.default), sentences(escape(option.description)))
        sections.setdefault(key.rpartition(".")[0], []).append(row)
    parts = [INTRODUCTION]
    for name, rows in sorted(sections.items()):
        parts += [f"## {code(name) or 'Top level'}", table(("Key, flag and variable", "Default", "Description"), rows)]
    return page("Settings", "the key tables in node/server/src/config/", *parts)
