"""The time per compiled unit. Stable Cargo reports it only in HTML, which `timed_cargo` in scripts/env.sh collects."""

import json
import re
from collections import defaultdict
from pathlib import Path

UNIT_DATA = re.compile(r"^const UNIT_DATA = ", re.MULTILINE)


def seconds_by_unit(reports: Path) -> dict[str, float]:
    """Wall time, slowest first. Units that were fresh are left out, and versions of a package are added up."""
    html = reports.read_text(encoding="utf-8") if reports.exists() else ""
    seconds: dict[str, float] = defaultdict(float)
    for start in UNIT_DATA.finditer(html):
        for unit in json.JSONDecoder().raw_decode(html, start.end())[0]:
            seconds[f"{unit['name']} {unit['target'].strip()}".strip().replace('"', "")] += unit["duration"]
    return {name: round(total, 2) for name, total in sorted(seconds.items(), key=lambda item: -item[1]) if total}


def slowest(units: dict[str, float], seconds_min: float = 5) -> dict[str, float]:
    """The slow units by name, and the others as one sum."""
    fast = [seconds for seconds in units.values() if seconds < seconds_min]
    slow = {name: round(seconds, 1) for name, seconds in units.items() if seconds >= seconds_min}
    return slow | ({f"{len(fast)} others": round(sum(fast), 1)} if fast else {})
