"""Usage:

build_cost progress WORK SECONDS PART…    prints the progress of a run of ci/run-parts
build_cost record WORK SECONDS            writes its times to the target directory
build_cost check                          fails if the recorded sizes are out of date
build_cost suite                          runs `make long PART=build`
"""

import sys
from pathlib import Path

from . import parts, record, sizes, suite


def check() -> str | None:
    reasons = sizes.outdated(record.figures().get("sizes", {}).get("crates", {}), record.ROOT)
    advice = f"Run `make long PART=build STEPS=sizes`, and commit {record.RECORD}."
    return "\n".join([*reasons, advice]) if reasons else None


match sys.argv[1:]:
    case ["progress", work, seconds, *plan]:
        print(parts.progress(Path(work), int(seconds), plan))
    case ["record", work, seconds]:
        parts.write_times(Path(work), int(seconds))
    case ["check"]:
        sys.exit(check())
    case ["suite"]:
        sys.exit(0 if suite.run() else 1)
    case _:
        sys.exit(__doc__)
