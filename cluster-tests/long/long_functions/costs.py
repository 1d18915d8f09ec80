"""The costs that must not grow with the length or the number of functions."""

import json
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path
from statistics import median

from orbit_nodes.measured import CONNECTIONS, Figures, Node, Run, since

from .worker import POLL_S, Worker

RESUMES = 9
# The start, the dispatch of the activation and the end, with some room for background commits.
OTHER_COMMITS = 20
# Less than any object that a worker could keep for each function.
SLEEPER_BYTES = 16
HEAP_NOISE_BYTES = 1 << 19


def execute(node: Node, workflow: str, size: int) -> int:
    """Runs an execution, and returns the bytes that the node has appended to the write-ahead files of its Raft log."""
    sizes: dict[Path, int] = {}

    def written() -> int:
        for file in (node.run.home / node.name).rglob("[0-9]*.log"):
            # A flush deletes the file, so its last size is kept.
            with suppress(FileNotFoundError):
                sizes[file] = file.stat().st_size
        return sum(sizes.values())

    before = written()
    node.start(workflow, size)
    with ThreadPoolExecutor(1) as pool:
        finished = pool.submit(node.finish, f"{workflow}-{size}")
        while wait([finished], POLL_S).not_done:
            written()
        finished.result()
    return written() - before


def chain(run: Run) -> Figures:
    worker, steps = Worker(run), run.scaled(10_000)
    before, began = worker.node.commits(), time.monotonic()
    log_bytes = execute(worker.node, "chain", steps)
    seconds, commits, replays = since(began), worker.node.commits() - before, worker.read()["starts"] - 1
    return {
        "steps": steps,
        "seconds": seconds,
        "commits_per_step": round(commits / steps, 4),
        "replays": replays,
        "log_bytes_per_step": round(log_bytes / steps),
        "meets_target": commits <= steps + OTHER_COMMITS and replays == 0,
    }


def resume(run: Run) -> Figures:
    """Resumes two parked loops in turn. The time runs from sending a signal to the body of the next step."""
    worker = Worker(run, maxIdleFunctions=0)
    samples: dict[int, list[Figures]] = {10: [], max(11, run.scaled(10_000)): []}
    worker.node.start("loop", *samples)
    worker.await_count("parks", len(samples))
    for iteration in list(samples) * RESUMES:
        before, began_ns = worker.read(), time.monotonic_ns()
        worker.node.call(f"executions/loop-{iteration}/signals/go", {})
        worker.await_count("parks", before["parks"] + 1)
        after = worker.read()
        journal = {name: after[name] - before[name] for name in ("journal_steps", "journal_bytes")}
        samples[iteration].append(journal | {"ms": round((after["resumed_ns"] - began_ns) / 1e6, 2)})
    rows = {f"at_{n}": {name: median(one[name] for one in some) for name in some[0]} for n, some in samples.items()}
    early, late = rows.values()
    # A short run is read in full, and a long one as a sample.
    return {**rows, "meets_target": late["journal_steps"] <= early["journal_steps"]}


def sleepers(run: Run) -> Figures:
    """Judges the second half of the sleepers, because the first also fills the heap with compiled code."""
    worker, batch = Worker(run), run.scaled(10_000)
    heaps = {0: worker.read("heap")}
    for count in range(batch, 11 * batch, batch):
        shares = [range(count - batch + first, count, CONNECTIONS) for first in range(CONNECTIONS)]
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(lambda numbers: worker.node.start("sleeper", *numbers), shares))
        worker.await_count("parks", count)
        if count % (5 * batch) == 0:
            heaps[count] = worker.read("heap")
    growth = heaps[10 * batch] - heaps[5 * batch]
    return {
        "heap_mib": {count: round(size / 2**20, 2) for count, size in heaps.items()},
        "meets_target": growth <= 5 * batch * SLEEPER_BYTES + HEAP_NOISE_BYTES,
    }


def agent(run: Run) -> Figures:
    node, rows = Worker(run).node, {}
    for turns in (run.scaled(50) * factor for factor in (1, 2, 4)):
        log_bytes, history_bytes, first = execute(node, "agent", turns), 0, 1
        while first:
            page = node.call(f"executions/agent-{turns}/history?from={first}")
            history_bytes += len(json.dumps(page["events"], separators=(",", ":")))
            first = page.get("next")
        rows[f"{turns}_turns"] = {"history_bytes": history_bytes, "log_bytes": log_bytes}
    short, _, long = rows.values()
    return {**rows, "meets_target": all(long[name] <= 4.2 * short[name] for name in short)}


COSTS = {"chain": chain, "resume": resume, "sleepers": sleepers, "agent": agent}
