"""Prints docs/images/peers.svg: the rates of Orbit and of other systems, from the records in docs/runs/."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

RUNS = Path(__file__).resolve().parents[1] / "docs/runs"
WIDTH, LEFT, LONGEST_BAR, LINE = 760, 200, 490, 22
LABELS = {
    "orbit": "Orbit",
    "restate": "Restate",
    "restate, local steps": "Restate, local steps",
    "restate, remote steps": "Restate, remote steps",
    "temporal, local steps": "Temporal, local steps",
    "temporal, remote steps": "Temporal, remote steps",
}


def figures(suite: str) -> Any:
    return json.loads((RUNS / f"{suite}.json").read_text(encoding="utf-8"))["figures"]


def workloads() -> dict[str, dict[str, float]]:
    measured = {
        "Three tasks, one node": figures("peers")["1_nodes_64_callers"],
        "Three tasks, three nodes": figures("peers")["3_nodes_64_callers"],
        "Three inline steps in TypeScript, one node": figures("functions")["throughput"],
        "Three inline steps in Go, one node": figures("functions-go")["throughput"],
    }
    return {
        title: {label: rows[system]["executions_per_s"] for system, label in LABELS.items() if system in rows}
        for title, rows in measured.items()
    }


def bar(top: int, label: str, rate: float, highest: float) -> Iterator[str]:
    length = max(1, round(LONGEST_BAR * rate / highest))
    colour = "#2563eb" if label == "Orbit" else "#94a3b8"
    yield f'<text x="{LEFT - 8}" y="{top + 13}" text-anchor="end">{label}</text>'
    yield f'<rect x="{LEFT}" y="{top}" width="{length}" height="17" fill="{colour}"/>'
    yield f'<text x="{LEFT + length + 6}" y="{top + 13}">{rate:,.0f}</text>'


def chart() -> str:
    title = "Executions per second with 64 callers"
    groups = workloads()
    highest = max(rate for rates in groups.values() for rate in rates.values())
    elements, top = [f'<text x="16" y="28" font-size="16" font-weight="bold">{title}</text>'], 44
    for name, rates in groups.items():
        elements.append(f'<text x="16" y="{top + 13}" font-weight="bold">{name}</text>')
        for line, (label, rate) in enumerate(rates.items(), 1):
            elements.extend(bar(top + line * LINE, label, rate, highest))
        top += (len(rates) + 1) * LINE + 12
    size = f'width="{WIDTH}" height="{top}"'
    style = 'font-family="sans-serif" font-size="13" fill="#0f172a"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {WIDTH} {top}" {style}>'
    return "\n  ".join([head, f"<title>{title}</title>", f'<rect {size} fill="#fff"/>', *elements]) + "\n</svg>\n"


if __name__ == "__main__":
    print(chart(), end="")
