"""Decides whether a run was flat, by comparing its last third with its second third.

The first third is the warm-up. docs/internals/soak.md justifies the thresholds.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from statistics import mean, median

# Seconds since the load began, and a value.
Sample = tuple[float, float]
# In a shorter run, the Raft logs and caches are still filling after the warm-up.
STEADY_MINUTES = 120


def p95(values: Sequence[float]) -> float:
    return sorted(values)[math.ceil(0.95 * len(values)) - 1]


@dataclass(frozen=True)
class Rule:
    statistic: Callable[[Sequence[float]], float]
    factor: float
    slack: float


# A series is named KIND or KIND:SUBJECT.
RULES = {
    "rss_mib": Rule(median, 1.03, 6),
    "descriptors": Rule(median, 1.1, 16),
    "threads": Rule(median, 1, 16),
    "metric_series": Rule(max, 1.1, 0),
    "cpu_percent": Rule(mean, 1.3, 0),
    "log_mib": Rule(median, 1.3, 0),
    "state_mib": Rule(median, 1.25, 16),
    "other_mib": Rule(median, 1, 16),
    "backup_mib": Rule(median, 1.15, 0),
    "rows": Rule(median, 1.1, 5_500),
    "latency_ms": Rule(median, 1.3, 5),
    "tail_latency_ms": Rule(p95, 2, 10),
}


@dataclass(frozen=True)
class Timeline:
    minutes: int

    @property
    def seconds(self) -> int:
        return self.minutes * 60

    @property
    def windows(self) -> int:
        """Number of windows. Each third has the same number, of about ten minutes each."""
        return 3 * max(1, self.minutes // 30)

    def split(self, samples: Iterable[Sample], parts: int) -> list[list[float]]:
        values: list[list[float]] = [[] for _ in range(parts)]
        for at_s, value in samples:
            if 0 <= at_s < self.seconds:
                values[int(at_s * parts / self.seconds)].append(value)
        return values


@dataclass(frozen=True)
class Trend:
    """Statistics of the two compared thirds. A third without samples has None, and is not flat."""

    baseline: float | None
    final: float | None
    limit: float | None

    @property
    def is_flat(self) -> bool:
        return self.final is not None and self.limit is not None and self.final <= self.limit


def trends(timeline: Timeline, series: Mapping[str, Sequence[Sample]]) -> dict[str, Trend]:
    result = {}
    for kind, rule in RULES.items():
        for name in sorted(name for name in series if name.partition(":")[0] == kind) or [kind]:
            thirds = timeline.split(series.get(name, ()), 3)
            _, baseline, final = (round(rule.statistic(values), 2) if values else None for values in thirds)
            limit = None if baseline is None else round(baseline * rule.factor + rule.slack, 2)
            result[name] = Trend(baseline, final, limit)
    return result


def failures(timeline: Timeline, series: Mapping[str, Sequence[Sample]], activities: Iterable[str]) -> list[str]:
    """Activities that stalled for a window, and, if the run was long enough, series that grew."""
    found = [
        f"{name} made no progress in window {window}"
        for name in activities
        for window, counts in enumerate(timeline.split(series.get(f"done:{name}", ()), timeline.windows), 1)
        if not any(counts)
    ]
    if timeline.minutes >= STEADY_MINUTES:
        found += [
            f"{name} is not flat: {trend}" for name, trend in trends(timeline, series).items() if not trend.is_flat
        ]
    return found
