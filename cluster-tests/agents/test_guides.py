"""The guides show what their commands really print."""

from orbit_agents.programs import QUIET
from orbit_nodes.sandbox import ROOT
from terminal import Terminal
from test_transcripts import check_page

EXAMPLE = ROOT / "examples/travel-agent"


def test_agent_guide_shows_real_output(sandbox):
    check_page("agents.md", Terminal(sandbox, EXAMPLE, sandbox.dev(cluster_shards=1), QUIET))


def test_example_has_at_most_25_lines():
    assert len((EXAMPLE / "travel.py").read_text().splitlines()) <= 25


def test_mcp_guide_shows_real_output(sandbox):
    terminal = Terminal(sandbox, ROOT / "examples/mcp", sandbox.dev(cluster_shards=1))
    # The MCP client passes few variables on.
    script = f'#!/bin/sh\nPYTHONPATH="{ROOT}/workers/python/src" exec python -m orbit_sdk._mcp "$@"\n'
    sandbox.write("bin/orbit-mcp", script).chmod(0o755)
    check_page("mcp.md", terminal)
