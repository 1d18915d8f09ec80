"""The page of node settings."""

import re
from collections.abc import Iterable

from .clap_help import Option
from .markdown import code, escape, page, sentences, table

INTRODUCTION = """These settings configure `orbit server` and `orbit dev`. Each is listed with its TOML key, its flag
and its environment variable. [Node configuration](../configuration.md) describes their precedence and further rules."""


def by_key(options: Iterable[Option], source: str) -> dict[str, Option]:
    """Finds each setting's TOML key in the source of the key tables, because a flag has `-` for both `.` and `_`."""
    keys = {"--" + re.sub("[._]", "-", key): key for key in re.findall(r'\bname: "([a-z0-9_.]+)"', source)}
    settings = [option for option in options if option.variable]
    if unknown := [option.flag for option in settings if option.flag not in keys]:
        raise ValueError(f"node/src/config/ has no `Key` for {', '.join(unknown)}; is the binary up to date?")
    return {keys[option.flag]: option for option in settings}


def render(settings: dict[str, Option]) -> str:
    sections: dict[str, list[tuple[str, str, str]]] = {}
    for key, option in sorted(settings.items()):
        names = f"**`{key}`**<br>`{option.flag}`<br>`{option.variable}`"
        row = (names, code(option.default), sentences(escape(option.description)))
        sections.setdefault(key.rpartition(".")[0], []).append(row)
    parts = [INTRODUCTION]
    for name, rows in sorted(sections.items()):
        parts += [f"## {code(name) or 'Top level'}", table(("Key, flag and variable", "Default", "Description"), rows)]
    return page("Settings", "the key tables in node/src/config/", *parts)
