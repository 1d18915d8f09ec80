"""Reads the commands and options that node/src/cli/tree.rs describes."""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

# A setting names its variable and default in its help, because the node reads them and clap does not.
ANNOTATION = re.compile(r" \[(env|default): (.*?)\](?=\s|$)")


@dataclass(frozen=True)
class Option:
    syntax: str
    description: str
    variable: str = ""
    default: str = ""
    # The name in the source. For a setting, this is its TOML key.
    id: str = field(default="", compare=False)

    @property
    def flag(self) -> str:
        """The long flag, or the name of a positional argument."""
        return next((word for word in self.syntax.split() if word.startswith("--")), self.syntax)


@dataclass
class Command:
    words: tuple[str, ...]
    about: str
    usage: str = ""
    options: list[Option] = field(default_factory=list)
    global_options: list[Option] = field(default_factory=list)
    # The name and summary of each subcommand, by heading.
    groups: dict[str, list[tuple[str, str]]] = field(default_factory=dict)
    examples: str = ""
    notes: list[str] = field(default_factory=list)


def labelled(items: list[str], one: str, several: str) -> str:
    return f"{one if len(items) == 1 else several}: {', '.join(items)}" if items else ""


def read_option(argument: Any) -> Option:
    annotations = dict(ANNOTATION.findall(argument["help"]))
    parts = [" ".join(paragraph.split()) for paragraph in ANNOTATION.sub("", argument["help"]).split("\n\n")]
    values = [f"`{name}` ({about})" if about else f"`{name}`" for name, about in argument["values"]]
    parts.append(labelled(values, "Possible values", "Possible values"))
    parts.append(labelled([f"`--{alias}`" for alias in argument["aliases"]], "Alias", "Aliases"))
    return Option(
        (f"-{argument['short']}, " if argument["short"] else "") + argument["syntax"],
        ". ".join(part.removesuffix(".") for part in parts if part),
        annotations.get("env", argument["variable"]),
        annotations.get("default", " ".join(argument["defaults"])),
        argument["id"],
    )


def summary(node: Any) -> str:
    aliases = labelled(node["aliases"], "alias", "aliases")
    return f"{node['summary']} [{aliases}]" if aliases else str(node["summary"])


def read_command(node: Any, words: tuple[str, ...]) -> Command:
    usage = "\n".join(line.strip() for line in node["usage"].removeprefix("Usage:").splitlines())
    command = Command(words, node["about"], usage)
    for argument in node["arguments"]:
        options = command.global_options if argument["heading"] == "Global options" else command.options
        options.append(read_option(argument))
    summaries = {child["name"]: summary(child) for child in node["subcommands"]}
    for heading, names in node.get("groups", [("Commands", summaries)] if summaries else []):
        command.groups[heading] = [(name, summaries[name]) for name in names if name in summaries]
    for paragraph in filter(None, node["after"].split("\n\n")):
        heading, _, body = paragraph.partition(":\n")
        if heading in ("Example", "Examples"):
            command.examples = textwrap.dedent(body)
        else:
            command.notes.append(paragraph)
    return command


def walk(node: Any, words: tuple[str, ...] = ()) -> Iterator[Command]:
    """Yields a command and then its descendants, in the order of the help."""
    yield read_command(node, words)
    for child in node["subcommands"]:
        yield from walk(child, (*words, child["name"]))
