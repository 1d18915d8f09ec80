"""The delay from a commit to a waiting reader of the change feed, on three nodes."""

import random
import statistics
import time
from argparse import Namespace
from http.client import HTTPConnection
from typing import Any, NamedTuple

from orbit_kafka.output import Workflow
from orbit_nodes.sandbox import Node, Sandbox, receive, request, send

from .cluster import Cluster

MAX_MEDIAN_MS = 100
# The default of a node.
SHARDS = 16
SAMPLES_PER_NODE = 20


class Sample(NamedTuple):
    """Milliseconds from sending a start. The commit lies within both, so the second is an upper bound of the delay."""

    until_answer: float
    until_change: float


class Reader:
    def __init__(self, node: Node, connection: HTTPConnection) -> None:
        self.connection = connection
        self.cursor = node.call("/v1/changes:read", {}).json()["cursor"]

    def begin_wait(self) -> None:
        send(self.connection, "/v1/changes:read", {"cursor": self.cursor, "wait_ms": 30_000})

    def await_change(self, execution: str) -> None:
        while True:
            page = receive(self.connection).json()
            self.cursor = page["cursor"]
            if any(change["execution_id"] == execution for change in page["changes"]):
                return
            self.begin_wait()


def measure(reading: Node, writing: Node, generator: random.Random) -> list[Sample]:
    samples = []
    with reading.connect() as read, writing.connect() as write:
        reader = Reader(reading, read)
        for _ in range(SAMPLES_PER_NODE):
            reader.begin_wait()
            # The reader is waiting by then, and no timer of a node is in step with the starts.
            time.sleep(generator.uniform(0.1, 0.3))
            execution = f"delay-{generator.getrandbits(64):x}"
            began = time.monotonic()
            assert request(write, "/v1/executions", {"workflow": "delay", "execution_id": execution}).status == 201
            answered = time.monotonic()
            reader.await_change(execution)
            samples.append(Sample(1000 * (answered - began), 1000 * (time.monotonic() - began)))
    return samples


def run(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    generator = random.Random(options.seed)
    nodes = Cluster(sandbox, SHARDS).nodes
    Workflow(nodes[0], "delay")
    # Each node has the reader in turn. Random ids spread the commits over all shards, and so over all leaders.
    rounds = [
        [sample for node in nodes for sample in measure(node, generator.choice(nodes), generator)]
        for _ in range(options.rounds)
    ]
    samples = [sample for samples in rounds for sample in samples]
    delays = [sample.until_change for sample in samples]
    median = statistics.median(delays)
    baseline = statistics.median(sample.until_answer for sample in samples)
    return {
        "samples": len(samples),
        "shards": SHARDS,
        "median_ms": round(median, 1),
        "p99_ms": round(statistics.quantiles(delays, n=100, method="inclusive")[98], 1),
        "medians_ms": [round(statistics.median(it.until_change for it in samples), 1) for samples in rounds],
        "start_median_ms": round(baseline, 1),
        "ratio_to_start": round(median / baseline, 2),
        "ratio_to_target": round(median / MAX_MEDIAN_MS, 2),
        "missed": [f"the median delay of the feed exceeds {MAX_MEDIAN_MS} ms"] if median > MAX_MEDIAN_MS else [],
    }
