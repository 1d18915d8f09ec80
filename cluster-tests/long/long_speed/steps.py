"""One step per workload, with its targets. All nodes have default settings, unless a step says otherwise."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import mean, median

from long_measure import SMALL, bench, period, sandbox
from long_operations import idle_cluster, memory
from long_schedules import measure_storm
from orbit_nodes.measured import Figures, Run

from .growth import collect_signals, finish_loop
from .rows import Row, Target
from .store import full_store, overview_cpu_s, retention_delays_s
from .untrained import process_orders


@dataclass(frozen=True)
class Comparison:
    """Runs workloads on any baseline and then on the current binary, and returns the results in that order."""

    baseline: Path | None
    orbit: Path
    scale: float
    rounds: int

    def scaled(self, size: int) -> int:
        return max(1, round(size * self.scale))

    def bench(self, *arguments: str) -> list[Figures]:
        baseline = [f"--baseline={self.baseline}"] if self.baseline else []
        reports = bench(self.orbit, *baseline, *arguments)
        return reports if isinstance(reports, list) else [reports]

    def load(self, nodes: int, callers: int, seconds: int) -> list[Figures]:
        sizes = f"--nodes={nodes}", f"--callers={callers}", f"--rounds={self.rounds}"
        return self.bench(*SMALL, *sizes, *period(self.scale, 1, seconds))

    def settled(self, executions: int, *arguments: str) -> list[Figures]:
        """Gives both binaries the same number of executions, because compaction grows with the store."""
        return self.bench(f"--executions={self.scaled(executions)}", "--warm-up=0", "--settle", *arguments)

    def each[T](self, workload: Callable[[Run], T]) -> list[T]:
        results = []
        for binary in filter(None, (self.baseline, self.orbit)):
            with sandbox(binary, self.scale) as run:
                results.append(workload(run))
        return results


def column(reports: list[Figures], name: str, unit: float = 1) -> list[float]:
    return [report[name] / unit for report in reports]


def percentile(reports: list[Figures], name: str, rank: str) -> list[float]:
    return [report[name][rank] for report in reports]


def under_load(name: str, reports: list[Figures], target: Target | None = None) -> Iterator[Row]:
    yield Row(f"{name}: executions/s", column(reports, "executions_per_s"), target)
    yield Row(f"{name}: p50, ms", percentile(reports, "execution_ms", "p50"))
    yield Row(f"{name}: p99, ms", percentile(reports, "execution_ms", "p99"))
    yield Row(f"{name}: CPU per execution, ms", column(reports, "cpu_ms_per_execution"))


def throughput(both: Comparison) -> Iterator[Row]:
    for callers in (64, 512):
        yield from under_load(f"one node, {callers} callers", both.load(1, callers, 4), ("ratio", ">=", 1.5))


def cluster(both: Comparison) -> Iterator[Row]:
    for callers in (64, 512):
        yield from under_load(f"three nodes, {callers} callers", both.load(3, callers, 5), ("ratio", ">=", 1.7))


def latency(both: Comparison) -> Iterator[Row]:
    for name, nodes in (("one node", 1), ("three nodes", 3)):
        reports = both.load(nodes, 1, 2)
        yield Row(f"{name}, one caller: p50, ms", percentile(reports, "execution_ms", "p50"))


def small(both: Comparison) -> Iterator[Row]:
    written = column(both.settled(30_000, *SMALL, "--callers=64"), "settled_bytes_per_execution", 1e3)
    yield Row("small execution: KB written", written, ("current", "<=", 10))


def large(both: Comparison) -> Iterator[Row]:
    callers = min(both.scaled(12), 12)
    reports = both.settled(80, "--nodes=3", "--chain=1", f"--callers={callers}", "--payload-bytes=1000000")
    yield Row("1 MB in and out: MB written", column(reports, "settled_bytes_per_execution", 1e6), ("current", "<=", 30))
    yield from under_load("1 MB in and out", reports)


def signals(both: Comparison) -> Iterator[Row]:
    count = both.scaled(200)
    half = both.each(lambda run: collect_signals(run, count))
    full = both.each(lambda run: collect_signals(run, 2 * count))
    yield Row(f"{2 * count} collected signals: MB written", full)
    # Linear growth gives 2, and quadratic growth 4.
    growth = [more / fewer for more, fewer in zip(full, half, strict=True)]
    yield Row(f"{2 * count} collected signals: relative to {count}", growth, ("current", "<=", 2.2))


def repeat(both: Comparison) -> Iterator[Row]:
    sizes = both.each(finish_loop)
    yield Row("end of a long repeat: peak MiB", [peak for _, peak in sizes])
    jumps = [peak / before for before, peak in sizes]
    yield Row("end of a long repeat: peak relative to before", jumps, ("current", "<=", 1.1))


def storm(both: Comparison) -> Iterator[Row]:
    timers = f"--timers={both.scaled(100_000)}", "--within=1s", f"--setup-time={both.scaled(45)}s"
    reports = both.bench(*timers, "--chain=1", "--callers=2", *period(both.scale, 0, 2))
    sleeps = percentile(reports, "sleep_late_ms", "max")
    yield Row("timer storm: longest delay of a short sleep, ms", sleeps, ("current", "<=", 1000))
    yield Row("timer storm: time to drain, s", column(reports, "time_ms", 1e3), ("ratio", "<=", 0.67))
    yield Row("timer storm: p99 of other executions, ms", percentile(reports, "execution_ms", "p99"))


def schedules(both: Comparison) -> Iterator[Row]:
    storms = both.each(lambda run: measure_storm(run, creations_per_s=1_000))
    yield Row("schedule storm: time to drain, s", [one["drain"]["seconds"] for one in storms], ("ratio", "<=", 0.67))
    yield Row("schedule storm: p99 of others, ms", percentile(storms, "other_workflow_during_storm", "p99_ms"))


def overview(both: Comparison) -> Iterator[Row]:
    yield Row("overview: CPU, ms", [seconds * 1e3 for seconds in both.each(overview_cpu_s)], ("ratio", "<=", 0.05))


def task(both: Comparison) -> Iterator[Row]:
    """The workload raises the session timeout, because its workers send no heartbeats."""
    sizes = [(one["dispatched_rss_mib"] - one["queued_rss_mib"]) * 2**20 / one["tasks"] for one in both.each(memory)]
    yield Row("dispatched task: KB of memory", [size / 1e3 for size in sizes])


def idle(both: Comparison) -> Iterator[Row]:
    shares = both.each(lambda run: mean(idle_cluster(run, 16)["cpu_percent"]))
    yield Row("idle node of three: % of a core", shares)


def million(both: Comparison) -> Iterator[Row]:
    """Two million stored executions. Except for compaction, the baseline is the current binary on an empty store."""
    stores = both.each(full_store)
    own = stores[-1]
    yield Row(
        "full store against an empty one: executions/s", own.executions_per_s, ("ratio", ">=", 0.85), has_baseline=True
    )
    yield Row("full store against an empty one: overview, s", own.overview_s, ("current", "<=", 1), has_baseline=True)
    yield Row("full store: compaction CPU per execution, µs", [it.compaction_us for it in stores], ("ratio", "<=", 0.7))
    yield Row("full store: compacted per execution, KB", [it.compaction_kb for it in stores], ("ratio", "<=", 0.7))


def retention(both: Comparison) -> Iterator[Row]:
    """The baseline here is the first half of the current binary's run."""
    with sandbox(both.orbit, both.scale) as run:
        delays = retention_delays_s(run)
    halves = [max(delays[: len(delays) // 2]), max(delays[len(delays) // 2 :])]
    yield Row("retention: longest delay in each half, s", halves, ("current", "<=", 10), has_baseline=True)


def untrained(both: Comparison) -> Iterator[Row]:
    """The callers are Python threads on the same cores, so the target applies to the node's CPU time."""
    rounds = [both.each(process_orders) for _ in range(both.rounds)]
    binaries = list(zip(*rounds, strict=True))
    yield Row("untrained: orders/s", [median(one.per_s for one in runs) for runs in binaries])
    rates = [median(one.per_cpu_s for one in runs) for runs in binaries]
    yield Row("untrained: orders per CPU second", rates, ("ratio", ">=", 1.15))


LOADS = throughput, cluster, latency, small, large, signals, repeat, storm, schedules
STEPS = {step.__name__: step for step in (*LOADS, task, idle, overview, million, retention, untrained)}
