"""Every transcript in the guide, the recipes and the other teaching pages shows what its commands really print."""

from contextlib import suppress

import pytest
from orbit_nodes.sandbox import ROOT, open_sandbox, until
from terminal import Terminal, can_change
from transcript import Command, commands

DOCS = ROOT / "docs"
PAGES = [
    f"{folder}/{page.name}"
    for folder in ("guide", "recipes")
    for page in sorted((DOCS / folder).glob("*.md"))
    if page.name != "README.md"
]
# Pages with their folders in examples/. Each gets its own node, because `orbit-functions check` reads all executions.
OTHER_PAGES = {
    "callbacks.md": "callbacks",
    "changes.md": "changes",
    "changing-functions.md": "functions",
    "durable-functions.md": "functions",
    "http-task.md": "http-task",
    "idempotency.md": "idempotency",
    "schedules.md": "schedules",
    "temporal.md": "temporal",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One node for all pages, so their workflow names and execution ids must differ."""
    with open_sandbox(tmp_path_factory.mktemp("node")) as sandbox:
        yield sandbox.dev()


def check(page, command, terminal):
    output = terminal.enter(command.text)
    if can_change(command.text):
        with suppress(AssertionError):
            until("the output on the page", lambda: command.shows(output()))
    printed = output()
    if not command.shows(printed):
        shown = "\n".join(command.shown)
        pytest.fail(f"docs/{page}:{command.line}: $ {command.text}\n--- shown\n{shown}\n--- printed\n{printed}", False)


def check_page(page, terminal):
    transcript = list(commands((DOCS / page).read_text(encoding="utf-8")))
    assert transcript, "every page runs its example in a console block"
    for command in transcript:
        check(page, command, terminal)


@pytest.mark.parametrize("page", PAGES)
def test_page_shows_real_output(page, node, tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        check_page(page, Terminal(sandbox, ROOT / "examples" / page.split("/")[0], node))


@pytest.mark.parametrize("page", OTHER_PAGES)
def test_page_with_its_own_node_shows_real_output(page, tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        check_page(page, Terminal(sandbox, ROOT / "examples" / OTHER_PAGES[page], sandbox.dev(cluster_shards=1)))


def test_commands_span_lines_and_other_blocks_are_ignored():
    page = "```sh\n$ no\n```\n```console\n$ a \\\n  b\nout\n$ cat > f <<'EOF'\n$ text\nEOF\n$ c\n…\n```\n"
    assert list(commands(page)) == [
        Command(5, "a \\\n  b", ["out"]),
        Command(8, "cat > f <<'EOF'\n$ text\nEOF", []),
        Command(11, "c", ["…"]),
    ]


@pytest.mark.parametrize(
    ("text", "shown", "printed", "matches"),
    [
        ("orbit list", ["a", "…", "d"], "a\nb\nc\nd\n", True),
        ("orbit list", ["a", "d"], "a\nb\nd\n", False),
        ("orbit list", ["…", "b", "…", "a"], "a\nb\n", False),
        ("orbit list", ["a"], "a\nerror\n", False),
        ("orbit list", [], "error\n", False),
        ("orbit list", ["a  2026-01-02 03:04:05Z  +1s20ms"], "a 2027-11-12 13:14:15Z +9ms\n", True),
        ("orbit list", ["a 999"], "a 99900\n", False),
        ("orbit test a.yaml", ["ok (10s)"], "ok (30s)\n", False),
    ],
)
def test_only_gaps_and_the_times_of_a_node_may_differ(text, shown, printed, matches):
    assert Command(1, text, shown).shows(printed) == matches
