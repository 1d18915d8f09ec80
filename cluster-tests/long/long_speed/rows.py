"""A measured figure beside its baseline and its target."""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median
from typing import Any, Literal

LAYOUT = "{:<52} {:>10} {:>10} {:>7}  {}"
HEADING = LAYOUT.format("figure", "baseline", "current", "ratio", "target")
Target = tuple[Literal["ratio", "current"], Literal["<=", ">="], float]


@dataclass(frozen=True)
class Row:
    name: str
    # The baseline's figure and then the current one, for each round.
    samples: Sequence[float]
    target: Target | None = None
    # Without a baseline, all samples are current ones.
    has_baseline: bool = False

    def figures(self) -> dict[str, Any]:
        """Medians of the rounds. Ratios are taken within a round, so that changes in machine speed cancel out."""
        exact, ratios = {"current": median(self.samples)}, []
        if self.has_baseline:
            baseline, current = self.samples[::2], self.samples[1::2]
            ratios = [new / old for old, new in zip(baseline, current, strict=True) if old > 0]
            exact = {"baseline": median(baseline), "current": median(current)}
        if ratios:
            exact["ratio"] = median(ratios)
        figures: dict[str, Any] = {name: round(value, 2) for name, value in exact.items()}
        figures["ratios"] = [round(ratio, 2) for ratio in ratios]
        if self.target and (self.has_baseline or self.target[0] == "current"):
            name, relation, bound = self.target
            figures["target"] = f"{name} {relation} {bound}"
            figures["met"] = name in exact and (exact[name] <= bound if relation == "<=" else exact[name] >= bound)
        return figures

    def __str__(self) -> str:
        figures = self.figures()
        verdict = f"{figures['target']}: {'met' if figures['met'] else 'MISSED'}" if "target" in figures else ""
        return LAYOUT.format(self.name, *(figures.get(name, "-") for name in ("baseline", "current", "ratio")), verdict)
