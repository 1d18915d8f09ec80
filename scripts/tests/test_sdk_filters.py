"""Every SDK offers the filters of `orbit list`. The SDKs' own tests check their effect."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
# `stuck` is short for a value of `problem`.
NOT_FILTERS = {"stuck", "oldest_first", "explain", "count", "group_by", "limit", "cursor", "all", "partial", "remote"}
# The file, and patterns for the filter's type and for one of its members.
SDKS = {
    "python/src/orbit_sdk/_listing.py": (r"^class Filter\b(.*?)\n\n\n", r"^    (\w+):"),
    "typescript/src/listing.ts": (r"^export interface Filter \{(.*?)^\}", r"^  (\w+)\?:"),
    "go/listing.go": (r"^type Filter struct \{(.*?)^\}", r"^\t(\w+(?:, \w+)*)"),
    "java/src/main/java/orbit/sdk/ExecutionFilter.java": (r"^public final class(.*)", r"public ExecutionFilter (\w+)"),
    "rust/src/client/listing.rs": (r"^impl Filter \{(.*?)^\}", r"pub fn (\w+?)(?:_ms)?\("),
}


def body(path, pattern):
    return re.search(pattern, (ROOT / path).read_text(), re.DOTALL | re.MULTILINE)[1]


def stem(name):
    """Ignores the letter case, underscores and plurals."""
    return name.lower().replace("_", "").rstrip("es")


@pytest.mark.parametrize("path", SDKS)
def test_an_sdk_has_every_filter_of_the_cli(path):
    options = body("node/src/cli/commands/execution/list.rs", r"struct List \{(.*?)^\}")
    filters = set(re.findall(r"^    (\w+):", options, re.MULTILINE)) - NOT_FILTERS
    assert {"status", "finished_until"} <= filters
    declaration, member = SDKS[path]
    members = re.findall(member, body(f"workers/{path}", declaration), re.MULTILINE)
    offered = {stem(name) for match in members for name in match.split(", ")}
    assert not {name for name in filters if stem(name) not in offered}
