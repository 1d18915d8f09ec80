"""The samples and errors of a run."""

import asyncio
import time
from collections import defaultdict
from typing import TextIO

from orbit_nodes.measured import require

from .verdict import Sample, Timeline

ERRORS_MAX = 200


class Journal:
    def __init__(self, timeline: Timeline, file: TextIO) -> None:
        self.timeline, self._file = timeline, file
        self.series: dict[str, list[Sample]] = defaultdict(list)
        self.errors: list[str] = []
        # End of the last fault's recovery, or infinity during a fault.
        self.healthy_since_s = 0.0
        self._began = time.monotonic()
        file.write("seconds,series,value\n")

    def now_s(self) -> float:
        return time.monotonic() - self._began

    async def sleep_until(self, at_s: float) -> None:
        await asyncio.sleep(at_s - self.now_s())

    def add(self, name: str, value: float) -> None:
        at_s = self.now_s()
        self.series[name].append((at_s, value))
        self._file.write(f"{at_s:.1f},{name},{round(value, 2)}\n")

    def totals(self, kind: str) -> dict[str, int]:
        return {
            name.partition(":")[2]: round(sum(value for _, value in samples))
            for name, samples in sorted(self.series.items())
            if name.startswith(f"{kind}:")
        }

    def say(self, text: str) -> None:
        print(f"{time.strftime('%T', time.gmtime())} {self.now_s() / 60:5.1f} min  {text}", flush=True)

    def error(self, text: str) -> None:
        """Fails the run but lets it continue, so that one error does not cost hours of samples."""
        require(len(self.errors) < ERRORS_MAX, "too many errors")
        self.errors.append(text)
        self.say(f"ERROR {text}")
