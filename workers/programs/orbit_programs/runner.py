"""Runs seeds in batches, and reports each failure with a shrunk program."""

import sys
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from . import node_host, simulated_host
from .generator import Case, Host, generate
from .languages import Language
from .observation import Observation
from .properties import Kind, Violation, violations
from .shrinker import shrink

# Each batch starts and warms up its own processes. `orbit test` gives a worker only 30 s to load its programs.
BATCH_SIZES = {Host.SIMULATED: 200, Host.NODE: 200}
CONCURRENT_BATCHES = 2
HOSTS = {Host.SIMULATED: simulated_host.run, Host.NODE: node_host.run}


@dataclass
class Runner:
    binary: str
    language: Language
    host: Host
    max_shrinks: int = 3
    counts: Counter[str] = field(default_factory=Counter)
    """The number of programs by status, and in all."""

    def failures(self, seeds: range) -> Iterator[str]:
        """Yields a report for each failing seed."""
        size = BATCH_SIZES[self.host]
        with ThreadPoolExecutor(CONCURRENT_BATCHES) as pool:
            for batch in pool.map(self._run, (seeds[start : start + size] for start in range(0, len(seeds), size))):
                for case, seen in batch:
                    self.counts.update({"programs": 1, "edits": int(bool(case.edit)), seen.status: 1})
                    if found := violations(case, seen):
                        yield self._report(case, found)
                if self.counts["programs"] < len(seeds):
                    progress = f"{self.counts['programs']} of {len(seeds)}"
                    print(f"{self.language.name}, {self.host} host: {progress}", file=sys.stderr, flush=True)

    def _run(self, seeds: range) -> list[tuple[Case, Observation]]:
        cases = [generate(seed, self.host) for seed in seeds]
        return list(zip(cases, self._observe(cases), strict=True))

    def _observe(self, cases: Sequence[Case]) -> list[Observation]:
        with tempfile.TemporaryDirectory(prefix="orbit-programs-") as folder:
            return HOSTS[self.host](self.binary, self.language, cases, Path(folder))

    def _shrink(self, case: Case, kind: Kind) -> tuple[Case, list[Violation]]:
        results: dict[Case, list[Violation]] = {}

        def fail(cases: Sequence[Case]) -> list[bool]:
            results.update(zip(cases, map(violations, cases, self._observe(cases), strict=True), strict=True))
            return [any(it.kind is kind for it in results[case]) for case in cases]

        smallest = shrink(case, fail)
        return smallest, results.get(smallest, [])

    def _report(self, case: Case, found: list[Violation]) -> str:
        name = self.language.name
        lines = [f"FAIL {name}, {self.host} host, seed {case.seed}", *_describe(case, found)]
        self.counts["failures"] += 1
        if self.counts["failures"] <= self.max_shrinks:
            small, found = self._shrink(case, found[0].kind)
            lines += ["The shrunk program:", self.language.source("example", small.program)]
            if small.edit:
                lines += ["After the edit:", self.language.source("example", small.edited)]
            lines += _describe(small, found)
        command = f"workers/programs/run --language {name} --{self.host} 1 --seed {case.seed}"
        return "\n".join([*lines, f"Repeat it with: {command}"])


def _describe(case: Case, found: Sequence[Violation]) -> list[str]:
    edit = f", after the edit {case.edit.change} of statement {case.edit.subject}" if case.edit else ""
    return [f"  {it.kind}{edit}: {it.detail}" for it in found[:5]]
