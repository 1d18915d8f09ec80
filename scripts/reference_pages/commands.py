"""The page of commands and options."""

from collections import Counter
from collections.abc import Collection, Iterable

from .command_tree import Command, Option
from .markdown import anchor, blocks, code, escape, page, sentences, table

INTRODUCTION = """This page has the help of every command. [The command line](../command-line.md) describes output, exit
codes, retries and further behaviour."""


def option_table(options: Iterable[Option]) -> str:
    rows = [(code(o.syntax), code(o.variable), code(o.default), sentences(escape(o.description))) for o in options]
    return table(("Argument", "Variable", "Default", "Description"), rows)


def index(parent: Command, heading: str) -> str:
    rows = []
    for name, summary in parent.groups[heading]:
        target = anchor(" ".join(("orbit", *parent.words, name)))
        rows.append((f"[`{name}`](#{target})", escape(summary)))
    return table(("Command", "Description"), rows)


def section(command: Command, global_options: Collection[Option], settings: Collection[Option]) -> str:
    options = command.options + command.global_options
    shared = [code(option.flag) for option in options if option in global_options]
    takes_settings = all(setting in options for setting in settings)
    own = [o for o in options if o not in global_options and not (takes_settings and o in settings)]
    takes = "Takes the [global options](#global-options)"
    if len(shared) < len(global_options):
        takes = f"Of the [global options](#global-options), it takes {', '.join(shared)}"
    return blocks(
        f"### `orbit {' '.join(command.words)}`",
        *(sentences(escape(paragraph)) for paragraph in command.about.split("\n\n")),
        f"```text\n{command.usage}\n```",
        *(index(command, heading) for heading in command.groups),
        option_table(own),
        sentences(takes if shared else "", "Takes every [setting](settings.md)" if takes_settings else ""),
        command.examples and f"```sh\n{command.examples}\n```",
        *(f"```text\n{note}\n```" if "\n  " in note else escape(note) for note in command.notes),
    )


def render(commands: list[Command], settings: Collection[Option]) -> str:
    root, *descendants = commands
    # The top-level help omits the variables of the global options, so use the form that most commands have.
    [(global_options, _)] = Counter(tuple(c.global_options) for c in descendants if c.global_options).most_common(1)
    parts = [INTRODUCTION, "## Global options", option_table(global_options)]
    for heading, group in root.groups.items():
        parts += [f"## {heading}", index(root, heading)]
        parts += [section(c, global_options, settings) for c in descendants if c.words[0] in dict(group)]
    return page("Commands", "the help texts in node/src/cli/", *parts)
