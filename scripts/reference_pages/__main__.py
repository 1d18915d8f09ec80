"""Rewrites the pages in docs/reference/, or checks that they are up to date."""

import argparse
import difflib
import sys
from pathlib import Path

from . import binary, command_tree, commands, descriptions, settings
from .api import Api

ROOT = Path(__file__).resolve().parents[2]


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def generate(orbit: Path) -> dict[str, str]:
    tree = list(command_tree.walk(binary.command_tree(orbit)))
    server = next(command for command in tree if command.words == ("server",))
    keys = settings.by_key(server.options)
    api = Api(binary.openapi_document(orbit))
    descriptions.check(api, tree)
    return {
        "commands.md": commands.render(tree, keys.values()),
        "settings.md": settings.render(keys),
        "routes.md": api.routes_page(read(ROOT / "docs/permissions.md"), read(ROOT / "docs/api.md")),
        "objects.md": api.objects_page(),
    }


def differences(folder: Path, pages: dict[str, str]) -> str:
    lines: list[str] = []
    for name, text in pages.items():
        stored = read(folder / name) if (folder / name).exists() else ""
        lines += difflib.unified_diff(stored.splitlines(True), text.splitlines(True), name, "generated", n=0)
    return "".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(prog="reference_pages", description=__doc__)
    parser.add_argument("orbit", type=Path, help="the binary to describe")
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if a page is outdated")
    arguments = parser.parse_args()
    folder, pages = ROOT / "docs/reference", generate(arguments.orbit.resolve())
    if not arguments.check:
        folder.mkdir(exist_ok=True)
        for name, text in pages.items():
            (folder / name).write_text(text, encoding="utf-8")
    elif diff := differences(folder, pages):
        sys.exit(f"{diff}docs/reference/ is outdated; run `make generate`")


if __name__ == "__main__":
    main()
