"""Reads the record that `make long PART=build` leaves in the repository."""

import json
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
RECORD = "docs/runs/build.json"

Json = dict[str, Any]


def read_json(path: Path) -> Json:
    """The object in a file, or an empty one if there is no file."""
    found: Json = json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}
    return found


def figures() -> Json:
    """The figures of each step of the suite, by its name."""
    found: Json = read_json(ROOT / RECORD).get("figures", {})
    return found
