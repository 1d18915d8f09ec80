"""The ratio of two rates, measured in alternating rounds."""

import statistics
from collections.abc import Callable
from typing import Any


def compare(rounds: int, baseline: Callable[[], float], variant: Callable[[], float]) -> dict[str, Any]:
    """Takes two measurements of a rate. The first round only warms up."""
    rates: dict[Callable[[], float], list[float]] = {baseline: [], variant: []}
    for number in range(rounds + 1):
        for measure in (baseline, variant) if number % 2 else (variant, baseline):
            rates[measure].append(measure())
    ratios = [new / old for old, new in zip(rates[baseline][1:], rates[variant][1:], strict=True)]
    return {
        "baseline_per_second": round(statistics.median(rates[baseline][1:])),
        "per_second": round(statistics.median(rates[variant][1:])),
        "ratio": round(statistics.median(ratios), 2),
        "ratios": [round(ratio, 2) for ratio in ratios],
    }
