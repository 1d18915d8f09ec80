"""The `orbit-mcp` command."""

import argparse
import asyncio
import importlib.metadata
import sys
from collections.abc import Sequence

from .. import _client_flags
from .._agents.steps import require_version


def main(arguments: Sequence[str] | None = None) -> int:
    parser = _parser()
    options = parser.parse_args(arguments)
    if not 0 <= options.wait <= 300:
        parser.error("--wait must be from 0 to 300 seconds")
    try:
        require_version("mcp", importlib.metadata.version("mcp"), (2, 4), 3)
        from .server import serve

        asyncio.run(serve(options))
    except importlib.metadata.PackageNotFoundError:
        print("orbit-mcp: the package mcp is missing; install the SDK with the extra mcp", file=sys.stderr)
        return 2
    except (ImportError, OSError, ValueError) as error:
        print(f"orbit-mcp: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    return 0


def _parser() -> argparse.ArgumentParser:
    description = "Offer workflows and their executions to an assistant, as an MCP server on standard input and output."
    parser = argparse.ArgumentParser(prog="orbit-mcp", description=description)
    for flag, help in (
        ("--workflow", "offer the matching workflows as tools; * matches any characters"),
        ("--harmless", "the same, but they start at the first call, so a repeated call starts them again"),
    ):
        parser.add_argument(flag, action="append", default=[], metavar="PATTERN", help=help)
    actions = ["signal", "cancel", "redrive"]
    parser.add_argument("--allow", action="append", default=[], choices=actions, help="permit this change")
    parser.add_argument("--wait", type=float, default=20, metavar="SECONDS", help="wait for a result; default 20")
    parser.add_argument("--id-prefix", default="mcp-", help="the beginning of execution ids; default mcp-")
    _client_flags.add_to(parser)
    return parser
