"""Parses the unwrapped output of `orbit COMMAND --help`."""

import re
import textwrap
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

# The first line of an option or a positional argument. Descriptions are indented further.
ENTRY = re.compile(r"^ {2,6}(?=[-<\[])", re.MULTILINE)
ANNOTATION = re.compile(r"\[(env|default|possible values|alias|aliases): (.*?)\](?=\s|$)")


@dataclass(frozen=True)
class Option:
    syntax: str
    description: str
    variable: str = ""
    default: str = ""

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


def parse_option(entry: str) -> Option:
    syntax, _, text = entry.partition("  ")
    annotations = dict(ANNOTATION.findall(text))
    text, _, listed = ANNOTATION.sub("", text).partition("Possible values:")
    variable, default = annotations.pop("env", "").removesuffix("="), annotations.pop("default", "")
    parts = [" ".join(paragraph.split()) for paragraph in re.split(r"\n\s*\n", text)]
    if values := re.findall(r"^ *- ([^:\s]+):? *(.*)", listed, re.MULTILINE):
        parts.append("Possible values: " + ", ".join(f"`{v}` ({about})" if about else f"`{v}`" for v, about in values))
    for name, items in annotations.items():
        parts.append(f"{name.capitalize()}: " + ", ".join(f"`{item}`" for item in items.split(", ")))
    return Option(syntax.strip(), ". ".join(part.removesuffix(".") for part in parts if part), variable, default)


def parse(words: tuple[str, ...], text: str) -> Command:
    about, rest = text.split("\nUsage: ", 1)
    usage, *sections = re.split(r"\n\n(?=\S)", rest.rstrip())
    command = Command(words, about.strip(), "\n".join(line.strip() for line in usage.splitlines()))
    for section in sections:
        heading, _, body = section.partition(":\n")
        if heading in ("Example", "Examples"):
            command.examples = textwrap.dedent(body)
        elif ENTRY.match(body):
            options = command.global_options if heading == "Global options" else command.options
            options += [option for option in map(parse_option, ENTRY.split(body)[1:]) if option.flag != "--help"]
        elif heading == "Commands" or (body and not words):
            command.groups[heading] = re.findall(r"^  (?!help )(\S+) +(.*)", body, re.MULTILINE)
        else:
            command.notes.append(section)
    return command


def walk(help_text: Callable[[tuple[str, ...]], str], words: tuple[str, ...] = ()) -> Iterator[Command]:
    """Yields a command and then its descendants, in the order of the help."""
    command = parse(words, help_text(words))
    yield command
    for group in command.groups.values():
        for name, _ in group:
            yield from walk(help_text, (*words, name))
