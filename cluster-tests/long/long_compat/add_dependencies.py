"""add_dependencies.py OLD_TREE CURRENT_TREE CRATE: gives a current crate the dependencies that its old tests use.

Integration tests may use every dependency of their crate. Those are not part of its API, so it may have lost some.
"""

import json
import re
import sys
import tomllib
from pathlib import Path
from typing import Any


def manifest(folder: Path) -> dict[str, Any]:
    return tomllib.loads((folder / "Cargo.toml").read_text(encoding="utf-8"))


def dependencies(crate: Path) -> dict[str, list[str]]:
    """The features of each dependency that tests can always use."""
    found: dict[str, list[str]] = {}
    for table in ("dependencies", "dev-dependencies"):
        for name, entry in manifest(crate).get(table, {}).items():
            settings = entry if isinstance(entry, dict) else {}
            if not settings.get("optional"):
                found.setdefault(name, []).extend(settings.get("features", []))
    return found


def main(old: Path, current: Path, crate: str) -> None:
    tests = "".join(file.read_text(encoding="utf-8") for file in (old / crate).glob("tests/**/*.rs"))
    words = set(re.findall(r"\w+", tests))
    available = manifest(current)["workspace"]["dependencies"].keys() - dependencies(current / crate).keys()
    with (current / crate / "Cargo.toml").open("a", encoding="utf-8") as file:
        for name, features in dependencies(old / crate).items():
            # Some libraries of the workspace are named differently from their packages.
            if name in available and (name.startswith("orbit-") or name.replace("-", "_") in words):
                file.write(f"\n[dev-dependencies.{name}]\nworkspace = true\nfeatures = {json.dumps(features)}\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3])
