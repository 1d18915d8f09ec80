"""Checks the rustdoc JSON files in a directory against the snapshots, or writes a snapshot."""

import argparse
import json
import sys
from pathlib import Path

from .items import Crate, differences, write

SNAPSHOTS = Path(__file__).parents[2] / "ci" / "rust-api"
# Only the SDK gains public items.
SDK = "orbit_sdk"


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--write", metavar="CRATE", help="record this crate's API as released")
    options = parser.parse_args()
    if options.write:
        crate = json.loads((options.directory / f"{options.write}.json").read_text())
        (SNAPSHOTS / f"{options.write}.txt").write_text(write(Crate(crate, None).items))
        return 0
    documented = sorted(options.directory.glob("*.json"))
    internal = [json.loads(path.read_text()) for path in documented if not (SNAPSHOTS / f"{path.stem}.txt").exists()]
    found = []
    for snapshot in sorted(SNAPSHOTS.glob("*.txt")):
        crate = json.loads((options.directory / f"{snapshot.stem}.json").read_text())
        found += differences(snapshot.read_text(), crate, internal, may_grow=snapshot.stem == SDK)
    print("\n".join(found) or "rust-api: every released item is unchanged")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
